-- Deletes the rows of the search index whose events are all gone, for one source and day. A row
-- covers events of one block of 1,024 sequences, up to its `last_sequence`.
with
-- Begin with the day's first whole block. A block that began on an earlier day is left to
-- forget_day.sql.
first_block as (
    select ((first_sequence - 1) | 1023) + 1 as first_sequence
    from hooks_relay.event_days
    where source = $source and day = $day
),

-- The row of the last event stays, because the indexer continues after the newest row.
emptied as materialized (
    select index_row.last_sequence
    from (
        select last_sequence from hooks_relay.search_terms
        where source = $source and slice in (-1, 0) and last_sequence < $last_sequence
            and last_sequence >= (select first_sequence from first_block)
        union
        select last_sequence from hooks_relay.search_words
        where source = $source and slice in (-2, -1, 0) and last_sequence < $last_sequence
            and last_sequence >= (select first_sequence from first_block)
    ) index_row
    where not exists (
        select from hooks_relay.events event
        where event.source = $source
            and event.sequence between index_row.last_sequence & ~1023 and index_row.last_sequence
            and event.received_at >= $day_start and event.received_at < $day_end
        offset 0)
),

deleted_words as (
    delete from hooks_relay.search_words
    where source = $source
        and slice = any(array(select generate_series(-2, 63)::smallint))
        and last_sequence = any(array(select last_sequence from emptied))
)

delete from hooks_relay.search_terms
where source = $source
    and slice = any(array(select generate_series(-1, 63)::smallint))
    and last_sequence = any(array(select last_sequence from emptied))
