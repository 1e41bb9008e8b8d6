-- The lag of all subscriptions together, and the number of failed deliveries (counted up to
-- 10,001). Deliveries of deleted subscriptions do not count, because nobody can retry them.
with recursive
-- The subscriptions that have failed deliveries. It skips from one to the next in the index.
with_failed (id) as (
    select min(subscription_id) from hooks_relay.deliveries where state = 'failed'
    union all
    select (
        select min(subscription_id) from hooks_relay.deliveries
        where state = 'failed' and subscription_id > previous.id)
    from with_failed previous
    where previous.id is not null
),
failures as (
    select from with_failed
    cross join lateral (
        select from hooks_relay.deliveries
        -- With `=`, PostgreSQL may walk the failed deliveries of all subscriptions.
        where state = 'failed' and subscription_id between with_failed.id and with_failed.id
        order by subscription_id desc, id desc
        limit (select 10001)
    ) failure
    where (select deleted_at is null from hooks_relay.subscriptions where id = with_failed.id)
    limit 10001
)
select coalesce(sum(events), 0)::bigint as pending,
    extract(epoch from clock_timestamp() - min(oldest_at) filter (where state = 'active'))::float8
        as lag_seconds,
    (select count(*) from failures) as failed
from hooks_relay.subscription_lag()
