-- Counts deliveries by state, in $3 equal slots of the time [$1, $2) in which their events arrived. Slots start at 1; the
-- slots 0 and $3 + 1 hold what lies outside.
--
-- Reads the newest $4 deliveries, and separately the newest $4 failed ones, so that successes never hide a failure: of all
-- subscriptions if $5 is null, else of each of the subscriptions $5, whose sources are $6. A part that reaches its limit
-- reports the latest time at which an unread delivery's event can have arrived. An id is newer than its event; the added
-- minute allows for the clocks of workers.
--
-- The limits are subqueries. If PostgreSQL sees one above the rows that it expects, it reads and sorts all of them.
with newest as (
    select false as only_failed, state, tries, received_at, true as is_visible,
        case when row_number() over (order by id desc) = $4::bigint then created_at + interval '1 minute' end as cut_at
    from (
        select id, state, attempts + unsent_total as tries, received_at, created_at from hooks_relay.deliveries
        where $5::text[] is null order by id desc limit (select $4::bigint)) d
    union all
    select true, 'failed', 0, received_at, true,
        case when row_number() over (order by id desc) = $4 then created_at + interval '1 minute' end
    from (
        select id, received_at, created_at from hooks_relay.deliveries
        where $5 is null and state = 'failed' order by id desc limit (select $4::bigint)) d
    union all
    select own.* from unnest($5, $6::text[]) as s (id, source)
    cross join lateral (
        select false, state, tries, received_at, true,
            case when row_number() over (order by sequence desc) = $4 then received_at end
        from (
            select sequence, state, attempts + unsent_total as tries, received_at from hooks_relay.deliveries
            where subscription_id = s.id and source = s.source order by sequence desc limit (select $4::bigint)) d
        union all
        select true, 'failed', 0, received_at, d.source = s.source,
            case when row_number() over (order by d.id desc) = $4 then created_at + interval '1 minute' end
        from (
            select id, source, received_at, created_at from hooks_relay.deliveries
            -- With `=`, PostgreSQL may walk the failed deliveries of all subscriptions.
            where subscription_id between s.id and s.id and state = 'failed'
            order by subscription_id desc, id desc limit (select $4::bigint)) d
    ) own
)
select width_bucket(extract(epoch from received_at), extract(epoch from $1::timestamptz),
        extract(epoch from $2::timestamptz), $3::int) as slot,
    count(*) filter (where state = 'delivered') as delivered,
    count(*) filter (where state in ('pending', 'processing') and tries > 0) as retrying,
    count(*) filter (where only_failed and is_visible) as failed,
    max(cut_at) filter (where not only_failed) as others_cut_at,
    max(cut_at) filter (where only_failed) as failed_cut_at
from newest
group by 1
