#!/usr/bin/env bash
# Runs the guide's first command for a server in a copy of the repository's files, and starts the result with the
# images that .ci/containers has built. Called by files.sh.
# Usage: configure.sh <new directory>
set -euo pipefail
cd "$(dirname "$0")/../.."
fault() { echo "deploy/configure.sh $*" >&2; exit 1; }

command=$(grep '^deploy/configure.sh' docs/operate/compose.md)
mkdir "$1"
cp -r deploy docker-compose.yml .env.example "$1"
cd "$1"

! deploy/configure.sh https://hooks.example.com 2>/dev/null || fault "accepts a URL as the host"
mkdir broken
ln -s /bin/false broken/openssl
! PATH=$PWD/broken:$PATH $command 2>/dev/null || fault "ignores a failure of openssl"

for file in .env hooks.yaml; do
  echo mine > $file
  ! $command 2>/dev/null || fault "accepts an existing $file"
  [ "$(cat .env hooks.yaml 2>/dev/null)" = mine ] || fault "writes although $file exists"
  rm $file
done

output=$($command 2>&1)
[ "$(stat -c %a .env hooks.yaml | xargs)" = "600 644" ] || fault "sets wrong permissions"
secrets=$(sed -nE 's/^\w+_(PASSWORD|TOKEN|KEYS)=(.{40,})/\2/p' .env | sort -u)
[ "$(wc -l <<< "$secrets")" = 8 ] || fault "does not generate eight different secrets"
! grep -qF "$secrets" - hooks.yaml <<< "$output" || fault "reveals a secret"

services=$(docker compose --profile tools config | sed -n '/^services:/,/^[a-z]/p')
grep -q -- --maintain <<< "$services" || fault "does not select the production overlay"
# The second text is the first in Base64.
! grep -E 'development-only|ZGV2ZWxvcG1lbnQtb25s' <<< "$services" || fault "leaves a default secret"

export COMPOSE_PROJECT_NAME=hooks-it-production
trap 'docker compose --profile tools down --volumes --timeout 1 >/dev/null 2>&1' EXIT
started=$(docker compose up -d --no-build --wait 2>&1) || fault "makes files that do not start: $started"

token=$(sed -n 's/^HOOKS_BOOTSTRAP_TOKEN=//p' .env)
hooksctl() { docker compose run --rm -T --no-deps -e HOOKS_TOKEN="$token" hooksctl "$@"; }
key=$(openssl rand -hex 24)
hooksctl sources add shop --verifier generic_api_key --secret-file - <<< "$key" >/dev/null
curl -sSf --retry 10 --retry-delay 1 --retry-all-errors -o /dev/null -H "X-Api-Key: $key" -d '{}' http://127.0.0.1:8080/ingest/shop
hooksctl events show shop/1 >/dev/null || fault "makes files with which no event can be read"
