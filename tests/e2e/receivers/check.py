"""Sends valid, forged and repeated requests to each receiver, and checks which of them reach its handler."""

import json
import os
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import closing
from datetime import datetime, timedelta, timezone
from http.client import HTTPConnection
from pathlib import Path

from standardwebhooks import Webhook

HOOKSCTL, FOLDER, RECEIVERS, CACHE = map(Path, sys.argv[1:])
COMMANDS = {
    "express": ["node", f"{CACHE}/receiver.js"],
    "fastapi": [sys.executable, "-m", "uvicorn", "receiver:app", "--port", "{port}", "--log-level", "warning"],
    "go": [f"{CACHE}/receiver-go", "-listen", "127.0.0.1:{port}"],
    "ruby": ["ruby", "receiver.rb"],
}
# A receiver that parses and serialises the body before it verifies changes these bytes.
JSON = '{ "item" :  "thé",\r\n\r\n"price": 1.50 }\n'.encode()
# Not UTF-8, and above the default limit of Express (100 kB).
BINARY = bytes(range(256)) * 1000


def hooksctl(*args: str, stdin: bytes = b"") -> str:
    result = subprocess.run([HOOKSCTL, *args], cwd=FOLDER, input=stdin, capture_output=True)
    assert result.returncode == 0, f"hooksctl {args}: {result.stderr.decode()}"
    return result.stdout.decode().strip()


def until(what: str, holds: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 30
    while not holds():
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(0.05)


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return server.getsockname()[1]


def is_listening(port: int) -> bool:
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


def send(body: bytes) -> str:
    """Sends an event to the relay and returns its name, such as orders/4."""
    return f"orders/{json.loads(hooksctl('send', 'orders', '--data', '-', '--json', stdin=body))['sequence']}"


def expect(subscription: str, event: str, statuses: list[int]) -> None:
    """Waits for the attempts of a delivery and checks the receiver's responses."""

    def responses() -> list[int]:
        listed = hooksctl("deliveries", "list", "--subscription", subscription, "--json").splitlines()
        if event not in (f"orders/{json.loads(line)['sequence']}" for line in listed):
            return []
        delivery = json.loads(hooksctl("deliveries", "show", event, "--subscription", subscription, "--json"))
        return [attempt["status"] for attempt in delivery["attempt_history"]]

    until(f"{event} at {subscription}", lambda: len(responses()) >= len(statuses))
    assert responses()[: len(statuses)] == statuses, f"{subscription}, {event}: {responses()}"


def check_forgeries(port: int, secret: str) -> None:
    def signed(minutes: int = 0) -> dict[str, str]:
        at = datetime.now(timezone.utc) + timedelta(minutes=minutes)
        signature = Webhook(secret).sign("evt_direct", at, JSON)
        return {"webhook-id": "evt_direct", "webhook-timestamp": str(int(at.timestamp())), "webhook-signature": signature}

    for case, headers, body, status in [
        ("no signature", {}, JSON, 401),
        ("empty signature", signed() | {"webhook-signature": "v1,"}, JSON, 401),
        ("changed body", signed(), JSON.replace(b"1.50", b"0.50"), 401),
        ("changed id", signed() | {"webhook-id": "evt_other"}, JSON, 401),
        ("stale", signed(-6), JSON, 401),
        ("future", signed(6), JSON, 401),
        # Proves that only the changes above cause the rejections, and that a rejected id is not remembered.
        ("unchanged", signed(), JSON, 204),
    ]:
        with closing(HTTPConnection("127.0.0.1", port, timeout=10)) as connection:
            connection.request("POST", "/webhooks", body, headers)
            assert (got := connection.getresponse().status) == status, f"{case}: {got}"


def check(name: str) -> None:
    port = free_port()

    def subscribe(subscription: str) -> str:
        url = f"http://127.0.0.1:{port}/webhooks"
        return hooksctl("subscriptions", "add", "orders", url, "--name", subscription, "--signing", "standard_webhooks")

    secret = subscribe(name)
    command = [part.replace("{port}", str(port)) for part in COMMANDS[name]]
    environment = os.environ | {"WEBHOOK_SECRET": secret, "PORT": str(port)}
    with subprocess.Popen(command, cwd=RECEIVERS / name, env=environment, stdout=subprocess.PIPE, text=True) as receiver:
        try:
            until(f"{name} to listen", lambda: is_listening(port))
            # This subscription signs the same event with another secret.
            subscribe(f"{name}-forger")
            event = send(JSON)
            expect(name, event, [204])
            expect(f"{name}-forger", event, [401])
            hooksctl("subscriptions", "rm", f"{name}-forger", "--yes")

            hooksctl("replay", event, "--subscription", name)
            expect(name, event, [204, 204])

            # The receiver keeps the old secret, whose signature is now the second one.
            hooksctl("subscriptions", "set-secret", name, "--generate-secret")
            binary = send(BINARY)
            expect(name, binary, [204])
            hooksctl("subscriptions", "rm", name, "--yes")

            check_forgeries(port, secret)
        finally:
            receiver.terminate()
        handled = receiver.communicate()[0].splitlines()
    first, second = (json.loads(hooksctl("events", "show", each, "--json"))["event_id"] for each in (event, binary))
    expected = [(first, JSON), (second, BINARY), ("evt_direct", JSON)]
    assert handled == [f"handled {event_id}: {len(body)} bytes" for event_id, body in expected], f"{name}: {handled}"
    print(f"{name}: handled each event once, and rejected every forgery")


guide = (RECEIVERS / "../guides/deliver.md").read_text()
code = (RECEIVERS / "fastapi/receiver.py").read_text()
assert f"```python\n{code}```" in guide, "the code in deliver.md differs from fastapi/receiver.py"
# The test `queue` runs the receiver for NATS.
tested = {*COMMANDS, "nats"}
assert tested == {path.name for path in RECEIVERS.iterdir() if path.is_dir()}, "a receiver has no test"
for receiver_name in COMMANDS:
    check(receiver_name)
