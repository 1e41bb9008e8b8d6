"""What the application adds to the settings of `django-admin startproject`."""

from os import environ

from .settings import *

DEBUG = "PRODUCTION" not in environ
INSTALLED_APPS += ["anymail", "shop"]
ALLOWED_HOSTS += environ.get("ALLOWED_HOST", "").split()
ANYMAIL = {
    "MAILGUN_WEBHOOK_SIGNING_KEY": environ["SECRET"],
    "WEBHOOK_SECRET": environ.get("BASIC_AUTH", "").split(),
}
