-- Those of the sources $3 that have events in [$1, $2), and the first other source that has: one is enough to keep the
-- partition. A loose index scan over the primary key finds it.
with recursive walk as (
    (select source from hooks_relay.events where received_at >= $1 and received_at < $2 order by source limit 1)
    union all
    select (
        select e.source from hooks_relay.events e
        where e.received_at >= $1 and e.received_at < $2 and e.source > w.source
        order by e.source limit 1)
    from walk w
    where w.source = any($3::text[])
)
select source, false as is_listed from walk where source is not null and source <> all($3)
union all
select name, true
from unnest($3) as name
cross join lateral (
    select from hooks_relay.events e
    where e.source = name and e.received_at >= $1 and e.received_at < $2
    order by e.sequence limit 1) stored
