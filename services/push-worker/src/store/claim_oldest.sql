-- Claims the oldest unfinished delivery of each ordered subscription, if that delivery is due and
-- no other is in flight. The transaction must have locked the cursor rows (lock.sql).
--
-- This statement checks those conditions itself, instead of the worker's plan, because the previous
-- result is often recorded between the claim's two round trips. The plan would miss that result and
-- wait for the next claim, which cost 23 % of the throughput with a database 2 ms away
-- (docs/design/delivery.md#planning-a-claim).
with
due as materialized (
    select plan.*, oldest.id
    from unnest($subscription_ids::text[], $tokens::uuid[], $rates_left::real[])
        as plan (subscription_id, token, rate_left)
    cross join lateral (
        -- Find the oldest delivery first, and then lock it by its id. A search with `skip locked`
        -- would take the second oldest if the oldest is locked.
        select id from hooks_relay.deliveries
        where id = (select id from hooks_relay.oldest_open_delivery(plan.subscription_id))
            and completed_at is null and lost_claims = 0
            and coalesce(claim_expires_at, next_attempt_at) <= statement_timestamp()
        for update skip locked
    ) oldest
    where exists (select from hooks_relay.claim_protocol where version <= $protocol)
        and (
            select true from hooks_relay.deliveries
            where subscription_id = plan.subscription_id and state = 'processing'
                and claim_expires_at > statement_timestamp()
            order by claim_expires_at
            limit 1) is null
),

-- Updates the cursor row of each subscription that gets a delivery: notes the time of the claim,
-- and deducts one request from the rate limit.
charged as (
    update hooks_relay.subscription_cursors cursor_row
    set last_claimed_at = statement_timestamp(),
        window_full_at = now(),
        rate_left = coalesce(due.rate_left - 1, cursor_row.rate_left),
        rate_at = hooks_relay.rate_charged_at($measured_at)
    from due
    where cursor_row.subscription_id = due.subscription_id
)

update hooks_relay.deliveries delivery
set state = 'processing',
    claim_token = due.token,
    claim_expires_at = now() + $lease_seconds::float8 * interval '1 second',
    claimed_by = $worker,
    lost_claims = (delivery.state = 'processing')::int
from due
where delivery.id = due.id
returning delivery.id, delivery.subscription_id, source, sequence, received_at, attempts,
    claim_token, replayed, lost_claims, hooks_relay.retry_budget_used(delivery)
