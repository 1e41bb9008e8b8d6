-- A source's next events after a sequence, oldest first. The arrival time is limited to one day, so
-- that PostgreSQL plans, locks and reads one partition.
--
-- Stops after $max_rows, or when bodies and headers reach $max_bytes. Omits bodies above
-- $max_body_bytes, but returns their length. Events signed before $fresh_from, which may be null,
-- are stale: their headers and body are omitted.
select (select credentials from hooks_relay.sources where name = $source),
    (select scheme_headers from hooks_relay.sources where name = $source),
    source, sequence, received_at, event_id, provider_id, event_type, provider_timestamp,
    method, target,
    case when stale then ''::bytea else headers end as headers,
    exact, remote_addr,
    case when stale or body_bytes > $max_body_bytes::bigint then ''::bytea else body end as body,
    body_sha256, body_bytes, stale, erased_at is not null as is_erased
from (
    -- `weight_before` is the total weight of all earlier events.
    select candidates.*,
        sum(weight) over (order by sequence rows unbounded preceding) - weight as weight_before
    from (
        -- The next events. `weight` estimates the bytes of each event's message. Headers count
        -- three times, because a message contains them twice, and JSON adds to their size.
        select source, sequence, received_at, event_id, provider_id, event_type, provider_timestamp,
            method, target, headers, exact, remote_addr, body, body_sha256, erased_at,
            octet_length(body)::bigint as body_bytes,
            coalesce(provider_timestamp < $fresh_from::timestamptz, false) as stale,
            case
                when provider_timestamp < $fresh_from::timestamptz then 100
                when octet_length(body) > $max_body_bytes::bigint then octet_length(headers) * 3
                else octet_length(body) + octet_length(headers) * 3
            end as weight
        from hooks_relay.events
        where source = $source and sequence > $after
            and received_at >= $day_start and received_at < $day_end
        order by sequence
        limit $max_rows::bigint
    ) candidates
) page
where weight_before < $max_bytes::bigint
order by sequence
