-- Makes failed deliveries due now, each with a new retry cycle, if their events still exist. The
-- events must be of one source and one day. Requires the lock on the subscription's cursor row.
--
-- $key_hashes maps the ids of deliveries to the new hashes of their ordering keys.
--
-- The order of rows does not matter. If a later event becomes the head of its key, the next claim
-- first makes the earliest event the head instead.
update hooks_relay.deliveries delivery
set state = 'pending', cycle_attempts = 0, next_attempt_at = clock_timestamp(),
    due_reason = 'replay', completed_at = null, failure = null, lost_claims = 0, unsent = 0,
    unsent_reason = null, replayed = true,
    key_hash = case when $key_hashes::jsonb ? delivery.id
        then ($key_hashes ->> delivery.id)::uuid else delivery.key_hash end
where delivery.id = any($ids::text[]) and delivery.state = 'failed'
    -- `is true` keeps the planner from turning the subquery into a join. It stays a single scan,
    -- which reads each page only once.
    and ((delivery.source, delivery.sequence, delivery.received_at) in (
        select event.source, event.sequence, event.received_at from hooks_relay.events event
        where event.source = $source and event.sequence = any($sequences::bigint[])
            and event.received_at >= $day_start and event.received_at < $day_end)) is true
returning delivery.source, delivery.sequence, delivery.received_at
