-- Queues events for a subscription again, oldest first. Requires the lock on its cursor row.
--
-- A finished delivery becomes due now and restarts its retry schedule, and a missing delivery is
-- created. An event is skipped if its delivery is still open, or if the subscription delivers in
-- order and has not reached the event yet. An event that the filter could not read is released,
-- because its delivery keeps it from now on.
with released as (
    delete from hooks_relay.unreadable_events
    where subscription_id = $subscription_id::text and sequence = any($sequences::bigint[])
        and source = $source::text
)
insert into hooks_relay.deliveries as delivery (
    id, subscription_id, source, sequence, received_at, state, next_attempt_at, due_reason,
    replayed, from_other_source, matched_filter_id, key_hash)
select event.new_id, $subscription_id::text, $source::text, event.sequence,
    event.received_at, 'pending', clock_timestamp(), 'replay', true,
    $source <> (select source from hooks_relay.subscriptions where id = $subscription_id),
    case when event.is_match then $filter_id::uuid end, event.key_hash
from unnest(
    $new_ids::text[], $sequences::bigint[], $received_ats::timestamptz[], $matches::bool[],
    $key_hashes::uuid[]
) as event (new_id, sequence, received_at, is_match, key_hash)
where not exists (
    select from hooks_relay.subscriptions subscription
    join hooks_relay.subscription_cursors cursor_row on cursor_row.subscription_id = subscription.id
    where subscription.id = $subscription_id
        and (subscription.ordered
            or hooks_relay.has_keys(subscription.ordering_key, subscription.debounce))
        and cursor_row.source = $source and cursor_row.cursor < event.sequence)
order by event.sequence
on conflict (subscription_id, source, sequence) do update
set state = 'pending', cycle_attempts = 0, unsent = 0, unsent_reason = null,
    next_attempt_at = clock_timestamp(), due_reason = 'replay', completed_at = null, failure = null,
    lost_claims = 0, replayed = true,
    -- The filter and the ordering key may have changed.
    matched_filter_id = excluded.matched_filter_id, key_hash = excluded.key_hash
where delivery.completed_at is not null
returning delivery.id
