-- The pending deliveries of a subscription that plan_retry.sql counts, oldest event first.
select delivery.id
from hooks_relay.deliveries_with_cause delivery
join hooks_relay.subscription_cursors cursor_row
    on cursor_row.subscription_id = delivery.subscription_id
where delivery.subscription_id = $subscription_id and delivery.state = 'pending'
    and case
        when $cause::text is not null then delivery.cause = $cause
            and ($error_key::bigint is null or delivery.error_key = $error_key)
            and ($excluded_keys::bigint[] is null
                or (delivery.error_key = any($excluded_keys)) is not true)
        when $retrying::bool or $ids::text[] is not null then true
        else greatest(delivery.next_attempt_at, cursor_row.backoff_until) > now() end
    and ($retrying is null or $retrying = delivery.is_tried_in_cycle)
    and ($ids is not null
        or not hooks_relay.waits_for_period(delivery.next_attempt_at, delivery.period_ends_at)
            and coalesce(delivery.claim_expires_at, delivery.next_attempt_at) is not null)
    and ($source::text is null or delivery.source = $source)
    and ($from::timestamptz is null or delivery.received_at >= $from)
    and ($until::timestamptz is null or delivery.received_at < $until)
    and ($last_status::int is null or $last_status = (
        select attempt.status from hooks_relay.attempts attempt
        where attempt.delivery_id = delivery.id and not attempt.late
        order by attempt.number desc
        limit 1))
    and ($ids::text[] is null or delivery.id = any($ids))
order by delivery.received_at, delivery.sequence
