-- Every source in the log, or only $1, with its newest event and the number of listeners and push subscriptions.
-- Neither table has an index by source, so each is counted in one pass.
select h.source, h.last_sequence as sequence, hooks_relay.count_events(h.source, 0, h.last_sequence) as events,
    coalesce(upper(hooks_relay.used_sequences(h.source, 0, h.last_sequence)) - 1, 0) as newest,
    nullif(h.last_received_at, 'epoch') as received_at,
    coalesce(l.total, 0) as listeners, coalesce(s.total, 0) as subscriptions, r.last_reason as rejecting
from hooks_relay.source_heads h
left join hooks_relay.rejecting_sources r on r.source = h.source
left join (
    select source, count(*) as total from hooks_relay.listeners
    where seen_at > now() - interval '20 seconds' group by source) l on l.source = h.source
left join (
    select source, count(*) as total from hooks_relay.push_subscriptions
    where deleted_at is null group by source) s on s.source = h.source
where $1::text is null or h.source = $1
order by h.source
