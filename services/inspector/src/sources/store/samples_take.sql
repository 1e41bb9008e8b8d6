-- Takes this minute's samples: for each source its number of events and the requests rejected in the previous minute,
-- for each subscription its backlog and the age of its oldest due delivery, for each service its running processes. The
-- minute is part of the key, so only one process writes.
--
-- The series `total` combines the subjects of a series, so that the overview's plots cost the same with any number of
-- sources and subscriptions.
with taken (series, subject, value) as (
    select 'sequence', source, hooks_relay.count_events(source, 0, last_sequence)
    from hooks_relay.source_heads
    union all
    select v.series, l.subscription_id, v.value
    from hooks_relay.subscription_lag() l,
        lateral (values ('pending', l.events), ('oldest_due', greatest(0, extract(epoch from now() - l.oldest_at)))) v (series, value)
    union all
    select 'listeners', source, count(*) from hooks_relay.listeners
    where seen_at > now() - interval '20 seconds' group by source
    union all
    select 'rejected', h.source, count(r.id)
    from hooks_relay.source_heads h
    left join hooks_relay.rejected_requests r on r.source = h.source
        and r.at >= date_trunc('minute', now()) - interval '1 minute' and r.at < date_trunc('minute', now())
    group by h.source
    union all
    select 'alive', service, count(*) filter (where seen_at > now() - interval '30 seconds')
    from hooks_relay.service_instances group by service
)
insert into hooks_relay.samples (series, subject, at, value)
select series, subject, date_trunc('minute', now()), value from taken
union all
select 'total', name, date_trunc('minute', now()),
    coalesce(case name when 'oldest_due' then max(t.value) else sum(t.value) end, 0)
from unnest(array['sequence', 'pending', 'oldest_due', 'rejected']) as name
left join taken t on t.series = name
group by name
on conflict do nothing
