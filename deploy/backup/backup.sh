#!/usr/bin/env bash
# Makes a logical backup: backup.sh <new directory>. Set libpq's variables (PGHOST, PGUSER, …) to select the server.
# The services can keep running. The backup is small, consistent, and works across PostgreSQL versions. For a large log,
# use a base backup with archived WAL instead (docs/operate/backup.md).
set -euo pipefail
into=${1:?usage: backup.sh <new directory>}
database=${PGDATABASE:-hooks}
mkdir -m 700 "$into"
# Only the roles that this database refers to, because others may share the server. Without passwords: `hooksctl migrate`
# sets them again. A user who is no superuser can give tables only to a role of which it is a member.
psql -AtX -v ON_ERROR_STOP=1 -d "$database" -o "$into/roles.sql" <<'SQL'
select format('create role %I %s;', rolname, case when rolcanlogin then 'login' else 'nologin' end)
from pg_roles
where not rolsuper and rolname !~ '^pg_' and oid in (
    select refobjid from pg_shdepend where dbid = (select oid from pg_database where datname = current_database()));
select format('grant %I to current_user;', r.rolname)
from pg_tables t
join pg_roles r on r.rolname = t.tableowner
where not r.rolcanlogin and t.tablename = 'source_heads' and t.schemaname = 'hooks_relay';
SQL
pg_dump --format custom --file "$into/hooks.dump" "$database"
# Check that the dump is readable.
pg_restore --list "$into/hooks.dump" > /dev/null
# pg_dump syncs only its own file.
sync "$into/roles.sql" "$into" "$into/.."
echo "$into: $(du -sh "$into/hooks.dump" | cut -f1)"
