# Receivers that use the official SDKs of Stripe, Slack, GitHub and Standard Webhooks, with default settings.
npm_packages
MORE_SOURCES='  stripe: {verifier: stripe, secret: whsec_first_of_stripe}
  checkout: {verifier: stripe, secret: whsec_of_checkout}
  standard: {verifier: standard_webhooks, secret: whsec_b25seS1mb3ItdGVzdHMtb2YtaGFuZGxlcnM=}
  slack: {verifier: slack, secret: first-secret-of-slack}' start_usual_relay
timeout 240 node outage.mjs "$bin/hooksctl" "$folder"
timeout 240 node customers.mjs "$bin/hooksctl" "$folder"
timeout 240 node without-relay.mjs "$bin/hooksctl" "$folder"
timeout 240 node samples.mjs "$bin/hooksctl" "$folder"
