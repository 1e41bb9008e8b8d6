-- Every source that was ever defined, with its newest event, its listeners and its push subscriptions. A managed source
-- has no head until ingest has seen it. Listeners and subscriptions are each counted in one pass.
select n.source, coalesce(upper(hooks_relay.used_sequences(n.source, 0, coalesce(h.last_sequence, 0))) - 1, 0) as last_sequence,
       nullif(h.last_received_at, 'epoch') as last_received_at, m.problem,
       m.name is not null and m.deleted_at is null as is_managed, r.last_reason as rejecting,
       n.source in (select name from hooks_relay.sources where paused) as paused,
       coalesce(l.total, 0) as listeners, coalesce(s.total, 0) as push_subscriptions
  from (select source from hooks_relay.source_heads union select name from hooks_relay.managed_sources) n
  left join hooks_relay.source_heads h on h.source = n.source
  left join hooks_relay.rejecting_sources r on r.source = n.source
  left join hooks_relay.managed_sources m on m.name = n.source
  left join (select source, count(*) as total from hooks_relay.listeners
              where seen_at > now() - interval '20 seconds' group by source) l on l.source = n.source
  left join (select source, count(*) as total from hooks_relay.push_subscriptions
              where deleted_at is null group by source) s on s.source = n.source
 order by n.source
