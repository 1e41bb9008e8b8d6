-- The types of the events $2 of the sources $1, received in [$4, $5). Where $3 is true, also the headers and the body,
-- unless the body is larger than $6 bytes. `limit 1` makes each event a search by key.
select e.*
from unnest($1::text[], $2::bigint[], $3::bool[]) as requested (source, sequence, with_body)
cross join lateral (
    select e.source, e.sequence, e.event_type, e.method,
        case when requested.with_body and octet_length(e.body) <= $6::bigint then e.headers else '' end as headers,
        case when requested.with_body and octet_length(e.body) <= $6::bigint then e.body else '' end as body
    from hooks_relay.events e
    where e.source = requested.source and e.sequence = requested.sequence
        and e.received_at >= $4 and e.received_at < $5
    limit 1
) e
