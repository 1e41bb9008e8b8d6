-- Deletes the rows of the search index whose events are all gone, of source $1 before sequence $2 in the day $5, which
-- is [$3, $4). A row has events of one block of 1,024, up to its `last_sequence`. A block that begins before the day
-- stays for forget_day.sql. The row with $2 stays, because the newest row tells the indexer where to continue.
delete from hooks_relay.search_terms t
where t.source = $1 and t.slice = any(array(select generate_series(-1, 63)::smallint)) and t.last_sequence < $2
    and t.last_sequence >= (
        select ((d.first_sequence - 1) | 1023) + 1 from hooks_relay.event_days d where d.source = $1 and d.day = $5)
    and not exists (
        select from hooks_relay.events e
        where e.source = $1 and e.sequence between t.last_sequence & ~1023 and t.last_sequence
            and e.received_at >= $3 and e.received_at < $4
        offset 0)
