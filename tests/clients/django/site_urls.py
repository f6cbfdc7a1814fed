"""Replaces the URLs of a new project: the admin, and views that record each request's number."""
from django.contrib import admin
from django.db import OperationalError, transaction
from django.db.models import Max
from django.http import HttpResponse
from django.urls import path
from shop.models import Order

admin.site.register(Order, date_hierarchy="at")


def in_transaction(request, number):
    """The weights count these requests, unless an update is lost."""
    try:
        with transaction.atomic():
            count = Order.objects.aggregate(count=Max("weight", default=0))["count"]
            Order.objects.create(batch=number, weight=count + 1)
    except OperationalError as error:
        return HttpResponse(type(error.__cause__).__name__, status=503)
    return HttpResponse()


def in_autocommit(request, number):
    Order.objects.create(batch=number)
    return HttpResponse()


urlpatterns = [path("admin/", admin.site.urls), path("atomic/<int:number>", in_transaction), path("plain/<int:number>", in_autocommit)]
