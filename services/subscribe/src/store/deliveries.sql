-- The deliveries of one event, one row per subscription. A source has few subscriptions; each
-- costs one lookup by (subscription, source, sequence).
select subscription.id as subscription_id, subscription.name as subscription,
    delivery.id, delivery.state, delivery.attempts,
    case when delivery.state = 'pending' then delivery.next_attempt_at end as next_attempt_at,
    delivery.completed_at, delivery.failure,
    case when delivery.state = 'cancelled' then delivery.replaced_by end as replaced_by
from hooks_relay.subscriptions subscription
join hooks_relay.deliveries delivery
    on delivery.subscription_id = subscription.id
    and delivery.source = $source
    and delivery.sequence = $sequence
where subscription.source = $source
order by subscription.name, subscription.id
