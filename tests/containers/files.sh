#!/usr/bin/env bash
# Checks each file in deploy/ with the program that reads it. Called by .ci/containers, which builds the images.
# Usage: files.sh <scratch directory>
set -euo pipefail
cd "$(dirname "$0")/../.."
scratch=${1:?usage: files.sh <scratch directory>}
tag=${HOOKS_TAG:-ci}
within() { docker run --rm -i -v "$PWD:/repository:ro" -w /repository "hooks-test-$1:$tag" sh -ec "$2"; }
fault() { echo "$*" >&2; exit 1; }

# Compose 2 and 1, with and without the production overlay.
production=(-f docker-compose.yml -f deploy/docker-compose.production.yml)
refused=$(docker compose "${production[@]}" config -q 2>&1) && fault "the production overlay accepts missing secrets"
grep -q 'set it' <<< "$refused" || fault "the production overlay does not say what to set: $refused"
cat > "$scratch/own.env" <<< "POSTGRES_PASSWORD=a
HOOKS_INGEST_PASSWORD=a
HOOKS_SUBSCRIBE_PASSWORD=a
HOOKS_PUSH_WORKER_PASSWORD=a
HOOKS_INSPECTOR_PASSWORD=a
HOOKS_MAINTENANCE_PASSWORD=a
HOOKS_BOOTSTRAP_TOKEN=a
HOOKS_SECRET_KEYS=a
HOOKS_CONFIG_FILE=./deploy/hooks.production.yaml"
docker compose --env-file .env.example config -q
docker compose --env-file "$scratch/own.env" "${production[@]}" config -q
# After Compose has merged the files, the workers have neither the URL nor the password of maintenance.
merged() { HOOKS_MAINTENANCE_PASSWORD=of-maintenance docker compose --env-file "$scratch/own.env" "${production[@]}" config | sed -n "/^  $1:\$/,/^  [a-z]/p"; }
grep -q of-maintenance <<< "$(merged maintenance)" || fault "maintenance does not get its password"
workers=$(merged push-worker)
if ! grep -q hooks_push_worker <<< "$workers" || grep -qE 'of-maintenance|hooks_maintenance' <<< "$workers"; then
  fault "the push-workers get the role of maintenance"
fi
# Prints the images of hooks in a Compose project, with the example's variables and those in $1.
images() {
  cat .env.example "$scratch/own.env" - <<< "$1" > "$scratch/images.env"
  env -u HOOKS_TAG docker compose --env-file "$scratch/images.env" --profile demo --profile tools "${@:2}" config --images | grep -v /postgres:
}
found=$(images '' "${production[@]}")
! grep -qv ':production$' <<< "$found" || fault "production uses a development image: $found"
released=$'HOOKS_IMAGE=registry.example.com/hooks\nHOOKS_TAG=1.2.3'
found=$(images "$released" && images "$released" "${production[@]}")
! grep -qvx 'registry.example.com/hooks-.*:1.2.3' <<< "$found" || fault "an image ignores HOOKS_IMAGE or HOOKS_TAG: $found"
docker run --rm -v "$PWD:/repository:ro" -v "$scratch/own.env:/own.env:ro" -w /repository "hooks-test-operators:$tag" sh -ec '
docker-compose --env-file .env.example config -q
docker-compose --env-file /own.env -f docker-compose.yml -f deploy/docker-compose.production.yml config -q
echo "read by $(docker-compose version --short), too"'
# The compose files must use every variable in .env.example.
named=$(grep -ohE '\$\{[A-Z_]+' docker-compose.yml deploy/docker-compose.production.yml | tr -d '{$' | sort -u)
offered=$(grep -oE '^(# )?[A-Z_]+=' .env.example | tr -d '# =' | sort -u)
for name in $offered; do grep -qx "$name" <<< "$named" || fault ".env.example: no compose file uses $name"; done

# Prometheus: syntax and behaviour. Every alert must fire in a test.
within operators 'promtool check rules deploy/prometheus/rules.yml
promtool test rules deploy/prometheus/rules.test.yml
promtool check config --syntax-only deploy/prometheus/prometheus.yml'
alerts=$(sed -n 's/.*- alert: //p' deploy/prometheus/rules.yml)
for alert in $alerts; do
  grep -A1 "alertname: $alert\$" deploy/prometheus/rules.test.yml | grep -q exp_alerts || fault "$alert fires in no test"
done

# shellcheck disable=SC2016 # The container's shell expands the variables.
within operators 'caddy validate --adapter caddyfile --config deploy/proxy/Caddyfile 2>&1 | tail -1
# Again with its example of a group.
sed "s/# ~/~/" deploy/proxy/Caddyfile > /tmp/Caddyfile
caddy validate --adapter caddyfile --config /tmp/Caddyfile 2>&1 | tail -1
for program in hooks-ingest hooks-subscribe hooks-inspector hooks-push-worker hooksctl; do cp /bin/true /usr/bin/$program; done
systemd-analyze verify deploy/systemd/*.service
systemd-analyze security --offline=true --no-pager --threshold=15 deploy/systemd/*.service > /tmp/exposure \
  || { cat /tmp/exposure; exit 1; }
grep "Overall exposure" /tmp/exposure'

# Every service must accept each configuration. The secrets are placeholders.
mkdir -p "$scratch/secrets"
echo example > "$scratch/secrets/github_webhook_secret"
for file in hooks.yaml hooks.production.yaml helm/hooks.yaml; do
  for service in ingest subscribe push-worker inspector; do
    docker run --rm -v "$PWD/deploy:/deploy:ro" -v "$scratch/secrets:/run/secrets:ro" -e HOOKS_DATABASE_URL=postgres://u@h/x \
      -e DEMO_WEBHOOK_SECRET=whsec_c2VjcmV0 -e GITHUB_WEBHOOK_SECRET=x -e RENDER_WEBHOOK_SECRET=whsec_c2VjcmV0 \
      -e STRIPE_WEBHOOK_SECRET=whsec_x "hooks-$service:$tag" --check-config --config "/deploy/$file" >/dev/null
  done
  echo "deploy/$file: valid for every service"
done

# The generated configuration needs no edit and no provider's secret.
tests/containers/configure.sh "$scratch/server"
for service in ingest subscribe push-worker inspector; do
  docker run --rm -v "$scratch/server/hooks.yaml:/etc/hooks/hooks.yaml:ro" --env-file "$scratch/server/.env" \
    -e HOOKS_DATABASE_URL=postgres://u@h/x "hooks-$service:$tag" --check-config >/dev/null
done
