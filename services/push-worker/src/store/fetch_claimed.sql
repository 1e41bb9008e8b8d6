-- Loads the events for the deliveries that a claim has just taken, if they arrived on the given
-- day. Returns each event once, with the same columns as fetch_events.sql.
--
-- The worker sends this statement in the same round trip as the claim, so it does not know yet
-- which deliveries it will get. The statement finds them by the end of their lease instead, which
-- is the start of the claim's transaction plus the length of the lease.
select event.source, event.sequence, event.received_at, event.event_id, event.provider_id,
    event.event_type, event.provider_timestamp, event.method, event.target, event.headers,
    event.exact, event.remote_addr, event.body_sha256, event.verified_scheme,
    event.erased_at is not null as is_erased,
    case when octet_length(event.body) <= $max_body_bytes then event.body else '' end as body,
    case
        when octet_length(event.body) > $max_body_bytes then octet_length(event.body)
    end as missing
from (
    -- Merges consecutive sequences into ranges, because one index search finds a whole range.
    select claimed.source,
        unnest(range_agg(int8range(claimed.sequence, claimed.sequence + 1))) as sequences
    from unnest($subscription_ids::text[]) as requested (subscription_id)
    cross join lateral (
        select delivery.source, delivery.sequence
        from hooks_relay.deliveries delivery
        where delivery.subscription_id = requested.subscription_id
            and delivery.state = 'processing'
            -- This means `=`. Written as a sorted range, it uses the index even in a plan that was
            -- made for an empty table.
            and delivery.claim_expires_at
                between $began_at::timestamptz + $lease_seconds::float8 * interval '1 second'
                and $began_at::timestamptz + $lease_seconds::float8 * interval '1 second'
        order by delivery.claim_expires_at
    ) claimed
    group by claimed.source
) run
cross join lateral (
    select * from {events} stored
    where stored.source = run.source
        and stored.sequence >= lower(run.sequences) and stored.sequence < upper(run.sequences)
        and stored.received_at >= $day_start and stored.received_at < $day_end
    offset 0
) event
