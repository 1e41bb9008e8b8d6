-- Takes over a single delivery that has lost its claim at least twice in a row (invariant
-- "lost claims are bounded"). This transaction must have locked the cursor rows of the
-- subscriptions.
with
-- Locks the delivery whose lease ended first, among the subscriptions that may start a request.
lost as materialized (
    select candidate.id, candidate.losses, candidate.due
    from unnest($subscription_ids::text[]) as requested (subscription_id)
    join hooks_relay.subscription_capacity limits
        on limits.subscription_id = requested.subscription_id
        and limits.subscription_id = any($subscription_ids::text[])
    cross join lateral (
        select delivery.id, delivery.lost_claims + 1 as losses, delivery.claim_expires_at as due
        from hooks_relay.deliveries delivery
        where delivery.subscription_id = requested.subscription_id
            and delivery.state = 'processing'
            and delivery.lost_claims > 0
            and delivery.claim_expires_at <= statement_timestamp()
            and (not limits.ordered or delivery.id = (
                select id from hooks_relay.oldest_open_delivery(requested.subscription_id)))
        order by delivery.claim_expires_at
        limit 1
        for update skip locked
    ) candidate
    where limits.capacity > 0
        -- A worker that is too old for the database must do nothing.
        and exists (select from hooks_relay.claim_protocol where version <= $protocol)
    order by due
    limit 1
),

-- Claims it again, or fails it after too many losses.
reclaimed as (
    update hooks_relay.deliveries delivery
    set lost_claims = lost.losses,
        state = case when lost.losses >= $max_losses then 'failed' else 'processing' end,
        failure = case when lost.losses >= $max_losses then 'lost_claims' end,
        completed_at = case when lost.losses >= $max_losses then clock_timestamp() end,
        claim_token = case when lost.losses < $max_losses then $token::uuid end,
        claim_expires_at = case
            when lost.losses < $max_losses
            then clock_timestamp() + $lease_seconds::float8 * interval '1 second'
        end,
        claimed_by = $worker
    from lost
    where delivery.id = lost.id
    returning delivery.id, delivery.subscription_id, delivery.source, delivery.sequence,
        delivery.received_at, delivery.attempts, delivery.cycle_attempts + delivery.unsent as spent,
        delivery.claim_token, delivery.replayed, delivery.lost_claims,
        delivery.state = 'failed' as failed
),

-- Notes that its subscription was served, and charges the rate limit.
served_subscription as (
    update hooks_relay.subscription_cursors cursor_row
    set last_claimed_at = clock_timestamp(),
        rate_at = clock_timestamp(),
        rate_left = coalesce(
            hooks_relay.rate_allowance(subscription.rate, cursor_row.rate_left, cursor_row.rate_at)
                - 1,
            cursor_row.rate_left)
    from reclaimed
    join hooks_relay.subscriptions subscription on subscription.id = reclaimed.subscription_id
    where cursor_row.subscription_id = reclaimed.subscription_id and not reclaimed.failed
)

select id, subscription_id, source, sequence, received_at, attempts, spent,
    coalesce(claim_token, $token) as claim_token, replayed, lost_claims, 0 as in_flight, failed
from reclaimed
