"""The backend rqlited.django: its settings, its results, and the guard that keeps the test runner from other clusters."""
import json
import os
import re
import subprocess

import pytest
from conftest import BIN, PATIENCE, ROOT, free_ports
from django_fixtures import PROGRAMS, django, url  # noqa: F401 (fixture)
from driver_fixtures import start_secure

TABLES = "SELECT name FROM sqlite_master WHERE name NOT LIKE 'sqlite%' AND type = 'table' ORDER BY name"


def manage(django, databases, *arguments, **options):
    return django.run("-m", "django", *arguments, "--settings=shop_settings", DATABASES=json.dumps(databases), **options)


def run_tests(django, name, test_name, *flags, **options):
    return manage(django, {"default": {"NAME": name, "TEST": {"NAME": test_name}}}, "test", "shop.checks", *flags, **options)


def unreachable():
    return f"rqlited://127.0.0.1:{free_ports(1)[0]}"


@pytest.fixture
def production(make_node):
    """A node whose data must survive the test."""
    node = make_node().start()
    node.execute("CREATE TABLE shop_order (id INTEGER PRIMARY KEY)", "INSERT INTO shop_order VALUES (7)")
    yield node
    assert (node.query(TABLES), node.query("SELECT * FROM shop_order"), node.one("PRAGMA application_id")) == ([["shop_order"]], [[7]], 0)


@pytest.mark.soak("latest-*", "lts-Europe/London", "lts-UTC")
@pytest.mark.parametrize("stored_zone", ["UTC", "none", pytest.param("Europe/London", marks=pytest.mark.soak)])
def test_dates_equal_those_on_a_file(django, node, stored_zone):
    django.run(PROGRAMS / "same_as_file.py", url(node.start()), "dates", STORED_ZONE=stored_zone)


@pytest.mark.parametrize("stored_zone", ["UTC", *(pytest.param(zone, marks=pytest.mark.soak) for zone in ("none", "Europe/London"))])
def test_durations_equal_those_on_a_file(django, node, stored_zone):
    django.run(PROGRAMS / "same_as_file.py", url(node.start()), "durations", STORED_ZONE=stored_zone)


NAMESAKES = """
#include "sqlite3ext.h"
SQLITE_EXTENSION_INIT1
static void other(sqlite3_context *context, int argc, sqlite3_value **argv) { sqlite3_result_blob(context, "1", 1, SQLITE_STATIC); }
int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api)
{
    const char *names[] = {"regexp", "sha1", "bitxor", "cot"};
    SQLITE_EXTENSION_INIT2(api);
    for (int i = 0; i < 4; i++)
        sqlite3_create_function(db, names[i], -1, SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS, 0, other, 0, 0);
    return SQLITE_OK;
}
"""


def test_an_extension_with_djangos_function_names_changes_no_result(django, node, tmp_path):
    library = tmp_path / "namesakes.so"
    subprocess.run(["cc", "-shared", "-fPIC", f"-I{ROOT}/build/sqlite", "-o", library, "-x", "c", "-"], input=NAMESAKES, text=True, check=True)
    django.run(PROGRAMS / "same_as_file.py", url(node.start("-extensions-path", str(library))), "extension")


@pytest.mark.parametrize("kinds", ["Positive|Char", pytest.param(".*", marks=pytest.mark.soak)])
def test_added_fields_need_no_copy_and_equal_those_on_a_file(django, node, kinds):
    django.run(PROGRAMS / "added_fields.py", url(node.start()), kinds)


@pytest.mark.parametrize("rows", [1100, pytest.param(100_000, marks=pytest.mark.soak)])
def test_operations_on_many_rows_equal_those_on_a_file(django, node, rows):
    django.run(PROGRAMS / "real_sizes.py", url(node.start()), str(rows), timeout=20 * PATIENCE)


@pytest.mark.soak("latest-*", "lts-wsgi-options2-DatabaseLocked", "lts-asgi-options1-served")
@pytest.mark.parametrize("interface, options, safe", [
    ("wsgi", {}, "served"), ("asgi", {}, "served"),
    pytest.param("wsgi", {"transaction_mode": "IMMEDIATE"}, "DatabaseLocked", marks=pytest.mark.soak)])
def test_only_a_request_that_may_write_waits_for_a_writer(django, node, interface, options, safe):
    responses = django.run(PROGRAMS / "atomic_requests.py", url(node.start()), interface, json.dumps(options)).splitlines()[-1]
    assert responses.split() == [safe, "DatabaseLocked"] * 3 + ["DatabaseLocked"]


def test_a_get_that_reads_and_then_writes_does_not_conflict(django, node):
    django.run(PROGRAMS / "counting_page.py", url(node.start()))


def test_iterator_outlasts_its_connection_to_the_node(django, node):
    """A node closes a stream that stalls. Here the node is killed instead, which needs no wait."""
    node.start().execute("CREATE TABLE shop_order (id INTEGER PRIMARY KEY)",
                         "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 4000) INSERT INTO shop_order SELECT i FROM n")
    program = f"""
import os
from django.db.models import Value
from shop.models import Order
rows = Order.objects.values_list("pk", Value("x" * 10000)).iterator(10)
next(rows)
os.kill({node.process.pid}, 9)
print("rest:", [pk for pk, _ in rows] == list(range(2, 4001)))
"""
    assert "rest: True" in manage(django, {"default": {"NAME": url(node)}}, "shell", "-c", program)
    node.kill()


def test_host_and_port_name_the_cluster(django, production):
    program = "from shop.models import Order; print('found', Order.objects.values_list('pk').get())"
    for entry in ({"NAME": "", "HOST": f"127.0.0.1:{free_ports(1)[0]}, localhost", "PORT": production.http},
                  {"HOST": f"127.0.0.1:{production.http}%2Clocalhost:{production.http}"}):
        assert "found (7,)" in manage(django, {"default": entry}, "shell", "-c", program)


@pytest.mark.soak
def test_tests_avoid_the_cluster_of_host_and_port(django, production, node):
    for test_node, status, message in (node.start(), 0, "\nOK\n"), (production, 1, "the same cluster"):
        databases = {"default": {"HOST": "127.0.0.1", "PORT": str(production.http), "TEST": {"NAME": url(test_node)}}}
        assert message in manage(django, databases, "test", "shop.checks", "--noinput", status=status)


def test_aggregates_equal_those_on_a_file(django, node):
    django.run(PROGRAMS / "same_as_file.py", url(node.start()), "aggregates")


def test_defaults_and_introspection_equal_those_on_a_file(django, node):
    django.run(PROGRAMS / "same_as_file.py", url(node.start()), "schema")


@pytest.mark.soak
def test_date_lookups_work_on_a_million_rows(django, node):
    print(django.run(PROGRAMS / "same_as_file.py", url(node.start()), "measure", "1000000", str(node.process.pid), timeout=5 * PATIENCE))


def test_tests_run_on_the_test_cluster_and_leave_it_empty(django, production, node):
    assert "\nOK\n" in run_tests(django, url(production), url(node.start()), "--keepdb")
    assert ["shop_order"] in node.query(TABLES)
    node.execute("CREATE VIRTUAL TABLE words USING fts5(w)", 'CREATE VIEW "a""b" AS SELECT 1')
    assert "were not run" in run_tests(django, url(production), url(node), input="no\n", status=1)
    assert ["words"] in node.query(TABLES)
    assert "\nOK\n" in run_tests(django, url(production), url(node), input="yes\n")
    assert node.query("SELECT name FROM sqlite_master") == [["sqlite_sequence"]]


def test_production_is_refused_at_another_address(django, production):
    for flag in "--noinput", "--keepdb":
        assert "the same cluster" in run_tests(django, url(production), f"rqlited://localhost:{production.http}", flag, status=1)


@pytest.mark.soak
def test_empty_production_is_refused_at_another_node(django, cluster):
    cluster.start(2)
    assert "the same cluster" in run_tests(django, url(cluster[1]), url(cluster[2]), "--noinput", status=1)
    assert not cluster[1].query(TABLES)


@pytest.mark.soak
def test_production_is_refused_if_name_does_not_reach_it(django, production, node):
    for name, flag in (unreachable(), "--noinput"), (url(node.start()), "--keepdb"):
        assert "no test run created" in run_tests(django, name, url(production), flag, status=1)


@pytest.mark.soak
def test_unreachable_name_allows_only_an_empty_cluster(django, node):
    assert "\nOK\n" in run_tests(django, unreachable(), url(node.start()), "--keepdb")
    assert "may be the cluster" in run_tests(django, unreachable(), url(node), "--noinput", status=1)
    assert ["shop_order"] in node.query(TABLES)


@pytest.mark.soak
def test_every_host_of_the_test_cluster_is_checked(django, production, node):
    assert "different clusters" in run_tests(django, url(production), url(node.start(), production), "--noinput", status=1)
    assert "is unreachable" in run_tests(django, url(production), f"{url(node)},127.0.0.1:{free_ports(1)[0]}", "--noinput", status=1)
    assert "is not set" in run_tests(django, url(production), None, "--noinput", status=1)


@pytest.mark.soak
def test_cluster_of_another_alias_is_refused(django, production, make_node):
    empty, spare = make_node().start(), make_node().start()
    for taken, reason in (empty, "the same cluster as DATABASES['default']"), (spare, "the tests of 'default' use it"):
        databases = {"default": {"NAME": url(empty), "TEST": {"NAME": url(spare)}}, "other": {"NAME": url(production), "TEST": {"NAME": url(taken)}}}
        assert reason in manage(django, databases, "test", "shop.checks", "--noinput", status=1)
    assert not empty.query(TABLES)


@pytest.mark.soak("*-django", "latest-unittest")
@pytest.mark.parametrize("runner", [("django", "test", "--noinput", "shop.mistakes.PlainTests", "shop.mistakes.MirrorTests"),
                                    ("unittest", "shop.checks")], ids=lambda runner: runner[0])
def test_tests_cannot_write_to_an_alias_that_was_not_redirected(django, production, node, runner):
    databases = {"default": {"NAME": url(production), "TEST": {"NAME": url(node.start())}},
                 "replica": {"NAME": url(production), "TEST": {"MIRROR": "default"}}}
    program = f"import django, runpy; django.setup(); runpy.run_module({runner[0]!r}, run_name='__main__')"
    output = django.run("-c", program, *runner[1:], DJANGO_SETTINGS_MODULE="shop_settings", DATABASES=json.dumps(databases), status=1)
    assert "a test tried to write to the cluster of NAME" in output and "FAILED (errors=2)" in output


@pytest.mark.soak
def test_mirror_that_connected_early_reads_the_test_cluster(django, production, node):
    databases = {"default": {"NAME": url(production), "TEST": {"NAME": url(node.start())}},
                 "replica": {"NAME": url(production), "TEST": {"MIRROR": "default"}}}
    program = ("from django.test.utils import setup_databases; from shop.models import Order; orders = Order.objects.using('replica'); "
               "print([orders.count(), setup_databases(0, False) and orders.count()])")
    assert "[1, 0]" in manage(django, databases, "shell", "-c", program)


def test_writes_work_again_after_the_test_environment(django, node):
    program = """
from django.db import connection
from django.test import utils
utils.setup_test_environment()
connection.cursor().execute("SELECT 1")
utils.teardown_test_environment()
connection.cursor().execute("CREATE TABLE t(v)")
"""
    manage(django, {"default": {"NAME": url(node.start())}}, "shell", "-c", program)
    assert node.query(TABLES) == [["t"]]


@pytest.mark.soak
def test_copy_of_a_test_database_is_refused(django, production, make_node):
    kept, copy = make_node().start(), make_node().start()
    run_tests(django, url(production), url(kept), "--keepdb")
    assert copy.post("/db/load", kept.get("/db/backup").body, headers={"Content-Type": "application/octet-stream"}).status == 200
    assert "no test run created" in run_tests(django, url(production), url(copy), "--noinput", status=1)


@pytest.mark.soak
@pytest.mark.exhaustive("lts-entry1-leave NAME empty")
@pytest.mark.parametrize("entry, message", [
    ({"NAME": "db.sqlite3"}, "must be URLs"),
    ({"NAME": "shop", "HOST": "127.0.0.1"}, "leave NAME empty"),
    ({"OPTIONS": {"database": "rqlited://127.0.0.1:1"}}, "unknown option 'database'"),
    ({"OPTIONS": {"autocommit": False}}, "Use the setting AUTOCOMMIT"),
])
def test_invalid_settings_are_reported(django, entry, message):
    output = manage(django, {"default": {"NAME": unreachable(), **entry}}, "migrate", status=1)
    assert re.search(f"ImproperlyConfigured: .*{message}", output)


@pytest.mark.soak
def test_options_and_credentials_reach_the_connection_and_the_shell(django, node, directory):
    databases = {"default": {"NAME": "rqlited://" + start_secure(node, directory), "USER": "all", "PASSWORD": "p@ss",
                             "OPTIONS": {"init_command": "PRAGMA recursive_triggers = 1; CREATE TABLE t AS SELECT 'stored' AS v;"}}}
    program = ("from django.db import connection; cursor = connection.cursor(); "
               "print([cursor.execute('PRAGMA ' + name).fetchone()[0] for name in ('foreign_keys', 'recursive_triggers')])")
    assert "[1, 1]" in manage(django, databases, "shell", "-c", program)
    assert "stored" in manage(django, databases, "dbshell", input="SELECT v FROM t;\n", PATH=f"{BIN}:{os.environ['PATH']}")


@pytest.mark.soak
@pytest.mark.exhaustive("lts-rqlited://all:p%40ss@{}")
@pytest.mark.parametrize("form", ["rqlited://all:p%40ss@{}", "rqlited://{}&user=all&password=p%40ss"])
def test_password_of_a_url_appears_in_no_error(django, node, directory, form):
    name = form.format(start_secure(node, directory))
    databases = {"default": {"NAME": name, "TEST": {"NAME": name + "&level=strong"}}, "unused": {"NAME": "rqlited://all:1?p%40ss@127.0.0.1:1"}}
    shell = django.run("-m", "django", "dbshell", "--settings=shop_settings", "--", "SELECT * FROM nope", status=1,
                       DATABASES=json.dumps(databases), PATH=f"{BIN}:{os.environ['PATH']}")
    assert "no such table: nope" in shell and not re.search("p(@|%40)ss", shell)
    program = """
import sys
from django.db import connection
from django.views.debug import ExceptionReporter
connection.settings_dict["OPTIONS"]["init_command"] = "SELECT * FROM nope"
try:
    connection.connect()
except connection.Database.OperationalError:
    print(ExceptionReporter(None, *sys.exc_info()).get_traceback_html())
"""
    report = manage(django, databases, "shell", "-c", program)
    assert "no such table: nope" in report and "level=strong" in report and "conn_params" in report
    assert not re.findall(".{0,80}p(?:@|%40)ss", report)


def test_test_cluster_and_its_mirror_get_the_password_of_their_url(django, production, node, directory):
    databases = {"default": {"NAME": url(production), "TEST": {"NAME": "rqlited://all:p%40ss@" + start_secure(node, directory)}},
                 "replica": {"NAME": url(production), "TEST": {"MIRROR": "default"}}}
    program = ("from django.db import connections; from django.test.utils import setup_databases; setup_databases(0, False); "
               "print('orders:', connections['replica'].cursor().execute('SELECT count(*) FROM shop_order').fetchone())")
    assert "orders: (0,)" in manage(django, databases, "shell", "-c", program)


def test_aborted_transaction_raises_djangos_error_with_debug(django, node):
    program = """
from django.db import OperationalError, connection, transaction
connection.force_debug_cursor = True
try:
    with transaction.atomic():
        connection.cursor().execute("CREATE TABLE t(v)")
        connection.connection._remote._lost = True
        connection.cursor().execute("INSERT INTO t VALUES (%s)", ["it's"])
except OperationalError as error:
    print(type(error.__cause__).__name__, connection.queries[-2]["sql"])
"""
    output = manage(django, {"default": {"NAME": url(node.start())}}, "shell", "-c", program)
    assert "TransactionConflict INSERT INTO t VALUES ('it''s')" in output and not node.query(TABLES)


@pytest.mark.soak
def test_parallel_tests_are_refused(django, production, node):
    databases = {"default": {"NAME": url(production), "TEST": {"NAME": url(node.start())}}}
    program = "from django.test.utils import setup_databases; setup_databases(0, False, parallel=2)"
    assert "cannot run in parallel" in manage(django, databases, "shell", "-c", program, status=1)
    assert "pytest without -n" in run_tests(django, url(production), url(node) + "_gw0", "--noinput", status=1)
