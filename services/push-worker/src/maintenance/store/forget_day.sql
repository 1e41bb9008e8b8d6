-- Deletes a source's row in `event_days` if all its events of that day are gone. In that case, it
-- also deletes the search index's rows that lie between the source's remaining days.
with
-- The row in `kept_days` must go even if the day's row stays.
deleted_count as (
    delete from hooks_relay.kept_days
    where source = $source and day = $day
),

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
    -- A row covers a block of 1,024 sequences, so it can reach back into an earlier day.
    and last_sequence > coalesce((
        select last_sequence | 1023 from hooks_relay.event_days
        where source = $source and day < $day
        order by day desc
        limit 1), 0)
    and last_sequence < (
        select first_sequence from hooks_relay.event_days
        where source = $source and day > $day
        order by day
        limit 1)
