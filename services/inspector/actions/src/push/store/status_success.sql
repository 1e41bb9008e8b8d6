-- How many of the newest deliveries were tried and are open or finished since $1, and how many were delivered. Reads the
-- newest $2 of all deliveries if $3 is null, else the newest $2 of each of the subscriptions $3, whose sources are $4.
-- Both parts read only the ends of indexes.
select count(*) as tried, count(*) filter (where state = 'delivered') as delivered
from (
    (select state, completed_at, attempts + unsent_total as tries from hooks_relay.deliveries
     where $3::text[] is null order by id desc limit $2::bigint)
    union all
    select d.* from unnest($3::text[], $4::text[]) as s (id, source)
    cross join lateral (
        select state, completed_at, attempts + unsent_total from hooks_relay.deliveries
        where subscription_id = s.id and source = s.source
        order by sequence desc limit $2::bigint) d
) newest
where state <> 'cancelled' and coalesce(completed_at >= $1, tries > 0)
