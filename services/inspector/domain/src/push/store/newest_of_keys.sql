-- Reads a page of a subscription's deliveries, and returns the newest sequence of each requested
-- ordering key, ignoring cancelled deliveries and erased events. All other deliveries are grouped
-- into one row with a null key, so the greatest sequence in the result is where the page ends.
with subscription as materialized (
    -- With `debounce` but no ordering key, all events share one key. That includes deliveries from
    -- before `debounce` was set, which don't have that key stored.
    select source, case when ordering_key is null then ($key_hashes::uuid[])[1] end as shared_key
    from hooks_relay.subscriptions
    where id = $subscription_id
)
select
    case
        when key_hash = any($key_hashes) and state <> 'cancelled' and not exists (
            select from hooks_relay.erased_events erased
            where erased.source = page.source and erased.sequence = page.sequence)
        then key_hash
    end as key_hash,
    max(sequence) as sequence, count(*) as count
from (
    select source, sequence, state,
        coalesce((select shared_key from subscription), key_hash) as key_hash
    from hooks_relay.deliveries
    where subscription_id = $subscription_id
        and source = (select source from subscription)
        and sequence > $after_sequence
    order by sequence
    -- The subquery hides the limit from the planner, which might otherwise read and sort all later
    -- deliveries for each page.
    limit (select $limit::bigint)
) page
group by 1
