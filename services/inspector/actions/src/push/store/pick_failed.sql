-- The next $8 failed deliveries of the subscription $1 after the id $7, and whether each matches the rest of the filter
-- ($2 to $6 and $9 as in plan_retry). A bulk replay reads each delivery only once, however many batches it takes.
with next as materialized (
    select d.id, d.subscription_id, d.source, d.sequence, d.received_at, d.state, d.matched_filter_id,
        $9::text is null or d.cause is not distinct from $9 as has_cause
    from hooks_relay.deliveries_with_cause d
    where d.state = 'failed' and d.subscription_id = $1 and d.id > $7 and ($6::text[] is null or d.id = any($6))
    order by d.id
    limit $8
)
select d.id, d.subscription_id, d.source, d.sequence, d.received_at, d.state, d.matched_filter_id,
    d.has_cause and ($2::text is null or d.source = $2)
    and ($3::timestamptz is null or d.received_at >= $3)
    and ($4::timestamptz is null or d.received_at < $4)
    and ($5::int is null or coalesce($5 = (
        select a.status from hooks_relay.attempts a where a.delivery_id = d.id and not a.late order by a.number desc
        limit 1), false)) as wanted
from next d
order by d.id
