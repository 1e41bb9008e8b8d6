-- Forgets up to $limit of a subscription's unreadable events, oldest first, and none after
-- $last_sequence. Returns no row if there are none. Requires the lock on its cursor row.
with dismissed as (
    delete from hooks_relay.unreadable_events
    where subscription_id = $subscription_id::text
        and sequence <= (
            select max(sequence)
            from (
                select sequence from hooks_relay.unreadable_events
                where subscription_id = $subscription_id and sequence <= $last_sequence::bigint
                order by sequence
                limit $limit::bigint
            ) batch)
    returning source, sequence
)
select source, count(*) as count, min(sequence) as first, max(sequence) as last
from dismissed
group by source
