-- Lists the deliveries of a $subscription that wait for a retry, and whose latest failure happened
-- during the outage that began at $since. Oldest first. Takes no locks.
select delivery.id
from hooks_relay.deliveries delivery
where delivery.subscription_id = $subscription
    and delivery.state = 'pending'
    and hooks_relay.retry_budget_used(delivery) > 0
    and delivery.attempts + delivery.unsent_total - hooks_relay.retry_budget_used(delivery)
        < $max_extra_attempts
    -- The outage's first failure was recorded a moment before $since.
    and $since::timestamptz - interval '5 seconds' <= case
        when delivery.unsent_reason is not null
            then (delivery.unsent_history->-1->>'at')::timestamptz
        else (
            select attempt.started_at + attempt.duration_ms * interval '1 millisecond'
            from hooks_relay.attempts attempt
            where attempt.delivery_id = delivery.id and not attempt.late
            order by attempt.number desc
            limit 1)
    end
order by delivery.sequence
