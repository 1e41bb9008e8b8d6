# The providers' own SDKs verify what hooksctl signs, and what push renews.
# The SDKs are large, so they have their own manifest.
npm_packages "$here"
start_usual_relay
timeout 600 node main.mjs "$bin/hooksctl" "$folder" "$@"
