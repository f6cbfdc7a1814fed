"""Sets Django up with the cluster at the URL in sys.argv[1] as "default", and with its own SQLite backend as "file"."""
import os
import sys

import django
from django.conf import settings
from django.db import DatabaseError, connections

STORED_ZONE = os.environ.get("STORED_ZONE")
settings.configure(INSTALLED_APPS=["shop"], USE_TZ=STORED_ZONE != "none", TIME_ZONE="UTC", DATABASES={
    alias: {"ENGINE": engine, "NAME": name, "TIME_ZONE": None if STORED_ZONE == "none" else STORED_ZONE}
    for alias, engine, name in (("default", "rqlited.django", sys.argv[1]), ("file", "django.db.backends.sqlite3", "file.db"))})
django.setup()


def fetch(alias, sql, *parameters):
    with connections[alias].cursor() as cursor:
        return cursor.execute(sql, parameters or None).fetchall()


def outcome(function, *arguments):
    """The result, or the type of the database's error."""
    try:
        return function(*arguments)
    except DatabaseError as error:
        return type(error)


def stored(alias, table):
    """The definition of a table, and its rows as they are stored."""
    columns = fetch(alias, "SELECT * FROM pragma_table_xinfo(%s)", table)
    with connections[alias].cursor() as cursor:
        constraints = connections[alias].introspection.get_constraints(cursor, table)
    values = ", ".join(f'+"{column[1]}"' for column in columns)  # an expression has no converter
    return [*columns, *sorted(constraints.items()), *fetch(alias, f"SELECT {values} FROM {table} ORDER BY 1")]


def assert_same(ours, expected, label):
    if isinstance(ours, list) and isinstance(expected, list):
        differences = [pair for pair in zip(ours, expected, strict=False) if repr(pair[0]) != repr(pair[1])]
        assert len(ours) == len(expected) and not differences, (label, len(ours), len(expected), differences[:3])
    else:
        assert repr(ours) == repr(expected), (label, repr(ours)[:1000], repr(expected)[:1000])
