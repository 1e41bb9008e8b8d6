-- Reads the newest $limit of the events that the search index has found on one day, with headers.
--
-- If $with_bodies is true, it also reads their bodies, and stops when these reach $max_bytes.
-- `found` is the number of events before that cut. Only the events that are returned are read
-- completely. `limit 1` makes PostgreSQL look up each event by its primary key.
select event.*, hit.found
from (
    select *, count(*) over () as found,
        sum(bytes) over (order by received_at desc, source, sequence desc rows unbounded preceding)
            - bytes as bytes_before
    from (
        select outline.source, outline.sequence, outline.received_at, outline.bytes
        from unnest($sources::text[], $sequences::bigint[]) as candidate (source, sequence)
        cross join lateral (
            select source, sequence, received_at,
                case when $with_bodies::bool then octet_length(body) else 0 end as bytes
            from hooks_relay.events
            where source = candidate.source and sequence = candidate.sequence
                and received_at >= $day_start and received_at < $day_end
            limit 1
        ) outline
        order by outline.received_at desc, outline.source, outline.sequence desc
        limit $limit::bigint
    ) newest
) hit
cross join lateral (
    select source, sequence, received_at, event_id, provider_id, event_type, provider_timestamp,
        method, target, remote_addr, erased_at, body_sha256,
        octet_length(body)::bigint as body_bytes, headers,
        case when $with_bodies then body else ''::bytea end as body
    from hooks_relay.events
    where source = hit.source and sequence = hit.sequence
        and received_at >= $day_start and received_at < $day_end
    limit 1
) event
where hit.bytes_before < $max_bytes::bigint
order by event.received_at desc, event.source, event.sequence desc
