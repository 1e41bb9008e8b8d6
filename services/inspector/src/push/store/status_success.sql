-- The attempts since $1 of the newest deliveries, and how many succeeded: the newest $2 of all deliveries if $3 is null,
-- else the newest $2 of each of the subscriptions $3, whose sources are $4. Both parts read only the ends of indexes.
select coalesce(sum(a.attempts), 0)::bigint as attempts, coalesce(sum(a.succeeded), 0)::bigint as succeeded
from (
    (select id from hooks_relay.deliveries where $3::text[] is null order by id desc limit $2::bigint)
    union all
    select d.id from unnest($3::text[], $4::text[]) as s (id, source)
    cross join lateral (
        select id from hooks_relay.deliveries where subscription_id = s.id and source = s.source
        order by sequence desc limit $2::bigint) d
) newest
cross join lateral (
    select count(*) as attempts, count(*) filter (where outcome = 'succeeded') as succeeded
    from hooks_relay.attempts where delivery_id = newest.id and started_at >= $1) a
