-- The open deliveries of these subscriptions, newest event first, starting below a position in the
-- list of events. All deliveries of the last event are included, so there can be more than $limit.
select delivery.id, delivery.subscription_id, delivery.source, delivery.sequence,
    delivery.received_at, delivery.state,
    coalesce(delivery.claim_expires_at, delivery.next_attempt_at) as due_at,
    hooks_relay.retry_budget_used(delivery)
from unnest($subscription_ids::text[]) as requested (id)
cross join lateral (
    (
        select * from hooks_relay.deliveries
        where subscription_id = requested.id and state = 'pending'
            and received_at >= coalesce($from::timestamptz, '-infinity')
            and received_at < coalesce($until::timestamptz, 'infinity')
            and received_at <= coalesce($position_at::timestamptz, 'infinity')
            and (received_at is distinct from $position_at or source > $position_source::text
                or source = $position_source and sequence < $position_sequence::bigint)
        order by received_at desc, sequence desc
        limit $limit::bigint
    )
    union all
    (
        -- These need no limit, because the subscription's `max_in_flight` bounds their number.
        select * from hooks_relay.deliveries
        where subscription_id = requested.id and state = 'processing'
            and received_at < coalesce($until, 'infinity')
            and (received_at < coalesce($position_at, 'infinity')
                or received_at = $position_at and (source > $position_source
                    or source = $position_source and sequence < $position_sequence))
        order by claim_expires_at
    )
) delivery
order by delivery.received_at desc, delivery.source, delivery.sequence desc
fetch first ($limit) rows with ties
