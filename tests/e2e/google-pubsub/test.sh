# Compares ingest's verdicts on the tokens of Pub/Sub with those of Google's own library. A local key stands in for Google's.
python_packages "$here"
need openssl openssl

tls=$(mktemp -d)
openssl req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=keys -keyout "$tls/key.pem" -out "$tls/certificate.pem" \
  -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=critical,CA:FALSE 2>/dev/null

port=$(free_port)
SSL_CERT_FILE=$tls/certificate.pem NO_PROXY=127.0.0.1,localhost start_relay <<YAML
sources:
  mail:
    verifier:
      preset: google_pubsub
      audience: https://relay.example/ingest/mail
      service_account: push@project.iam.gserviceaccount.com
      key_set_url: https://127.0.0.1:$port/keys
YAML
trap 'stop_relay; rm -rf "$tls"' EXIT

timeout 120 "$venv/bin/python" verdicts.py "$bin/hooksctl" "$folder" "$tls" "$port"
