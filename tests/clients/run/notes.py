"""A Django site in one file. Run it to create its table."""
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import connection, models, transaction
from django.http import HttpResponse
from django.urls import path

settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="test",
                   LOGGING={"version": 1, "handlers": {"all": {"class": "logging.StreamHandler"}}, "root": {"handlers": ["all"]},
                            "disable_existing_loggers": False},
                   DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "app.db", "OPTIONS": {"timeout": 60}}})
application = get_wsgi_application()


class Note(models.Model):
    number = models.IntegerField(db_index=True)

    class Meta:
        app_label = "notes"


def add(request, number):
    """In turn: autocommit, a transaction that writes first, and one that reads first."""
    if number % 3 == 0:
        return HttpResponse(Note.objects.create(number=number).pk)
    with transaction.atomic():
        note = Note.objects.create(number=number) if number % 3 == 1 else Note.objects.get_or_create(number=number)[0]
        note.refresh_from_db()
    return HttpResponse(note.pk)


urlpatterns = [path("<int:number>", add)]

if __name__ == "__main__":
    with connection.schema_editor() as editor:
        editor.create_model(Note)
