-- Sources with events that are not indexed yet. If $source is null, it looks at all sources.
select * from (
    select head.source, head.last_sequence as newest, coalesce(terms.indexed, 0) as indexed_terms,
        -- The blocks before a marked one are indexed or marked too.
        greatest(words.indexed, words.unfinished_block - 1024, 0) as indexed_words,
        words.unfinished_block
    from hooks_relay.source_heads as head
    -- The newest row of the index is a piece (-1), or belongs to the first slice (0).
    cross join lateral (
        select max(newest.last_sequence) as indexed
        from unnest('{-1,0}'::smallint[]) as part (slice)
        cross join lateral (
            select index_row.last_sequence from hooks_relay.search_terms as index_row
            where index_row.source = head.source and index_row.slice = part.slice
            order by index_row.last_sequence desc
            limit 1
        ) as newest
    ) as terms
    cross join lateral (
        select max(newest.last_sequence) filter (where part.slice <> -2) as indexed,
            max(newest.last_sequence) filter (where part.slice = -2) as unfinished_block
        from unnest('{-2,-1,0}'::smallint[]) as part (slice)
        cross join lateral (
            select index_row.last_sequence from hooks_relay.search_words as index_row
            where index_row.source = head.source and index_row.slice = part.slice
            order by index_row.last_sequence desc
            limit 1
        ) as newest
    ) as words
    where ($source::text is null or head.source = $source) and head.last_sequence > 0
) as progress
where newest > least(indexed_terms, indexed_words) or unfinished_block is not null
