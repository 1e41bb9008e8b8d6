-- The days on which each source received events. `events` is an upper bound for the day's number of
-- events, because it is computed from the range of sequences.
select event_day.source, event_day.day,
    greatest(
        coalesce(event_day.last_sequence, head.last_sequence) - event_day.first_sequence + 1, 0
    ) as events
from hooks_relay.event_days as event_day
join hooks_relay.source_heads as head using (source)
order by event_day.source, event_day.day
