#!/usr/bin/env bash
# Publishes the packages that pack.mjs has built. A second run skips those that the registry lists already.
# Usage: publish.sh VERSION FOLDER
#
# The launcher comes last, and only once the programs can be downloaded, which can take an hour. Until then npm would
# silently install the launcher without them, and npx would keep that installation.
set -euo pipefail
shopt -s nullglob
version=$1
cd "$2"

tag=latest
[[ $version != *-* ]] || tag=next
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# Prints NAME@VERSION for the package in file $1.
package_in() { tar -xzOf "$1" package/package.json | jq -r '"\(.name)@\(.version)"'; }

publish() {
  local listed
  listed=$(npm view "$(package_in "$1")" version 2>/dev/null) || true
  [ "$listed" = "$version" ] || npm publish "$1" --access public --tag "$tag"
}

# Downloads the package as a new user would. An empty cache makes npm ask the registry every time.
wait_until_served() {
  local package
  package=$(package_in "$1")
  until npm cache add "$package" --cache "$(mktemp -d "$scratch/XXXXXX")" 2> "$scratch/error"; do
    echo "waiting for the registry to serve $package: $(head -n 1 "$scratch/error")"
    sleep 10
  done
}

programs=(./hooksctl-{linux,darwin,win32}-*.tgz)
[ ${#programs[@]} -gt 0 ] || { echo "error: $2 has no package with programs" >&2; exit 1; }

for file in "${programs[@]}"; do publish "$file"; done
for file in "${programs[@]}"; do wait_until_served "$file"; done
publish "./hooksctl-$version.tgz"
