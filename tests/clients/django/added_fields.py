"""Compares AddField on a cluster with Django's copy of the table on a file: added_fields.py URL PATTERN_OF_FIELD_CLASSES"""
import re
import sys
import uuid
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal

from beside_file import assert_same, connections, fetch, outcome, stored
from django.db import migrations, models
from django.db.migrations.state import ProjectState
from django.db.models import Value, functions

DEFAULTS = [
    (models.IntegerField, {}, [7, -2**63]),
    (models.PositiveIntegerField, {"db_index": True}, [0, -1]),
    (models.BooleanField, {}, [False]),
    (models.FloatField, {}, [0.1, 3, 1e300]),
    (models.DecimalField, {"max_digits": 8, "decimal_places": 2}, [Decimal("1.50")]),
    (models.CharField, {"max_length": 20, "db_collation": "nocase"}, ["", "007", "it's ä", "%s, 5%% or 5%?"]),
    (models.BinaryField, {}, [b"\0\xff"]),
    (models.JSONField, {}, [{"a": [1, None]}]),
    (models.UUIDField, {}, [uuid.UUID(int=5)]),
    (models.DateField, {}, [date.min]),
    (models.TimeField, {}, [time.max]),
    (models.DateTimeField, {}, [datetime.max.replace(tzinfo=timezone.utc)]),
    (models.DurationField, {}, [timedelta(microseconds=-1)]),
    (models.ForeignKey, {"to": "depot.Item", "on_delete": models.CASCADE}, [1]),
]
IN_PLACE = [kind(**options, **{key: value}, null=null) for kind, options, values in DEFAULTS for value in values
            for key in ("default", "db_default") for null in (False, True)[:2 if value is values[-1] else 1]]
IN_PLACE += [models.TextField(blank=True), models.IntegerField(default=1, db_default=2)]
COPIED = [models.IntegerField(), models.IntegerField(db_default=Value(None)), models.IntegerField(default=1, unique=True),
          models.TextField(db_default=functions.Lower(Value("A")))]


def migrate(alias, state, operation):
    migration = migrations.Migration("step", "depot")
    migration.operations = [operation]
    with connections[alias].schema_editor() as editor:
        return migration.apply(state.clone(), editor)


def add(alias, field, prepare="SELECT 1"):
    """Return the error or the table, and whether the table was copied."""
    state = migrate(alias, ProjectState(), migrations.CreateModel("Item", [("id", models.AutoField(primary_key=True))]))
    fetch(alias, "INSERT INTO depot_item VALUES (1), (2)")
    fetch(alias, prepare)
    statements = []
    with connections[alias].execute_wrapper(lambda execute, sql, *rest: (statements.append(sql), execute(sql, *rest))[1]):
        result = outcome(migrate, alias, state, migrations.AddField("item", "added", field.clone()))
    table = stored(alias, "depot_item")
    fetch(alias, "DROP TABLE depot_item")
    return table if isinstance(result, ProjectState) else result, any("new__" in sql for sql in statements)


def main():
    for field in [each for each in IN_PLACE + COPIED if re.match(sys.argv[2], type(each).__name__)]:
        (ours, copied), (expected, _) = add("default", field), add("file", field)
        assert_same(ours, expected, field.deconstruct())
        assert not (copied and isinstance(ours, list) and any(field is each for each in IN_PLACE)), field.deconstruct()
    trigger = "CREATE TRIGGER audit AFTER UPDATE ON depot_item BEGIN SELECT RAISE(ABORT, 'no'); END"
    assert_same(*(add(alias, models.IntegerField(default=1), trigger) for alias in connections), "trigger")


main()
