"""The values and abbreviations that rqlite-run accepts."""
import os

import pytest
from build_parts import forwarder
from pages_hosts import SQLITE3, empty_site, site  # noqa: F401 (fixtures)


@pytest.fixture
def launch(empty_site):
    """Runs the launcher with exactly these arguments, and returns its messages."""
    def run(*words, status=125, **env):
        return empty_site.operator.outside("env", *(f"RQLITE_RUN_{key}={value}" for key, value in env.items()), empty_site.launcher, *words,
                                           status=status).stderr
    return run


def test_spaces_around_nodes_are_ignored(site, node, launch):
    launch("--pages", "--status", "--timeout", "0", status=0, NODES=f"127.0.0.1:0, 127.0.0.1:{node.http}\r")


@pytest.mark.parametrize("entry", ["127.0.0.1:40x1", "127.0.0.1:65536", "127.0.0. 1:0", '"127.0.0.1:0"', "\u00a0127.0.0.1:0", "user@127.0.0.1:0", " "])
def test_an_invalid_node_is_an_error(launch, entry):
    assert "is not HOST:PORT" in launch("--pages", "--status", "--timeout", "0", "--nodes", f"127.0.0.1:0,{entry}")


def test_a_switch_can_be_turned_off(site, node, launch):
    status = "--status", "--timeout", "0", "--nodes", f"127.0.0.1:{node.http}"
    for off in "0", "false", "Off", "no\r":
        assert "need --pages" in launch(*status, PAGES=off)
        launch(*status, status=0, PAGES="TRUE", TLS=off)
    for on in "require", "verify-full":
        launch(*status, status=0, PAGES=on)
    assert "RQLITE_RUN_PAGES must be true or false" in launch(*status, PAGES="flase")


def test_quotes_and_a_comment_around_a_switch_are_ignored(site, node, launch):
    status = "--status", "--timeout", "0", "--nodes", f"127.0.0.1:{node.http}"
    for on in '"true"', "'1'", "1 # on", ' "yes"\t# "on"\r':
        launch(*status, status=0, PAGES=on, TLS="'off' # for now")
    for unknown in "\"true'", '"', '"flase"', "1 on", "# on":
        assert f'must be true or false, not "{unknown}"' in launch(*status, PAGES=unknown)


def test_a_variable_that_turns_pages_off_is_named(site, node):
    done = site.create().outside("env", "RQLITE_RUN_PAGES=false", forwarder(), "--nodes", f"127.0.0.1:{node.http}", "--db", "app.db", "true",
                                 user={}, status=125)
    assert "RQLITE_RUN_PAGES=false" in done.stderr.splitlines()[0] and "is a local database" in done.stderr


def test_a_duration_without_a_unit_is_explained(launch):
    for name in "LEASE", "TIMEOUT", "HEALTH_TIMEOUT":
        assert "the unit is missing" in launch("--pages", "true", **{name: "5"})
    assert "unit" not in launch("--pages", "true", LEASE="5ms")


def test_an_abbreviation_must_be_a_unique_prefix(launch):
    assert "--local-limit must be" in launch("--lo", "x", "true")
    assert "--local-limit must be" in launch("--lo=x", "true")
    assert "--lease must be" in launch("--pa", "--le", "x", "true")
    assert "ambiguous" in launch("--l", "x", "true")
    assert "ambiguous" in launch("--c", "x", "true")


@pytest.mark.exhaustive
def test_a_value_that_is_no_file_name_is_refused(site, node, launch):
    site.operator.outside("sh", "-c", "mkdir tenants; touch tenants/a.db")
    run = "--pages", "--app=app", "--lease=1s", "--nodes", f"127.0.0.1:{node.http}", "true"
    for value, text in {"app.db\r": r"app.db\x0d has a control character", "tenants/*.db": "pattern", "tenants/[ab].db": "pattern",
                        "{a,b}.db": "pattern", "file:app.db": "URI", "sqlite:///app.db": "URI", "a.db,b.db": "list", "a.db b.db": "list",
                        '"app.db"': "quotes", "app.db ": "space", "~/app.db": "shell", "$HOME/app.db": "shell"}.items():
        assert text in launch(*run, DB=value) and text in launch("--db", "good.db", "--db", value, *run)
    assert "control character" in launch(*run[3:], DB="app.db\r")
    assert os.listdir(site.operator.directory) == ["tenants"]


def test_a_new_database_may_have_an_unusual_path(site, node, launch):
    site.operator.outside("sh", "-c", "mkdir '$data'; echo text >server; sqlite3 main 'CREATE TABLE t(v)'")
    run = "--pages", "--app=app", "--nodes", f"127.0.0.1:{node.http}", "/no/such/program"
    for value in "$data/app.db", "server data.db":
        launch("--db", value, *run, status=127)
    assert "is a list" in launch("--db", "main,other", *run)
    assert "control character" not in launch("--db", "a\tb.db", *run[2:], "a\tb.db", status=None)


@pytest.mark.parametrize("name", ["a.db,b.db", "what?\n.db", "file:x.db"])
def test_a_database_that_has_such_a_name_is_replicated(site, name):
    site.files = [name]
    first, second = site.host(), site.host()
    first.outside(SQLITE3, first / name, "CREATE TABLE t AS SELECT 5 v")
    first.run(flags=["--import"])
    assert second.run("sh", "-c", 'for each in *.db; do sqlite3 "./$each" "SELECT v FROM t"; done').stdout == "5\n"


def test_an_application_is_never_chosen_by_the_name_of_its_file(site, node, launch):
    site.create("CREATE TABLE t AS SELECT 'shop' v")
    site.operator.outside(SQLITE3, "app.db", "CREATE TABLE t AS SELECT 'blog' v")
    flags = "--pages", "--nodes", f"127.0.0.1:{node.http}", "--db", "app.db"
    for action in ["true"], ["--import"], ["--reset"], ["--export", "copy.db"], ["--move-to", "host"]:
        assert "needs --app" in launch(*flags, *action)
    assert os.listdir(site.operator.directory) == ["app.db"] and site.stored() == ["shop"]
    assert site.operator.outside(site.launcher, *flags, "--status").stdout.startswith("app.db: ")
