-- Counts the results of the events that were replayed to one subscription
-- (docs/design/delivery.md#bulk-replay). A replay starts a new retry cycle, so earlier attempts
-- don't count. Looks up each event, and takes no lock.
select subscription.id, subscription.name, subscription.state, subscription.is_failing,
    subscription.is_backing_off, counts.delivered, counts.delivered_on_retry, counts.retrying,
    counts.failed, counts.cancelled, counts.replaced, counts.queued,
    case
        when subscription.ordered and (
            select hooks_relay.retry_budget_used(oldest) > 0
            from hooks_relay.oldest_open_delivery(subscription.id) oldest
        ) then 0
        else counts.untried
    end as untried
from (
    select definition.id, definition.name, definition.ordered, cursor_row.state,
        cursor_row.failing_since is not null as is_failing,
        coalesce(cursor_row.backoff_until > statement_timestamp(), false) as is_backing_off
    from hooks_relay.subscriptions definition
    join hooks_relay.subscription_cursors cursor_row on cursor_row.subscription_id = definition.id
    where definition.id = $subscription_id::text
) subscription
cross join (
    select count(*) filter (where state = 'delivered') as delivered,
        count(*) filter (where state = 'delivered' and retry_budget_used > 1) as delivered_on_retry,
        count(*) filter (where is_open and retry_budget_used > 0) as retrying,
        count(*) filter (where state = 'failed') as failed,
        count(*) filter (where state = 'cancelled') as cancelled,
        count(*) filter (where state = 'cancelled' and replaced_by is not null) as replaced,
        count(*) filter (where is_open and retry_budget_used = 0) as queued,
        count(*) filter (where is_open and retry_budget_used = 0 and is_blocked is not true)
            as untried
    from unnest($sequences::bigint[]) as requested (sequence)
    cross join lateral (
        select delivery.state, delivery.replaced_by, delivery.completed_at is null as is_open,
            hooks_relay.retry_budget_used(delivery),
            -- Whether the delivery waits behind the head of its key, and that head has failed.
            case when delivery.state = 'pending' and delivery.next_attempt_at is null then (
                select hooks_relay.retry_budget_used(head) > 0 from hooks_relay.deliveries head
                where head.key_hash = delivery.key_hash and head.completed_at is null
                order by case when head.next_attempt_at is null then head.sequence else 0 end
                limit 1)
            end as is_blocked
        from hooks_relay.deliveries delivery
        where delivery.subscription_id = $subscription_id and delivery.source = $source::text
            and delivery.sequence = requested.sequence
        offset 0
    ) replayed
) counts
