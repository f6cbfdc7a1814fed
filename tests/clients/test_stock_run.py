"""Run through stock grpcio stubs: call tables, heartbeats, replays and the schema check."""
import pathlib
import time
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest
from conftest import PATIENCE, run, wait_until
from releases import backup_config
from stock_stubs import Client, Reply, RunConnection, failure, numbers, pb, plain

NOTFOUND, SCHEMA, MISUSE = 12, 17, 21
TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, v NOT NULL);" + numbers(50) + "INSERT INTO t SELECT i, i FROM n"


class Connection(RunConnection):
    runs = 0

    def with_twice(self, sql):
        calls = []
        for self.runs in range(1, 9):
            reply = self(sql, functions=["twice"], calls=calls)
            if reply.codes[-1] != NOTFOUND:
                break
            for miss in reply.messages[-1].misses:
                value, = plain(pb.Invocation.FromString(miss).arguments)
                calls.append({"invocation": miss, **({"result": {"integer": 2 * value}} if isinstance(value, int) else {"error": repr(value)})})
        return reply


def test_call_tables_give_exact_results_on_every_node(cluster):
    db = Connection(cluster.start(2).follower())
    db(TABLE)
    assert db.with_twice("SELECT twice(v) FROM t WHERE id = twice(2)").rows == [[8]] and db.runs == 3
    assert db.with_twice("UPDATE t SET v = twice(v)").codes == [0] and db.runs == 2
    assert (db.info.changes, db.info.total_changes, db.info.autocommit) == (50, 100, True)
    assert db.with_twice("SELECT twice(CAST(x'ff' AS TEXT))").results[-1].error.message == repr(b"\xff")
    assert db("SELECT lower('A')", functions=["LOWER"]).codes == [MISUSE]
    assert "no such function" in db("UPDATE t SET v = twice(v)").results[0].error.message
    assert cluster.wait_same("SELECT sum(v) FROM t") == [[2550]]


def test_column_origins_are_sent_only_on_request(cluster):
    def origins(**options):
        reply = db("SELECT id AS k, w, w + 1 FROM shown", **options)
        return [(c.origin.table, c.origin.column, c.origin.not_null, c.origin.auto_increment)
                for c in reply.messages[0].results[0].columns if c.HasField("origin")]

    cluster.start(2).leader().execute("CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, v NOT NULL); CREATE VIEW shown(id, w) AS SELECT * FROM t")
    expected = [("t", "id", False, True), ("t", "v", True, False), ("", "", False, False)]
    for db in map(Connection, cluster.nodes):
        for sql in "BEGIN", "INSERT INTO t(v) VALUES(1)", "COMMIT":
            assert db(sql).codes == [0]
            assert origins(column_origins=True) == origins(column_origins=True, describe=True) == expected
            assert origins() == []
        assert db("ALTER TABLE t ALTER v DROP NOT NULL").codes == [0]
        assert origins(column_origins=True)[1] == ("t", "v", False, False)
        assert db("ALTER TABLE t ALTER v SET NOT NULL").codes == [0]


def test_a_miss_at_commit_is_a_conflict(node):
    db = Connection(node.start())
    db(TABLE, "BEGIN CONCURRENT")
    db.with_twice("UPDATE t SET v = twice(v) WHERE id = 1")
    assert "unsafe use" in db("CREATE TABLE u(a CHECK (twice(a)))").results[0].error.message
    node.execute("UPDATE t SET v = 5 WHERE id = 1")
    assert failure(lambda: db("COMMIT")) == ("ABORTED", "CONFLICT")
    assert node.one("SELECT v FROM t WHERE id = 1") == 5


def test_call_tables_and_temp_replay_in_a_restore(make_node, directory):
    node, restored = make_node("1").start("-auto-backup", backup_config(directory)), make_node("2")
    db = Connection(node)
    db(TABLE, "CREATE TEMP TABLE chosen AS SELECT 7")
    node.wait_log("has a new base")
    db.with_twice("UPDATE t SET v = twice(v) + last_insert_rowid() WHERE id IN chosen")
    last = node.post("/db/execute?raft_index", ["DELETE FROM t"]).json["raft_index"]
    objects = pathlib.Path(directory, "store", "db.history")
    wait_until(lambda: any(int(path.name.split("-")[4]) >= last for path in objects.glob("[!.]*")), "the upload")
    status, out, err = run("restore", "-from", backup_config(directory), "-until", str(last - 1), restored.data)
    assert status == 0 and " 0 entries" not in out, out + err
    assert restored.start().one("SELECT v FROM t WHERE id = 7") == 64


def test_a_stale_schema_version_runs_nothing(node):
    db = Connection(node.start())
    (version,), = db(TABLE, "PRAGMA schema_version").rows
    assert db("SELECT 1", "ALTER TABLE t RENAME v TO w", schema_version=version + 1).codes == [0, 0]
    for sql in "SELECT * FROM t", "DELETE FROM t", "BEGIN; DELETE FROM t":
        assert db(sql, schema_version=version + 1).codes == [SCHEMA]
    assert db("SELECT count(w) FROM t", schema_version=version + 2).rows == [[50]]


@pytest.mark.parametrize("limit", ["1m", "1s"])
def test_heartbeats_keep_the_lease_up_to_the_limit(node, limit):
    node.start("-tx-lease-timeout", "1ms", "-tx-heartbeat-timeout", limit)
    db, other = Connection(node, heartbeat=True), Connection(node, heartbeat=True)
    db(TABLE)
    other("BEGIN")
    db("BEGIN", "DELETE FROM t")
    with ThreadPoolExecutor() as pool:
        waiter = pool.submit(other, "DELETE FROM t", busy_timeout_ms=2000)
        while not waiter.done():
            db()
            time.sleep(0.05)
    if limit == "1m":
        assert failure(waiter.result) == ("RESOURCE_EXHAUSTED", "LOCKED")
        assert other("DELETE FROM t").codes == [0], "a silent holder loses the lease"
    else:
        assert waiter.result().codes == [0]


def test_a_replay_on_the_next_leader_gives_the_same_results(cluster):
    def is_lost():
        try:
            db()
        except grpc.RpcError as error:
            return error.code().name == "ABORTED"

    db = Connection(cluster.start(2).follower(), heartbeat=True, replay=True, time_ns=86400 * 10**9, seed=7)
    work = "BEGIN", "INSERT INTO t(v) VALUES(date() || random()) RETURNING *"
    first = db(TABLE, *work).rows
    assert first[0][1].startswith("1970-01-02")
    cluster.leader().post("/leader?wait=true")
    wait_until(is_lost, "a heartbeat to report the loss")
    assert db(*work, detach=True).rows == first
    db("COMMIT")
    assert cluster.wait_same("SELECT * FROM t WHERE id > 50") == first


def test_a_script_may_mix_dollar_numbers_and_question_marks(node):
    sql = "CREATE TABLE k(a, b); INSERT INTO k VALUES($1, 0); INSERT INTO k VALUES($2, ?); SELECT * FROM k"
    request = pb.RunRequest(statements=[{"sql": sql, "parameters": [{"integer": i} for i in (1, 2, 3)]}], dollar_numbers=True)
    assert Reply(Client(node.start()).db.Run(request, timeout=PATIENCE)).rows == [[1, 0], [2, 3]]


def test_with_heartbeats_an_autocommit_write_honours_the_busy_timeout(node):
    db, other = Connection(node.start("-tx-lease-idle-timeout", "1m", "-tx-lease-timeout", "1m")), Connection(node, heartbeat=True)
    db(TABLE, "BEGIN IMMEDIATE")
    assert failure(lambda: other("DELETE FROM t", busy_timeout_ms=50)) == ("RESOURCE_EXHAUSTED", "LOCKED")
    assert db("COMMIT; SELECT count(*) FROM t").rows == [[50]]


def test_a_repeated_commit_reports_the_index_of_its_write(node):
    """An earlier index could name a snapshot that a former leader has kept, which lacks the write."""
    db, other = RunConnection(node.start(), connection_id="c", keep_snapshot=True), RunConnection(node)
    other("CREATE TABLE t AS SELECT 0 n")
    db("SELECT n FROM t", serial=1)
    snapshot = db.info.read_index
    other("DELETE FROM t WHERE n = 9")  # a log entry that changes nothing
    db("BEGIN IMMEDIATE", "UPDATE t SET n = 1", serial=2, snapshot_index=snapshot)
    before, commit = db.info, {"serial": 3, "snapshot_index": snapshot, "needs_lease": True}
    assert db("COMMIT", **commit).codes == [0]
    index = db.info.write_index
    assert index > snapshot + 1
    other("UPDATE t SET n = 2")

    db.info = before
    assert db("COMMIT", retry=True, **commit).codes == [0]
    assert db.info.write_index == index
    assert db("SELECT n FROM t", serial=4, snapshot_index=index).rows == [[1]]
