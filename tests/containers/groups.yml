# Runs Caddy in front of this stack and another one. Activates the Caddyfile's example of a group, for the source `github`.
services:
  caddy:
    image: hooks-test-operators:${HOOKS_TAG:-dev}
    init: true
    # Each stack has its own network, so Caddy uses their published ports.
    network_mode: host
    command:
      - sh
      - -ec
      - |
        printf '{\nadmin off\ndefault_bind 127.0.0.1\n}\n' > /tmp/Caddyfile
        sed 's/# ~/~/; s/stripe|adyen/github/; s/10.0.0.2:8080 10.0.0.2:8081/${GROUP_ADDRESSES:-}/' /etc/proxy/Caddyfile >> /tmp/Caddyfile
        exec caddy run --config /tmp/Caddyfile --adapter caddyfile
    environment:
      HOOKS_HOST: ":${CADDY_PORT:-8000}"
      HOOKS_INGEST: 127.0.0.1:${INGEST_PORT:-8080}
      HOOKS_SUBSCRIBE: 127.0.0.1:${SUBSCRIBE_PORT:-8081}
    volumes:
      - ./deploy/proxy:/etc/proxy:ro
