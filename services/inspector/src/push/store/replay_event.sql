-- Queues an event for a subscription again. Requires the lock on its cursor row. A finished delivery starts a new retry
-- cycle, a pending one becomes due now, and a missing one is created with the id $2. Changes nothing if the delivery is
-- being sent, or if an ordered subscription has not reached the event yet.
insert into hooks_relay.deliveries as d (id, subscription_id, source, sequence, received_at, state, next_attempt_at,
    due_reason, replayed, from_other_source)
select $2::text, $1::text, $3::text, $4::bigint, $5::timestamptz, 'pending', clock_timestamp(), 'replay', true,
    $3 <> (select source from hooks_relay.push_subscriptions where id = $1)
where not exists (
    select from hooks_relay.push_subscriptions s
    join hooks_relay.subscription_cursors c on c.subscription_id = s.id
    where s.id = $1 and s.ordered and c.source = $3 and c.cursor < $4)
on conflict (subscription_id, source, sequence) do update
set state = 'pending', cycle_attempts = case when d.state = 'pending' then d.cycle_attempts else 0 end,
    unsent = case when d.state = 'pending' then d.unsent else 0 end, unsent_reason = null,
    next_attempt_at = clock_timestamp(), due_reason = 'replay', completed_at = null, failure = null, lost_claims = 0,
    replayed = true
where d.state <> 'processing'
returning d.id
