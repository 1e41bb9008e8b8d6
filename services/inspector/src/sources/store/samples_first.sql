-- The number of events that each of the sources $2 had at the first sampled minute since $1. `at` is before $1 if the
-- source's samples go back further. Returns nothing if no samples were taken since $1.
select name as subject, coalesce(before.at, after.at) as at, coalesce(after.value, before.value) as value
from unnest($2::text[]) as name
left join lateral (
    select at, value from hooks_relay.samples where series = 'sequence' and subject = name and at >= $1
    order by at limit 1) after on true
left join lateral (
    select at, value from hooks_relay.samples where series = 'sequence' and subject = name and at < $1
    order by at desc limit 1) before on true
where coalesce(before.at, after.at) is not null
    and (select max(at) from hooks_relay.samples where series = 'total' and subject = 'sequence') >= $1
