"""Prints the responses to requests while another client holds the write lease: atomic_requests.py URL wsgi|asgi OPTIONS"""
import asyncio
import io
import json
import sys

import rqlited
from django.conf import settings
from django.core.asgi import get_asgi_application
from django.core.wsgi import get_wsgi_application
from django.db import OperationalError, connection, transaction
from django.http import HttpResponse
from django.urls import path

# Django decorates a view once for each alias, the first one innermost.
OTHERS = {"file": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:", "ATOMIC_REQUESTS": True}} if sys.argv[2] == "wsgi" else {}
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], DATABASES={**OTHERS, "default": {
    "ENGINE": "rqlited.django", "NAME": sys.argv[1], "ATOMIC_REQUESTS": True, "OPTIONS": {"timeout": 0, **json.loads(sys.argv[3])}}})


def page(request):
    try:
        connection.cursor().execute("SELECT * FROM t")
    except OperationalError as error:
        return HttpResponse(type(error.__cause__).__name__)
    return HttpResponse("served")


@transaction.non_atomic_requests
def own_block(request):
    try:
        with transaction.atomic():
            return page(request)
    except OperationalError as error:
        return HttpResponse(type(error.__cause__).__name__)


def refuse(request):
    return HttpResponse(type(sys.exc_info()[1].__cause__).__name__)


handler500 = refuse
urlpatterns = [path("page", page), path("block", own_block),
               path("decorated", transaction.non_atomic_requests(transaction.atomic(page)))]


def wsgi(method, url):
    environ = {"REQUEST_METHOD": method, "PATH_INFO": url, "wsgi.input": io.BytesIO(), "SERVER_NAME": "site", "SERVER_PORT": "80"}
    response = get_wsgi_application()(environ, lambda *_: None)
    response.close()
    return response.content


def asgi(method, url):
    async def serve():
        incoming, outgoing = asyncio.Queue(), asyncio.Queue()
        incoming.put_nowait({"type": "http.request"})
        await application({"type": "http", "method": method, "path": url}, incoming.get, outgoing.put)
        await outgoing.get()
        return (await outgoing.get())["body"]

    application = get_asgi_application()
    return asyncio.run(serve())


writer = rqlited.connect(sys.argv[1], autocommit=True)
writer.executescript("CREATE TABLE IF NOT EXISTS t(v); BEGIN IMMEDIATE; INSERT INTO t VALUES (1)")
REQUESTS = [*((method, "/page") for method in ("GET", "POST", "HEAD", "DELETE", "OPTIONS")), ("GET", "/block"), ("GET", "/decorated")]
print(*({"wsgi": wsgi, "asgi": asgi}[sys.argv[2]](*request).decode() for request in REQUESTS))
writer.close()
