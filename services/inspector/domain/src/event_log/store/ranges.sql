-- For each source, the range of sequences of its events on one day that were received in
-- [$from, $until) and that follow a position in the list. The list is sorted newest first, then by
-- source, or in the reverse order if $oldest_first is true.
--
-- A binary search turns a time into a sequence, which works because a source's arrival times never
-- decrease. The function `sequence_before` does the same, but plans each of its steps anew for
-- every source.
select event_day.source,
    greatest(day_bounds.after, older.than_from, case when $oldest_first::bool then boundary.sequence end)
        as after,
    least(day_bounds.last, older.than_until, case when not $oldest_first then boundary.sequence end)
        as last
from hooks_relay.event_days event_day
join hooks_relay.source_heads head using (source)
cross join lateral (
    select event_day.first_sequence - 1 as after,
        coalesce(event_day.last_sequence, head.last_sequence) as last,
        $position_at::timestamptz >= $day_start and $position_at < $day_end as has_position
) day_bounds
-- The last sequence before each of the three times that lie within the day.
cross join lateral (
    -- All events up to `low` arrived before the cutoff, and none after `high`.
    with recursive search (name, cutoff, low, high) as (
        select name, cutoff, day_bounds.after, day_bounds.last
        from (
            values
                ('from', case when $from::timestamptz > $day_start then $from end),
                ('until', case when $until::timestamptz < $day_end then $until end),
                ('position', case
                    when not day_bounds.has_position or event_day.source = $position_source::text
                        then null
                    -- If the source's name sorts later, its events of the same instant count as older.
                    when event_day.source > $position_source collate "C"
                        then $position_at + interval '1 microsecond'
                    else $position_at
                end)
        ) as times (name, cutoff)
        where cutoff is not null
        union all
        select name, cutoff,
            case when probe.received_at < cutoff then probe.sequence else low end,
            case when probe.received_at < cutoff then high else high - (high - low) / 2 - 1 end
        from search
        left join lateral (
            select sequence, received_at from hooks_relay.events
            where source = event_day.source and received_at >= $day_start and received_at < $day_end
                and sequence >= high - (high - low) / 2 and sequence <= high
            order by sequence
            limit 1
        ) probe on true
        where low < high
    )
    select max(low) filter (where name = 'from') as than_from,
        max(low) filter (where name = 'until') as than_until,
        max(low) filter (where name = 'position') as than_position
    from search
) older
-- The source's last sequence on the older side of the position.
cross join lateral (
    select case when day_bounds.has_position and event_day.source = $position_source
        then $position_sequence::bigint - (not $oldest_first)::int
        else older.than_position
    end as sequence
) boundary
where event_day.source = any($sources) and event_day.day = $day
