# Cuts the power of the relay and its database, and checks that nothing is lost that they had confirmed. Run it as root.
[ "$EUID" -eq 0 ] || { echo "run this test as root: it mounts a file system" >&2; exit 1; }
need_programs
need node nodejs mkfs.xfs xfsprogs pgrep procps

# Unpacks Debian 13's PgBouncer and its libraries into the folder $1, with a script `run` that starts it.
unpack_pgbouncer() {
  [ ! -x "$1/run" ] || return 0
  local mirror libraries
  # shellcheck disable=SC2016 # apt-get expands it.
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Codename: bookworm' | sed -n 1p)
  rm -rf "$1"
  mmdebstrap --quiet --variant=extract --include=pgbouncer trixie "$1" \
    "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${mirror:-http://deb.debian.org/debian} trixie main"

  libraries=$1/usr/lib/$(uname -m)-linux-gnu
  cat > "$1/run" <<SCRIPT
#!/bin/sh
exec "$libraries"/ld-linux*.so.? --library-path "$libraries" "$1/usr/sbin/pgbouncer" "\$@"
SCRIPT
  chmod +x "$1/run"
}

# Prepared statements need PgBouncer 1.21, but Debian 12 has 1.18.
if grep -qx VERSION_CODENAME=bookworm /etc/os-release; then
  need mmdebstrap mmdebstrap
  locked unpack_pgbouncer "$cache/hooks-pgbouncer"
  export PGBOUNCER=$cache/hooks-pgbouncer/run
else
  need_servers /usr/sbin/pgbouncer pgbouncer
  export PGBOUNCER=/usr/sbin/pgbouncer
fi
export HOOKS_PG_BINDIR=${HOOKS_PG_BINDIR:-$(printf '%s\n' /usr/lib/postgresql/*/bin/initdb | sort -V | tail -n 1 | xargs dirname)}

folder=$(realpath "$(mktemp -d)")
trap 'rm -rf "$folder"' EXIT
chmod 755 "$folder"
cd "$folder"
# The kit reads the addresses of `hooksctl dev` from this file. This test has none.
mkdir .hooks
touch .hooks/urls

# Processes, shared memory, the mount and its loop device end with these namespaces. Bash stays, because it reaps orphans.
unshare --pid --kill-child --mount-proc --ipc bash -c '"$@"; exit' init \
  timeout --foreground 900 node "$here/main.mjs" "$bin/hooksctl" "$folder" "$@"
