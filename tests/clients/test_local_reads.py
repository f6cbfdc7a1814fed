"""The option local_reads of the Go and Python drivers. Each node's metrics show which requests it received."""
import asyncio
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from pathlib import Path
from unittest import mock

import pytest
import rqlited.sqlalchemy
import sqlalchemy
from conftest import PATIENCE, wait_until
from connection_adapters import literals
from driver_fixtures import hosts, start_secure
from sql_lines import Program

READ, WRITE = "SELECT count(*) FROM t", "INSERT INTO t VALUES (1)"


@pytest.fixture(scope="module")
def go_program(tmp_path_factory):
    program = tmp_path_factory.mktemp("go") / "lines"
    subprocess.check_call(["go", "build", "-buildvcs=false", "-o", program, "./lines"], cwd=Path(__file__).with_name("go"))
    return program


@pytest.fixture(params=["go", "python", "asyncio", "sqlalchemy"])
def connect(request, cluster):
    """connect(nodes, options) returns a function that runs a statement and returns its rows."""
    def go(address, options):
        program = stack.enter_context(closing(Program(request.getfixturevalue("go_program"), f"{address}?{options}")))

        def run(sql):
            outcome = program.run(sql)
            assert not outcome.error
            return outcome.rows
        return run

    def python(address, options):
        db = stack.enter_context(closing(rqlited.connect(f"{address}?{options}", autocommit=True)))
        return lambda sql: literals(db.execute(sql))

    def aio(address, options):
        wait = stack.enter_context(closing(asyncio.new_event_loop())).run_until_complete
        db = wait(rqlited.aio.connect(f"{address}?{options}", autocommit=True))
        stack.callback(lambda: wait(db.close()))
        return lambda sql: literals(wait(wait(db.execute(sql)).fetchall()))

    def alchemy(address, options):
        engine = sqlalchemy.create_engine(f"rqlited://?host={address}&{options}", isolation_level="AUTOCOMMIT")
        stack.callback(engine.dispose)
        db = stack.enter_context(engine.connect())
        return lambda sql: literals(result) if (result := db.exec_driver_sql(sql)).returns_rows else []

    def connect(nodes, options="local_reads=true"):
        run = {"go": go, "python": python, "asyncio": aio, "sqlalchemy": alchemy}[request.param](hosts(*nodes), options)
        run("CREATE TABLE IF NOT EXISTS t(v)")
        wait_until(lambda: receivers(nodes, run, "DELETE FROM t") == [cluster.leader()], "writes at the leader")
        return run

    with ExitStack() as stack:
        yield connect


def calls(node):
    return sum(map(int, re.findall(r'^rqlite_http_requests_total\{endpoint="/rqlite\.v1\..* (\d+)$', node.get("/metrics").text, re.MULTILINE)))


def receivers(nodes, run, *statements):
    before = [calls(node) for node in nodes]
    for sql in statements:
        run(sql)
    return [node for node, count in zip(nodes, before, strict=True) if calls(node) > count]


def replica_and_leader(cluster, *flags):
    leader = cluster.start(1).leader()
    return cluster.add("-raft-non-voter", *flags), leader


@pytest.mark.soak("asyncio", "python", "go")
def test_only_reads_that_need_no_leader_go_to_the_first_node(cluster, connect):
    first, leader = nodes = replica_and_leader(cluster)
    run = connect(nodes)
    for expected, *statements in (
        (first, READ, "/* a */ VALUES (1)", "WITH a AS (SELECT 1) SELECT * FROM a"),
        (first, "SELECT group_concat(v, ';') FROM t", READ + "; -- a; b", "WITH a AS (SELECT 'update') SELECT * FROM a"),
        (leader, WRITE, WRITE + " RETURNING v", "WITH a AS (SELECT 1) INSERT INTO t SELECT * FROM a"),
        (leader, "BEGIN", READ, WRITE, READ, "COMMIT"),
        (first, READ),
        (leader, "CREATE TEMP TABLE s(v)", "SELECT * FROM s", READ, "DROP TABLE s"),
        (first, READ),
    ):
        assert receivers(nodes, run, *statements) == [expected], statements
    assert run("SELECT count(*), last_insert_rowid() FROM t") == ["4,4"]
    for options, expected in ("level=weak", leader), ("local_reads=true&level=linearizable", leader), ("local_reads=true&level=none", first):
        assert receivers(nodes, connect(nodes, options), "SELECT 1") == [expected], options


@pytest.mark.soak("sqlalchemy", "asyncio", "go")
def test_first_node_with_a_read_lease_serves_fresh_reads_itself(cluster, connect):
    first, _ = nodes = replica_and_leader(cluster, "-read-lease=5s")
    run = connect(nodes)

    def executed():
        return first.get("/debug/vars").json["db"]["queries"]

    def reads_its_write_locally():
        written, before = run(WRITE + " RETURNING rowid"), executed()
        assert run("SELECT max(rowid) FROM t") == written
        return executed() > before

    for _ in range(10):
        wait_until(reads_its_write_locally, "a read that the first node executes")


@pytest.mark.soak("asyncio", "go")
@pytest.mark.parametrize("connect", ["go", "python", "asyncio"], indirect=True)
def test_reads_leave_a_failed_first_node_and_return_to_it(cluster, connect):
    first, leader = nodes = replica_and_leader(cluster)
    run = connect(nodes)
    for fail, recover in (
        (first.kill, first.start),
        (first.freeze, first.wake),
    ):
        fail()
        before = calls(leader)
        try:
            assert [run(READ) for _ in range(200)] == [["0"]] * 200
        finally:
            recover()
        assert calls(leader) >= before + 199
        wait_until(lambda: receivers(nodes, run, READ) == [first], "reads at the first node")


@pytest.mark.parametrize(("connect", "freshness"), [("go", "1ms"), ("python", "0.001")], indirect=["connect"])
def test_first_node_that_refuses_reads_is_not_tried_for_each(cluster, connect, freshness):
    first, _ = nodes = replica_and_leader(cluster)
    run = connect(nodes, f"local_reads=true&level=none&freshness={freshness}")
    first.wait_rows(READ, [[0]])
    before = calls(first)
    assert [run(READ) for _ in range(500)] == [["0"]] * 500
    assert calls(first) < before + 250


def test_interrupt_reaches_a_read_at_the_first_node(cluster):
    first, _ = nodes = replica_and_leader(cluster)
    endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n"
    with ThreadPoolExecutor(1) as pool, closing(rqlited.connect(hosts(*nodes), local_reads=True, level="none")) as db:
        db.execute("CREATE TABLE t(v)")
        reading = pool.submit(lambda: db.execute(endless).fetchall())
        wait_until(lambda: [item["node"] for item in first.get("/db/activity").json["activity"]] == [first.id], "the read")
        db.interrupt()
        with pytest.raises(rqlited.OperationalError, match="cancelled"):
            reading.result(PATIENCE)


def test_a_connection_loads_its_certificates_once(node, directory):
    url = start_secure(node, directory)
    with (mock.patch("rqlited._tls.context", wraps=rqlited._tls.context) as loads,
          closing(rqlited.connect("all:p%40ss@" + url, local_reads=True)) as db):
        assert db.execute("SELECT 1").fetchall() == [(1,)]
    assert loads.call_count == 1
