"""What a connection of rqlite-run reports about SQLite's build is true, and its extensions work or fail clearly."""
import subprocess

import pytest
from run_fixtures import PROGRAMS, PYTHON, app, launcher  # noqa: F401 (fixtures)


def test_reported_limits_and_options_are_those_that_the_server_enforces(app):
    app.run(PYTHON, PROGRAMS / "limits.py")


def test_other_clients_keep_the_servers_defaults(app, node):
    db = app.connect()
    like, many = "INSERT INTO t VALUES(x'41' LIKE 'A')", "INSERT INTO t SELECT ?40000 WHERE 0"
    assert db("CREATE TABLE t(v, stored AS (x'41' LIKE 'A') STORED)", like) == []
    assert db.evaluate(f"db.execute({many!r}, [0] * 40000).rowcount") == 0
    node.execute(like)
    assert "variable number must be between ?1 and ?32766" in node.post("/db/execute", [many]).text
    assert node.restart().query("SELECT * FROM t") == [[0, 1], [1, 1]]


@pytest.fixture
def extensions(app):
    subprocess.check_call(["cc", PROGRAMS / "extensions.c", "-lsqlite3", "-o", app.directory / "extensions"])
    return app.directory / "extensions"


def test_automatic_extensions_and_static_parameters_equal_sqlites(app, extensions):
    assert app.run(extensions).stdout == app.plain(extensions)


def test_refusals_name_their_cause_and_the_remedy(app, extensions):
    lines = app.run(extensions, "refused").stdout.splitlines()
    causes = "no such collation sequence: cc; rqlite-run does not", "pragma", "cannot combine anywhere", "DEFERRED_FKS"
    for line, cause in zip(lines, causes, strict=True):
        assert cause in line
        assert line.endswith("rqlite-run --pages supports this")
