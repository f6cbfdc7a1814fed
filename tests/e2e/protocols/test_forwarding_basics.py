"""Statement forwarding with programs that every Debian has. tests/clients/test_run_*.py covers it in depth."""
import shutil
import subprocess

import pytest
from build_parts import forwarder
from conftest import BIN, PATIENCE, SANITIZED, die_with_us

pytestmark = pytest.mark.skipif(SANITIZED, reason="a sanitizer must be the first library")

WRITER = """
import sqlite3
db = sqlite3.connect("app.db", timeout=120)
for value in iter(input, "end"):
    with db:
        db.execute("INSERT INTO t VALUES(?)", (value,))
    print(db.execute("SELECT count(*) FROM t").fetchone()[0], flush=True)
"""


def forwarded(nodes, *command):
    return [forwarder(), "--nodes", ",".join(f"127.0.0.1:{node.http}" for node in nodes), "--db", "app.db", "--", *command]


def test_the_sqlite3_shell_commits_and_rolls_back_in_the_cluster(node, tmp_path):
    node.start().execute("CREATE TABLE t(v)", "INSERT INTO t VALUES('over HTTP')")
    script = "BEGIN; INSERT INTO t VALUES('kept'); COMMIT; BEGIN; DELETE FROM t; ROLLBACK; SELECT v FROM t"
    output = subprocess.check_output(forwarded([node], "sqlite3", "app.db", script), cwd=tmp_path, text=True, timeout=PATIENCE)
    assert output == "over HTTP\nkept\n"
    assert node.query("SELECT v FROM t") == [["over HTTP"], ["kept"]]


def test_a_python_program_keeps_its_connection_when_the_leader_is_killed(cluster, brisk, tmp_path):
    cluster.start(3).leader().write("CREATE TABLE t(v)")
    with subprocess.Popen(forwarded(cluster.nodes, "/usr/bin/python3", "-c", WRITER), cwd=tmp_path, text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, preexec_fn=die_with_us) as program:
        print("before", file=program.stdin, flush=True)
        assert program.stdout.readline() == "1\n"
        cluster.leader().kill()
        assert program.communicate("after\nend\n", timeout=PATIENCE)[0] == "2\n"
    assert cluster.wait_same("SELECT v FROM t") == [["before"], ["after"]]


def test_a_launcher_without_its_library_names_the_modes_that_work(node, tmp_path):
    (tmp_path / "bin").mkdir()
    launcher = shutil.copy(f"{BIN}/rqlite-run", tmp_path / "bin")
    done = subprocess.run([launcher, "--nodes", f"127.0.0.1:{node.http}", "--db", "app.db", "--", "true"], cwd=tmp_path,
                          capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 125
    assert "preload.so.0: No such file or directory" in done.stderr and "--dir and --pages do not" in done.stderr
