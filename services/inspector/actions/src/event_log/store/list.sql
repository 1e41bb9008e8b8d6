-- For each source $1, its newest events after sequence $2 and up to $3 that were received in [$4, $5); of all these the
-- newest $6.
select e.source, e.sequence, e.received_at, e.event_id, e.provider_id, e.event_type, e.provider_timestamp, e.method,
    e.target, e.remote_addr, e.erased_at, e.body_sha256, e.body_bytes
from unnest($1::text[], $2::bigint[], $3::bigint[]) as requested (source, after, last)
cross join lateral (
    select e.source, e.sequence, e.received_at, e.event_id, e.provider_id, e.event_type, e.provider_timestamp, e.method,
        e.target, e.remote_addr, e.erased_at, e.body_sha256, octet_length(e.body)::bigint as body_bytes
    from hooks_relay.events e
    where e.source = requested.source and e.received_at >= $4 and e.received_at < $5
        and e.sequence > requested.after and e.sequence <= requested.last
    order by e.sequence desc
    limit $6::bigint
) e
order by e.received_at desc, e.source, e.sequence desc
limit $6
