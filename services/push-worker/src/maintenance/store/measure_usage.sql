-- Estimates and records how many bytes the events of a day need. It doesn't have to read large
-- bodies, because `pg_column_size` finds their size in the row.
with
-- The share of the partition to read: all of it, or a sample of 256 MiB.
partition as (
    select pg_relation_filenode(id) as filenode,
        least(1, 256.0 * 1024 * 1024 / greatest(pg_relation_size(id), 1)) as share
    from to_regclass('hooks_relay.' || $partition_name::text) as id
),

-- The size of the events in that share. 400 bytes cover a row's other columns and index entries.
sample as (
    select coalesce(
        sum(400 + pg_column_size(body) + pg_column_size(headers) + pg_column_size(target)), 0
    ) as bytes
    from hooks_relay.events tablesample system ((select 100 * share from partition))
    where received_at >= $day_start and received_at < $day_end
)

insert into hooks_relay.partition_usage (day, live_bytes, filenode)
select $day::date, sample.bytes / partition.share, partition.filenode
from partition, sample
on conflict (day) do update set live_bytes = excluded.live_bytes
returning live_bytes
