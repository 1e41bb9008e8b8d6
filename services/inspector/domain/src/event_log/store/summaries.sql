-- The types of the requested events of one day. Adds the headers and the body where they are
-- requested, unless the body is too large. `limit 1` makes PostgreSQL look up each event by its
-- primary key.
select event.*
from unnest($sources::text[], $sequences::bigint[], $with_body::bool[])
    as requested (source, sequence, with_body)
cross join lateral (
    select source, sequence, event_type, method,
        case when requested.with_body and octet_length(body) <= $max_body_bytes::bigint
            then headers else '' end as headers,
        case when requested.with_body and octet_length(body) <= $max_body_bytes::bigint
            then body else '' end as body
    from hooks_relay.events
    where source = requested.source and sequence = requested.sequence
        and received_at >= $day_start and received_at < $day_end
    limit 1
) event
