# Generates a Python and a TypeScript client from the API descriptions of a real relay, and performs a real task with
# each. Then compares the search with `where` on real payloads.
npm_packages
python_packages
start_usual_relay

export PATH=$venv/bin:$PATH
work=$folder/clients
mkdir "$work"
cp tsconfig.json task.ts task.py python-client.yaml "$work"
ln -s "$e2e/node_modules" "$work"
cd "$work"
for client in "inspector $inspector/api/openapi.json" "subscribe $subscribe/openapi.json"; do
  read -r name url <<<"$client"
  openapi-python-client generate --url "$url" --output-path "python/$name" --meta none --fail-on-warning \
    --config python-client.yaml
  openapi-generator-cli generate -i "$url" -g typescript-fetch -o "typescript/$name" >"$name.log" || { cat "$name.log"; exit 1; }
done

echo "== Python"
PYTHONPATH=python python3 task.py "$inspector" "$token" "$subscribe" "$listener"
echo "== TypeScript"
node_modules/.bin/tsc
node task.js "$token" "$subscribe" "$listener"
echo "== Search"
node "$here/search.mjs" "$(named ingest urls)" "$inspector" "$subscribe" "$token"
