-- Queues an event for a subscription again. Requires the lock on its cursor row. An existing delivery is due now and
-- starts a new retry cycle. A missing one is created with the id $2. $6 is the filter that the event matches. Changes
-- nothing if the delivery is being sent, or if a subscription that keeps an order has not reached the event yet.
-- $7 is the hash of the event's key.
insert into hooks_relay.deliveries as d (id, subscription_id, source, sequence, received_at, state, next_attempt_at,
    due_reason, replayed, from_other_source, matched_filter_id, key_hash)
select $2::text, $1::text, $3::text, $4::bigint, $5::timestamptz, 'pending', clock_timestamp(), 'replay', true,
    $3 <> (select source from hooks_relay.push_subscriptions where id = $1), $6::uuid, $7::uuid
where not exists (
    select from hooks_relay.push_subscriptions s
    join hooks_relay.subscription_cursors c on c.subscription_id = s.id
    where s.id = $1 and (s.ordered or s.ordering_key is not null) and c.source = $3 and c.cursor < $4)
on conflict (subscription_id, source, sequence) do update
set state = 'pending', cycle_attempts = 0, unsent = 0, unsent_reason = null,
    next_attempt_at = clock_timestamp(), due_reason = 'replay', completed_at = null, failure = null, lost_claims = 0,
    replayed = true,
    -- The key may have changed. An open delivery keeps its place, and the `filter_id` that shows its hash to be old.
    key_hash = case when d.completed_at is null then d.key_hash else excluded.key_hash end,
    matched_filter_id = case when d.completed_at is null and d.key_hash is distinct from excluded.key_hash
        then d.matched_filter_id else excluded.matched_filter_id end
where d.state <> 'processing'
returning d.id
