-- Counts the pending deliveries that a cancellation would affect, up to 10,001.
select count(*) as count, min(received_at) as oldest, max(received_at) as newest
from (
    select received_at from hooks_relay.deliveries
    where subscription_id = $subscription_id and state = 'pending'
        and ($from::timestamptz is null or received_at >= $from)
        and ($until::timestamptz is null or received_at < $until)
        and ($source::text is null or source = $source)
        and ($retrying::bool is null
            or $retrying = (hooks_relay.retry_budget_used(deliveries) > 0
                and next_attempt_at is not null))
    limit 10001
) pending
