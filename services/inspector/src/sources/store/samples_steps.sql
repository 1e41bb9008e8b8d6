-- The counter $1 of the subjects $2 at the last sampled minute of every step of $5 seconds, from $4 back to $3. It reads
-- one row for each subject and step, however long the steps are. Before its first row, a counter had that row's value.
with steps as materialized (
    select max(at) as at from hooks_relay.samples
    where series = 'total' and subject = 'sequence' and at > $3::timestamptz - interval '1 minute' and at <= $4
    group by floor(extract(epoch from $4::timestamptz - at) / $5::float8)
)
select name as subject, steps.at, coalesce(
    (select s.value from hooks_relay.samples s
        where s.series = $1 and s.subject = name and s.at <= steps.at order by s.at desc limit 1),
    earliest.value) as value
from unnest($2::text[]) as name
cross join lateral (select value from hooks_relay.samples where series = $1 and subject = name order by at limit 1) earliest
cross join steps
order by name, steps.at
