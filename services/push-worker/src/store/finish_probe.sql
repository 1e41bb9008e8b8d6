-- Stores whether the probe of subscription $1 has failed ($3), if its lease $2 is still current, and schedules the next one.
-- If the receiver is back ($4), the oldest pending delivery becomes due. Neither happens within the $5 seconds of `Retry-After`.
-- Locks the cursor row, and then that delivery.
with finished as (
    update hooks_relay.subscription_cursors
    set probe_failed = $3,
        probe_at = now() + greatest(
            interval '30 seconds', least((now() - failing_since) / 10, interval '10 minutes'), make_interval(secs => $5))
    where subscription_id = $1 and probe_at = $2
    returning subscription_id
)
update hooks_relay.deliveries d
-- The early attempt is an extra one. Otherwise a receiver that comes and goes would use up the schedule in minutes.
set next_attempt_at = now() + make_interval(secs => $5), cycle_attempts = greatest(d.cycle_attempts - 1, 0)
where $4 and exists (select from finished)
    and d.id = (
        select id from hooks_relay.deliveries
        where subscription_id = $1 and state = 'pending'
        order by received_at, sequence limit 1)
    -- The same as `state = 'pending'`, which could select an index of all pending deliveries.
    and d.claim_token is null and d.completed_at is null
    and d.due_reason <> 'retry_after' and d.next_attempt_at > now() + make_interval(secs => $5)
