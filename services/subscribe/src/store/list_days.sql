-- The days on which a source may have events between two sequences.
-- list.rs appends the order and the limit.
select day, first_sequence, last_sequence
from hooks_relay.event_days
where source = $source
    and (last_sequence is null or last_sequence > $after) and first_sequence < $before
    and day >= $first_day and day <= $last_day
