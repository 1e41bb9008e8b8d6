-- The number of events that each source had at the first sampled minute since `$since`. If the
-- source also has a sample before `$since`, `at` is the time of that sample, which tells the caller
-- that the samples cover the whole period. Returns nothing if no samples were taken since `$since`.
select name as subject,
    coalesce(sample_before.at, sample_after.at) as at,
    coalesce(sample_after.value, sample_before.value) as value
from unnest($sources::text[]) as name
left join lateral (
    select at, value from hooks_relay.samples
    where series = 'event_count' and subject = name and at >= $since
    order by at limit 1
) as sample_after on true
left join lateral (
    select at, value from hooks_relay.samples
    where series = 'event_count' and subject = name and at < $since
    order by at desc limit 1
) as sample_before on true
where coalesce(sample_before.at, sample_after.at) is not null
    and (
        select max(at) from hooks_relay.samples where series = 'total' and subject = 'event_count'
    ) >= $since
