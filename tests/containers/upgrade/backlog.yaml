# For the scenario in scenarios/upgrade/, which adds `demo` as a managed source.
sources: {}
push:
  retry:
    schedule: [1s, 1s, 1s, 1s, 1s]
  allow_destinations: [loopback, private]
