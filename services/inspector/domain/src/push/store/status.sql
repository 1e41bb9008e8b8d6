-- The status of subscriptions: requests in flight, how many more may start, the next due time, and
-- the results of the newest $limit deliveries of each. It reads only the ends of indexes.
select slots.subscription_id, slots.in_flight, slots.capacity, first_open.due as next_due,
    extract(epoch from clock_timestamp() - first_open.due)::float8 as due_seconds,
    first_open.waits_for_period is true as waits_for_period,
    results.tried, results.delivered, results.attempts, results.succeeded, results.median_ms,
    results.p95_ms, blocker.id as blocked_by, blocker.sequence as blocked_by_sequence
from unnest($ids::text[]) as requested (id)
-- With a plain join, PostgreSQL computes the view for all subscriptions.
cross join lateral (
    select * from hooks_relay.subscription_capacity where subscription_id = requested.id offset 0
) slots
-- The delivery that blocks all others.
left join lateral (
    select id, sequence from (
        -- A subscription that delivers in order may have been disabled by its newest failed
        -- delivery.
        (select failed.id, failed.sequence, 1 as rank
         from hooks_relay.deliveries failed
         join hooks_relay.subscription_cursors cursor_row
             on cursor_row.subscription_id = failed.subscription_id
         where (slots.ordered or (
                 select hooks_relay.has_keys(subscription.ordering_key, subscription.debounce)
                     and subscription.on_failure = 'stop'
                 from hooks_relay.subscriptions subscription
                 where subscription.id = requested.id))
             and failed.subscription_id = requested.id and failed.state = 'failed'
             and cursor_row.state = 'disabled'
         order by failed.id desc
         limit 1)
        union all
        -- An ordered subscription waits for its oldest delivery if that has been tried.
        (select oldest.id, oldest.sequence, case when oldest.attempts + oldest.unsent > 0 then 2 end
         from hooks_relay.oldest_open_delivery(requested.id) oldest
         where slots.ordered)
    ) candidates
    where rank is not null
    order by rank
    limit 1
) blocker on true
left join lateral (
    select coalesce(claim_expires_at, next_attempt_at) as due,
        hooks_relay.waits_for_period(next_attempt_at, period_ends_at) as waits_for_period
    from hooks_relay.deliveries
    where subscription_id = requested.id and state in ('pending', 'processing')
        and coalesce(claim_expires_at, next_attempt_at) is not null
    order by coalesce(claim_expires_at, next_attempt_at)
    limit 1
) first_open on true
cross join lateral (
    select count(distinct newest.id) filter (where newest.is_tried) as tried,
        count(distinct newest.id) filter (where newest.state = 'delivered') as delivered,
        count(attempt.number) as attempts,
        count(*) filter (where attempt.outcome = 'succeeded') as succeeded,
        percentile_cont(0.5) within group (order by attempt.duration_ms)::float8 as median_ms,
        percentile_cont(0.95) within group (order by attempt.duration_ms)::float8 as p95_ms
    from (
        select id, state,
            state <> 'cancelled' and (completed_at is not null or attempts + unsent_total > 0)
                as is_tried
        from hooks_relay.deliveries
        where subscription_id = requested.id and source = slots.source
        order by sequence desc
        limit $limit::bigint
    ) newest
    left join hooks_relay.attempts attempt on attempt.delivery_id = newest.id
) results
