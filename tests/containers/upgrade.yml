# Keeps the receiver on the current image while HOOKS_TAG selects an older build.
services:
  receiver:
    image: hooks-test-tools:${TOOLS_TAG:-dev}
  # Gives commands the scenario's script and secret.
  hooksctl:
    volumes: ["./tests/containers/upgrade:/upgrade:ro"]
  # The variables that the configuration files of 1.2.0 use.
  ingest: &variables
    environment:
      HOOKS_PUBLIC_URL: https://hooks.example.com
      RENDER_WEBHOOK_SECRET: whsec_c2VjcmV0
      STRIPE_WEBHOOK_SECRET: whsec_example
      TRY_KEY: a-key-of-the-previous-release
  subscribe: *variables
  inspector: *variables
  push-worker: *variables
