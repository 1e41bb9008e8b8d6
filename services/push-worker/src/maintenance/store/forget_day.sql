-- Deletes a source's row in `event_days` if all its events of that day are gone. In that case, it
-- also deletes the search index's rows for events before the source's first remaining day.
with
-- The newest day, which has no last sequence, stays, because appending events needs it.
deleted_day as (
    delete from hooks_relay.event_days
    where source = $source
        and day = $day
        and last_sequence is not null
        and not exists (
            select from hooks_relay.events
            where source = $source and received_at >= $day_start and received_at < $day_end)
    returning day
)

delete from hooks_relay.search_terms
where exists (select from deleted_day)
    and source = $source
    and slice = any(array(select generate_series(-1, 63)::smallint))
    and last_sequence < (
        select min(first_sequence) from hooks_relay.event_days
        where source = $source and day <> $day)
