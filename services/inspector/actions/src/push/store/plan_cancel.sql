-- The deliveries that a cancellation would affect: the pending ones of the subscription $1 whose events were received
-- in [$2, $3), from the source $4 or from all if $4 is null, counted up to 10,001.
select count(*) as count, min(received_at) as oldest, max(received_at) as newest
from (
    select received_at from hooks_relay.deliveries
    where subscription_id = $1 and state = 'pending'
        and ($2::timestamptz is null or received_at >= $2)
        and ($3::timestamptz is null or received_at < $3)
        and ($4::text is null or source = $4)
    limit 10001
) pending
