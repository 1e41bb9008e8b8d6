-- Counts the events of each source in a period, from their sequences, so it reads no event. The days
-- on which the period begins and ends come as ranges, and the days between them from `event_days`.
-- Events above a source's sequence in $heads are left out. Takes no locks.
with ranges as (
    select source, day, after, last
    from unnest(
        $edge_sources::text[], $edge_days::date[], $edge_after::bigint[], $edge_last::bigint[]
    ) as edge (source, day, after, last)
    union all
    select source, day, first_sequence - 1, last_sequence
    from hooks_relay.event_days
    where source = any($sources::text[]) and day > $first_day::date and day < $last_day::date
)
select head.source,
    sum(least(
        hooks_relay.count_events(head.source, ranges.after, least(ranges.last, head.sequence)),
        kept.events
    ))::bigint as events,
    -- Deleted events keep their sequences until their whole day is gone. The minute allows for a
    -- period that is as long as the retention, and was computed a moment ago.
    bool_or(
        kept.events is not null
        or now() - greatest($from::timestamptz, ranges.day::timestamp at time zone 'UTC')
            > interval '1 minute' + case
                when source_row.name is not null then source_row.retention
                else (select retention from hooks_relay.retention_settings where name = 'retention')
            end
    ) is true as may_be_fewer
from unnest($sources::text[], $heads::bigint[]) as head (source, sequence)
join ranges on ranges.source = head.source
left join hooks_relay.kept_days kept on kept.source = head.source and kept.day = ranges.day
left join hooks_relay.sources source_row on source_row.name = head.source
group by head.source
