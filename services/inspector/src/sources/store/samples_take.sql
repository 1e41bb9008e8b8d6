-- Takes this minute's samples for the plots. A sample belongs to a series, such as `event_count`,
-- and to a subject, such as one source. For each source, it records the number of events, the
-- listeners, and the requests rejected in the previous minute. For each subscription, it records
-- the lag in events and in seconds, and for each service the running processes. The minute is part
-- of the primary key, so only one process writes.
--
-- The series `total` combines all subjects of another series, whose name is then the subject. That
-- way, the overview's plots cost the same with any number of sources and subscriptions. The totals
-- leave out the relay's own events, as the overview does.
--
-- Idle subjects store no rows (docs/design/storage.md#idle-costs), so only the totals show in which
-- minutes samples were taken. A gauge without a row in such a minute was 0. The counter
-- `event_count` has a row before and after each change, and at least one row for every source.
with readings (series, subject, value) as (
    -- The current value of every subject of every series.
    select 'event_count', source, hooks_relay.count_events(source, 0, last_sequence)
    from hooks_relay.source_heads
    union all
    select gauge.series, backlog.subscription_id, gauge.value
    from hooks_relay.subscription_lag() as backlog,
        lateral (values
            ('pending', backlog.events),
            ('lag_seconds', greatest(0, extract(epoch from now() - backlog.oldest_at)))
        ) as gauge (series, value)
    union all
    select 'listeners', source, count(*) from hooks_relay.listeners
    where seen_at > now() - interval '20 seconds' group by source
    union all
    select 'rejected', source, earlier.requests - coalesce(later.requests, 0)
    from hooks_relay.rejections_since(now() - interval '1 minute') earlier
    left join hooks_relay.rejections_since(now()) later using (source)
    union all
    select 'alive', service, count(*) filter (where seen_at > now() - interval '30 seconds')
    from hooks_relay.service_instances group by service
),
previous_minute as (
    -- When samples were last taken, and how many events all sources had then.
    select at, value as total from hooks_relay.samples
    where series = 'total' and subject = 'event_count' and at <= now()
    order by at desc limit 1
),
counters as (
    -- The number of events of each source, now and in its newest sample.
    select readings.subject, readings.value, newest_sample.value as before
    from readings
    left join lateral (
        select sample.value from hooks_relay.samples as sample
        where sample.series = 'event_count' and sample.subject = readings.subject
            and sample.at <= now()
        order by sample.at desc limit 1
    ) as newest_sample on true
    where readings.series = 'event_count'
),
changed_counters as (
    -- The counters that need a row. A source without a sample is either new, or its rows have
    -- expired. If the other sources account for the whole previous total, the source is new, so its
    -- previous value was 0.
    select subject, value, coalesce(before, case
        when subject <> 'hooks.system' and (select total from previous_minute)
            = (select coalesce(sum(before), 0) from counters where subject <> 'hooks.system')
        then 0
    end) as before
    from counters where value is distinct from before
),
new_samples (series, subject, at, value) as (
    -- The totals, the gauges, and each changed counter after and before its change.
    select 'total', name, date_trunc('minute', now()),
        coalesce(
            case name when 'lag_seconds' then max(readings.value) else sum(readings.value) end, 0)
    from unnest(array['event_count', 'pending', 'lag_seconds', 'rejected']) as name
    left join readings on readings.series = name and readings.subject <> 'hooks.system'
    group by name
    union all
    select series, subject, date_trunc('minute', now()), value from readings
    where series = 'alive' or series <> 'event_count' and value <> 0
    union all
    select 'event_count', subject, date_trunc('minute', now()), value from changed_counters
    union all
    select 'event_count', subject, previous_minute.at, before from changed_counters, previous_minute
    where before is not null and previous_minute.at is not null
)
insert into hooks_relay.samples (series, subject, at, value)
select series, subject, at, value from new_samples
where (select at from previous_minute) is distinct from date_trunc('minute', now())
on conflict do nothing
