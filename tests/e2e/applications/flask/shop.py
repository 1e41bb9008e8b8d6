from os import environ
from time import sleep

from flask import Flask, request
from paddle_billing.Entities.Notifications import NotificationEvent
from paddle_billing.Notifications import Secret, Verifier
from paddle_billing.Notifications.Entities.UndefinedEntity import UndefinedEntity

app = Flask(__name__)


def process(event_id):
    sleep(float(environ["WORK_SECONDS"]))
    with open(environ["PROCESSED"], "a") as file:
        file.write(f"{event_id}\n")


@app.post("/paddle")
def paddle_webhook():
    """Responds with 200 even to a rejected signature, like the handler in the README of Paddle's SDK for Node.js."""
    if Verifier().verify(request, Secret(environ["SECRET"])):
        event = NotificationEvent.from_request(request)
        # The SDK falls back to this type if it can't parse the data.
        assert not isinstance(event.data, UndefinedEntity)
        process(event.event_id)
    return ""
