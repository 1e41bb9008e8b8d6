-- Reads a page of a subscription's deliveries, and returns the newest event of each requested key
-- that was neither cancelled nor erased. The other deliveries form one row without a key, so the
-- greatest sequence is where the page ends.
with subscription as materialized (
    -- Without an ordering key, all events have the same key, also those from before the setting.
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
    -- With a known limit, PostgreSQL may read and sort all later deliveries for each page.
    limit (select $limit::bigint)
) page
group by 1
