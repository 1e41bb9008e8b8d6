-- The value of each subject's counter in every step of a period. It reads one row for each subject
-- and step, however long the steps are. For steps before a counter's first row, it uses that row's
-- value.
with steps as materialized (
    -- The last sampled minute of each step. Steps are counted back from the end of the period.
    select max(at) as at from hooks_relay.samples
    where series = 'total' and subject = 'event_count'
        and at > $from::timestamptz - interval '1 minute' and at <= $until
    group by floor(extract(epoch from $until::timestamptz - at) / $step_seconds::float8)
)
select name as subject, steps.at, coalesce(
    (select sample.value from hooks_relay.samples as sample
        where sample.series = $series and sample.subject = name and sample.at <= steps.at
        order by sample.at desc limit 1),
    first_sample.value) as value
from unnest($subjects::text[]) as name
cross join lateral (
    select value from hooks_relay.samples where series = $series and subject = name
    order by at limit 1
) as first_sample
cross join steps
order by name, steps.at
