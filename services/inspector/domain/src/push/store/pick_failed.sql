-- The next batch of a subscription's failed deliveries. Deliveries that don't match the filter (the
-- same as in plan_retry.sql) are returned too, with `wanted` false. The next batch can then start
-- after them, so a bulk retry reads each delivery only once.
with
-- The deliveries of this batch, whether they match or not.
batch as materialized (
    select id, subscription_id, source, sequence, received_at, state, matched_filter_id, key_hash,
        from_other_source,
        -- The error key is checked first, because it excludes more rows than the cause does.
        ($error_key::bigint is null or error_key is not distinct from $error_key)
            and ($cause::text is null or cause is not distinct from $cause)
            and ($excluded_keys::bigint[] is null or (error_key = any($excluded_keys)) is not true)
            as has_cause
    from hooks_relay.deliveries_with_cause
    where state = 'failed' and subscription_id = $subscription_id and id > $after_id
        and ($ids::text[] is null or id = any($ids))
    order by id
    limit $limit
)
select id, subscription_id, source, sequence, received_at, state, matched_filter_id, key_hash,
    from_other_source,
    has_cause
        and ($source::text is null or source = $source)
        and ($from::timestamptz is null or received_at >= $from)
        and ($until::timestamptz is null or received_at < $until)
        and ($last_status::int is null or coalesce($last_status = (
            select attempt.status from hooks_relay.attempts attempt
            where attempt.delivery_id = batch.id and not attempt.late
            order by attempt.number desc
            limit 1), false)) as wanted
from batch
order by id
