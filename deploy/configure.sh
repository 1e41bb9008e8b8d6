#!/bin/sh
# Creates `.env` with new secrets, and `hooks.yaml`, for one production server with Docker Compose.
# It never overwrites a file: without the old key, stored secrets could no longer be decrypted.
# Usage: deploy/configure.sh HOST
set -eu
cd "$(dirname "$0")/.."

usage() {
  echo "usage: deploy/configure.sh HOST, with a host name in lower case, such as hooks.example.com" >&2
  exit 2
}

fail() {
  echo "error: $*" >&2
  exit 1
}

# Prints .env.example with the values for production.
variables() {
  echo "# Created by deploy/configure.sh. Keep this file private, and store a copy of HOOKS_SECRET_KEYS elsewhere."
  echo "COMPOSE_FILE=docker-compose.yml:deploy/docker-compose.production.yml"

  # sed drops the example's opening comment. `|| exit` keeps a failure of openssl from leaving an empty secret.
  sed '1,/^$/d' .env.example | while IFS= read -r line; do
    case $line in
      '# HOOKS_ENVIRONMENT='*) line=HOOKS_ENVIRONMENT=production ;;
      *_PASSWORD=development-only*) line=${line%%=*}=$(openssl rand -hex 24) ;;
      HOOKS_BOOTSTRAP_TOKEN=*) line=${line%%=*}=hk_$(openssl rand -hex 24) ;;
      HOOKS_SECRET_KEYS=*) line=${line%%=*}=k1:$(openssl rand -base64 32) ;;
      HOOKS_CONFIG_FILE=*) line=${line%%=*}=./hooks.yaml ;;
      *_WEBHOOK_SECRET=*) line=${line%%=*}= ;;
    esac || exit
    printf '%s\n' "$line"
  done
}

# Prints the template for production, with its example sources as comments. A proxy on this machine connects from the
# gateway of a Docker network, which is in one of these two ranges by default.
configuration() {
  # Line 1 has the relative path of the schema. Lines 2 and 3 apply only to the template.
  sed -e '1s|\.\./||' -e '2,3d' \
    -e "s/hooks\.example\.com/$host/" \
    -e 's|^trusted_proxies: .*|trusted_proxies: [172.16.0.0/12, 192.168.0.0/16]|' \
    -e '/^sources:/,/^[a-z]/s/^ /#  /' -e 's/^sources:/# &/' \
    deploy/hooks.production.yaml
}

[ $# -eq 1 ] || usage
host=$1
case $host in
  '' | [.-]* | *[!a-z0-9.-]*) usage ;;
esac

for file in .env hooks.yaml; do
  if [ -e $file ] || [ -L $file ]; then
    fail "$file already exists, so nothing was changed. For a new installation, move it away first."
  fi
done

new_variables=$(variables) || fail "cannot generate secrets. Check that openssl is installed."
new_configuration=$(configuration)

set -o noclobber
umask 077
printf '%s\n' "$new_variables" > .env
# The users of the containers must be able to read it.
umask 022
printf '%s\n' "$new_configuration" > hooks.yaml
# A power cut must not lose the keys of a database that survives it.
sync .env hooks.yaml .

echo "Created .env and hooks.yaml for https://$host. Store a copy of .env in a safe place."
echo "Next: docker compose up -d --build --wait"
