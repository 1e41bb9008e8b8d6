-- The sequence up to which a source's events were received before $at. It is 0 if no event is that
-- old, and the newest sequence if $at is null. Returns no row for an unknown source.
select case when $at::timestamptz is null then head.last_sequence else coalesce((
        select coalesce(
            hooks_relay.sequence_before(
                head.source,
                latest.day::timestamp at time zone 'UTC',
                (latest.day + 1)::timestamp at time zone 'UTC',
                $at),
            latest.first_sequence - 1)
        from (
            select day, first_sequence from hooks_relay.event_days
            where source = head.source and day <= ($at at time zone 'UTC')::date
            order by day desc
            limit 1
        ) latest
    ), 0) end as sequence
from hooks_relay.source_heads head
where head.source = $source
