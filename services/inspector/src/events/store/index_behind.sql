-- Sources with events that are not indexed yet. If $source is null, it looks at all sources.
select head.source, coalesce(progress.last_sequence, 0) as indexed, head.last_sequence as newest
from hooks_relay.source_heads as head
left join lateral (
    -- The newest row of the index is a piece (-1), or belongs to the first slice (0).
    select max(newest.last_sequence) as last_sequence
    from unnest('{-1,0}'::smallint[]) as part (slice)
    cross join lateral (
        select index_row.last_sequence from hooks_relay.search_terms as index_row
        where index_row.source = head.source and index_row.slice = part.slice
        order by index_row.last_sequence desc
        limit 1
    ) as newest
) as progress on true
where head.last_sequence > coalesce(progress.last_sequence, 0)
    and ($source::text is null or head.source = $source)
    and head.last_sequence > 0
