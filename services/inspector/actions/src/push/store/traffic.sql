-- The recent attempts and the newest delivery of the subscriptions in $ids. For each, it reads one
-- total per period of $minutes since $from, and the end of one index of the deliveries.
select requested.id as subscription_id, recent.attempts, recent.succeeded,
    newest.id as last_delivery_id, newest.state as last_state, newest.at as last_at
from unnest($ids::text[], $sources::text[]) as requested (id, source)
cross join lateral (
    select coalesce(sum(succeeded + failed + unsent), 0)::bigint as attempts,
        coalesce(sum(succeeded), 0)::bigint as succeeded
    from hooks_relay.attempt_totals
    where source = requested.source and subscription_id = requested.id
        and minutes = $minutes::bigint and starts_at >= $from
) recent
left join lateral (
    select id, state, coalesce(completed_at, created_at) as at
    from hooks_relay.deliveries
    where subscription_id = requested.id and source = requested.source
    order by sequence desc
    limit 1
) newest on true
