-- Loads the events of the sources $1 with sequence numbers from $2 to $3, received from $4 to before $5. Omits bodies
-- above $6 bytes, which each attempt loads itself. `offset 0` makes every plan search the index for each range.
select e.source, e.sequence, e.received_at, e.event_id, e.provider_id, e.event_type, e.provider_timestamp, e.method,
    e.target, e.headers, e.exact, e.remote_addr, e.body_sha256, e.verified_scheme, e.erased_at is not null as is_erased,
    case when octet_length(e.body) <= $6 then e.body else '' end as body,
    case when octet_length(e.body) > $6 then octet_length(e.body) end as missing
from unnest($1::text[], $2::bigint[], $3::bigint[]) as a(source, first, last)
cross join lateral (
    select * from {events} e
    where e.source = a.source and e.sequence between a.first and a.last and e.received_at >= $4 and e.received_at < $5
    offset 0
) e
