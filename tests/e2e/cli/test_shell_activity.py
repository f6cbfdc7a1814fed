"""The shell's .activity, .cancel and .top, and Ctrl-C."""
import json
import signal
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest
from conftest import PATIENCE, RQLITE, wait_until
from fake_connections import reported, with_connections
from test_shell import commands, environment, fake, terminal  # noqa: F401

ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n"


@pytest.fixture
def server(node):
    node.start()
    node.execute("CREATE TABLE t(a)")
    return SimpleNamespace(address=("-p", node.http))


def wait_for_endless(node):
    wait_until(lambda: any(ENDLESS in item["sql"] and item["state"] == "running" for item in node.get("/db/activity").json["activity"]),
               "the statement")


def test_top_sorts_limits_and_resets(node, server):
    node.execute("INSERT INTO t VALUES (1), (2)", "INSERT INTO t VALUES (3)")
    [row] = json.loads(commands(server, ".mode json", ".top rows 1"))
    assert (row["sql"], row["calls"], row["rows"]) == ("INSERT INTO t VALUES (?)", 2, 3)
    assert "sort must be" in commands(server, ".top speed")
    assert "usage" in commands(server, ".top 1 2")
    assert "CREATE TABLE" in commands(server, ".top")
    assert "CREATE TABLE" not in commands(server, ".top reset", ".top")


def test_top_adds_up_all_nodes(cluster):
    for node in cluster.start(2).nodes:
        node.query("SELECT 1", params="?level=none")
    follower = SimpleNamespace(address=("-p", cluster.follower().http))
    assert [row["calls"] for row in json.loads(commands(follower, ".mode json", ".top")) if row["sql"] == "SELECT ?"] == [2]
    assert "SELECT ?" not in commands(follower, ".top reset", ".top")


def test_top_leaves_out_the_shells_own_sql(server, tmp_path):
    (tmp_path / "rows.csv").write_text("a\n1\n")
    lines = [".top reset", ".backup copy.db", ".import --skip 1 rows.csv t", ".tables", ".schema", ".parameter set :a 1"]
    assert "ERR" not in commands(server, *lines, cwd=tmp_path)
    counted = [row["sql"] for row in json.loads(commands(server, ".mode json", ".top"))]
    assert counted and not [sql for sql in counted if "SELECT" in sql]


def test_listed_statement_can_be_cancelled(node, server):
    with ThreadPoolExecutor() as pool:
        read = pool.submit(node.post, "/db/query", [ENDLESS])
        wait_for_endless(node)
        [row] = json.loads(commands(server, ".mode json", ".activity"))
        assert (row["kind"], row["state"], row["sql"]) == ("read", "running", ENDLESS)
        assert commands(server, ".cancel " + row["id"]) == "cancel requested\n"
        assert "statement cancelled" in read.result().text
    assert "is not running" in commands(server, ".cancel " + row["id"])
    assert "usage" in commands(server, ".cancel")


def test_ctrl_c_cancels_a_read_and_keeps_the_transaction(node, server, terminal):
    t = terminal(server)
    t.command("BEGIN;\r")
    for sql in ("INSERT INTO t VALUES (1)", ENDLESS):
        t.expect(r"\D> ")
        t.send(sql + ";\r")
    wait_for_endless(node)
    t.send("\x03")
    t.expect(r"Error: statement cancelled[\s\S]*> ")
    t.send("COMMIT;\r")
    t.command("exit\r")
    assert (t.end(), node.one("SELECT count(*) FROM t")) == (0, 1)


@pytest.mark.parametrize("script", ["%s;", "BEGIN; INSERT INTO t VALUES (1); %s; COMMIT;"])
def test_ctrl_c_cancels_a_write_and_ends_the_script(node, server, script):
    command = [RQLITE, "-p", str(node.http), "-t", "10m", script % ("INSERT INTO t " + ENDLESS), "INSERT INTO t VALUES (2)"]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True, env=environment()) as process:
        wait_for_endless(node)
        process.send_signal(signal.SIGINT)
        errors = process.communicate(timeout=PATIENCE)[1]
    assert process.returncode == 130 and "statement cancelled" in errors and "may have" not in errors, errors
    node.execute("INSERT INTO t VALUES (3)")
    assert node.one("SELECT sum(a) FROM t") == 3


@pytest.mark.parametrize("case", ["too late", "second Ctrl-C", "refused"])
def test_ctrl_c_reports_a_write_that_was_not_cancelled(fake, terminal, case):
    release = threading.Event()

    def respond(request):
        if request.method == "DELETE":
            return 503 if case == "refused" else 202, ""
        if b"UPDATE" in request.body:
            release.wait(PATIENCE)
        return (200, '{"results":[{"rows_affected":7}],"connection":{"state":"AA","autocommit":true}}',
                {"X-Rqlite-Features": "exact"})

    node = fake({})
    node.answers = SimpleNamespace(get=lambda *_: respond)
    t = terminal(node)
    t.command("UPDATE t SET a = 1;\r")
    wait_until(lambda: b"UPDATE" in node.last().body, "the write")
    tag = node.last().path.split("tag=")[1]
    t.send("\x03")
    wait_until(lambda: any(r.path == "/db/activity?tag=" + tag for r in node.requests), "the cancel")
    if case == "second Ctrl-C":
        t.send("\x03")
    if case == "too late":
        release.set()
    t.expect("has completed\r\n7 rows affected" if case == "too late" else "it may still have been executed")
    release.set()
    t.command("exit\r")
    assert t.end() == 0


def test_older_server_gets_a_clear_error(fake):
    for command in (".top", ".activity"):
        assert "does not support" in commands(fake({}), command)


def test_failure_class_decides_whether_a_commit_is_in_doubt(node, server, fake):
    for statements, failure in [(["BEGIN"], "ROLLED_BACK"), (["INSERT INTO t VALUES (1)", "BEGIN"], "EXECUTED"), (["SELECT 1"], None)]:
        assert node.post("/db/execute", statements).headers.get("Rqlite-Error") == failure
    for failure, text in [("OUTCOME_UNKNOWN", "new words"), ("ROLLED_BACK", "will be applied")]:
        other = with_connections(fake, lambda _, failure=failure, text=text: reported(failure=failure, error=text))
        output = commands(other, "BEGIN;", "DELETE FROM t;", "COMMIT;")
        assert text in output and ("nothing of the transaction was done" in output) == (failure == "ROLLED_BACK")


def test_schema_probes_stay_out_of_the_statistics(node, server):
    subprocess.run([RQLITE, "-p", str(node.http), "INSERT INTO t VALUES (1)", "BEGIN", "DELETE FROM t", "COMMIT"], check=True, timeout=PATIENCE)
    assert "sqlite_schema" not in node.get("/db/statements").text
