-- The last retention of a source, written as a setting. No row if it just had the default. A
-- retention of null means forever.
select case when retention is null or ambiguous_retention is not null then 'forever'
            when seconds % 86400 = 0 then seconds / 86400 || 'd'
            when seconds % 3600 = 0 then seconds / 3600 || 'h'
            else seconds || 's' end as value
from hooks_relay.sources,
    lateral (select ceil(extract(epoch from retention))::bigint as seconds) as length
where name = $name and (
    settings ? 'retention' or retention is distinct from make_interval(secs => $default_seconds))
