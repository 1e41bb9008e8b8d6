-- A source's newest events of one day, up to the sequence $through, newest first. Reads one
-- partition. The limits work as in page.sql.
select (select credentials from hooks_relay.sources where name = $source),
    (select scheme_headers from hooks_relay.sources where name = $source),
    source, sequence, received_at, event_id, provider_id, event_type, provider_timestamp,
    method, target, headers, exact, remote_addr,
    case when body_bytes > $max_body_bytes::bigint then ''::bytea else body end as body,
    body_sha256, body_bytes, false as stale, erased_at is not null as is_erased
from (
    -- `weight_before` is the total weight of all newer events.
    select candidates.*,
        sum(weight) over (order by sequence desc rows unbounded preceding) - weight as weight_before
    from (
        -- The newest events. `weight` estimates the bytes of each one's message.
        select source, sequence, received_at, event_id, provider_id, event_type, provider_timestamp,
            method, target, headers, exact, remote_addr, body, body_sha256, erased_at,
            octet_length(body)::bigint as body_bytes,
            case
                when octet_length(body) > $max_body_bytes::bigint then octet_length(headers) * 3
                else octet_length(body) + octet_length(headers) * 3
            end as weight
        from hooks_relay.events
        where source = $source and sequence <= $through
            and received_at >= $day_start and received_at < $day_end
        order by sequence desc
        limit $max_rows::bigint
    ) candidates
) page
where weight_before < $max_bytes::bigint
order by sequence desc
