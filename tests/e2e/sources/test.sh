# Creates and changes sources while two ingest processes run behind nginx, and receives from Gitea and Alertmanager.
# Usage: run sources [SCENARIO…]. HOOKS_TEST_EVENTS=1000 runs the full size, 200 rounds; the default is 20.
PATH=$PATH:/usr/sbin
need_servers node nodejs git git nginx nginx-light prometheus-alertmanager prometheus-alertmanager

# Debian has no Gitea.
conda_packages gitea=1.25

HOOKS_LOG_LEVEL=debug start_usual_relay
GITEA=$conda_bin/gitea ADMIN_TOKEN=$token LISTENER_TOKEN=$listener timeout 600 node main.mjs "$bin/hooksctl" "$folder" "$@"
