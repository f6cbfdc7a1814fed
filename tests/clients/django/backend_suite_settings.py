"""Settings for Django's own tests on the backend rqlited.django."""
import os

DATABASES = {alias: {"ENGINE": "rqlited.django", "NAME": os.environ["PRODUCTION_URL"], "TEST": {"NAME": os.environ[variable]},
                     "OPTIONS": {"isolation_level": os.environ["ISOLATION_LEVEL"]}}
             for alias, variable in (("default", "DEFAULT_URL"), ("other", "OTHER_URL"))}
SECRET_KEY = "test"
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]
USE_TZ = False
if os.environ["DJANGO_RELEASE"] == "lts":
    DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
