-- The events in the requested ranges of sequences, which lie in one day. Of each range, it returns
-- as many as its limit allows: the oldest or the newest ones. The result has no order.
select event.source, event.sequence, event.received_at, event.event_id, event.provider_id,
    event.event_type, event.provider_timestamp, event.method, event.target, event.remote_addr,
    event.erased_at, event.body_sha256, octet_length(event.body)::bigint as body_bytes
from unnest(
        $sources::text[], $after_sequences::bigint[], $last_sequences::bigint[], $limits::bigint[])
    as requested (source, after, last, max_events)
cross join lateral (
    (
        select * from hooks_relay.events
        where $oldest_first::bool and source = requested.source
            and received_at >= $day_start and received_at < $day_end
            and sequence > requested.after and sequence <= requested.last
        order by sequence
        limit requested.max_events
    )
    union all
    (
        select * from hooks_relay.events
        where not $oldest_first and source = requested.source
            and received_at >= $day_start and received_at < $day_end
            and sequence > requested.after and sequence <= requested.last
        order by sequence desc
        limit requested.max_events
    )
) event
