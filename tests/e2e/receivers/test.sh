# Runs the receivers of docs/receivers against a real relay with default settings.
# The receivers have their own manifests. Their dependencies are installed in the cache.
need go golang-go ruby ruby
receivers=$root/docs/receivers
built=$cache/hooks-receivers

mkdir -p "$built"
cp "$receivers"/express/{package.json,package-lock.json,receiver.js} "$built"
npm_packages "$built"
go build -o "$built/receiver-go" "$receivers/go/receiver.go"
python_packages "$receivers/fastapi"

start_usual_relay
PYTHONDONTWRITEBYTECODE=1 timeout 120 "$venv/bin/python" check.py "$bin/hooksctl" "$folder" "$receivers" "$built"
