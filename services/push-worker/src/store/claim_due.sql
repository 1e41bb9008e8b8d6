-- Claims due deliveries: first retries and claims that were lost once (invariant
-- "lost claims are bounded"), then deliveries that are untried in their cycle. Each subscription
-- gets at most as many as it may start now.
--
-- This transaction must have locked the cursor rows of the subscriptions (pick.sql). Skips locked
-- deliveries. reclaim.sql takes over deliveries that have lost more claims.
with
-- How many deliveries each subscription may start, and between which due times to look for them.
allowance as materialized (
    select requested.subscription_id, limits.in_flight, limits.capacity_for_new,
        greatest(0, least(
            requested.quota, limits.capacity, requested.window_size - limits.in_flight
        )) as capacity,
        requested.window_size,
        oldest_open.id as only_id,
        coalesce(oldest_open.due, '-infinity') as due_from,
        least(oldest_open.due, statement_timestamp()) as due_until,
        -- How many untried deliveries a retry may pass. Reading them costs every claim, so it looks
        -- past all 1,000 of a filter only if they move slowly: throttled, or in a small window.
        case
            when limits.capacity_for_new is not null or limits.window_size < 10 then 1000
            else 20
        end as lookahead,
        -- While new events wait, retries get at most half of the window. Null means no such limit.
        case
            when not limits.ordered
                and limits.capacity_for_new is distinct from 0
                and (requested.has_new_events or exists (
                    select from hooks_relay.deliveries untried
                    where untried.subscription_id = requested.subscription_id
                        and untried.state = 'pending'
                        and untried.cycle_attempts + untried.unsent = 0
                        and untried.next_attempt_at <= statement_timestamp()
                    order by untried.next_attempt_at
                    offset 0))
            then greatest(0, greatest(
                least(requested.window_size, limits.window_size) / 2, limits.is_retry_next::int
            ) - limits.retrying)
        end as capacity_for_retries
    from unnest($subscription_ids::text[], $quotas::int[], $windows::int[], $has_new_events::bool[])
        as requested (subscription_id, quota, window_size, has_new_events)
    cross join lateral (
        select in_flight, retrying, capacity, capacity_for_new, ordered, window_size, is_retry_next
        from hooks_relay.subscription_capacity
        where subscription_id = requested.subscription_id
        offset 0
    ) limits
    -- An ordered subscription sends only its oldest open delivery. The searches below need its due
    -- time to find it in the indexes.
    left join lateral (
        select id, coalesce(claim_expires_at, next_attempt_at) as due
        from hooks_relay.oldest_open_delivery(requested.subscription_id)
        where limits.ordered
        offset 0
    ) oldest_open on true
    -- A worker that is too old for the database must do nothing.
    where exists (select from hooks_relay.claim_protocol where version <= $protocol)
),

-- Locks the deliveries to claim. There is one row for each subscription, with an array of ids.
due as materialized (
    select allowance.subscription_id, allowance.in_flight, allowance.window_size,
        retries.ids || first_tries.ids as ids,
        cardinality(first_tries.ids) > 0 as has_first_tries
    from allowance
    cross join lateral (
        select array(
            select locked.id
            from (
                select delivery.id, delivery.state,
                    delivery.cycle_attempts + delivery.unsent as tries
                from hooks_relay.deliveries delivery
                where delivery.subscription_id = allowance.subscription_id
                    and delivery.state in ('pending', 'processing')
                    -- This is true of every pending delivery.
                    and delivery.lost_claims = 0
                    and coalesce(delivery.claim_expires_at, delivery.next_attempt_at)
                        between allowance.due_from and allowance.due_until
                    and (allowance.only_id is null or delivery.id = allowance.only_id)
                order by coalesce(delivery.claim_expires_at, delivery.next_attempt_at)
                limit allowance.capacity + allowance.lookahead
            ) earliest
            cross join lateral (
                select retry.id
                from hooks_relay.deliveries retry
                where retry.id = earliest.id
                    and (earliest.state = 'processing' or earliest.tries > 0)
                    -- The owner of an expired lease may have recorded its result meanwhile.
                    and retry.completed_at is null
                    and coalesce(retry.claim_expires_at, retry.next_attempt_at)
                        <= statement_timestamp()
                for update skip locked
            ) locked
            limit least(allowance.capacity, allowance.capacity_for_retries)
        ) as ids
        offset 0
    ) retries
    cross join lateral (
        select array(
            select untried.id
            from hooks_relay.deliveries untried
            where untried.subscription_id = allowance.subscription_id
                and untried.state = 'pending'
                and untried.cycle_attempts + untried.unsent = 0
                and untried.next_attempt_at between allowance.due_from and allowance.due_until
                and (allowance.only_id is null or untried.id = allowance.only_id)
            order by untried.next_attempt_at
            limit least(allowance.capacity - cardinality(retries.ids), allowance.capacity_for_new)
            for update skip locked
        ) as ids
        offset 0
    ) first_tries
),

-- Numbers the locked deliveries, so that each gets a token of its own.
numbered as materialized (
    select delivery.id,
        row_number() over () as token_index,
        due.in_flight + cardinality(due.ids) as in_flight
    from due, unnest(due.ids) as delivery (id)
),

-- Gives each delivery its token and its lease, which counts from the start of the transaction.
claimed as (
    update hooks_relay.deliveries delivery
    set state = 'processing',
        claim_token = ($tokens::uuid[])[numbered.token_index],
        claim_expires_at = now() + $lease_seconds::float8 * interval '1 second',
        claimed_by = $worker,
        lost_claims = (delivery.state = 'processing')::int
    from numbered
    where delivery.id = numbered.id
    returning delivery.id, delivery.subscription_id, delivery.source, delivery.sequence,
        delivery.received_at, delivery.attempts, delivery.cycle_attempts + delivery.unsent as spent,
        delivery.claim_token, delivery.replayed, delivery.lost_claims, numbered.in_flight
),

-- Notes that each subscription was served, and charges its rate limit.
served_subscriptions as (
    update hooks_relay.subscription_cursors cursor_row
    set last_claimed_at = statement_timestamp(),
        rate_at = clock_timestamp(),
        last_new_at = case
            when due.has_first_tries then clock_timestamp()
            else cursor_row.last_new_at
        end,
        window_full_at = case
            when due.in_flight + cardinality(due.ids) >= due.window_size then now()
            else cursor_row.window_full_at
        end,
        rate_left = coalesce(
            (
                select hooks_relay.rate_allowance(
                    subscription.rate, cursor_row.rate_left, cursor_row.rate_at)
                from hooks_relay.subscriptions subscription
                where subscription.id = cursor_row.subscription_id
            ) - cardinality(due.ids),
            cursor_row.rate_left)
    from due
    where cursor_row.subscription_id = due.subscription_id and cardinality(due.ids) > 0
)

select * from claimed
