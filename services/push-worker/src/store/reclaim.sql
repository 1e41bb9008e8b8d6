-- Takes over a single delivery that has lost a claim for at least the second time in a row (L11). This transaction must
-- have locked the cursor rows of the subscriptions. If the delivery has lost $6 claims in a row, it fails instead.
--
-- $1 protocol. $2 subscriptions. $3 token. $4 lease in seconds. $5 worker. $6 limit of consecutive losses.
with lost as materialized (
    select d.id, d.losses, d.due
    from unnest($2::text[]) as a(subscription_id)
    join hooks_relay.subscription_capacity r on r.subscription_id = a.subscription_id
        and r.subscription_id = any($2::text[])
    cross join lateral (
        select d.id, d.lost_claims + 1 as losses, d.claim_expires_at as due
        from hooks_relay.deliveries d
        where d.subscription_id = a.subscription_id
            and d.state = 'processing'
            and d.lost_claims > 0
            and d.claim_expires_at <= statement_timestamp()
            and (not r.ordered or d.id = (select id from hooks_relay.oldest_open_delivery(a.subscription_id)))
        order by d.claim_expires_at
        limit 1
        for update skip locked
    ) d
    where r.capacity > 0 and exists (select from hooks_relay.claim_protocol where version <= $1)
    order by due
    limit 1
),
taken as (
    update hooks_relay.deliveries d
    set lost_claims = l.losses,
        state = case when l.losses >= $6 then 'failed' else 'processing' end,
        failure = case when l.losses >= $6 then 'lost_claims' end,
        completed_at = case when l.losses >= $6 then clock_timestamp() end,
        claim_token = case when l.losses < $6 then $3::uuid end,
        claim_expires_at = case when l.losses < $6
            then clock_timestamp() + $4::float8 * interval '1 second' end,
        claimed_by = $5
    from lost l
    where d.id = l.id
    returning d.id, d.subscription_id, d.source, d.sequence, d.received_at, d.attempts,
        d.cycle_attempts + d.unsent as spent, d.claim_token, d.replayed, d.lost_claims, d.state = 'failed' as failed
),
served as (
    update hooks_relay.subscription_cursors c
    set last_claimed_at = clock_timestamp(), rate_at = clock_timestamp(),
        rate_left = coalesce(hooks_relay.rate_allowance(s.rate, c.rate_left, c.rate_at) - 1, c.rate_left)
    from taken t
    join hooks_relay.push_subscriptions s on s.id = t.subscription_id
    where c.subscription_id = t.subscription_id and not t.failed
)
select id, subscription_id, source, sequence, received_at, attempts, spent, coalesce(claim_token, $3) as claim_token, replayed, lost_claims,
    0 as in_flight, failed
from taken
