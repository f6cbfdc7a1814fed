"""A project with django-tasks-db."""
import os

DATABASES = {"default": {"ENGINE": "rqlited.django", "NAME": os.environ["DATABASE_URL"], "OPTIONS": {"isolation_level": "read committed"}}}
INSTALLED_APPS = ["django_tasks", "django_tasks_db"]
TASKS = {"default": {"BACKEND": "django_tasks_db.DatabaseBackend"}}
SECRET_KEY = "test"
