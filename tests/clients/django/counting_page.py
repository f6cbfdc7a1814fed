"""GET requests with ATOMIC_REQUESTS, to a view that reads and then writes and to one that only reads: counting_page.py URL"""
import sys
from concurrent.futures import ThreadPoolExecutor

import django
import rqlited
from django.conf import settings
from django.db import connection
from django.http import HttpResponse
from django.test import Client
from django.urls import path

URL = sys.argv[1]
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="test",
                   DATABASES={"default": {"ENGINE": "rqlited.django", "NAME": URL, "ATOMIC_REQUESTS": True}})
django.setup()
other = rqlited.connect(URL, autocommit=True)
other.executescript("CREATE TABLE post (views); INSERT INTO post VALUES (0)")


def read(request):
    return HttpResponse(connection.cursor().execute("SELECT views FROM post").fetchone()[0])


def count(request):
    connection.cursor().execute("UPDATE post SET views = %s", [int(read(request).content) + 1])
    return HttpResponse()


def slow_report(request):
    response = read(request)
    other.executescript("BEGIN IMMEDIATE; UPDATE post SET views = 0; COMMIT")  # fails if the report keeps the lease
    return response


urlpatterns = [path(view.__name__, view) for view in (read, count, slow_report)]
with ThreadPoolExecutor(4) as pool:
    assert set(pool.map(lambda _: Client().get("/count").status_code, range(40))) == {200}
other.execute("BEGIN IMMEDIATE")
assert [Client().get("/read").content for _ in ("unknown", "known")] == [b"40"] * 2
other.rollback()
assert Client().get("/slow_report").content == b"40"
