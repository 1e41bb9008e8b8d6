# Starts and stops the relay of a test. `run` sources this file.

need_programs() {
  local name
  for name in hooksctl hooks-ingest hooks-subscribe hooks-inspector hooks-push-worker; do
    [ -x "$bin/$name" ] || { echo "$bin/$name is missing: cargo build" >&2; exit 1; }
  done
}

# For a server whose address must be in hooks.yaml before the server starts.
free_port() { python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])'; }

stop_relay() {
  local data
  data=$(readlink "$folder/.hooks/pg" || true)
  kill -INT "$dev" 2>/dev/null || true
  wait "$dev" 2>/dev/null || true
  case $data in /var/lib/hooks-dev/*) rm -rf "$(dirname "$data")" ;; esac
  rm -rf "$folder"
}

# Starts the five programs in a temporary folder, with standard input as hooks.yaml. Stops them when the test ends.
# Without any input, `hooksctl dev` writes its own file.
# Sets: folder, dev (a process id), inspector and subscribe (URLs), token (an administrator's), listener (a listener's token).
start_relay() {
  need_programs
  folder=$(mktemp -d)
  cat > "$folder/hooks.yaml"
  [ -s "$folder/hooks.yaml" ] || rm "$folder/hooks.yaml"
  local log=$folder/log
  (cd "$folder" && exec "$bin/hooksctl" dev --ports 0 --verbose >"$log" 2>&1) &
  dev=$!
  trap stop_relay EXIT
  for _ in $(seq 900); do
    grep -q 'Ctrl-C stops everything' "$log" && break
    kill -0 "$dev" 2>/dev/null || { cat "$log" >&2; exit 1; }
    sleep 0.1
  done
  named() { awk -v name="$1" '$1 == name { print $2 }' "$folder/.hooks/$2"; }
  inspector=$(named inspector urls)
  subscribe=$(named subscribe urls)
  token=$(named admin tokens)
  listener=$(named listener tokens)
  [ -n "$inspector" ] && [ -n "$subscribe" ] && [ -n "$token" ] && [ -n "$listener" ] || { cat "$log" >&2; exit 1; }
}

# Starts a relay with the sources `billing` and `orders`, which has three events, and those in MORE_SOURCES.
# ALLOWED replaces the allowed destinations, and MORE_PUSH has more lines for the section `push`.
start_usual_relay() {
  start_relay <<YAML
sources:
  orders: {verifier: github, secret: secret-of-orders}
  billing: {verifier: github, secret: secret-of-billing}
${MORE_SOURCES:-}
push:
  allow_destinations: [${ALLOWED:-loopback}]
${MORE_PUSH:-}
YAML
  for n in 1 2 3; do
    (cd "$folder" && "$bin/hooksctl" send orders --type push --data "{\"data\":{\"id\":\"evt-$n\"}}" >/dev/null)
  done
}
