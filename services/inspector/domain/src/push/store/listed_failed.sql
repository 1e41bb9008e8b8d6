-- The newest $limit failed deliveries of these subscriptions, before an id. Reads at most $limit
-- entries of the index `deliveries_failed_by_subscription` for each subscription.
select delivery.*
from unnest($subscription_ids::text[]) as requested (id)
cross join lateral (
    select id, subscription_id, source, sequence, received_at, state,
        coalesce(claim_expires_at, next_attempt_at) as due_at,
        hooks_relay.retry_budget_used(deliveries)
    from hooks_relay.deliveries
    where subscription_id = requested.id and state = 'failed'
        and id < coalesce($before_id::text, '~')
    order by id desc
    limit $limit::bigint
) delivery
order by delivery.id desc
limit $limit
