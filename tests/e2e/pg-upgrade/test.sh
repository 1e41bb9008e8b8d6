# Follows the guide "Upgrade PostgreSQL" from 15 to 18 while the services keep running. Run it as root.
[ "$EUID" -eq 0 ] || { echo "run this test as root: it starts PostgreSQL as the user postgres" >&2; exit 1; }
need_programs
need node nodejs

# Each version needs its own cache, and the user postgres cannot read the one in root's home.
umask 022
cache=/var/cache/hooks-pg-upgrade/15 conda_packages postgresql=15
export PGBINOLD=$conda_bin
cache=/var/cache/hooks-pg-upgrade/18 conda_packages postgresql=18
export PGBINNEW=$conda_bin

folder=$(realpath "$(mktemp -d)")
trap 'rm -rf "$folder"' EXIT
chown postgres "$folder"
cd "$folder"
# The kit reads the addresses of `hooksctl dev` from this file. This test has none.
mkdir .hooks
touch .hooks/urls

# The servers and their shared memory end with these namespaces. Bash stays, because it reaps orphans.
unshare --pid --kill-child --mount-proc --ipc bash -c '"$@"; exit' init \
  timeout --foreground 900 node "$here/main.mjs" "$bin/hooksctl" "$folder"
