-- Makes the delivery $1 due now, under the lock of its subscription's cursor row.
-- It begins a new retry cycle; its attempts and history stay. The event must still exist; it
-- arrived on the day [$2, $3). $4 has new hashes of keys, by the id of the delivery.
update hooks_relay.deliveries d
set state = 'pending', next_attempt_at = clock_timestamp(), completed_at = null, failure = null,
    cycle_attempts = 0, due_reason = 'replay', lost_claims = 0, unsent = 0, unsent_reason = null,
    replayed = d.replayed or d.state = 'failed',
    key_hash = case when d.state = 'failed' and $4::jsonb ? d.id then ($4 ->> d.id)::uuid else d.key_hash end
where d.id = $1 and (d.state = 'failed'
        or d.state = 'pending' and (d.next_attempt_at > clock_timestamp() or d.cycle_attempts + d.unsent > 0))
    and exists (
        select from hooks_relay.events e
        where e.source = d.source and e.sequence = d.sequence and e.received_at = d.received_at
            and e.received_at >= $2 and e.received_at < $3)
