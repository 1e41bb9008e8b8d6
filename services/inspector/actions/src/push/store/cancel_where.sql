-- Cancels at most $5 pending deliveries of the subscription $1 whose events were received in
-- [$2, $3), from the source $4 or from all if $4 is null.
update hooks_relay.deliveries
set state = 'cancelled', completed_at = clock_timestamp()
where id = any(array(
        select id from hooks_relay.deliveries
        where subscription_id = $1 and state = 'pending'
            and ($2::timestamptz is null or received_at >= $2)
            and ($3::timestamptz is null or received_at < $3)
            and ($4::text is null or source = $4)
        -- The order of `deliveries_due`. Without it, a subscription with a long history gets a scan of the table.
        order by coalesce(claim_expires_at, next_attempt_at)
        limit $5))
    and state = 'pending'
returning id
