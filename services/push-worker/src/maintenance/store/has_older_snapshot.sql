-- Checks whether a transaction, a standby or a replication slot may still see the deleted events of
-- a day. The day's row in `partition_usage` was written after the deletion, so only a snapshot that
-- is older than this row can see them. Locks nothing.
with
-- The oldest transaction that each session and slot can see.
snapshots as (
    select backend_xmin as oldest from pg_stat_activity
    -- This excludes autovacuum, which has no user and keeps no rows visible. It includes standbys,
    -- which have no database.
    where usename is not null and coalesce(datname = current_database(), true)
    union all
    select xmin from pg_replication_slots
)

select exists (
    select from hooks_relay.partition_usage measurement, snapshots
    where measurement.day = $day and age(snapshots.oldest) > age(measurement.xmin)
) as found
