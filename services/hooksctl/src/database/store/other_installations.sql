-- The other databases to which a set of roles belongs. Null if there are none, or if the comment on
-- the owner role names this database. A database counts if the comment names it. It also counts if
-- the owner role has objects in it, because the comment never names a copy of a database.
with owner_role as (
    select oid, shobj_description(oid, 'pg_authid') as description
    from pg_roles
    where rolname = $owner
)
select string_agg(other.datname, ', ' order by other.datname) as databases
from pg_database as other, owner_role
where other.datname <> current_database()
    and owner_role.description is distinct from $comment || current_database()
    and (
        owner_role.description = $comment || other.datname
        or exists (
            select from pg_shdepend as dependency
            where dependency.dbid = other.oid
                and dependency.refobjid = owner_role.oid
                and dependency.deptype = 'o'
        )
    )
