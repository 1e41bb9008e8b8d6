-- Cancels a batch of the pending deliveries of a subscription.
update hooks_relay.deliveries
set state = 'cancelled', completed_at = clock_timestamp()
where id = any(array(
        select id from hooks_relay.deliveries
        where subscription_id = $subscription_id and state = 'pending'
            and ($from::timestamptz is null or received_at >= $from)
            and ($until::timestamptz is null or received_at < $until)
            and ($source::text is null or source = $source)
            and ($retrying::bool is null
                or $retrying = (hooks_relay.retry_budget_used(deliveries) > 0
                    and next_attempt_at is not null))
        -- Newest first, so that an interrupted action doesn't unblock an ordering key whose later
        -- deliveries it was about to cancel. This order also matches the index
        -- `deliveries_pending`.
        order by received_at desc, sequence desc
        limit $limit))
    and state = 'pending'
returning id
