-- Returns the $limit open deliveries of these subscriptions that are due last before $due_before.
-- Retries are due later than new deliveries, so this finds them however large the backlog is.
select delivery.*
from unnest($subscription_ids::text[]) as requested (id)
cross join lateral (
    select id, subscription_id, source, sequence, received_at, state,
        coalesce(claim_expires_at, next_attempt_at) as due_at,
        hooks_relay.retry_budget_used(deliveries)
    from hooks_relay.deliveries
    where subscription_id = requested.id and state in ('pending', 'processing')
        and coalesce(claim_expires_at, next_attempt_at)
            < coalesce($due_before::timestamptz, 'infinity')
    order by coalesce(claim_expires_at, next_attempt_at) desc
    limit $limit::bigint
) delivery
order by delivery.due_at desc
limit $limit
