-- Describes the unreadable events up to $last_sequence of these subscriptions. Leaves out those
-- that have none, or are deleted. Reads at most 1,002 rows for each. Takes no locks.
select subscription.id, subscription.name, subscription.source, oldest.count, oldest.since,
    oldest.sequences[1:$max_named::int] as oldest_sequences, oldest.sequences[1] as first,
    (
        select sequence from hooks_relay.unreadable_events
        where subscription_id = subscription.id and sequence <= $last_sequence::bigint
        order by sequence desc
        limit 1
    ) as last
from hooks_relay.subscriptions subscription
cross join lateral (
    select count(*) as count, min(received_at) as since,
        array_agg(sequence order by sequence) as sequences
    from (
        select sequence, received_at from hooks_relay.unreadable_events
        where subscription_id = subscription.id and sequence <= $last_sequence
        order by sequence
        limit (select 1001)
    ) event
) oldest
where subscription.id = any($subscription_ids::text[]) and subscription.deleted_at is null
    and oldest.count > 0
