# Kills and freezes the leader of a Patroni cluster while two ingest processes receive webhooks. Run it as root.
# HOOKS_TEST_PATRONI_DEFAULTS=1 uses Patroni's default timers instead of short ones.
[ "$EUID" -eq 0 ] || { echo "run this test as root: it starts PostgreSQL as the user postgres" >&2; exit 1; }
need_programs

new_units=()
for name in etcd patroni; do
  [ -x "/usr/bin/$name" ] || new_units+=("/etc/systemd/system/multi-user.target.wants/$name.service")
done
need_servers node nodejs /usr/bin/etcd etcd-server /usr/bin/patroni patroni
# Patroni accepts other libraries instead, so an earlier installation may lack this one.
/usr/bin/python3 -c 'import etcd' 2>/dev/null || need python3-etcd python3-etcd
# Otherwise the new servers would start at the next boot.
rm -f "${new_units[@]}"

# Prints the processes that work in the folder. PostgreSQL's have neither a common process group nor a parent of ours.
# In a container, root may not read the working directories of other users.
processes() {
  local user
  for user in root postgres; do
    setpriv --reuid "$user" --regid "$user" --clear-groups \
      find /proc/[0-9]*/cwd -maxdepth 0 \( -lname "$folder" -o -lname "$folder/*" \) 2>/dev/null | cut -d/ -f3 || true
  done
}

clean_up() {
  local pids file segment
  cd /
  # SIGKILL also ends stopped processes.
  while mapfile -t pids < <(processes) && [ ${#pids[@]} -gt 0 ]; do
    kill -KILL "${pids[@]}" 2>/dev/null || true
    sleep 0.1
  done
  # A killed PostgreSQL leaves its shared memory segment behind.
  for file in "$folder"/*/data/postmaster.pid; do
    segment=$(awk 'NR == 7 { print $2 }' "$file" 2>/dev/null) && ipcrm -m "$segment" 2>/dev/null || true
  done
  rm -rf "$folder"
}

folder=$(realpath "$(mktemp -d)")
trap clean_up EXIT
chmod 755 "$folder"
cd "$folder"
# The kit reads the addresses of `hooksctl dev` from this file. This test has none.
mkdir .hooks
touch .hooks/urls

HOOKS_PG_BINDIR=${HOOKS_PG_BINDIR:-$(printf '%s\n' /usr/lib/postgresql/*/bin/initdb | sort -V | tail -n 1 | xargs dirname)} \
  timeout --foreground 900 node "$here/main.mjs" "$bin/hooksctl" "$folder"
