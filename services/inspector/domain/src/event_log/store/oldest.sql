-- The oldest events in ranges of sequences on one day. Stops when their bodies reach $max_bytes.
-- `found` is how many there would be without that limit.
select source, sequence, received_at, event_id, provider_id, event_type, provider_timestamp, method,
    target, remote_addr, erased_at, body_sha256, body_bytes, found, headers, body
from (
    select oldest.*, count(*) over () as found,
        sum(body_bytes) over (order by sequence) - body_bytes as bytes_before
    from (
        select event.*
        from unnest($firsts::bigint[], $lasts::bigint[]) as range (first, last)
        cross join lateral (
            select source, sequence, received_at, event_id, provider_id, event_type,
                provider_timestamp, method, target, remote_addr, erased_at, body_sha256, headers,
                body, octet_length(body)::bigint as body_bytes
            from hooks_relay.events
            where source = $source and sequence between range.first and range.last
                and received_at >= $day_start and received_at < $day_end
            order by sequence
            limit $limit
        ) event
        order by sequence
        limit $limit
    ) oldest
) sized
where bytes_before < $max_bytes::bigint
order by sequence
