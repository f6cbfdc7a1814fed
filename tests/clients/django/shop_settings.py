"""A project whose DATABASES come from the environment, as JSON."""
import json
import os

DATABASES = {alias: {"ENGINE": "rqlited.django", **entry} for alias, entry in json.loads(os.environ["DATABASES"]).items()}
INSTALLED_APPS = ["shop"]
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
SECRET_KEY = "test"
