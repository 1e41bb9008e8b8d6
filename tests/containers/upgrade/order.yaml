# For scenarios/upgrade/order.rs. Leases and timeouts keep their defaults, so that a busy machine repeats no request.
sources:
  demo:
    verifier: standard_webhooks
    secret: ${DEMO_WEBHOOK_SECRET}
push:
  # Fewer than there are keys, so that one worker leaves work for the other.
  concurrency: 4
  allow_destinations: [loopback, private]
