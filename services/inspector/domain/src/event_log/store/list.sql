-- The newest $limit events in the requested ranges of sequences, which lie in one day.
select event.source, event.sequence, event.received_at, event.event_id, event.provider_id,
    event.event_type, event.provider_timestamp, event.method, event.target, event.remote_addr,
    event.erased_at, event.body_sha256, event.body_bytes
from unnest($sources::text[], $after_sequences::bigint[], $last_sequences::bigint[])
    as requested (source, after, last)
-- The newest events of each source.
cross join lateral (
    select source, sequence, received_at, event_id, provider_id, event_type, provider_timestamp,
        method, target, remote_addr, erased_at, body_sha256,
        octet_length(body)::bigint as body_bytes
    from hooks_relay.events
    where source = requested.source and received_at >= $day_start and received_at < $day_end
        and sequence > requested.after and sequence <= requested.last
    order by sequence desc
    limit $limit::bigint
) event
order by event.received_at desc, event.source, event.sequence desc
limit $limit
