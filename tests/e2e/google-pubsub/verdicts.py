"""Sends tokens to ingest and to google-auth. Both must accept the same ones.

Arguments: the path of hooksctl, the relay's folder, the folder of the key server's certificate, and its port.
"""

import base64
import hmac
import http.client
import json
import ssl
import subprocess
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import urlsplit

from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat
from google.auth import crypt, exceptions, jwt
from google.oauth2 import id_token

HOOKSCTL, FOLDER, TLS, PORT = sys.argv[1:]
AUDIENCE = "https://relay.example/ingest/mail"
ACCOUNT = "push@project.iam.gserviceaccount.com"
KEY_ID = "published"
# Seconds. This is ingest's default `skew_window`.
LEEWAY = 300
NOW = int(time.time())

GOOGLE_KEY = rsa.generate_private_key(65537, 2048)
STRANGER_KEY = rsa.generate_private_key(65537, 2048)
PUBLIC_PEM = GOOGLE_KEY.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo)


def encode(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def jwk(key):
    modulus = key.public_key().public_numbers().n.to_bytes(256, "big")
    return {"kty": "RSA", "alg": "RS256", "use": "sig", "kid": KEY_ID, "n": encode(modulus), "e": "AQAB"}


def claims(**changes):
    """The claims of a genuine token, with changes. None removes a claim."""
    genuine = {
        "iss": "https://accounts.google.com",
        "aud": AUDIENCE,
        "email": ACCOUNT,
        "email_verified": True,
        "iat": NOW,
        "exp": NOW + 3600,
    }
    return {name: value for name, value in (genuine | changes).items() if value is not None}


def signed(key=GOOGLE_KEY, key_id=KEY_ID, header=None, **changes):
    """A token that Google's library has signed."""
    pem = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    signer = crypt.RSASigner.from_string(pem, key_id)
    return jwt.encode(signer, claims(**changes), header=header).decode()


def forged(algorithm, sign):
    """A token with genuine claims, whose signature `sign` makes from the signed text."""
    parts = [{"alg": algorithm, "kid": KEY_ID}, claims()]
    text = ".".join(encode(json.dumps(part).encode()) for part in parts)
    return f"{text}.{encode(sign(text.encode()))}"


class KeyServer(BaseHTTPRequestHandler):
    """Publishes Google's key at /keys, and the stranger's everywhere else."""

    paths = []

    def do_GET(self):
        self.paths.append(self.path)
        key = GOOGLE_KEY if self.path == "/keys" else STRANGER_KEY
        body = json.dumps({"keys": [jwk(key)]}).encode()

        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


def start_key_server():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(f"{TLS}/certificate.pem", f"{TLS}/key.pem")
    server = ThreadingHTTPServer(("127.0.0.1", int(PORT)), KeyServer)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()


def google_accepts(token):
    def fetch_keys(_url, **_):
        return SimpleNamespace(status=200, data=json.dumps({KEY_ID: PUBLIC_PEM.decode()}).encode())

    try:
        verified = id_token.verify_oauth2_token(token, fetch_keys, AUDIENCE, clock_skew_in_seconds=LEEWAY)
    except (ValueError, exceptions.GoogleAuthError):
        return False

    # The library does not check the account. Google's guide tells handlers to do that.
    return verified.get("email") == ACCOUNT and verified.get("email_verified") is True


def ingest_status(token):
    urls = dict(line.split(" ", 1) for line in Path(FOLDER, ".hooks/urls").read_text().splitlines())
    connection = http.client.HTTPConnection(urlsplit(urls["ingest"]).netloc)
    connection.request("POST", "/ingest/mail", "{}", {"Authorization": f"Bearer {token}"})
    return connection.getresponse().status


STRANGER_URL = f"https://127.0.0.1:{PORT}/stranger"
CASES = [
    ("genuine", signed(), 200),
    ("issuer without a scheme", signed(iss="accounts.google.com"), 200),
    ("an hour old", signed(iat=NOW - 3600, exp=NOW), 200),
    ("expired", signed(iat=NOW - 4200, exp=NOW - 600), 401),
    ("issued in the future", signed(iat=NOW + 600), 401),
    ("no expiry", signed(exp=None), 401),
    ("another audience", signed(aud="https://other.example"), 401),
    ("no audience", signed(aud=None), 401),
    ("another account", signed(email="push@stranger.iam.gserviceaccount.com"), 401),
    ("no account", signed(email=None), 401),
    ("unverified address", signed(email_verified=False), 401),
    ("another issuer", signed(iss="https://issuer.example"), 401),
    ("another key", signed(STRANGER_KEY), 401),
    ("alg: none", forged("none", lambda _: b""), 401),
    ("HS256 under the public key", forged("HS256", lambda text: hmac.digest(PUBLIC_PEM, text, "sha256")), 401),
    ("jwk", signed(STRANGER_KEY, header={"jwk": jwk(STRANGER_KEY)}), 401),
    ("jku", signed(STRANGER_KEY, header={"jku": STRANGER_URL}), 401),
    ("x5u", signed(STRANGER_KEY, header={"x5u": STRANGER_URL}), 401),
    ("unknown key", signed(STRANGER_KEY, "unknown", header={"jku": STRANGER_URL}), 503),
]

start_key_server()
for name, token, expected in CASES:
    assert google_accepts(token) == (expected == 200), f"{name}: Google's library disagrees"
    status = ingest_status(token)
    assert status == expected, f"{name}: ingest responded with {status}, not {expected}"
    print(f"ok {name}")
assert set(KeyServer.paths) == {"/keys"}, KeyServer.paths

sent = subprocess.run([HOOKSCTL, "send", "mail"], cwd=FOLDER, capture_output=True, text=True)
assert sent.returncode == 2 and "gcloud pubsub topics publish" in sent.stderr, sent
print("ok send refuses")
