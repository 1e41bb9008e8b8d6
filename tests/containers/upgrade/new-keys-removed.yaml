# new-keys.yaml, prepared for the previous release as the upgrade guide says.
sources: {}
push:
  subscriptions:
    debounced:
      source: demo
      url: http://receiver:8090/debounced
      where: sender=burst
      secret: ${DEMO_WEBHOOK_SECRET}
