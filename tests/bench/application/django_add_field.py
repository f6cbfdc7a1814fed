"""django_add_field.py DSN driver|copy: migrates site_item with the driver's schema editor, or with Django's own."""
import sys

import django
from django.conf import settings
from django.db import connection, migrations, models
from django.db.backends.sqlite3.schema import DatabaseSchemaEditor
from django.db.migrations.state import ModelState, ProjectState

settings.configure(DATABASES={"default": {"ENGINE": "rqlited.django", "NAME": sys.argv[1]}})
django.setup()
state = ProjectState()
state.add_model(ModelState("site", "Item", [
    ("id", models.AutoField(primary_key=True)), ("k", models.IntegerField(db_index=True)), ("body", models.TextField())]))
migration = migrations.Migration("add_field", "site")
migration.operations = [migrations.AddField("Item", "added", models.IntegerField(db_default=7))]
if sys.argv[2] == "copy":
    connection.SchemaEditorClass = DatabaseSchemaEditor
with connection.schema_editor() as editor:
    migration.apply(state, editor)
