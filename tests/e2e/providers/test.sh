# Compares the providers of ingest's tests with the official clients of GitHub and Stripe.
npm_packages
[ -n "${HOOKS_TEST_BIN_DIR:-}" ] || (cd "$root" && cargo build --quiet --workspace --example provider)
timeout 60 node clients.mjs "$bin/examples/provider"
