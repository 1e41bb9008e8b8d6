-- For each source, the range of sequences of its events on one day that were received in
-- [$from, $until) and that follow a position in the list. The list is sorted newest first, then by
-- source, or in the reverse order if $oldest_first is true.
--
-- `sequence_before` turns a time into a sequence by binary search, which works because a source's
-- arrival times never decrease.
select event_day.source,
    greatest(
        event_day.first_sequence - 1,
        case when $from::timestamptz > $day_start then coalesce(
            hooks_relay.sequence_before(event_day.source, $day_start, $day_end, $from), 0)
        end,
        case when $oldest_first::bool then boundary.sequence end
    ) as after,
    least(
        coalesce(event_day.last_sequence, head.last_sequence),
        case when $until::timestamptz < $day_end then coalesce(
            hooks_relay.sequence_before(event_day.source, $day_start, $day_end, $until), 0)
        end,
        case when not $oldest_first then boundary.sequence end
    ) as last
from hooks_relay.event_days event_day
join hooks_relay.source_heads head using (source)
-- The source's last sequence on the older side of the position.
cross join lateral (
    select case
        when $position_at::timestamptz is null
            or $position_at >= $day_end or $position_at < $day_start then null
        when event_day.source = $position_source::text
            then $position_sequence::bigint - (not $oldest_first)::int
        -- If the source's name sorts later, its events of the same instant count as older.
        when event_day.source > $position_source collate "C" then coalesce(
            hooks_relay.sequence_before(
                event_day.source, $day_start, $day_end, $position_at + interval '1 microsecond'), 0)
        else coalesce(hooks_relay.sequence_before(
            event_day.source, $day_start, $day_end, $position_at), 0)
    end as sequence
    offset 0
) boundary
where event_day.source = any($sources) and event_day.day = $day
