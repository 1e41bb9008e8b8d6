-- A hash that changes when `migrate` records a file, replaces a function or view, or changes a
-- right. `xmin` also shows a replacement with the same text. Partitions come and go by themselves.
select md5(string_agg(line, ',' order by line))
from (
    select applied::text from hooks_relay.schema_versions applied
    union all
    select applied::text from hooks_relay.repeatable_files applied
    union all
    select concat(proname, xmin) from pg_proc where pronamespace = 'hooks_relay'::regnamespace
    union all
    select concat(ev_class, xmin) from pg_rewrite
    union all
    select concat(relname, relnatts, relacl)
    from pg_class
    where relnamespace = 'hooks_relay'::regnamespace and not relispartition
) as lines (line)
