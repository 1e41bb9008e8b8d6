"""Pushes stored events to a receiver of its own, rotates the signing secret and reads the deliveries."""

import sys
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

import inspector
import subscribe
from inspector.api.deliveries import get_delivery, list_deliveries
from inspector.api.subscriptions import create_subscription, rotate_subscription_secret
from inspector.models import ListDeliveriesState, NewSubscription, RotateSecretRequest
from subscribe.api.events import get_event, list_events

inspector_url, admin_token, subscribe_url, listener_token = sys.argv[1:]
operator = inspector.AuthenticatedClient(inspector_url, admin_token)
listener = subscribe.AuthenticatedClient(subscribe_url, listener_token)
received = []


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self):
        received.append(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


receiver = HTTPServer(("127.0.0.1", 0), Receiver)
Thread(target=receiver.serve_forever, daemon=True).start()

request = NewSubscription(
    name="python", source="orders", url=f"http://127.0.0.1:{receiver.server_port}/", start=0
)
created = create_subscription.sync(client=operator, body=request, idempotency_key="python-1")
again = create_subscription.sync(client=operator, body=request, idempotency_key="python-1")
assert created.id == again.id, "a repeated request creates nothing"

rotated = rotate_subscription_secret.sync(created.id, client=operator, body=RotateSecretRequest(overlap_seconds=60))
assert rotated.signing_secret != created.signing_secret

events = list_events.sync("orders", client=listener, limit=500).items
end = time.monotonic() + 30
while True:
    delivered = list_deliveries.sync(
        client=operator, subscription=created.id, state=ListDeliveriesState.DELIVERED
    ).items
    if len(delivered) == len(events):
        break
    assert time.monotonic() < end, f"{len(delivered)} of {len(events)} events were delivered"
    time.sleep(0.1)
assert len(received) >= len(events) > 0

event = get_event.sync("orders", delivered[0].sequence, client=listener)
assert event.deliveries[0].id in [delivery.id for delivery in delivered]
missing = get_delivery.sync("dlv_none", client=operator)
assert missing.error.code == "not_found"
print(f"{len(delivered)} events delivered")
