# For the reverse proxies. No keepalive is due during the scenario, because it could push an event out of a buffer.
sources:
  demo:
    verifier: standard_webhooks
    secret: ${DEMO_WEBHOOK_SECRET}
subscribe:
  keepalive: 5m
  stall_timeout: 10m
