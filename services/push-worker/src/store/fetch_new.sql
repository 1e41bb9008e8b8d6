-- Loads the events that fan_out.sql has passed, before the worker knows which: for each of the subscriptions $1, at most $3 after
-- its former cursor $2. Each event comes once. $4 to $6 and the columns are those of fetch_events.sql.
select e.source, e.sequence, e.received_at, e.event_id, e.provider_id, e.event_type, e.provider_timestamp, e.method,
    e.target, e.headers, e.exact, e.remote_addr, e.body_sha256, e.verified_scheme, e.erased_at is not null as is_erased,
    case when octet_length(e.body) <= $6 then e.body else '' end as body,
    case when octet_length(e.body) > $6 then octet_length(e.body) end as missing
from (
    select c.source, unnest(range_agg(int8range(a.after, least(c.cursor, a.after + a.quota), '(]'))) as passed
    from unnest($1::text[], $2::bigint[], $3::int[]) as a (subscription_id, after, quota)
    join hooks_relay.subscription_cursors c on c.subscription_id = a.subscription_id
    group by c.source
) a
cross join lateral (
    select * from {events} e
    where e.source = a.source and e.sequence >= lower(a.passed) and e.sequence < upper(a.passed)
        and e.received_at >= $4 and e.received_at < $5
    offset 0
) e
