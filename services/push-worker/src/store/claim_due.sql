-- Claims due deliveries: retries and claims that were lost once (L11), then pending ones without a try in their cycle. This
-- transaction must have locked the cursor rows of the subscriptions (pick.sql). Each subscription gets at most as many as it may
-- start now. While new events wait, retries get at most half of the window. Skips locked deliveries.
--
-- $1 protocol. $2 subscriptions, $3 the maximum for each, $4 the window as this worker knows it, $5 whether it has events after its
-- cursor. $6 tokens, one per row. $7 lease in seconds, from the start of the transaction. $8 worker.
-- reclaim.sql takes over deliveries that have lost more claims. Pending deliveries always have lost_claims = 0.
with capacity as materialized (
    select a.subscription_id, r.in_flight, r.capacity_for_new,
        greatest(0, least(a.quota, r.capacity, a.size - r.in_flight)) as capacity,
        a.size, head.id as only_id, coalesce(head.due, '-infinity') as due_from,
        least(head.due, statement_timestamp()) as due_until,
        case when not r.ordered and r.capacity_for_new is distinct from 0 and (a.has_more or exists (
            select from hooks_relay.deliveries d
            where d.subscription_id = a.subscription_id and d.state = 'pending' and d.cycle_attempts + d.unsent = 0
                and d.next_attempt_at <= statement_timestamp()
            order by d.next_attempt_at offset 0))
        then greatest(0, least(a.size, r.window_size) / 2 - r.retrying) end as capacity_for_retries
    from unnest($2::text[], $3::int[], $4::int[], $5::bool[]) as a (subscription_id, quota, size, has_more)
    cross join lateral (
        select in_flight, retrying, capacity, capacity_for_new, ordered, window_size
        from hooks_relay.subscription_capacity
        where subscription_id = a.subscription_id offset 0
    ) r
    -- An ordered subscription sends only its oldest open delivery. The due time finds it in the indexes.
    left join lateral (
        select id, coalesce(claim_expires_at, next_attempt_at) as due
        from hooks_relay.oldest_open_delivery(a.subscription_id) where r.ordered offset 0
    ) head on true
    where exists (select from hooks_relay.claim_protocol where version <= $1)
),
due as materialized (
    select r.subscription_id, r.in_flight, r.size, retries.ids || new.ids as ids, cardinality(new.ids) > 0 as has_new
    from capacity r
    cross join lateral (
        select array(
            select locked.id from (
                select d.id, d.state, d.cycle_attempts + d.unsent as spent
                from hooks_relay.deliveries d
                where d.subscription_id = r.subscription_id and d.state in ('pending', 'processing') and d.lost_claims = 0
                    and coalesce(d.claim_expires_at, d.next_attempt_at) between r.due_from and r.due_until
                    and (r.only_id is null or d.id = r.only_id)
                order by coalesce(d.claim_expires_at, d.next_attempt_at)
                -- Retries wait for new deliveries that were due much earlier, unless those are held back.
                limit r.capacity + case when r.capacity_for_new is null then 20 else 1000 end
            ) earliest
            cross join lateral (
                -- The owner of an expired lease may have recorded its result meanwhile.
                select d.id from hooks_relay.deliveries d
                where d.id = earliest.id and (earliest.state = 'processing' or earliest.spent > 0) and d.completed_at is null
                    and coalesce(d.claim_expires_at, d.next_attempt_at) <= statement_timestamp()
                for update skip locked
            ) locked
            limit least(r.capacity, r.capacity_for_retries)) as ids
        offset 0
    ) retries
    cross join lateral (
        select array(
            select d.id from hooks_relay.deliveries d
            where d.subscription_id = r.subscription_id and d.state = 'pending' and d.cycle_attempts + d.unsent = 0
                and d.next_attempt_at between r.due_from and r.due_until
                and (r.only_id is null or d.id = r.only_id)
            order by d.next_attempt_at
            limit least(r.capacity - cardinality(retries.ids), r.capacity_for_new)
            for update skip locked) as ids
        offset 0
    ) new
),
numbered as materialized (
    select a.id, row_number() over () as n, due.in_flight + cardinality(due.ids) as in_flight
    from due, unnest(due.ids) as a (id)
),
claimed as (
    update hooks_relay.deliveries d
    set state = 'processing', claim_token = ($6::uuid[])[l.n], claim_expires_at = now() + $7::float8 * interval '1 second',
        claimed_by = $8, lost_claims = (d.state = 'processing')::int
    from numbered l
    where d.id = l.id
    returning d.id, d.subscription_id, d.source, d.sequence, d.received_at, d.attempts,
        d.cycle_attempts + d.unsent as spent, d.claim_token, d.replayed, d.lost_claims, l.in_flight
),
served as (
    update hooks_relay.subscription_cursors c
    set last_claimed_at = clock_timestamp(), rate_at = clock_timestamp(),
        last_new_at = case when t.has_new then clock_timestamp() else c.last_new_at end,
        window_full_at = case when t.in_flight + cardinality(t.ids) >= t.size then now() else c.window_full_at end,
        rate_left = coalesce((
            select hooks_relay.rate_allowance(s.rate, c.rate_left, c.rate_at)
            from hooks_relay.push_subscriptions s
            where s.id = c.subscription_id) - cardinality(t.ids), c.rate_left)
    from due t
    where c.subscription_id = t.subscription_id and cardinality(t.ids) > 0
)
select * from claimed
