-- Claims due deliveries, up to the limits that the worker has planned for each subscription.
-- Retries come first, followed by first attempts. Skips locked deliveries. The transaction must
-- have locked the cursor rows (lock.sql).
--
-- Together with the retries, this statement takes over each delivery whose lease has ended without
-- a result for the first time. reclaim.sql handles deliveries that have lost several claims.
with
-- Locks the deliveries to claim. There is one row for each subscription, with an array of ids.
due as materialized (
    select plan.subscription_id, plan.free_window, plan.rate_left,
        retries.ids || first_attempts.ids as ids,
        cardinality(first_attempts.ids) > 0 as has_first_attempts
    from unnest(
        $subscription_ids::text[], $totals::int[], $retries::int[], $first_attempts::int[],
        $lookaheads::int[], $free_windows::int[], $rates_left::real[]
    ) as plan (subscription_id, total, retries, first_attempts, lookahead, free_window, rate_left)
    cross join lateral (
        select array(
            select retry.id
            -- No index contains only the retries, so look for them among the earliest due
            -- deliveries. `lookahead` allows for first attempts in between.
            from (
                select id, state, hooks_relay.retry_budget_used(delivery) as budget_used
                from hooks_relay.deliveries delivery
                where subscription_id = plan.subscription_id and state in ('pending', 'processing')
                    and lost_claims = 0
                    and coalesce(claim_expires_at, next_attempt_at) <= statement_timestamp()
                order by coalesce(claim_expires_at, next_attempt_at)
                limit plan.total + plan.lookahead
            ) earliest
            cross join lateral (
                select id from hooks_relay.deliveries
                where id = earliest.id
                    and (earliest.state = 'processing' or earliest.budget_used > 0)
                    -- Check again under the lock, because the owner of an expired lease may have
                    -- recorded its result in the meantime.
                    and completed_at is null
                    and coalesce(claim_expires_at, next_attempt_at) <= statement_timestamp()
                for update skip locked
            ) retry
            limit plan.retries
        ) as ids
        offset 0
    ) retries
    cross join lateral (
        select array(
            select id from hooks_relay.deliveries delivery
            where subscription_id = plan.subscription_id and state = 'pending'
                and hooks_relay.retry_budget_used(delivery) = 0
                and next_attempt_at <= statement_timestamp()
            order by next_attempt_at
            limit least(plan.first_attempts, plan.total - cardinality(retries.ids))
            for update skip locked
        ) as ids
        offset 0
    ) first_attempts
    where exists (select from hooks_relay.claim_protocol where version <= $protocol)
),

-- Updates the cursor row of each subscription that gets a delivery: notes the time of the claim,
-- and deducts the claimed deliveries from the rate limit.
charged as (
    update hooks_relay.subscription_cursors cursor_row
    set last_claimed_at = statement_timestamp(),
        last_new_at = case when has_first_attempts then clock_timestamp() else last_new_at end,
        window_full_at = case
            when cardinality(ids) >= free_window then now() else window_full_at
        end,
        rate_left = coalesce(due.rate_left - cardinality(ids), cursor_row.rate_left),
        rate_at = hooks_relay.rate_charged_at($measured_at)
    from due
    where cursor_row.subscription_id = due.subscription_id and cardinality(ids) > 0
)

update hooks_relay.deliveries delivery
set state = 'processing',
    claim_token = ($tokens::uuid[])[chosen.number],
    claim_expires_at = now() + $lease_seconds::float8 * interval '1 second',
    claimed_by = $worker,
    -- A delivery that is still `processing` is being taken over, because its lease has ended for
    -- the first time. reclaim.sql handles repeated losses.
    lost_claims = (delivery.state = 'processing')::int
from (select id, row_number() over () as number from due, unnest(due.ids) as id) chosen
where delivery.id = chosen.id
returning delivery.id, subscription_id, source, sequence, received_at, attempts, claim_token,
    replayed, lost_claims, hooks_relay.retry_budget_used(delivery)
