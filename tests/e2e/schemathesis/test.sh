# Sends valid and invalid generated requests to the inspector and the subscribe service of a real relay, and checks
# every response against their openapi.json: no 5xx, no undescribed status, body or header, no accepted invalid request,
# no access without credentials. The seed is fixed unless HOOKS_SCHEMATHESIS_SEED is set.
# HOOKS_SCHEMATHESIS_EXAMPLES sets the number of random requests per operation with an administrator's token.
examples=${HOOKS_SCHEMATHESIS_EXAMPLES:-10}
need curl curl
python_packages
start_usual_relay

# A subscription with pending deliveries, because nothing listens on that port.
api() { curl -sSf -H "Authorization: Bearer $token" -H 'Content-Type: application/json' "$@"; }
api -d '{"source":"orders","url":"http://127.0.0.1:9/","name":"nobody","start":0}' "$inspector/api/subscriptions" >/dev/null

# An administrator in a browser, who signed up with an invite.
field() { sed -n "s/.*\"$1\":\"\([^\"]*\)\".*/\1/p"; }
code=$(api -d '{"role":"admin"}' "$inspector/api/invites" | field code)
curl -sSf -c "$folder/cookies" -d "code=$code&name=Ada&email=ada@example.com&password=correct+horse+battery" \
  "$inspector/signup" >/dev/null
csrf=$(curl -sSf -b "$folder/cookies" "$inspector/me" | grep -o 'name="csrf_token" value="[^"]*' | sed -n '1s/.*"//p')
cookie=$(awk '$6 == "hooks_session" { print $6 "=" $7 }' "$folder/cookies")
[ -n "$csrf" ] && [ -n "$cookie" ] || { echo "sign-in failed" >&2; exit 1; }

config=$here/schemathesis.toml
description=$inspector/api/openapi.json
seed=${HOOKS_SCHEMATHESIS_SEED:-20260509}
check() {
  echo "== $1"
  shift
  "$venv/bin/st" --config-file "$config" run "$description" --seed "$seed" "$@"
}

# Revoking tokens is tested separately with random ids. Otherwise the run would revoke its own token.
check "an administrator's token" --header "Authorization: Bearer $token" --max-examples "$examples" \
  --exclude-operation-id revokeToken
check "revoking tokens" --header "Authorization: Bearer $token" --phases examples,coverage,fuzzing --max-examples 20 \
  --include-operation-id revokeToken
# Pass the cookie as the security scheme `session`. A `Cookie` header for the whole run would also be sent in the test
# case for a missing cookie, because schemathesis only removes single headers there.
config=$folder/browser.toml
{
  cat "$here/schemathesis.toml"
  printf '\n[auth.openapi.session]\napi_key = "%s"\n' "${cookie#*=}"
  printf '\n[auth.openapi.csrf]\napi_key = "%s"\n' "$csrf"
} >"$config"
browser=(--header "Origin: $inspector" --phases "examples,coverage,fuzzing" --max-examples 20)
check "a user in a browser" "${browser[@]}" --include-path-regex '^/api/(me|auth)'

# The stream never ends, so it is excluded. The list ignores empty parameters, although its schemas do not allow them.
config=$folder/listener.toml
{ printf 'parameters = { "path.source" = "orders" }\n'; cat "$here/schemathesis.toml"; } >"$config"
description=$subscribe/openapi.json
check "a listener" --header "Authorization: Bearer $listener" --phases examples,coverage,fuzzing --max-examples 50 \
  --exclude-operation-id streamEvents --exclude-checks negative_data_rejection
