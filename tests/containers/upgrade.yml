# Keeps the receiver on the current image while HOOKS_TAG selects the previous release.
services:
  receiver:
    image: hooks-test-tools:${TOOLS_TAG:-dev}
  # Gives commands the scenario's script and secret.
  hooksctl:
    volumes: ["./tests/containers/upgrade:/upgrade:ro"]
