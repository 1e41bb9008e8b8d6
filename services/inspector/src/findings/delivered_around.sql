-- The delivered events near the failures in $sequences. It looks at $per_side deliveries before and
-- after each failure, but at none before the oldest failure ($oldest). Each direction reads one
-- short range of the unique index.
select distinct neighbour.sequence, neighbour.received_at
from unnest($sequences::bigint[]) as failure (sequence)
cross join lateral (
    (select sequence, received_at, state from hooks_relay.deliveries
     where subscription_id = $subscription_id and source = $source
         and sequence < failure.sequence and sequence > $oldest
     order by sequence desc limit $per_side)
    union all
    (select sequence, received_at, state from hooks_relay.deliveries
     where subscription_id = $subscription_id and source = $source
         and sequence > failure.sequence
     order by sequence limit $per_side)
) neighbour
where neighbour.state = 'delivered'
