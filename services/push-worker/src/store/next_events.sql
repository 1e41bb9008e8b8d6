-- Reads the next events of a source within one day, oldest first, without erased ones.
--
-- Stops when the total size of the bodies reaches $max_page_bytes, but always returns the first
-- event. `found` is the number of events that would have been returned without that limit. A body
-- above $max_body_bytes is returned as null, and the worker loads it separately.
select sequence, received_at, event_type, method, target, headers, found,
    case when octet_length(body) <= $max_body_bytes::int then body end as body
from (
    select *,
        count(*) over () as found,
        sum(octet_length(body)) over (order by sequence rows unbounded preceding)
            - octet_length(body) as bytes_before
    from (
        select sequence, received_at, event_type, method, target, headers, body
        from hooks_relay.events
        where source = $source
            and sequence > $after_sequence
            and received_at >= $day_start and received_at < $day_end
            and erased_at is null
        order by sequence
        limit $max_events::bigint
    ) next_event
) measured_event
where bytes_before < $max_page_bytes::bigint
order by sequence
