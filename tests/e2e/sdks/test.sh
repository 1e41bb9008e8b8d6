# An outage of receivers that use the official SDKs of Stripe and Slack, with default settings.
npm_packages
MORE_SOURCES='  stripe: {verifier: stripe, secret: whsec_first_of_stripe}
  slack: {verifier: slack, secret: first-secret-of-slack}' start_usual_relay
timeout 240 node outage.mjs "$bin/hooksctl" "$folder"
