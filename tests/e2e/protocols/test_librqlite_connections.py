"""The C client's connections and Database.Run. tests/clients/test_same_as_sqlite.py covers their SQL."""
import json
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from itertools import product
from types import SimpleNamespace

import peer
import pytest
from activity import CANCELLED, ENDLESS, ENDLESS_WRITE, SQLITE_INTERRUPT, background, cancel, wait_listed
from conftest import wait_until
from peer import Peer, field, hello, statements
from protobuf_wire import select
from proxy import Network
from sql_lines import Program, build_c_client

TABLE = "CREATE TABLE t(k INTEGER PRIMARY KEY, v UNIQUE)"
NUMBERS = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) "
CONCURRENT, TRANSACTION_TEMP = 1, 2
OPTIONS, STATUS, RESULT = 27, 4, 15  # field numbers


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    return build_c_client(tmp_path_factory.mktemp("c"))


@pytest.fixture
def connect(program):
    started = []

    def start(*nodes, flags=0, user=None):
        started.append(Program(program, ",".join(f"127.0.0.1:{node.raft}" for node in nodes), str(flags), *filter(None, [user])))
        return started[-1]

    yield start
    for connection in started:
        if connection.process.returncode is None:
            connection.close()


def call(node, message):
    with Peer(node, hello()) as client:
        client.greeted()
        return client.ask(peer.SERVICE_DATABASE, peer.RUN, message)


def test_accessors_report_the_connections_own_state(node, connect):
    node.start().write(TABLE)
    db = connect(node)
    assert db.run("INSERT INTO t(v) VALUES (1), (2) RETURNING k").rows == ["1", "2"]
    assert db.run(".exec INSERT INTO t VALUES (?, 3)") == ([], "", 0, True)
    node.write("INSERT INTO t VALUES (50, 50)")
    assert db.run(".counters").rows == ["7,1,3"]
    assert db.run(".exec BEGIN; INSERT INTO t VALUES (? + 1, 3)") == ([], "UNIQUE constraint failed: t.v", 2067, False)


@pytest.mark.parametrize("flags", [0, CONCURRENT])
def test_a_writer_holds_the_lease_unless_concurrent_and_closing_rolls_back(node, connect, flags):
    node.start("-tx-lease-idle-timeout", "1m", "-tx-lease-timeout", "1m").write(TABLE)
    db = connect(node, flags=flags)
    assert not db.run("BEGIN; INSERT INTO t VALUES (1, 1)").error
    assert ("database is locked" in connect(node).run("PRAGMA busy_timeout = 0; BEGIN IMMEDIATE; ROLLBACK").error) == (flags == 0)
    db.close()
    wait_until(lambda: node.get("/status").json["store"]["transactions"]["open"] == 0, "the rollback")
    assert node.one("SELECT count(*) FROM t") == 0


def test_a_flag_ends_temp_objects_with_their_transaction(node, connect):
    node.start()
    for flags, error in (0, ""), (TRANSACTION_TEMP, "no such table: x"):
        db = connect(node, flags=flags)
        assert [db.run(sql).error for sql in ("BEGIN", "CREATE TEMP TABLE x(a)", "COMMIT", "SELECT * FROM x")] == ["", "", "", error]


def test_a_clients_own_calls_see_its_last_rowid(node, connect):
    node.start().write(TABLE, "CREATE TABLE other(k INTEGER PRIMARY KEY)")
    db = connect(node)
    for i, how in enumerate([".write", ".write", ".twice", ".write"]):
        node.write(f"INSERT INTO other VALUES ({100 + i})")
        assert not db.run(how + " INSERT INTO t(v) VALUES (last_insert_rowid())").error
    assert node.query("SELECT k, v FROM t ORDER BY k") == [[i + 1, i] for i in range(5)]


def test_pipelined_writes_never_see_another_clients_counters(node, connect):
    node.start().write(TABLE, "CREATE TABLE k(v)", "CREATE VIEW w AS SELECT last_insert_rowid() AS v")
    db, update = connect(node), "UPDATE t SET v = -k"
    assert not db.run(".write INSERT INTO t VALUES (9, 9)").error
    node.write("INSERT INTO t VALUES (502, 502)")
    done = db.run(f".pipeline {update}|{update}|CREATE TABLE u(v)|INSERT INTO k VALUES (last_insert_rowid ())|INSERT INTO k VALUES ('next')"
                  "|INSERT INTO k VALUES (total_changes())")
    assert (done.rows, done.error) == (["9,2", "9,2", "9,2", "1,1", "2,1", "3,1"], "")
    assert not db.run(f".pipeline {update}|INSERT INTO k SELECT v FROM w").error
    assert not db.run(".write INSERT INTO k SELECT v FROM w").error
    assert node.query("SELECT v FROM k") == [[9], ["next"], [7], [3], [4]]


@pytest.mark.parametrize("creator", ["other", "write", "script"])
def test_pipelined_writes_give_the_schema_their_clients_counters(node, connect, creator):
    node.start().write(TABLE)
    db = connect(node)
    for schema, write in [("CREATE TABLE log(v DEFAULT (last_insert_rowid()))", "INSERT INTO log DEFAULT VALUES"),
                          (("CREATE TABLE log(v); CREATE TRIGGER g BEFORE INSERT ON log WHEN new.v IS NULL BEGIN "
                            "INSERT INTO log VALUES (last_insert_rowid()); SELECT RAISE(IGNORE); END"), "INSERT INTO log VALUES (NULL)")]:
        node.write("DROP TABLE IF EXISTS log", *[schema] * (creator == "other"))
        assert not db.run(".pipeline DELETE FROM t|DELETE FROM t").error
        create = {"other": "", "write": schema + "|", "script": f"!{schema}|"}[creator]
        writes = "|".join(f"INSERT INTO t VALUES ({k}, {k})|{write}" for k in (10, 20, 30))
        done = db.run(f".pipeline DELETE FROM t|{create}{writes}|?SELECT count(*) FROM log")
        assert (done.rows[-1], done.error) == ("3", "")
        assert node.query("SELECT v FROM log") == [[10], [20], [30]]


def last_index(node):
    return int(node.get("/status").json["store"]["raft"]["last_log_index"])


def test_writes_that_reach_no_counter_do_not_wait_for_each_other(node, connect):
    node.start().write("CREATE TABLE t(v)", "CREATE TABLE a(v)", "CREATE TABLE b(v)", "CREATE VIEW v AS SELECT changes()",
                       "CREATE TRIGGER x AFTER INSERT ON a BEGIN INSERT INTO t VALUES (-changes()); END")
    db, before = connect(node), last_index(node)
    outcome = background(db.run, f".pipeline {ENDLESS_WRITE}|INSERT INTO t(v) VALUES (1), (1), (1)")
    wait_until(lambda: last_index(node) >= before + 2, "the second write to enter the log while the first runs")
    cancel(node, wait_listed(node))
    assert outcome().error == CANCELLED
    link = "CREATE TRIGGER y AFTER INSERT ON b BEGIN INSERT INTO a VALUES (1); END|"
    for create in link, "":
        assert not db.run(f".pipeline {create}UPDATE t SET v = v WHERE rowid < 3|UPDATE t SET v = v WHERE rowid < 4|INSERT INTO b VALUES (1)").error
    assert node.query("SELECT v FROM t WHERE v < 0") == [[-3], [-3]]


@pytest.mark.parametrize("default", ["0", "changes()"])
def test_a_small_write_overtakes_neither_a_large_one_nor_a_script(cluster, connect, default):
    """A new client's write of 10 KB waits for the login, and the leader decodes larger ones on another thread."""
    leader = cluster.start(2).leader()
    leader.write("CREATE TABLE t(v)", f"CREATE TABLE log(v DEFAULT ({default}))")
    for node, position, (kind, size) in product(cluster.nodes, (0, 1), [("", 10000), ("", 100000), ("", 2000000), ("!", 0)]):
        writes = [f"INSERT INTO t VALUES ({n})" for n in range(4)]
        writes[position] = f"{kind}{writes[position]} -- {'x' * size}"
        assert not connect(node).run(".pipeline " + "|".join(writes)).error
        assert leader.query("SELECT v FROM t") == [[n] for n in range(4)], (kind, size)
        leader.write("DELETE FROM t")


@pytest.mark.exhaustive
def test_a_released_leader_keeps_the_order_where_the_schema_reads_a_counter(node, connect, previous_release):
    node.program = previous_release
    node.start().write("CREATE TABLE t(v)", "CREATE TABLE log(v DEFAULT (changes()))")
    for _ in range(10):
        assert not connect(node).run(f".pipeline DELETE FROM t|INSERT INTO t VALUES ('{'x' * 30000}')|UPDATE t SET v = 1").error
        assert node.one("SELECT length(v) FROM t") == 1


@pytest.mark.parametrize("default", ["0", "changes()"])
def test_a_connection_does_not_overtake_pipelined_writes(node, connect, default):
    node.start().write("CREATE TABLE t(v)", f"CREATE TABLE log(v DEFAULT ({default}))")
    assert not connect(node).run(".pipeline INSERT INTO t VALUES ('a')|INSERT INTO t VALUES ('b')|@UPDATE t SET v = upper(v)").error
    assert node.query("SELECT v FROM t") == [["A"], ["B"]]


@pytest.mark.parametrize("sql", ["SELECT 1", "DELETE FROM log"])
def test_a_connection_does_not_release_a_write_that_waits_for_its_counter(node, connect, sql):
    node.start().write("CREATE TABLE t(v)", "CREATE TABLE log(v)")
    many_rows = NUMBERS % 30 + "INSERT INTO t SELECT i FROM n RETURNING 1, zeroblob(100000)"
    assert not connect(node).run(f".pipeline {many_rows}|INSERT INTO log VALUES (last_insert_rowid())|<{sql}").error
    assert node.query("SELECT v FROM log") == [[30]]


@pytest.mark.exhaustive
def test_writes_that_wait_for_each_other_do_not_use_up_their_timeouts(node, connect):
    with closing(Network()) as network:
        port = network.add("1", node.raft)
        node.start("-raft-adv-addr", f"127.0.0.1:{port}").write("CREATE TABLE t(v)", "CREATE TABLE log(v DEFAULT (changes()))")
        db = connect(SimpleNamespace(raft=port))
        assert not db.run(".write DELETE FROM t").error
        network.delay("*", "1", 0.4)
        db.run(".pipeline " + "|".join(f"~INSERT INTO t VALUES ({n})" for n in range(14)))
        assert node.query("SELECT v FROM t") == [[n] for n in range(14)]


def test_a_pipelined_write_does_not_wait_for_rows_that_the_program_reads_later(node, connect):
    node.start().write("CREATE TABLE t(v)", "CREATE TABLE log(v DEFAULT (last_insert_rowid()))")
    assert not connect(node).run(".twice " + NUMBERS % 30 + "INSERT INTO t SELECT i FROM n RETURNING zeroblob(100000)").error
    assert node.one("SELECT count(*) FROM t") == 60


def test_a_script_continues_from_its_clients_counters(node, connect):
    node.start().write(TABLE, "CREATE TABLE k(a, b, c)")
    db, note = connect(node), "INSERT INTO k VALUES (last_insert_rowid(), changes(), total_changes())"
    assert not db.run(".write INSERT INTO t VALUES (8, 8), (9, 9)").error
    for other, calls in enumerate([f"!{note}; INSERT INTO t VALUES (20, 20)", f"UPDATE t SET v = -k|!{note}", note], start=502):
        node.write(f"INSERT INTO t VALUES ({other}, {other})")
        assert not db.run(".pipeline " + calls).error
    rows = [[9, 2, 2], [20, 5, 9], [2, 1, 10]]
    assert node.query("SELECT * FROM k") == rows
    assert node.kill().start().query("SELECT * FROM k") == rows


def test_large_requests_and_results_arrive_whole(node, connect):
    node.start().write(TABLE)
    db = connect(node)
    assert db.run(f"SELECT length('{'x' * 300000}')").rows == ["300000"]
    assert len(db.run(NUMBERS % 30000 + "INSERT INTO t SELECT i, i FROM n RETURNING *").rows) == 30000
    assert db.run("BEGIN; SELECT k FROM t ORDER BY k").rows == [str(i + 1) for i in range(30000)]


def test_a_streamed_read_may_exceed_the_limit_on_buffered_results(node, connect):
    assert connect(node.start()).run(NUMBERS % 140 + "SELECT zeroblob(1000000) FROM n").rows == ["?"] * 140


def test_an_abandoned_call_aborts_its_transaction_only(node, connect):
    node.start().write(TABLE)
    db, abandon = connect(node), ".abandon " + NUMBERS % 2000 + "SELECT zeroblob(10000) FROM n"
    assert [db.run(sql).error for sql in (abandon, "BEGIN", "INSERT INTO t VALUES (1, 1)", abandon)] == [""] * 4
    assert "aborted" in db.run("INSERT INTO t VALUES (2, 2)").error
    assert db.run("ROLLBACK; SELECT count(*) FROM t") == (["0"], "", 0, True)


def test_counters_are_unknown_after_a_cancelled_write_but_not_a_read(node, connect):
    node.start().write(TABLE)
    db = connect(node)
    db.run("INSERT INTO t VALUES (7, 7)")
    for read in "SELECT 'delete';", "WITH updated(a) AS (SELECT 1) SELECT replace(a, 1, 2) FROM updated":
        db.run(".cancel " + read)
        assert db.run("SELECT last_insert_rowid()").rows == ["7"]
    db.run(".cancel SELECT 1; INSERT INTO t VALUES (8, 8)")
    assert "is unknown" in db.run("SELECT last_insert_rowid()").error
    assert db.run("INSERT INTO t VALUES (9, 9); SELECT last_insert_rowid()").rows == ["9"]


def test_empty_sql_does_nothing(node, connect):
    db = connect(node.start())
    assert [db.run(sql) for sql in (".empty", "BEGIN", ".empty")] == [([], "", 0, autocommit) for autocommit in (True, False, False)]


def test_statements_need_their_permissions(node, connect, tmp_path):
    users = tmp_path / "users.json"
    users.write_text(json.dumps([{"username": p, "password": p, "perms": [p]} for p in ("all", "query", "execute", "status")]))
    node.login = "all:all"
    node.start("-auth", str(users)).write(TABLE)
    for user, allowed in ("query", [True, False]), ("execute", [False, True]), ("status", [False, False]):
        db = connect(node, user=user)
        errors = [db.run(sql).error for sql in ("SELECT * FROM t", "INSERT INTO t DEFAULT VALUES")]
        assert errors == ["" if ok else "unauthorized" for ok in allowed]
    assert connect(node, user="execute").run("UPDATE t SET v = 1; SELECT k FROM t").rows == []
    assert node.one("SELECT count(*) FROM t") == 1


def test_invalid_options_run_nothing(node):
    node.start()
    for options, error in (None, "needs the field"), (field(1, "corrupt state"), "corrupt"), (field(2, "a\n"), "ASCII"), (field(2, "a" * 256), "ASCII"):
        assert error in call(node, statements(TABLE) + (field(OPTIONS, options + field(3, 1)) if options else b""))[1]
    assert node.one("SELECT count(*) FROM sqlite_master") == 0


def test_a_follower_returns_the_state_and_does_not_forward(cluster):
    (message,), error = call(cluster.start(2).follower(), statements(TABLE) + field(OPTIONS, b""))
    assert (error, select(message, STATUS, 2)) == ("", [b"NOT_LEADER"])
    assert select(message, RESULT, 1)
    assert cluster.leader().one("SELECT count(*) FROM sqlite_master") == 0


@pytest.mark.exhaustive
def test_writes_are_applied_once_while_leaders_exit(brisk, cluster, connect):
    cluster.start(3).leader().write(TABLE)
    db, stop, written = connect(*cluster.alive()), threading.Event(), []

    def write():
        while not stop.is_set():
            written.append(db.run("INSERT INTO t(v) VALUES (last_insert_rowid()) RETURNING k, v"))

    def progress():
        target = len(written) + 20
        wait_until(lambda: len(written) > target, "more writes")

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            for how in ("kill", "stop"):
                progress()
                getattr(leader := cluster.leader(), how)()
                progress()
                leader.start()
        finally:
            stop.set()
        writer.result()
    assert written == [([f"{i + 1},{i}"], "", 0, True) for i in range(len(written))]
    assert cluster.leader().one("SELECT count(*) FROM t") == len(written)


def test_interrupt_cancels_only_the_running_call(node, connect):
    db = connect(node.start())
    db.run("CREATE TABLE t(a); BEGIN; INSERT INTO t VALUES(1)")
    for sql, autocommit in (ENDLESS, False), (ENDLESS_WRITE, True), (ENDLESS_WRITE, True):
        outcome = background(db.run, sql)
        wait_listed(node)
        db.process.send_signal(signal.SIGINT)
        assert outcome() == ([], CANCELLED, SQLITE_INTERRUPT, autocommit)
    db.process.send_signal(signal.SIGINT)
    assert db.run("SELECT count(*) FROM t") == (["0"], "", 0, True)
