-- Finds a day whose partition was detached by maintenance, but will be attached again because a
-- replay needs it. The day overlaps [$from, $until), where a null bound means no limit.
with
-- The partitions that are detached, or being detached. Usually there is none, so the statement
-- reads only the catalog.
detached_days as materialized (
    select to_date(substr(relation.relname, 8), 'YYYYMMDD')::timestamp at time zone 'UTC'
        as starts_at
    from pg_class relation
    left join pg_inherits attachment on attachment.inhrelid = relation.oid
    where relation.relnamespace = 'hooks_relay'::regnamespace and relation.relkind = 'r'
        and relation.relname ~ '^events_[0-9]{8}$' and attachment.inhdetachpending is not false
)
select (starts_at at time zone 'UTC')::date as day
from detached_days
where tstzrange(starts_at, starts_at + interval '24 hours') && tstzrange($from, null)
    and tstzrange(starts_at, starts_at + interval '24 hours') && tstzrange(null, $until)
    and exists (
        select from hooks_relay.deliveries
        where state in ('pending', 'processing')
            and received_at >= starts_at and received_at < starts_at + interval '24 hours'
        offset 0)
limit 1
