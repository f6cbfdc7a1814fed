"""django_site.py SECONDS DATABASE create|page|lazy|save persistent|per-request: prints WSGI requests per second."""
import sys
import time
from typing import Any
from urllib.parse import urlsplit

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import connection, models, transaction
from django.forms import modelform_factory
from django.http import HttpRequest, HttpResponse
from django.template import Context, Engine
from django.test import RequestFactory
from django.urls import path

STALL_SECONDS = 10  # as in ../stalls.py
ARTICLES = 1000
seconds, address, workload = float(sys.argv[1]), urlsplit(sys.argv[2]), sys.argv[3]
database: dict[str, Any] = {"ENGINE": "django.db.backends.sqlite3", "NAME": address.path}
if address.scheme:
    database = {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "HOST": address.hostname, "PORT": address.port,
                "USER": address.username, "PASSWORD": address.password, "OPTIONS": {"sslmode": "disable"}}
database["CONN_MAX_AGE"] = None if sys.argv[4] == "persistent" else 0
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], DATABASES={"default": database}, DEBUG_PROPAGATE_EXCEPTIONS=True)
application = get_wsgi_application()


class Author(models.Model):
    name = models.CharField(max_length=50)

    class Meta:
        app_label = "site"


class Article(models.Model):
    author = models.ForeignKey(Author, models.CASCADE)
    title = models.CharField(max_length=100)

    class Meta:
        app_label = "site"


FORM = modelform_factory(Article, fields=["author", "title"])
PAGE = Engine().from_string("{{ count }}{% for each in articles %}<p>{{ each.title }} by {{ each.author.name }}{% endfor %}")


def page(request: HttpRequest, key: int) -> HttpResponse:
    articles = Article.objects.select_related("author").filter(pk__gte=key).order_by("pk")[:20]
    return HttpResponse(PAGE.render(Context({"articles": articles, "count": Article.objects.count()})))


def lazy(request: HttpRequest, key: int) -> HttpResponse:
    """21 queries: one for the articles, and one for the author of each."""
    return HttpResponse(PAGE.render(Context({"articles": Article.objects.filter(pk__gte=min(key, ARTICLES - 20)).order_by("pk")[:20]})))


def save(request: HttpRequest, key: int) -> HttpResponse:
    with transaction.atomic():  # as the admin site does
        return HttpResponse(FORM(request.POST, instance=Article.objects.get(pk=key)).save().pk)


urlpatterns = [path("page/<int:key>", page), path("lazy/<int:key>", lazy), path("save/<int:key>", save)]


def serve(number: int) -> None:
    request = RequestFactory().generic("POST" if workload == "save" else "GET", f"/{workload}/{number % ARTICLES + 1}",
                                       f"author=1&title={time.time()}", "application/x-www-form-urlencoded")
    response = application(request.environ, lambda *_: None)
    assert response.status_code == 200
    response.close()


if workload == "create":
    with connection.schema_editor() as editor:
        editor.create_model(Author)
        editor.create_model(Article)
    writer = Author.objects.create(name="Ada")
    Article.objects.bulk_create(Article(author=writer, title=f"Article {number}") for number in range(ARTICLES))
    connection.cursor().execute("ANALYZE site_article")
    connection.cursor().execute("ANALYZE site_author")
else:
    serve(0)
    count, start = 0, time.perf_counter()
    while (before := time.perf_counter()) - start < seconds:
        serve(count := count + 1)
        if time.perf_counter() - before > STALL_SECONDS:
            sys.exit(f"{workload}: one request stalled for over {STALL_SECONDS} s")
    print(count / (time.perf_counter() - start))
