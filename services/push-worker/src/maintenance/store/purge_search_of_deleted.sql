-- Deletes the rows of the search index whose events are all gone, for one source and day. A row
-- covers events of one block of 1,024 sequences, up to its `last_sequence`.
delete from hooks_relay.search_terms terms
where terms.source = $source
    and terms.slice = any(array(select generate_series(-1, 63)::smallint))
    -- The row of the last event stays, because the indexer continues after the newest row.
    and terms.last_sequence < $last_sequence
    -- Begin with the day's first whole block. A block that began on an earlier day is left to
    -- forget_day.sql.
    and terms.last_sequence >= (
        select ((event_day.first_sequence - 1) | 1023) + 1
        from hooks_relay.event_days event_day
        where event_day.source = $source and event_day.day = $day)
    and not exists (
        select from hooks_relay.events event
        where event.source = $source
            and event.sequence between terms.last_sequence & ~1023 and terms.last_sequence
            and event.received_at >= $day_start and event.received_at < $day_end
        offset 0)
