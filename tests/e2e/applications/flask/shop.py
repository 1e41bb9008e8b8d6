from os import environ
from time import sleep

from flask import Flask, request
from paddle_billing.Entities.Notifications import NotificationEvent
from paddle_billing.Notifications import Secret, Verifier
from paddle_billing.Notifications.Entities.UndefinedEntity import UndefinedEntity
from werkzeug.debug import DebuggedApplication

app = Flask(__name__)
if app.debug:
    # `flask run` adds these error pages by itself, but gunicorn doesn't.
    app.wsgi_app = DebuggedApplication(app.wsgi_app)


def raise_bug(event_id):
    if "shipping" in event_id:
        raise LookupError(f"no shipping address in {event_id}")
    if "coupon" in event_id:
        raise LookupError(f"no coupon code in {event_id}")
    if "amount" in event_id:
        raise ValueError(f"negative amount in {event_id}")


def process(event_id):
    if "BUGS" in environ:
        raise_bug(event_id)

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
