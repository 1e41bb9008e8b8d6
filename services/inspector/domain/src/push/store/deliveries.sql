-- Deliveries as users see them, in the order of $ids, each with its last attempt. If an unsent
-- failure came after that attempt, the failure's reason is returned instead.
select delivery.id, delivery.subscription_id, subscription.name as subscription_name,
    cursor_row.state as subscription_state, delivery.source, delivery.sequence,
    delivery.received_at, delivery.state, delivery.attempts, delivery.cycle_attempts,
    delivery.next_attempt_at, delivery.due_reason, delivery.claim_expires_at, delivery.claimed_by,
    delivery.replayed, delivery.from_other_source, delivery.failure, delivery.created_at,
    delivery.completed_at,
    attempt.status as last_status,
    coalesce(delivery.script_cancelled_at = delivery.completed_at, false) as cancelled_by_script,
    case
        when delivery.state = 'cancelled' and delivery.replayed and delivery.replaced_by is null
            then (
                select count(*) > 0 from hooks_relay.attempts earlier
                where earlier.delivery_id = delivery.id and earlier.outcome = 'succeeded')
        else false
    end as delivered_before_cancel,
    subscription.debounce is not null as is_debounced,
    case when delivery.state = 'cancelled' then delivery.replaced_by end as replaced_by,
    delivery.state = 'pending'
        and hooks_relay.waits_for_period(delivery.next_attempt_at, delivery.period_ends_at)
        as waits_for_period,
    delivery.unsent_total,
    coalesce(attempt.outcome, case when delivery.unsent_reason is not null then 'not_sent' end)
        as last_outcome,
    coalesce(attempt.error, delivery.unsent_reason) as last_error,
    attempt.error_kind as last_error_kind
from unnest($ids::text[]) with ordinality as requested (id, ordinal)
join hooks_relay.deliveries delivery on delivery.id = requested.id
join hooks_relay.subscriptions subscription on subscription.id = delivery.subscription_id
join hooks_relay.subscription_cursors cursor_row
    on cursor_row.subscription_id = delivery.subscription_id
left join hooks_relay.attempts attempt
    on attempt.delivery_id = delivery.id and attempt.number = delivery.attempts
    and delivery.unsent_reason is null
order by requested.ordinal
