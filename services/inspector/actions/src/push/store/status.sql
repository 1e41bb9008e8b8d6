-- The status of the subscriptions $1: running requests, free slots, when the oldest open delivery is due, and results
-- of the attempts of the newest $2 deliveries of each. Both parts read only the ends of indexes.
select r.subscription_id, r.in_flight, r.capacity, o.due as next_due,
    extract(epoch from clock_timestamp() - o.due)::float8 as due_seconds, a.tried, a.delivered,
    a.attempts, a.succeeded, a.median_ms, a.p95_ms, b.id as blocked_by, b.sequence as blocked_by_sequence
from unnest($1::text[]) as requested (id)
-- With a plain join, PostgreSQL computes the view for all subscriptions.
cross join lateral (select * from hooks_relay.subscription_capacity where subscription_id = requested.id offset 0) r
-- An ordered subscription waits for its oldest delivery if that has been tried, or has stopped after its newest failed
-- one. One with an ordering key can stop, too.
left join lateral (
    select id, sequence from (
        (select d.id, d.sequence, 1 as rank from hooks_relay.deliveries d
         join hooks_relay.subscription_cursors c on c.subscription_id = d.subscription_id
         where (r.ordered or (select s.ordering_key is not null and s.on_failure = 'stop'
                 from hooks_relay.push_subscriptions s where s.id = requested.id))
             and d.subscription_id = requested.id and d.state = 'failed' and c.state = 'disabled'
         order by d.id desc limit 1)
        union all
        (select d.id, d.sequence, case when d.attempts + d.unsent > 0 then 2 end
         from hooks_relay.oldest_open_delivery(requested.id) d where r.ordered)
    ) candidates
    where rank is not null order by rank limit 1
) b on true
cross join lateral (
    select min(coalesce(d.claim_expires_at, d.next_attempt_at)) as due
    from hooks_relay.deliveries d
    where d.subscription_id = requested.id and d.state in ('pending', 'processing')
) o
cross join lateral (
    select count(distinct newest.id) filter (where newest.is_tried) as tried,
        count(distinct newest.id) filter (where newest.state = 'delivered') as delivered,
        count(a.number) as attempts, count(*) filter (where a.outcome = 'succeeded') as succeeded,
        percentile_cont(0.5) within group (order by a.duration_ms)::float8 as median_ms,
        percentile_cont(0.95) within group (order by a.duration_ms)::float8 as p95_ms
    from (
        select d.id, d.state,
            d.state <> 'cancelled' and (d.completed_at is not null or d.attempts + d.unsent_total > 0) as is_tried
        from hooks_relay.deliveries d
        where d.subscription_id = requested.id and d.source = r.source
        order by d.sequence desc
        limit $2::bigint
    ) newest
    left join hooks_relay.attempts a on a.delivery_id = newest.id
) a
