-- Loads ranges of consecutive events that arrived on one day. A large body is left out, because
-- each attempt loads it separately, and the column `missing` then has its size.
select event.source, event.sequence, event.received_at, event.event_id, event.provider_id,
    event.event_type, event.provider_timestamp, event.method, event.target, event.headers,
    event.exact, event.remote_addr, event.body_sha256, event.verified_scheme,
    event.erased_at is not null as is_erased,
    case when octet_length(event.body) <= $max_body_bytes then event.body else '' end as body,
    case
        when octet_length(event.body) > $max_body_bytes then octet_length(event.body)
    end as missing
from unnest($sources::text[], $first_sequences::bigint[], $last_sequences::bigint[])
    as run (source, first, last)
cross join lateral (
    select * from {events} stored
    where stored.source = run.source
        and stored.sequence between run.first and run.last
        and stored.received_at >= $day_start and stored.received_at < $day_end
    offset 0
) event
