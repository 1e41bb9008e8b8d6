-- Replication slots that keep PostgreSQL from removing dead rows or WAL, because nobody reads them
-- or they are far behind. The limit is high because a standby reports only every ten seconds, so
-- even a healthy slot is some transactions behind.
select slot_name::text as name, active,
    coalesce(xmin, catalog_xmin) is not null as holds_back_vacuum
from pg_replication_slots
where (not active and (restart_lsn is not null or xmin is not null))
    or greatest(age(xmin), age(catalog_xmin)) >= 100000
order by slot_name
