# Follows the guide "Deliver to a queue" with Debian's NATS server, and kills and freezes that server under traffic.
PATH=$PATH:/usr/sbin
need_servers node nodejs nats-server nats-server
python_packages "$root/docs/receivers/nats"

start_relay <<YAML
sources:
  demo: {verifier: github, secret: secret-of-the-provider}
push:
  allow_destinations: [loopback]
YAML
PATH=$bin:$venv/bin:$PATH timeout 900 node main.mjs "$bin/hooksctl" "$folder"
