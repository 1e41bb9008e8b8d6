-- Finds the newest event that a subscription has not tried in this cycle, and its day. Returns no
-- row if there is none. Requires the lock on the cursor row.
--
-- Deliveries that wait for their turn do not qualify (invariant "one request per key"). Each search
-- ends at its first match, or after `$max_steps`.
select subscription.source, newest.sequence, its_day.day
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

        -- Second choice: an untried one among the newest pending deliveries.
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
             -- This condition saves the search if all deliveries wait for a retry.
             and (
                 select true from hooks_relay.deliveries untried
                 where untried.subscription_id = $subscription_id
                     and untried.state = 'pending'
                     and hooks_relay.retry_budget_used(untried) = 0
                 order by untried.next_attempt_at
                 limit 1)
         limit 1),

        -- Third choice, because those may all wait behind one key: the last one to get its turn.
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
) its_day
where subscription.subscription_id = $subscription_id
