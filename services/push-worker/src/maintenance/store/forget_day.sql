-- Deletes the bounds of the day $2 of source $1 if all its events are gone. The day is [$3, $4). Also deletes what the
-- search index has of events before the first day that remains. Keeps the newest day of a source (the row without a last
-- sequence), because appending events needs it.
with forgotten as (
    delete from hooks_relay.event_days
    where source = $1 and day = $2 and last_sequence is not null
        and not exists (select from hooks_relay.events where source = $1 and received_at >= $3 and received_at < $4)
    returning day
)
delete from hooks_relay.search_terms
where exists (select from forgotten)
    and source = $1 and slice = any(array(select generate_series(-1, 63)::smallint))
    and last_sequence < (select min(first_sequence) from hooks_relay.event_days where source = $1 and day <> $2)
