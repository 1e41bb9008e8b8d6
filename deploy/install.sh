#!/bin/sh
# Installs a release of hooks on Linux or macOS, after it has verified the archive's checksum.
set -eu

# The address of the release's files. The release workflow sets it in the copy that it publishes.
from=
prefix=${HOME:-}/.local

usage() {
  cat <<END
Usage: sh install.sh [--prefix FOLDER] [--from URL|FOLDER]

  --prefix FOLDER    Install into FOLDER/bin and FOLDER/share/doc/hooks [default: ~/.local]
  --from URL|FOLDER  Where SHA256SUMS and the archives are [default: ${from:-none}]
END
}

fail() { echo "error: $*" >&2; exit 1; }

parse() {
  while [ $# -gt 0 ]; do
    case $1 in
      --prefix) [ -n "${2:-}" ] || fail "--prefix needs a folder"; prefix=$2 ;;
      --from) [ -n "${2:-}" ] || fail "--from needs a URL or a folder"; from=$2 ;;
      -h | --help) usage; exit ;;
      *) usage >&2; fail "unknown argument: $1" ;;
    esac
    shift 2
  done
  [ -n "$from" ] || fail "this copy of the script belongs to no release: pass the address of one with --from"
}

# Prints Rust's name for this platform.
platform() {
  case $(uname -sm) in
    'Linux x86_64') echo x86_64-unknown-linux-gnu ;;
    'Linux aarch64') echo aarch64-unknown-linux-gnu ;;
    'Darwin x86_64') echo x86_64-apple-darwin ;;
    'Darwin arm64') echo aarch64-apple-darwin ;;
    *) fail "there is no archive for $(uname -sm): build hooks from source" ;;
  esac
}

# Saves the release's file $1 in the scratch folder.
fetch() {
  case $from in
    *://*) curl --fail --silent --show-error --location --proto-redir =https --retry 3 --output "$scratch/$1" "$from/$1" ;;
    *) cp "$from/$1" "$scratch/$1" ;;
  esac || fail "cannot get $from/$1"
}

sha256() {
  if command -v sha256sum >/dev/null; then sha256sum; else shasum -a 256; fi | cut -d ' ' -f 1
}

# Downloads, verifies and unpacks the archive for platform $1.
unpack() {
  fetch SHA256SUMS
  line=$(grep -E "^[0-9a-f]{64}  hooks-[0-9A-Za-z.-]+-$1\.tar\.gz\$" "$scratch/SHA256SUMS" | head -n 1)
  [ -n "$line" ] || fail "$from/SHA256SUMS lists no archive for $1"
  archive=${line##* }
  fetch "$archive"
  [ "$(sha256 < "$scratch/$archive")" = "${line%% *}" ] ||
    fail "$archive does not match its checksum, so nothing was installed: download it again"
  # -o: the files belong to this user, also if that is root.
  tar -xzof "$scratch/$archive" -C "$scratch" --strip-components 1
}

main() {
  parse "$@"
  target=$(platform)
  # Not in /tmp, which may forbid running programs. From here, `mv` also replaces each program in one step.
  scratch=$(mkdir -p "$prefix" && mktemp -d "$prefix/.hooks-install.XXXXXX") ||
    fail "cannot write to $prefix: choose another --prefix, or use sudo"
  trap 'rm -rf "$scratch"' EXIT
  trap 'exit 130' INT TERM HUP
  unpack "$target"
  version=$("$scratch/bin/hooksctl" --version) ||
    fail "the programs do not run here, so nothing was installed. On Linux, they need glibc 2.34 or later"

  mkdir -p "$prefix/bin" "$prefix/share/doc/hooks"
  mv -f "$scratch"/bin/* "$prefix/bin/"
  mv -f "$scratch"/share/doc/hooks/* "$prefix/share/doc/hooks/"
  bin=$(cd "$prefix/bin" && pwd)
  echo "Installed $version and the four services in $bin"
  case :$PATH: in
    *":$bin:"*) ;;
    *) echo "Add the folder to your PATH: export PATH=\"$bin:\$PATH\"" ;;
  esac
  echo "To try hooks, run this in an empty folder: hooksctl dev"
}

# The last line, so that a partial download does nothing.
main "$@"
