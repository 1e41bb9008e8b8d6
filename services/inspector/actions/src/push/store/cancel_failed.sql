-- Cancels at most $5 failed deliveries of the subscription $1 whose events were received in [$2, $3), from the source $4 or
-- from all if $4 is null. Nobody can retry them afterwards.
update hooks_relay.deliveries
set state = 'cancelled', failure = null, unsent_reason = null
where id = any(array(
        select id from hooks_relay.deliveries
        where subscription_id = $1 and state = 'failed'
            and ($2::timestamptz is null or received_at >= $2)
            and ($3::timestamptz is null or received_at < $3)
            and ($4::text is null or source = $4)
        -- The order of `deliveries_failed_by_subscription`, so that no plan scans the table.
        order by id
        limit $5))
    and state = 'failed'
returning id
