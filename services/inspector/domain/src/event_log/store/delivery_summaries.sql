-- Counts each event's deliveries by state, over all subscriptions of its source or only
-- $subscription_id. Also names the subscription that needs attention most. A failed delivery ranks
-- first, then the open delivery with the most attempts, then an event that a filter could not read,
-- then a delivery that a user cancelled.
--
-- If a subscription has no delivery for an event, the event counts as open until the subscription's
-- cursor reaches it, as cancelled if it was part of a cancelled backlog, and as unreadable if it is
-- recorded as such. Filters are not applied, because they need the body.
--
-- A replaced delivery counts neither as cancelled nor as delivered. A cancelled replay counts as
-- delivered if the subscription has received the event before.
select event.source, event.sequence, event.delivered, event.failed, event.open, event.retrying,
    event.cancelled, event.cancelled_by_script, event.replaced, event.replaced_by, event.unreadable,
    event.undelivered[1][1] as subscription,
    coalesce(event.undelivered[1][5]::bool, false) as filter_unchecked,
    attempt.status as last_status,
    coalesce(attempt.outcome, case when event.undelivered[1][4] is not null then 'not_sent' end)
        as last_outcome,
    coalesce(attempt.error, event.undelivered[1][4]) as last_error,
    attempt.error_kind as last_error_kind
from (
    select requested.source, requested.sequence,
        count(*) filter (where result.state = 'delivered') as delivered,
        count(*) filter (where result.state = 'failed') as failed,
        count(*) filter (where result.state in ('pending', 'processing')) as open,
        count(*) filter (where result.state in ('pending', 'processing') and delivery.is_tried)
            as retrying,
        count(*) filter (where result.state = 'cancelled') as cancelled,
        count(*) filter (where result.state = 'cancelled' and delivery.cancelled_by_script)
            as cancelled_by_script,
        count(*) filter (where result.state = 'replaced') as replaced,
        min(delivery.replaced_by) filter (where result.state = 'replaced') as replaced_by,
        count(*) filter (where result.state = 'unreadable') as unreadable,
        -- One array for each subscription that hasn't received the event, the most urgent first.
        -- Its elements are [1] the subscription's name, [2] the delivery's id, [3] the number of
        -- attempts, [4] why no request was sent, and [5] whether a filter may exclude the event.
        array_agg(
            array[subscription.name, delivery.id, delivery.attempts::text, delivery.unsent_reason,
                result.filter_unchecked::text]
            order by result.state = 'failed' desc, result.state = 'cancelled',
                result.state = 'unreadable', result.filter_unchecked,
                coalesce(delivery.attempts, 0) desc, subscription.name
        ) filter (
            where result.state not in ('delivered', 'replaced')
                and delivery.cancelled_by_script is not true
        ) as undelivered
    from (
        select source, array_agg(sequence) as sequences, min(sequence) as first,
            max(sequence) as last, count(*) / 4 as few
        from unnest($sources::text[], $sequences::bigint[]) as event_key (source, sequence)
        group by source
    ) by_source
    cross join lateral (
        select * from hooks_relay.subscription_cursors
        where source = by_source.source
            and ($subscription_id::text is null or subscription_id = $subscription_id)
        offset 0
    ) cursor_row
    cross join lateral (
        select id, name, filter,
            -- Usually false, which saves a look-up for each event.
            (
                select min(sequence) is not null from hooks_relay.unreadable_events
                where subscription_id = cursor_row.subscription_id
            ) as has_unreadable
        from hooks_relay.subscriptions
        where id = cursor_row.subscription_id
        offset 0
    ) subscription
    -- The subscription's cancelled backlogs, read once here instead of once for each event.
    cross join lateral (
        select array_agg(int8range(after_sequence, last_sequence, '(]')) as ranges
        from hooks_relay.cancelled_backlogs
        where subscription_id = subscription.id
    ) skipped
    -- A filter often gives a subscription only a few of the events. If it has passed them all, it
    -- counts only where it has a delivery, so the others need no look-up.
    cross join lateral (
        select case when subscription.filter is not null and cursor_row.cursor >= by_source.last
            and skipped.ranges is null and not subscription.has_unreadable
        then array(
            select sequence from hooks_relay.deliveries
            where subscription_id = subscription.id and source = by_source.source
                and sequence between by_source.first and by_source.last
            order by sequence
            limit by_source.few + 1)
        end as sequences
        offset 0
    ) nearby
    cross join lateral (
        select by_source.source, listed.sequence,
            listed.sequence <@ any(skipped.ranges) as is_skipped,
            subscription.has_unreadable and exists (
                select from hooks_relay.unreadable_events
                where subscription_id = subscription.id and sequence = listed.sequence
                offset 0
            ) as is_unreadable
        from unnest(
            case when cardinality(nearby.sequences) <= by_source.few
                then array(
                    select sequence from unnest(nearby.sequences) as sequence
                    where sequence = any(by_source.sequences))
                else by_source.sequences
            end
        ) as listed (sequence)
        offset 0
    ) requested
    left join lateral (
        select id, state, attempts, unsent_reason, replaced_by,
            hooks_relay.retry_budget_used(deliveries) > 0 as is_tried,
            script_cancelled_at = completed_at as cancelled_by_script,
            case when state = 'cancelled' and replayed then (
                select bool_or(outcome = 'succeeded') from hooks_relay.attempts
                where delivery_id = deliveries.id)
            end as was_delivered
        from hooks_relay.deliveries
        where subscription_id = subscription.id
            and source = requested.source and sequence = requested.sequence
        offset 0
    ) delivery on true
    cross join lateral (
        select
            case
                when delivery.state = 'cancelled' and delivery.replaced_by is not null
                    then 'replaced'
                when delivery.was_delivered then 'delivered'
                when delivery.id is not null then delivery.state
                when cursor_row.cursor < requested.sequence then 'pending'
                when requested.is_skipped then 'cancelled'
                when requested.is_unreadable then 'unreadable'
            end as state,
            delivery.id is null and subscription.filter is not null
                and not requested.is_unreadable as filter_unchecked
    ) result
    where delivery.id is not null
        or (result.state is not null and cursor_row.state <> 'deleted'
            and not exists (
                select from hooks_relay.erased_events erased
                where erased.source = requested.source and erased.sequence = requested.sequence))
    group by requested.source, requested.sequence
) event
-- The last attempt of the most urgent delivery, unless an unsent failure came after it.
left join hooks_relay.attempts attempt
    on attempt.delivery_id = event.undelivered[1][2]
    and attempt.number = event.undelivered[1][3]::int
    and event.undelivered[1][4] is null
