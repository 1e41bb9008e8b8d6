-- The newest events of a source on one day, newest first. Leaves out erased events.
--
-- Stops after $limit events, or when their bodies reach $max_bytes. The first event is always
-- returned.
select source, sequence, received_at, event_id, provider_id, event_type, provider_timestamp, method,
    target, headers, exact, remote_addr, body, body_sha256
from (
    select newest.*,
        sum(octet_length(newest.body))
            over (order by newest.sequence desc rows unbounded preceding) as bytes_so_far
    from (
        select source, sequence, received_at, event_id, provider_id, event_type, provider_timestamp,
            method, target, headers, exact, remote_addr, body, body_sha256
        from hooks_relay.events
        where source = $source and sequence < $before_sequence
            and received_at >= $day_start and received_at < $day_end and erased_at is null
        order by sequence desc
        limit $limit::bigint
    ) newest
) event
where bytes_so_far - octet_length(body) < $max_bytes::bigint
order by sequence desc
