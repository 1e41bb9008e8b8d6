-- Reads a page of a subscription's deliveries, and returns the newest event of each requested key
-- that was not cancelled. The other deliveries form one row without a key, so the greatest
-- sequence is where the page ends.
select case when key_hash = any($key_hashes::uuid[]) and state <> 'cancelled' then key_hash end
        as key_hash,
    max(sequence) as sequence, count(*) as count
from (
    select sequence, key_hash, state
    from hooks_relay.deliveries
    where subscription_id = $subscription_id
        and source = (select source from hooks_relay.push_subscriptions where id = $subscription_id)
        and sequence > $after_sequence
    order by sequence
    limit $limit
) page
group by 1
