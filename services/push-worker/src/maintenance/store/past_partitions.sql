-- Lists the partitions that ingest no longer reads, oldest first. Reading the size of a partition
-- locks it for a moment.
select parsed_name.day,
    pg_total_relation_size(day_table.oid) as total_bytes,
    measurement.live_bytes,
    coalesce(measurement.timed_out_at > now() - interval '1 day', false) as timed_out_recently
from pg_inherits attachment
join pg_class day_table on day_table.oid = attachment.inhrelid
cross join lateral (
    select to_date(substring(day_table.relname from '^events_([0-9]{8})$'), 'YYYYMMDD') as day
) parsed_name
left join hooks_relay.partition_usage measurement on measurement.day = parsed_name.day
where attachment.inhparent = 'hooks_relay.events'::regclass
    and not attachment.inhdetachpending
    -- Ingest usually reads four days back: the longest `dedupe_window`, and a margin
    -- (docs/design/storage.md#retention).
    and parsed_name.day < (now() at time zone 'UTC')::date - 4
    -- Skip a partition whose file has changed, because it was compacted after its measurement.
    and coalesce(measurement.filenode = day_table.relfilenode, true)
order by parsed_name.day
