-- Of the events $2 of the sources $1, received in [$3, $4), the newest $5, with their headers for comparison. With $6,
-- also with their bodies, and no more events after $7 bytes of those. `found` counts without that limit. Only the
-- events that are returned are read completely. `limit 1` makes each event a search by key.
select e.*, hit.found
from (
    select *, count(*) over () as found,
        sum(bytes) over (order by received_at desc, source, sequence desc rows unbounded preceding) - bytes as before
    from (
        select e.source, e.sequence, e.received_at, e.bytes
        from unnest($1::text[], $2::bigint[]) as hit (source, sequence)
        cross join lateral (
            select e.source, e.sequence, e.received_at, case when $6::bool then octet_length(e.body) else 0 end as bytes
            from hooks_relay.events e
            where e.source = hit.source and e.sequence = hit.sequence and e.received_at >= $3 and e.received_at < $4
            limit 1
        ) e
        order by e.received_at desc, e.source, e.sequence desc
        limit $5::bigint
    ) newest
) hit
cross join lateral (
    select e.source, e.sequence, e.received_at, e.event_id, e.provider_id, e.event_type, e.provider_timestamp, e.method,
        e.target, e.remote_addr, e.erased_at, e.body_sha256, octet_length(e.body)::bigint as body_bytes, e.headers,
        case when $6 then e.body else ''::bytea end as body
    from hooks_relay.events e
    where e.source = hit.source and e.sequence = hit.sequence and e.received_at >= $3 and e.received_at < $4
    limit 1
) e
where hit.before < $7::bigint
order by e.received_at desc, e.source, e.sequence desc
