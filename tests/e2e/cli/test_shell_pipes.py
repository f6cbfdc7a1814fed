"""The shell's uploads read pipes as well as files."""
import gzip
import subprocess

import pytest
from conftest import PATIENCE
from test_shell import RQLITE, environment, server  # noqa: F401 (fixture)

# ruff: noqa: F811 (fixtures are imported)
pytestmark = pytest.mark.skipif(not RQLITE, reason="rqlite is not built")


def pipe(server, data, *arguments, **variables):
    return subprocess.run([RQLITE, "-p", str(server.http), *arguments], input=data, capture_output=True, timeout=PATIENCE,
                          env=environment() | variables, check=False)


def test_every_kind_of_backup_is_restored_from_a_pipe(server):
    server.write("CREATE TABLE t AS SELECT zeroblob(200000) v")
    database, dump = (server.get("/db/backup" + query).body for query in ("", "?fmt=sql"))
    with_temp = b"CREATE TEMP TABLE s AS SELECT zeroblob(200000) v; CREATE TABLE t AS SELECT * FROM s;"
    for command, data, variables in [(".restore", database, {}), (".restore", gzip.compress(database), {"TMPDIR": "/dev/null"}), (".restore", dump, {}),
                                     (".restore", dump.decode().encode("utf-16"), {}), (".restore", with_temp, {}), (".boot", database, {})]:
        server.write("DROP TABLE t")
        done = pipe(server, data, command + " /dev/stdin", **variables)
        assert done.returncode == 0, done.stderr
        assert server.one("SELECT length(v) FROM t") == 200000
    for cut in b"", database[:100000]:
        assert pipe(server, cut, ".restore /dev/stdin").returncode == 1
        assert server.one("SELECT length(v) FROM t") == 200000


def test_the_pipe_that_supplies_commands_is_not_restored(server):
    done = pipe(server, b".restore /dev/stdin\n" + b"CREATE TABLE IF NOT EXISTS t(v);\n" * 1000)
    assert done.returncode == 1 and b"pass the command as an argument" in done.stderr
    assert server.one("SELECT count(*) FROM sqlite_master") == 0
