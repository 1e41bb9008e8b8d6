-- What determines when the deliveries $1 are sent: their subscriptions, and the deliveries before them.
select d.id, d.lost_claims, d.unsent, d.unsent_reason, d.erased, clock_timestamp() as now, s.signing, s.ordered, r.window_size,
    s.rate, s.retry as schedule, c.state_reason, c.state_by, c.backoff_until, c.window_reason, r.in_flight, r.capacity,
    coalesce(d.unsent_history, '[]') as unsent_history,
    exists (select from hooks_relay.sources o where o.name = c.source and o.paused) as source_paused,
    s.ordering_key, d.key_hash, k.sequence as blocker_sequence, k.failures as blocker_failures,
    k.ahead + (select count(*) from (select from hooks_relay.deliveries a
        where d.state = 'pending' and a.subscription_id = d.subscription_id and a.state in ('pending', 'processing')
            and (not s.ordered or a.sequence < d.sequence)
            and coalesce(a.claim_expires_at, a.next_attempt_at) < case when s.ordered then 'infinity' else d.next_attempt_at end
        order by coalesce(a.claim_expires_at, a.next_attempt_at) limit 1001) x) as ahead,
    case when s.ordered and d.state = 'pending' then (
        select (array_agg(a.id order by a.sequence))[1] from hooks_relay.deliveries a
        where a.subscription_id = d.subscription_id and a.state in ('pending', 'processing')
            and a.sequence < d.sequence)
        else k.id
    end as blocked_by
from hooks_relay.deliveries d
join hooks_relay.push_subscriptions s on s.id = d.subscription_id
join hooks_relay.subscription_cursors c on c.subscription_id = d.subscription_id
-- With a plain join, PostgreSQL computes the view for all subscriptions.
cross join lateral (select * from hooks_relay.subscription_capacity where subscription_id = d.subscription_id offset 0) r
-- If it waits for its turn: the deliveries of its key that come before it, and the first of them.
cross join lateral (
    select count(*) as ahead, (array_agg(id))[1] as id, (array_agg(sequence))[1] as sequence,
        (array_agg(failures))[1] as failures
    from (
        select a.id, a.sequence, a.cycle_attempts + a.unsent as failures
        from hooks_relay.deliveries a
        where d.state = 'pending' and d.next_attempt_at is null and a.key_hash = d.key_hash and a.completed_at is null
            and case when a.next_attempt_at is null then a.sequence else 0 end < d.sequence
        order by case when a.next_attempt_at is null then a.sequence else 0 end limit 1001) x
) k
where d.id = any($1)
