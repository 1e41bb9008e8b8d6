from django.db import models


class Order(models.Model):
    event_id = models.TextField()
