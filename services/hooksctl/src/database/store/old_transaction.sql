-- The oldest transaction that keeps vacuum from removing dead rows, if it is five minutes old. A
-- transaction in another database counts only if it has written. PostgreSQL may hide the start time
-- of another role's transaction, which then counts as old after 10,000 later transactions.
select pid, usename::text as role, application_name, xact_start, later
from pg_stat_activity
cross join lateral (
    select greatest(
        age(backend_xid),
        case when datname = current_database() then age(backend_xmin) end
    ) as later
) as transaction_age
where later > 0 and usename is not null and pid <> pg_backend_pid()
    and coalesce(xact_start < now() - interval '5 minutes', later >= 10000)
-- An open write makes all later snapshots look equally old. On a tie, report the write as the
-- cause.
order by later desc, age(backend_xid) desc nulls last
limit 1
