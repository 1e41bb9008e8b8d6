# Drops all packets to a receiver for 35 seconds, and checks that no request arrives after newer ones.
# The receiver has a network namespace of its own, so this needs root.
PATH=$PATH:/usr/sbin
need node nodejs ip iproute2 openssl openssl

start_relay <<YAML
sources:
  shop: {verifier: github, secret: secret-of-the-provider}
push:
  allow_destinations: [10.213.77.2/32]
YAML
timeout 300 node main.mjs "$bin/hooksctl" "$folder"
