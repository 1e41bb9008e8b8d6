-- Adds $2 rejected requests of source $1. The last one was rejected $3 seconds ago, with the status $4 and the reason
-- $5.
-- `requests` starts again after an event, or after a day without a rejection. Processes take turns on the source's row.
with counted as (
    insert into hooks_relay.source_rejections as r (source, requests, total, first_at, last_at, last_status, last_reason)
    select $1, $2::bigint, $2::bigint, at, at, $4, $5
    from (select now() - make_interval(secs => $3) as at) given
    on conflict (source) do update
    set (requests, first_at) = (
            select excluded.requests + case when continues then r.requests else 0 end,
                case when continues then r.first_at else excluded.first_at end
            from (select r.last_at > now() - interval '1 day' and r.first_at > (
                select last_received_at from hooks_relay.source_heads where source = r.source) as continues) c),
        total = r.total + excluded.total, last_at = greatest(r.last_at, excluded.last_at),
        last_status = excluded.last_status, last_reason = excluded.last_reason
    returning source, last_at, total
)
insert into hooks_relay.rejection_minutes (source, minute, total_before)
select source, date_trunc('minute', last_at), total - $2::bigint from counted
on conflict do nothing
