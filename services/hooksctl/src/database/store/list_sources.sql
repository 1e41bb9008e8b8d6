-- Every source that was ever defined, with its newest event and its numbers of listeners and
-- subscriptions. A managed source has no row in `source_heads` until ingest has seen it, so
-- `all_sources` reads both tables. Listeners and subscriptions are each counted in one pass.
select all_sources.source,
    coalesce(upper(
        hooks_relay.used_sequences(all_sources.source, 0, coalesce(head.last_sequence, 0))
    ) - 1, 0) as last_sequence,
    nullif(head.last_received_at, 'epoch') as last_received_at,
    managed.problem,
    managed.name is not null and managed.deleted_at is null as is_managed,
    rejection.last_reason as rejecting,
    all_sources.source in (select name from hooks_relay.sources where paused) as paused,
    coalesce(listener_count.total, 0) as listeners,
    coalesce(subscription_count.total, 0) as subscriptions
from (
    select source from hooks_relay.source_heads
    union
    select name from hooks_relay.managed_sources
) as all_sources
left join hooks_relay.source_heads as head on head.source = all_sources.source
left join hooks_relay.rejecting_sources as rejection on rejection.source = all_sources.source
left join hooks_relay.managed_sources as managed on managed.name = all_sources.source
left join (
    select source, count(*) as total
    from hooks_relay.listeners
    where seen_at > now() - interval '20 seconds'
    group by source
) as listener_count on listener_count.source = all_sources.source
left join (
    select source, count(*) as total
    from hooks_relay.subscriptions
    where deleted_at is null
    group by source
) as subscription_count on subscription_count.source = all_sources.source
order by all_sources.source
