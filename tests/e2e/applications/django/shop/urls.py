from os import environ
from time import sleep

import stripe
from anymail.signals import tracking
from django.db import transaction
from django.dispatch import receiver
from django.http import HttpResponse
from django.urls import include, path
from django.views.decorators.csrf import csrf_exempt

from .models import Order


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


@transaction.atomic
def process_order(event_id):
    """Reads and then writes, which SQLite refuses while another request is writing."""
    Order.objects.get_or_create(event_id=event_id)
    process(event_id)


def stripe_webhook(request, handle=process):
    signature = request.headers.get("Stripe-Signature")
    try:
        event = stripe.Webhook.construct_event(request.body, signature, environ["SECRET"])
    except stripe.SignatureVerificationError:
        return HttpResponse(status=400)

    handle(event.id)
    return HttpResponse()


@receiver(tracking)
def mail_tracked(event, **_):
    process(event.esp_event["event-data"]["id"])


urlpatterns = [
    path("stripe/", stripe_webhook if "CHECK_CSRF" in environ else csrf_exempt(stripe_webhook)),
    path("orders/", csrf_exempt(stripe_webhook), {"handle": process_order}),
    path("anymail/", include("anymail.urls")),
]
