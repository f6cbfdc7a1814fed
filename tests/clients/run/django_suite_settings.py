"""Settings for Django's own tests: the default database is a file, which rqlite-run can replace."""
DATABASES = {alias: {"ENGINE": "django.db.backends.sqlite3", "NAME": name, "TEST": {"NAME": name}}
             for alias, name in (("default", "app.db"), ("other", ":memory:"))}
SECRET_KEY = "test"
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
USE_TZ = False
