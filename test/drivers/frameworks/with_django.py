"""Places orders with Django's ORM, and never retries."""
import os

import django
from django.conf import settings
from django.contrib.postgres.functions import RandomUUID
from django.db import Error, IntegrityError, close_old_connections, models, transaction
from django.db.models.functions import Now

import worker

settings.configure(
    DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"], "CONN_MAX_AGE": None}},
    DEFAULT_AUTO_FIELD="django.db.models.BigAutoField",
    USE_TZ=True,
)
django.setup()


class Account(models.Model):
    name = models.TextField()
    placed = models.IntegerField()

    class Meta:
        app_label = "shop"
        db_table = "accounts"


class Order(models.Model):
    account = models.ForeignKey(Account, models.CASCADE)
    label = models.TextField()
    number = models.IntegerField()
    token = models.UUIDField()
    created_at = models.DateTimeField()

    class Meta:
        app_label = "shop"
        db_table = "orders"


class Item(models.Model):
    order = models.ForeignKey(Order, models.CASCADE)
    quantity = models.IntegerField()

    class Meta:
        app_label = "shop"
        db_table = "items"


@transaction.atomic
def place_order(label: str) -> str:
    account = Account.objects.select_for_update().get(name=worker.NAME)
    account.placed += 1
    order = Order.objects.create(account=account, label=label, number=account.placed, token=RandomUUID(), created_at=Now())
    order.refresh_from_db()
    worker.think()
    items = Item.objects.bulk_create([Item(order=order, quantity=quantity) for quantity in (1, 2)])
    for quantity in (0, 3):
        try:
            with transaction.atomic():
                items.append(Item.objects.create(order=order, quantity=quantity))
                worker.hold_if_asked()
        except IntegrityError:
            if quantity > 0:
                raise
    account.save()
    worker.think()
    return worker.describe(order.id, order.number, order.token, order.created_at, (item.id for item in items))


# Django calls this after each request.
worker.run(place_order, Error, close_old_connections)
