-- Schema 116: the words of events, for the search.

-- The second table of the search index: which words are in which events. It has the blocks, slices
-- and encoding of `search_terms`, whose rows thus stay valid. A search reads the events that it
-- lacks.
create table hooks_relay.search_words (
    source text not null,
    -- From 0 to 63, or -1 for the pieces of the newest block until it is complete. -2 marks a block
    -- that the inspector has yet to index, although later blocks may be indexed already.
    slice smallint not null,
    -- Every event of the block up to this one is indexed. A mark has the end of its block.
    last_sequence bigint not null,
    -- The hashes of the words, each with its events. Empty in a mark.
    terms bytea not null,
    primary key (source, slice, last_sequence)
) with (autovacuum_vacuum_scale_factor = 0.02, toast.autovacuum_vacuum_scale_factor = 0.02);

-- With these marks, the inspector indexes new events at once, and the stored ones newest first.
insert into hooks_relay.search_words (source, slice, last_sequence, terms)
select distinct head.source, -2, block.last_sequence | 1023, ''::bytea
from hooks_relay.source_heads head
join hooks_relay.search_terms block on block.source = head.source and block.slice in (-1, 0);

insert into hooks_relay.schema_versions (version, oldest_build) values (116, 107);
