import os
from contextlib import asynccontextmanager

import nats
from fastapi import FastAPI, HTTPException, Request
from standardwebhooks import Webhook, WebhookVerificationError

DAY = 24 * 60 * 60
PASSED_ON = ["Content-Type", "Content-Encoding", "X-Hooks-Source", "X-Hooks-Event-Type"]

webhook = Webhook(os.environ["WEBHOOK_SECRET"])
broker = nats.NATS()
jetstream = broker.jetstream()


@asynccontextmanager
async def lifespan(app: FastAPI):
    await broker.connect("nats://127.0.0.1:4223", max_reconnect_attempts=-1)  # Never give up.
    await jetstream.add_stream(name="webhooks", subjects=["webhooks"], duplicate_window=3 * DAY)
    yield
    await broker.close()


app = FastAPI(lifespan=lifespan)


@app.post("/webhooks", status_code=204)
async def receive(request: Request) -> None:
    body = await request.body()
    try:
        webhook.verify(body, dict(request.headers), json_parse=False)
    except WebhookVerificationError:
        raise HTTPException(401) from None

    event_id = request.headers["webhook-id"]
    headers = {name: request.headers[name] for name in PASSED_ON if name in request.headers}
    headers["Nats-Msg-Id"] = event_id

    # If headers and body together are too large, NATS closes the connection for good.
    lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
    if len(f"NATS/1.0\r\n{lines}\r\n".encode()) + len(body) > broker.max_payload:
        raise HTTPException(413)

    try:
        confirmation = await jetstream.publish("webhooks", body, headers=headers, timeout=5)
    except nats.errors.Error as error:
        print(f"not confirmed {event_id}: {error}", flush=True)
        raise HTTPException(503) from None
    print(f"confirmed {event_id} as message {confirmation.seq}", flush=True)
