# Installs what a test lacks. `run` sources this file.

# Runs a command while no other test installs anything. Servers that it starts do not inherit the lock.
locked() {
  mkdir -p "$cache"
  { flock 9; "$@" 9>&-; } 9>"$cache/hooks-install.lock"
}

# need COMMAND PACKAGE …: installs the packages of missing commands, and Python and PostgreSQL.
need() { locked apt_install "$@"; }
apt_install() {
  local missing=()
  while [ $# -gt 0 ]; do
    command -v "$1" >/dev/null || missing+=("$2")
    shift 2
  done
  python3 -c 'import venv, ensurepip' 2>/dev/null || missing+=(python3-venv)
  compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || missing+=(postgresql)
  [ ${#missing[@]} -eq 0 ] && return
  export DEBIAN_FRONTEND=noninteractive
  apt-get -qq -o DPkg::Lock::Timeout=300 update
  apt-get -qq -o DPkg::Lock::Timeout=300 install -y --no-install-recommends "${missing[@]}" >/dev/null
}

# Like `need`, but Debian does not start the servers that it installs.
need_servers() { locked apt_install_stopped "$@"; }
apt_install_stopped() (
  policy=/usr/sbin/policy-rc.d
  if [ ! -e $policy ] && [ -w /usr/sbin ]; then
    trap 'rm -f $policy' EXIT
    printf '#!/bin/sh\nexit 101\n' > $policy
    chmod +x $policy
  fi
  apt_install "$@"
)

# Exports CHROMIUM, the path of the browser. The headless shell needs less CPU time, but Ubuntu does not have it.
need_browser() {
  [ -z "${CHROMIUM:-}" ] || return 0
  local name=chromium
  ! grep -qx ID=debian /etc/os-release || name=chromium-headless-shell
  need $name $name
  export CHROMIUM=/usr/bin/$name
}

# npm_packages [FOLDER]: installs the packages of the lock file in FOLDER, by default those of all tests.
npm_packages() {
  need node nodejs npm npm
  [ "$(node -p 'parseInt(process.versions.node)')" -ge 26 ] || { echo "these tests need Node.js 26 or later" >&2; exit 1; }
  locked npm_install "${1:-$e2e}"
}
npm_install() (
  cd "$1"
  if ! cmp -s package-lock.json node_modules/.installed; then
    npm ci --no-audit --no-fund --silent
    cp package-lock.json node_modules/.installed
  fi
)

# python_packages [FOLDER]: installs the packages of requirements.txt in FOLDER, by default those of all tests.
# Sets venv, a virtual environment in the cache.
python_packages() {
  need
  venv=$cache/hooks-$(basename "${1:-$e2e}")
  locked pip_install "${1:-$e2e}/requirements.txt"
}
pip_install() {
  local requirements=$1
  if ! cmp -s "$requirements" "$venv/installed"; then
    rm -rf "$venv"
    python3 -m venv "$venv"
    "$venv/bin/pip" install --quiet --disable-pip-version-check -r "$requirements"
    cp "$requirements" "$venv/installed"
  fi
}

# conda_packages NAME=VERSION …: installs programs from conda-forge. Sets conda_bin, their folder in the cache.
conda_packages() {
  local conda prefix=$cache/hooks-${1%%=*}
  # shellcheck disable=SC2034 # The test reads it.
  conda_bin=$prefix/bin
  [ "$(cat "$prefix/installed" 2>/dev/null)" != "$*" ] || return 0
  conda=$(type -P micromamba mamba conda | head -n 1) || true
  [ -n "$conda" ] || { echo "this test needs $* from conda-forge: install micromamba, mamba or conda" >&2; exit 1; }
  rm -rf "$prefix"
  locked "$conda" create --yes --quiet --override-channels --channel=conda-forge --prefix "$prefix" "$@" >/dev/null
  echo "$*" > "$prefix/installed"
}
