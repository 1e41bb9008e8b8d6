-- The newest events of source $1 before sequence $2 that were received in [$3, $4), newest first. Stops after $5
-- events, or when their bodies reach $6 bytes; the first event is always returned. Leaves out erased events.
select source, sequence, received_at, event_id, provider_id, event_type, provider_timestamp, method, target,
    headers, exact,
    remote_addr, body, body_sha256
from (
    select e.*, sum(octet_length(e.body)) over (order by e.sequence desc rows unbounded preceding) as bytes
    from (
        select source, sequence, received_at, event_id, provider_id, event_type, provider_timestamp, method,
            target, headers,
            exact, remote_addr, body, body_sha256
        from hooks_relay.events
        where source = $1 and sequence < $2 and received_at >= $3 and received_at < $4 and erased_at is null
        order by sequence desc
        limit $5::bigint
    ) e
) e
where bytes - octet_length(body) < $6::bigint
order by sequence desc
