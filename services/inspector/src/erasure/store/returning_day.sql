-- A day whose partition maintenance has detached, but will attach again because a replay needs it. Null bounds are open;
-- the day overlaps [$1, $2). Usually no partition is detached, and only the catalog is read.
with detached as materialized (
    select to_date(substr(c.relname, 8), 'YYYYMMDD')::timestamp at time zone 'UTC' as starts_at
    from pg_class c
    left join pg_inherits i on i.inhrelid = c.oid
    where c.relnamespace = 'hooks_relay'::regnamespace and c.relkind = 'r' and c.relname ~ '^events_[0-9]{8}$'
        and i.inhdetachpending is not false
)
select (starts_at at time zone 'UTC')::date as day
from detached
where tstzrange(starts_at, starts_at + interval '24 hours') && tstzrange($1, null)
    and tstzrange(starts_at, starts_at + interval '24 hours') && tstzrange(null, $2)
    and exists (
        select from hooks_relay.deliveries d
        where d.state in ('pending', 'processing')
            and d.received_at >= starts_at and d.received_at < starts_at + interval '24 hours'
        offset 0)
limit 1
