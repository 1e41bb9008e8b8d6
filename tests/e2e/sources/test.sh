# Creates and changes sources while two ingest processes run behind nginx, and receives from Gitea and Alertmanager.
# Usage: run sources [SCENARIO…]. HOOKS_TEST_EVENTS=1000 runs the full size, 200 rounds; the default is 20.
PATH=$PATH:/usr/sbin
need_servers node nodejs git git nginx nginx-light prometheus-alertmanager prometheus-alertmanager

# Debian has no Gitea.
version=1.25
gitea=$cache/hooks-gitea-$version
if [ ! -e "$gitea/installed" ]; then
  conda=$(type -P micromamba mamba conda | head -n 1) || true
  [ -n "$conda" ] || { echo "Gitea comes from conda-forge: install micromamba, mamba or conda" >&2; exit 1; }
  rm -rf "$gitea"
  "$conda" create --yes --quiet --override-channels --channel=conda-forge --prefix "$gitea" "gitea=$version" >/dev/null
  touch "$gitea/installed"
fi

HOOKS_LOG_LEVEL=debug start_usual_relay
GITEA=$gitea/bin/gitea ADMIN_TOKEN=$token LISTENER_TOKEN=$listener timeout 600 node main.mjs "$bin/hooksctl" "$folder" "$@"
