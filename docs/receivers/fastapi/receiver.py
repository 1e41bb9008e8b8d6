import os

from fastapi import FastAPI, HTTPException, Request
from standardwebhooks import Webhook, WebhookVerificationError

webhook = Webhook(os.environ["WEBHOOK_SECRET"])
processed: set[str] = set()  # In production, use a unique column in your database.
app = FastAPI()


def handle(event_id: str, body: bytes) -> None:
    print(f"handled {event_id}: {len(body)} bytes", flush=True)


@app.post("/webhooks", status_code=204)
async def receive(request: Request) -> None:
    body = await request.body()  # The signature covers the raw bytes, not the parsed JSON.
    try:
        webhook.verify(body, dict(request.headers), json_parse=False)
    except WebhookVerificationError:
        raise HTTPException(401) from None
    event_id = request.headers["webhook-id"]
    if event_id not in processed:
        handle(event_id, body)
        processed.add(event_id)  # Only after success, so that a retry can repeat failed work.
