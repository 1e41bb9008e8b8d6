-- Stores the result of a probe, which checks whether an unreachable receiver is back. If the
-- receiver is back, the oldest pending delivery is retried early. If the response had
-- `Retry-After`, both that retry and the next probe wait for it. Locks the cursor row, and then the
-- delivery.
with
-- Schedules the next probe, unless this probe's lease has been replaced in the meantime.
finished_probe as (
    update hooks_relay.subscription_cursors
    set probe_failed = $has_failed,
        probe_at = now() + greatest(
            interval '30 seconds',
            least((now() - failing_since) / 10, interval '10 minutes'),
            make_interval(secs => $retry_after_seconds))
    where subscription_id = $subscription_id and probe_at = $lease_until
    returning subscription_id
)

update hooks_relay.deliveries delivery
set next_attempt_at = now() + make_interval(secs => $retry_after_seconds),
    -- Refund one attempt, so that the early retry is free. Otherwise a receiver that comes and goes
    -- would use up the retry schedule in minutes.
    cycle_attempts = greatest(delivery.cycle_attempts - 1, 0)
where $is_receiver_back
    and exists (select from finished_probe)
    and delivery.id = (
        select id from hooks_relay.deliveries
        where subscription_id = $subscription_id and state = 'pending'
        order by received_at, sequence
        limit 1)
    -- This means `state = 'pending'`. Written that way, it could make PostgreSQL search an index of
    -- all pending deliveries instead of looking up the id.
    and delivery.claim_token is null and delivery.completed_at is null
    and delivery.due_reason <> 'retry_after'
    and delivery.next_attempt_at > now() + make_interval(secs => $retry_after_seconds)
