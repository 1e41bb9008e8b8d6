-- Makes a delivery due now, if its event still exists. Requires the lock on its subscription's
-- cursor row. The delivery begins a new retry cycle; its attempts and history stay.
-- Its period ends, even if it must still wait for its turn.
--
-- $key_hashes maps the ids of deliveries to the new hashes of their ordering keys.
update hooks_relay.deliveries delivery
set state = 'pending', next_attempt_at = clock_timestamp(), completed_at = null, failure = null,
    cycle_attempts = 0, due_reason = 'replay', lost_claims = 0, unsent = 0, unsent_reason = null,
    retry_after_until = null,
    period_ends_at = case when delivery.period_ends_at > statement_timestamp()
        then statement_timestamp() else delivery.period_ends_at end,
    replayed = delivery.replayed or delivery.state = 'failed',
    key_hash = case when delivery.state = 'failed' and $key_hashes::jsonb ? delivery.id
        then ($key_hashes ->> delivery.id)::uuid else delivery.key_hash end
where delivery.id = $id
    and (delivery.state = 'failed'
        or delivery.state = 'pending' and (
            delivery.next_attempt_at > clock_timestamp()
            or delivery.period_ends_at > clock_timestamp()
            or delivery.retry_after_until > clock_timestamp()
            or delivery.cycle_attempts + delivery.unsent > 0))
    and exists (
        select from hooks_relay.events event
        where event.source = delivery.source and event.sequence = delivery.sequence
            and event.received_at = delivery.received_at
            and event.received_at >= $day_start and event.received_at < $day_end)
