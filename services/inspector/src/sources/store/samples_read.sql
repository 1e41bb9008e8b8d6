-- The samples of one series and subject since `$since`, oldest first. samples_take.sql stores no
-- rows for idle minutes, so this fills them in. For a counter, only the differences between values
-- are meaningful.
select $subject::text as subject, at,
    -- In a minute without a row, a counter is unchanged and a gauge is 0.
    coalesce(
        value,
        case when $series::text = 'event_count'
            then coalesce(max(value) over (order by at), min(value) over ()) end,
        0
    ) as value
from (
    select at, value from hooks_relay.samples
    where series = $series and subject = $subject and at >= $since
) as stored_samples
full join (
    select at from hooks_relay.samples
    where series = 'total' and subject = 'event_count' and at >= $since
        and $series not in ('total', 'alive')
) as sampled_minutes using (at)
order by at
