-- Makes the delivery of one event due before the subscription's other untried deliveries, so that
-- claim_due.sql takes it as the next first attempt. newest_untried.sql chooses the event. The
-- transaction must have locked the cursor row.
--
-- Creates the delivery if the cursor has not reached the event yet. When the cursor gets there,
-- fan_out.sql skips the event.
insert into hooks_relay.deliveries (
    id, subscription_id, source, sequence, received_at, state, next_attempt_at)
select $delivery_id::text, $subscription_id::text, event.source, event.sequence, event.received_at,
    'pending',
    least(statement_timestamp(), (
        select untried.next_attempt_at - interval '1 microsecond'
        from hooks_relay.deliveries untried
        where untried.subscription_id = $subscription_id
            and untried.state = 'pending'
            and hooks_relay.retry_budget_used(untried) = 0
        order by untried.next_attempt_at
        limit 1))
from {events} event
where event.source = $source
    and event.sequence = $sequence
    and event.received_at >= $day_start and event.received_at < $day_end
on conflict (subscription_id, source, sequence)
    do update set next_attempt_at = excluded.next_attempt_at
