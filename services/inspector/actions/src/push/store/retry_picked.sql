-- As retry_delivery, for the deliveries $1, whose events $6 of the source $5 were received on the day [$2, $3).
-- The order of rows does not matter: if a later event gets its key's turn, the next claim first passes it to the earliest.
update hooks_relay.deliveries d
set state = 'pending', cycle_attempts = 0, next_attempt_at = clock_timestamp(), due_reason = 'replay',
    completed_at = null, failure = null, lost_claims = 0, unsent = 0, unsent_reason = null, replayed = true,
    key_hash = case when $4::jsonb ? d.id then ($4 ->> d.id)::uuid else d.key_hash end
where d.id = any($1::text[]) and d.state = 'failed'
    -- `is true` keeps this one scan, which reads a page once for all its events.
    and ((d.source, d.sequence, d.received_at) in (
        select e.source, e.sequence, e.received_at from hooks_relay.events e
        where e.source = $5 and e.sequence = any($6::bigint[]) and e.received_at >= $2 and e.received_at < $3)) is true
returning d.received_at
