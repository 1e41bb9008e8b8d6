# Delivers to real servers that need credentials or another body: nginx, tinyproxy, oidc-provider and Alertmanager.
# Usage: run destinations [SCENARIO…]. HOOKS_TEST_EVENTS=1000 runs the full size; the default is 100 events per subscription.
PATH=$PATH:/usr/sbin
need_servers openssl openssl pgrep procps nginx nginx-light tinyproxy tinyproxy-bin \
  prometheus-alertmanager prometheus-alertmanager
npm_packages

# Loopback addresses and `localhost` bypass the proxy. Only requests to the machine's own name use it.
address=$(getent ahostsv4 "$(uname -n)" | awk 'NR == 1 { print $1 }') || { echo "$(uname -n) does not resolve: add it to /etc/hosts" >&2; exit 1; }
export OWN_ADDRESS=$address
PROXY_PORT=$(free_port)
export PROXY_PORT
# shellcheck disable=SC2034 # start_usual_relay reads it.
MORE_SOURCES=$(for name in basic identities paths proxied tokens renewals github signed hostile leaks; do
  echo "  $name: {verifier: github, secret: secret-of-the-provider}"
done)
MORE_PUSH="  proxy: http://127.0.0.1:$PROXY_PORT" ALLOWED="loopback, $address/32" HOOKS_LOG_LEVEL=debug start_usual_relay
DEV_PID=$dev timeout 600 node main.mjs "$bin/hooksctl" "$folder" "$@"
