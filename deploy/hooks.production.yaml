# yaml-language-server: $schema=../docs/reference/hooks.schema.json
# A template for production. To see all errors, including unknown keys, run:
#   hooksctl sources check hooks.production.yaml

# The address of your proxy, for the console and for providers. If ingest has a host name of its own, also set `ingest_url`.
public_url: https://hooks.example.com

# Proxies in front of ingest and the inspector. X-Forwarded-For counts only if it comes from them.
trusted_proxies: [10.0.0.0/8]

# LISTEN does not work through a transaction pooler. Set a direct connection here, or `off` to poll instead.
# listen_database_url: ${HOOKS_LISTEN_DATABASE_URL}

# To read stored events from a standby, set HOOKS_SUBSCRIBE_READ_DATABASE_URL and HOOKS_INSPECTOR_READ_DATABASE_URL.

skew_window: 5m
retention: 30d

sources:
  github:
    verifier: github
    # A file that contains only the secret. With Compose, it is .secrets/github_webhook_secret.
    secret_file: /run/secrets/github_webhook_secret

  render:
    verifier: standard_webhooks
    # During a rotation, list both secrets. Remove the old one when the provider uses the new one.
    secrets:
      - ${RENDER_WEBHOOK_SECRET}
    retention: 90d

  stripe:
    verifier: stripe
    secret: ${STRIPE_WEBHOOK_SECRET}

inspector:
  # Host names of the inspector. It rejects all others, so that other web pages cannot reach it through a browser.
  hosts: [hooks.example.com]
  secure_cookies: true

push:
  lease: 60s
  attempt_timeout: 30s
  # Private addresses are blocked. List the networks of your internal receivers here.
  # allow_destinations: [10.20.0.0/16]
  # Store up to 1 KiB of error responses. Off by default, because they can contain personal data.
  # record_error_responses: true
