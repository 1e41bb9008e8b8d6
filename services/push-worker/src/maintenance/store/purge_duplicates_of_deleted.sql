-- Deletes the records of duplicates whose original event was deleted, within a range of one
-- source's sequences.
delete from hooks_relay.duplicates duplicate
where duplicate.source = $source
    and duplicate.sequence between $first_sequence and $last_sequence
    and duplicate.received_at >= $day_start and duplicate.received_at < $day_end
    and not exists (
        select from hooks_relay.events event
        where event.source = $source
            and event.sequence = duplicate.sequence
            and event.received_at >= $day_start and event.received_at < $day_end
        offset 0)
