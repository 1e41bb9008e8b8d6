#!/usr/bin/env bash
# Restores a logical backup into an empty database: restore.sh <directory of a backup>. Set libpq's variables to select
# the server. The user must own the database and have CREATEROLE, or be the single role of the installation. Afterwards,
# with the services still stopped, run:
#   hooksctl migrate                     # sets the roles' passwords and applies newer migrations
#   hooksctl admin after-restore --real  # or --copy, if the original keeps running; until then, only alerts are delivered
set -euo pipefail
from=${1:?usage: restore.sh <directory of a backup>}
database=${PGDATABASE:-hooks}
tables="select count(*) from pg_tables where schemaname in ('hooks_relay', 'public')"
if [ "$(psql -AtX -d "$database" -c "$tables")" != 0 ]; then
  echo "the database $database is not empty; restore into a new one" >&2
  exit 1
fi
# Roles may exist already. If a missing one cannot be created, pg_restore fails and changes nothing.
psql -qX -d "$database" -f "$from/roles.sql" 2> >(grep -vE 'already (exists|a member)|already been granted|permission denied to create role' >&2) || true
pg_restore --exit-on-error --single-transaction --dbname "$database" "$from/hooks.dump"
psql -qX -d "$database" -c 'set client_min_messages = error' -c 'analyze'
echo "restored; now: hooksctl migrate, then hooksctl admin after-restore"
echo "that command needs --real or --copy; until it has run, only alerts are delivered (docs/operate/backup.md)"
echo "if the old database is still on this server, give migrate --take-roles to replace it, or --role-prefix staging for a copy"
