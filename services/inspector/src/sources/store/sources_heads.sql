-- Every source in the log, or only one, with its newest event and the number of listeners and
-- subscriptions. Both are counted in one pass over their table, instead of once per source.
select head.source,
    head.last_sequence as sequence,
    hooks_relay.count_events(head.source, 0, head.last_sequence) as events,
    coalesce(upper(hooks_relay.used_sequences(head.source, 0, head.last_sequence)) - 1, 0)
        as newest,
    nullif(head.last_received_at, 'epoch') as received_at,
    upper(hooks_relay.used_sequences(head.source, 0, head.provider_sequence)) - 1
        as provider_sequence,
    nullif(head.provider_received_at, 'epoch') as provider_received_at,
    coalesce(listener_count.total, 0) as listeners,
    coalesce(subscription_count.total, 0) as subscriptions,
    rejection.last_reason as rejecting
from hooks_relay.provider_heads as head
left join hooks_relay.rejecting_sources as rejection on rejection.source = head.source
left join (
    select source, count(*) as total from hooks_relay.listeners
    where seen_at > now() - interval '20 seconds' group by source
) as listener_count on listener_count.source = head.source
left join (
    select source, count(*) as total from hooks_relay.subscriptions
    where deleted_at is null group by source
) as subscription_count on subscription_count.source = head.source
where $source::text is null or head.source = $source
order by head.source
