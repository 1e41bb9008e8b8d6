-- Measures the lag of active subscriptions, for the metrics. Returns at most 100 subscriptions,
-- because each name becomes a time series. Lagging subscriptions come first, followed by those with
-- the oldest waiting events. Every row also has the sums over all subscriptions.
select (select name from hooks_relay.subscriptions where id = subscription_id),
    events, limited_by,
    greatest(0, extract(epoch from now() - oldest_at))::bigint as seconds,
    all_events, all_claimable
from (
    select subscription_id, events, oldest_at, limited_by,
        (sum(events) over ())::bigint as all_events,
        (sum(claimable) over ())::bigint as all_claimable
    from (
        select subscription_id, oldest_at, lagging_since, limited_by, claimable,
            -- A delivery that only waits for its `debounce` period does not count as lag.
            case
                when subscription_id in (select hooks_relay.debounced_subscriptions()) then
                    behind + (select count(*) from hooks_relay.overdue_deliveries(subscription_id))
                else events
            end as events
        from hooks_relay.subscription_lag()
        where state = 'active' and behind + open > 0
    ) lag
    order by lagging_since is null, oldest_at
    limit 100
) worst_lag
