-- Sources with events that are not indexed yet. The newest row of the index is a piece, or belongs to the first
-- slice. $1 is a source, or null for all. With $2, only sources with an event in the last ten seconds.
select h.source, coalesce(i.last_sequence, 0) as indexed, h.last_sequence as newest
from hooks_relay.source_heads h
left join lateral (
    select max(newest.last_sequence) as last_sequence
    from unnest('{-1,0}'::smallint[]) as part (slice)
    cross join lateral (
        select t.last_sequence from hooks_relay.search_terms t
        where t.source = h.source and t.slice = part.slice
        order by t.last_sequence desc
        limit 1
    ) newest
) i on true
where h.last_sequence > coalesce(i.last_sequence, 0) and ($1::text is null or h.source = $1)
    and h.last_sequence > 0 and (not $2 or h.last_received_at > now() - interval '10 seconds')
order by h.source
