-- Adds $requests rejected requests of a source. $age_seconds, $status and $reason describe the last
-- one. $is_classified says that each was either the provider's or a stray.
-- The lock on the source's row serialises concurrent processes.
with counted as (
    -- Updates the source's counts. `requests` starts again after an event, or after a day without a
    -- rejection.
    insert into hooks_relay.source_rejections as existing
        (source, requests, total, first_at, last_at, last_status, last_reason, classified_total)
    select $source, $requests::bigint, $requests::bigint, at, at, $status, $reason,
        case when $is_classified::bool then $requests::bigint end
    from (select now() - make_interval(secs => $age_seconds) as at) last_rejection
    on conflict (source) do update
    set (requests, first_at) = (
            select excluded.requests + case when continues then existing.requests else 0 end,
                case when continues then existing.first_at else excluded.first_at end
            from (
                select existing.last_at > now() - interval '1 day'
                    and existing.first_at > (
                        select last_received_at from hooks_relay.source_heads
                        where source = existing.source
                    ) as continues
            ) streak
        ),
        total = existing.total + excluded.total,
        classified_total = existing.total + excluded.classified_total,
        last_at = greatest(existing.last_at, excluded.last_at),
        last_status = excluded.last_status,
        last_reason = excluded.last_reason
    returning source, last_at, total
)
-- Records the source's total at the start of this minute.
insert into hooks_relay.rejection_minutes (source, minute, total_before)
select source, date_trunc('minute', last_at), total - $requests::bigint from counted
on conflict do nothing
