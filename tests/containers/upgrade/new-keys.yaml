# Uses every key that the previous release does not know.
sources: {}
push:
  subscriptions:
    debounced:
      source: demo
      url: http://receiver:8090/debounced
      where: sender=burst
      secret: ${DEMO_WEBHOOK_SECRET}
      latest_only: 1h
