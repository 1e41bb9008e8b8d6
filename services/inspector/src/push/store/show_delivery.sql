-- What determines when the deliveries $1 are sent: their subscriptions, and the deliveries before them.
select d.id, d.lost_claims, d.unsent, d.unsent_reason, d.erased, clock_timestamp() as now, s.signing, s.ordered, r.window_size,
    s.rate, s.retry as schedule, c.state_reason, c.state_by, c.backoff_until, c.window_reason, r.in_flight, r.capacity,
    coalesce(d.unsent_history, '[]') as unsent_history,
    exists (select from hooks_relay.sources o where o.name = c.source and o.paused) as source_paused,
    (select count(*) from (select from hooks_relay.deliveries a
        where d.state = 'pending' and a.subscription_id = d.subscription_id and a.state in ('pending', 'processing')
            and (not s.ordered or a.sequence < d.sequence)
            and coalesce(a.claim_expires_at, a.next_attempt_at) < case when s.ordered then 'infinity' else d.next_attempt_at end
        order by coalesce(a.claim_expires_at, a.next_attempt_at) limit 1001) x) as ahead,
    case when s.ordered and d.state = 'pending' then (
        select (array_agg(a.id order by a.sequence))[1] from hooks_relay.deliveries a
        where a.subscription_id = d.subscription_id and a.state in ('pending', 'processing')
            and a.sequence < d.sequence)
    end as blocked_by
from hooks_relay.deliveries d
join hooks_relay.push_subscriptions s on s.id = d.subscription_id
join hooks_relay.subscription_cursors c on c.subscription_id = d.subscription_id
-- With a plain join, PostgreSQL computes the view for all subscriptions.
cross join lateral (select * from hooks_relay.subscription_capacity where subscription_id = d.subscription_id offset 0) r
where d.id = any($1)
