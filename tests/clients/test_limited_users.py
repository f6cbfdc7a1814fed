"""Python, Django and Drizzle as users who are limited to their own tables, with the patterns of the guide."""
import base64
import json
import re
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest
import rqlited
from conftest import ROOT
from django_fixtures import django, url  # noqa: F401 (fixture)
from libsql_fixtures import js, run  # noqa: F401 (fixture)
from limited_users import start

DJANGO = """
import django
from django.conf import settings
from django.core.management import call_command
from django.db import DatabaseError, connection, transaction
settings.configure(DATABASES={"default": {"ENGINE": "rqlited.django", "NAME": "%s", "USER": "app", "PASSWORD": "pw"}},
                   INSTALLED_APPS=["django.contrib." + app for app in ("auth", "contenttypes", "sessions")])
django.setup()
call_command("migrate")
from django.contrib.auth.models import Group, User
with transaction.atomic():
    User.objects.create(username="ann").groups.add(Group.objects.create(name="staff"))
assert User.objects.filter(groups__name__regex="^s").count() == 1
User.objects.all().delete()
call_command("flush", interactive=False)
call_command("migrate", "auth", "zero")
try:
    connection.cursor().execute("SELECT * FROM secret")
except DatabaseError as error:
    print(error)
"""


def follower_for(cluster, directory, *patterns):
    users = {"app": [f"{kind}:{pattern}" for kind in ("query", "execute", "schema") for pattern in patterns]}
    start(cluster, directory, users).execute("CREATE TABLE secret(id INTEGER PRIMARY KEY AUTOINCREMENT)", "INSERT INTO secret VALUES(7)")
    return start(cluster, directory, users)


def test_only_a_missing_permission_is_access_denied(cluster, tmp_path):
    node = start(cluster, tmp_path, {"app": ["query:own"]})
    node.execute("CREATE TABLE secret(v)")
    with closing(rqlited.connect(f"rqlited://app:pw@127.0.0.1:{node.http}")) as db, pytest.raises(rqlited.AccessDenied) as denied:
        db.execute("SELECT * FROM secret")
    with closing(rqlited.connect(f"rqlited://root:pw@127.0.0.1:{node.http}")) as db, pytest.raises(sqlite3.OperationalError) as refused:
        db.execute("ATTACH 'file' AS other")
    assert denied.value.sqlite_errorname == refused.value.sqlite_errorname == "SQLITE_AUTH"
    assert not isinstance(refused.value, rqlited.AccessDenied)


@pytest.mark.soak
def test_django_migrates_and_runs(django, cluster, tmp_path):  # noqa: F811
    node = follower_for(cluster, tmp_path, "auth_*", "django_*", "new__auth_*", "new__django_*")
    assert "needs the permission query:secret" in django.run("-c", DJANGO % url(node))
    assert node.one("SELECT * FROM secret") == 7


@pytest.mark.soak
def test_drizzle_migrates_and_runs(js, cluster, tmp_path, monkeypatch):  # noqa: F811
    node = follower_for(cluster, tmp_path, "accounts", "deposits", "__drizzle_migrations", "__new_accounts", "__new_deposits")
    monkeypatch.setenv("DATABASE_URL", f"http://127.0.0.1:{node.http}")
    monkeypatch.setenv("DATABASE_NODES", f"127.0.0.1:{node.http}")
    token = "authToken: " + json.dumps(base64.b64encode(b"app:pw").decode())
    guide = Path(ROOT, "clients/examples/drizzle.md").read_text(encoding="utf-8")
    for name, source in re.findall(r"```js\n// (\S+)\n(.*?)```", guide, re.DOTALL):
        source = source.replace("{ url:", "{ " + token + ", url:").replace("dialect:", 'tablesFilter: ["accounts", "deposits"], dialect:')
        Path(name).write_text(source, encoding="utf-8")
    run("drizzle-kit", "generate")
    assert "balance: 60" in run("node", "app.js")
    original = Path("schema.js").read_text(encoding="utf-8")
    for default, commands in ("migrated", ["generate", "migrate"]), ("pushed", ["push"]):
        Path("schema.js").write_text(original.replace("text().notNull()", f"text().notNull().default('{default}')"), encoding="utf-8")
        for command in commands:
            run("drizzle-kit", command)
        assert default in node.one("SELECT sql FROM sqlite_schema WHERE name = 'accounts'")
    assert node.query("SELECT sum(amount), id FROM deposits, secret") == [[60, 7]]
