-- Finds the newest event that a subscription has not tried in this cycle, and its day. Returns no
-- row if there is none, or if no new delivery may start now. Requires the lock on the cursor row.
--
-- Deliveries that wait for their turn do not qualify (invariant "one request per key"). Each search
-- ends at its first match, or after 1,000 steps.
select subscription.source, newest.sequence, its_day.day
from (
    select cursor_row.source, cursor_row.cursor, cursor_row.filter_id
    from hooks_relay.subscription_cursors cursor_row
    where cursor_row.subscription_id = $subscription_id
        and (
            select capacity > 0 and capacity_for_new is distinct from 0
            from hooks_relay.subscription_capacity
            where subscription_id = $subscription_id)
    offset 0
) subscription
cross join lateral (
    select coalesce(
        -- First choice, only without a filter: an event after the cursor that has no delivery yet.
        (select candidate
         from generate_series(
             $newest_sequence::bigint, greatest(subscription.cursor + 1, $newest_sequence - 999), -1
         ) candidate
         where subscription.filter_id is null
             and not exists (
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
                 delivery.cycle_attempts + delivery.unsent as tries, delivery.next_attempt_at
             from hooks_relay.deliveries delivery
             where delivery.subscription_id = $subscription_id and delivery.state = 'pending'
             order by delivery.received_at desc, delivery.sequence desc
             limit 1000
         ) latest
         where latest.tries = 0
             and latest.next_attempt_at is not null
             and latest.source = subscription.source
             -- This condition saves the search if all deliveries wait for a retry.
             and (
                 select true from hooks_relay.deliveries untried
                 where untried.subscription_id = $subscription_id
                     and untried.state = 'pending'
                     and untried.cycle_attempts + untried.unsent = 0
                 order by untried.next_attempt_at
                 limit 1)
         limit 1),

        -- Third choice, because those may all wait behind one key: the last one to get its turn.
        (select case when untried.key_hash is not null then untried.sequence end
         from hooks_relay.deliveries untried
         where untried.subscription_id = $subscription_id
             and untried.state = 'pending'
             and untried.cycle_attempts + untried.unsent = 0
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
