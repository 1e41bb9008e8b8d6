-- Cancels a batch of the failed deliveries of a subscription. Nobody can retry them afterwards.
update hooks_relay.deliveries
set state = 'cancelled', failure = null, unsent_reason = null
where id = any(array(
        select id from hooks_relay.deliveries
        where subscription_id = $subscription_id and state = 'failed'
            and ($from::timestamptz is null or received_at >= $from)
            and ($until::timestamptz is null or received_at < $until)
            and ($source::text is null or source = $source)
        -- Matches the index `deliveries_failed_by_subscription`, so that no plan scans the table.
        order by id
        limit $limit))
    and state = 'failed'
returning id
