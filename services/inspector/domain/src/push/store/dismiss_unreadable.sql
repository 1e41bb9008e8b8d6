-- Forgets up to $limit of a subscription's unreadable events, oldest first, and none after
-- $last_sequence. Returns no row if there are none. Requires the lock on its cursor row.
with dismissed as (
    delete from hooks_relay.unreadable_events
    where subscription_id = $subscription_id::text
        -- With a range instead of an array, PostgreSQL may scan the whole table for each batch.
        and sequence = any(array(
            select sequence from hooks_relay.unreadable_events
            where subscription_id = $subscription_id and sequence <= $last_sequence::bigint
            order by sequence
            limit (select $limit::bigint)))
    returning source, sequence
)
select source, count(*) as count, min(sequence) as first, max(sequence) as last
from dismissed
group by source
