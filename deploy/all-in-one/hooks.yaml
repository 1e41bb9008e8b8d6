# The built-in configuration of the all-in-one image. To change it, start from a copy, and supply that as
# /etc/hooks/hooks.yaml (docs/operate/production.md#the-all-in-one-image).

public_url: ${HOOKS_PUBLIC_URL}
retention: ${HOOKS_RETENTION:-30d}

# The image's nginx. Name your platform's proxies in HOOKS_TRUSTED_PROXIES instead.
trusted_proxies: [127.0.0.2]

# These limits fit 512 MiB of memory and 20 database connections. With more memory, the image raises HOOKS_BYTE_BUDGET.
ingest:
  max_connections: 5
  byte_budget: ${HOOKS_BYTE_BUDGET:-48MiB}

subscribe:
  max_connections: 3
  ring_bytes: 1MiB

inspector:
  max_connections: 4
  heartbeat_url: ${HOOKS_HEARTBEAT_URL:-}

push:
  max_connections: 5
  concurrency: 64
  allow_destinations: ${HOOKS_ALLOW_DESTINATIONS:-}
