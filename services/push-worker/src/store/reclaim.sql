-- Takes over a single delivery that has lost its claim at least twice in a row (invariant
-- "lost claims are bounded"). This transaction must have locked the cursor rows of the
-- subscriptions.
with
-- Locks the delivery whose lease ended first. In an ordered subscription, only the oldest
-- unfinished delivery qualifies.
lost as materialized (
    select candidate.id, candidate.losses, plan.rate_left
    from unnest($subscription_ids::text[], $ordered::bool[], $rates_left::real[])
        as plan (subscription_id, ordered, rate_left)
    cross join lateral (
        select id, lost_claims + 1 as losses, claim_expires_at
        from hooks_relay.deliveries
        where subscription_id = plan.subscription_id and state = 'processing' and lost_claims > 0
            and claim_expires_at <= statement_timestamp()
            and (not plan.ordered
                or id = (select id from hooks_relay.oldest_open_delivery(plan.subscription_id)))
        order by claim_expires_at
        limit 1
        for update skip locked
    ) candidate
    where exists (select from hooks_relay.claim_protocol where version <= $protocol)
    order by candidate.claim_expires_at
    limit 1
),

-- Claims the delivery again, or gives it up after too many losses.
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
    returning delivery.id, subscription_id, source, sequence, received_at, attempts, replayed,
        lost_claims, hooks_relay.retry_budget_used(delivery), state = 'failed' as failed
),

-- If the delivery was claimed, notes the time of the claim in the subscription's cursor row, and
-- deducts one request from the rate limit.
charged as (
    update hooks_relay.subscription_cursors cursor_row
    set last_claimed_at = clock_timestamp(),
        rate_left = coalesce(lost.rate_left - 1, cursor_row.rate_left),
        rate_at = hooks_relay.rate_charged_at($measured_at)
    from lost, reclaimed
    where cursor_row.subscription_id = reclaimed.subscription_id and not reclaimed.failed
)

select *, $token as claim_token from reclaimed
