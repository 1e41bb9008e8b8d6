-- The claimed deliveries of a subscription, and its oldest pending ones. Leaves out replays from
-- another source, because the subscription's order doesn't apply to them.
select id, source, sequence
from (
    (
        select * from hooks_relay.deliveries
        where subscription_id = $subscription_id and state = 'processing'
        order by claim_expires_at
    )
    union all
    (
        select * from hooks_relay.deliveries
        where subscription_id = $subscription_id and state = 'pending'
        order by received_at, sequence
        limit $limit
    )
) delivery
where not from_other_source and not exists (
    -- An erased event can still have an open delivery, if a worker read it before the erasure.
    select from hooks_relay.erased_events erased
    where erased.source = delivery.source and erased.sequence = delivery.sequence
    offset 0)
