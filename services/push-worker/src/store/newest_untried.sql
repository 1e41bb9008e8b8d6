-- Finds a subscription's newest untried event, and the day on which it arrived. An event is untried
-- if it has no delivery yet, or if its delivery has used none of its retry budget. The worker sends
-- this event next when it suspects that the oldest events crash the receiver
-- (docs/design/delivery.md#the-window). Returns no row if there is no such event. The transaction
-- must have locked the cursor row.
--
-- Deliveries that wait behind the head of their ordering key do not qualify (invariant
-- "one request per key"). Each search ends at its first match, or after `$max_steps` rows.
select subscription.source, newest.sequence, arrival_day.day
from hooks_relay.subscription_cursors subscription
cross join lateral (
    select coalesce(
        -- First choice, only without a filter: an event after the cursor that has no delivery yet.
        (select candidate
         from generate_series(
             subscription.cursor + $new_events::bigint,
             subscription.cursor + greatest(0, $new_events - $max_steps::bigint) + 1,
             -1
         ) candidate
         where not exists (
                 select from hooks_relay.deliveries delivery
                 where delivery.subscription_id = $subscription_id
                     and delivery.source = subscription.source
                     and delivery.sequence = candidate
                 offset 0)
             and not exists (
                 select from hooks_relay.erased_events erased
                 where erased.source = subscription.source and erased.sequence = candidate
                 offset 0)
         limit 1),

        -- Second choice: an untried delivery among the newest pending deliveries.
        (select latest.sequence
         from (
             select delivery.source, delivery.sequence,
                 hooks_relay.retry_budget_used(delivery), delivery.next_attempt_at
             from hooks_relay.deliveries delivery
             where delivery.subscription_id = $subscription_id and delivery.state = 'pending'
             order by delivery.received_at desc, delivery.sequence desc
             limit $max_steps
         ) latest
         where latest.retry_budget_used = 0
             and latest.next_attempt_at is not null
             and latest.source = subscription.source
             -- Skips the search if the subscription has no untried delivery at all.
             and (
                 select true from hooks_relay.deliveries untried
                 where untried.subscription_id = $subscription_id
                     and untried.state = 'pending'
                     and hooks_relay.retry_budget_used(untried) = 0
                 order by untried.next_attempt_at
                 limit 1)
         limit 1),

        -- Third choice, only with ordering keys: the untried head of a key with the latest due
        -- time. This is needed because the newest pending deliveries may all wait behind one head.
        (select case when untried.key_hash is not null then untried.sequence end
         from hooks_relay.deliveries untried
         where untried.subscription_id = $subscription_id
             and untried.state = 'pending'
             and hooks_relay.retry_budget_used(untried) = 0
             and untried.next_attempt_at is not null
         order by untried.next_attempt_at desc
         limit 1)
    ) as sequence
    offset 0
) newest
cross join lateral (
    select event_day.day
    from hooks_relay.event_days event_day
    where event_day.source = subscription.source and event_day.first_sequence <= newest.sequence
    order by event_day.first_sequence desc
    limit 1
) arrival_day
where subscription.subscription_id = $subscription_id
