"""Execute and Query through stock grpcio stubs."""
import itertools
import math
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest
from activity import ENDLESS, background
from conftest import wait_until
from stock_stubs import Client, failure, numbers, pb, request

UNIQUE, FOREIGN_KEY, BUSY, READONLY, INTERRUPT, MISUSE = 2067, 787, 5, 8, 9, 21


@pytest.fixture(params=["leader", "follower"])
def client(request, cluster):
    cluster.start(2 if request.param == "follower" else 1, "-slow-query-ms", "1")
    cluster[1].execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v VarChar(9) UNIQUE)")
    return Client(cluster.nodes[-1])


def test_values_are_exact_in_both_encodings(client):
    values = [pb.Value(**v) for v in (
        {}, {"integer": 0}, {"integer": -2**63}, {"integer": 2**63 - 1}, {"real": 1.0}, {"real": -math.inf}, {"real": 5e-324},
        {"text": ""}, {"text": "a\0é😀" * 50}, {"text": "x'00'"}, {"blob": b""}, {"blob": b"\0\xff"}, {"raw_text": b"\xff" * 200})]
    client.execute("CREATE TABLE x(v)", *({"sql": "INSERT INTO x VALUES(?)", "parameters": [v]} for v in values))
    assert [row.values[0] for r in client.query("SELECT v FROM x").results for row in r.rows] == values
    unpacked = []
    for p in (r.packed_rows for r in client.query("SELECT v FROM x", packed=True).results):
        lists = {f.number: (f.name, iter(getattr(p, f.name + "s"))) for f in pb.Value.DESCRIPTOR.fields}
        unpacked += [pb.Value(**{lists[k][0]: next(lists[k][1])}) if k else pb.Value() for k in p.kinds]
    assert unpacked == values


def test_each_statement_has_its_result(client):
    named = {"sql": "INSERT INTO t VALUES(:id, $v)", "named_parameters": {"v": {"text": "a"}, "id": {"integer": -7}}}
    r = client.execute(named, "", "-- nothing", "INSERT INTO t VALUES(2, 'a')", "SELECT v, 1 AS one FROM t")
    assert [x.statement for x in r.results] == [0, 1, 2, 3, 4]
    assert r.codes == [0, 0, 0, UNIQUE, 0]
    assert (r.results[0].last_insert_id, r.results[0].rows_affected) == (-7, 1)
    assert [(c.name, c.declared_type) for c in r.results[4].columns] == [("v", "VarChar(9)"), ("one", "")]
    assert r.rows == [["a", 1]]
    assert client.query("DELETE FROM t", "", "nonsense").codes == [READONLY, 0, 1]
    for level in pb.Level.values():
        assert client.query("SELECT 1", level=level).rows == [[1]]


def test_trailing_comments_and_semicolons_keep_the_result(client):
    for tail in "; -- comment", ";;", " /* ; */ ; /* a */ ;\n", "; /* open":
        assert client.query("SELECT '; --'" + tail).rows == [["; --"]]
        assert client.execute("REPLACE INTO t VALUES(1, ';') RETURNING v" + tail).rows == [[";"]]
    assert client.execute(";", "CREATE TRIGGER r AFTER DELETE ON t BEGIN SELECT 1; END; -- x").codes == [0, 0]


def test_storage_pragmas_return_their_row(client):
    pragmas = {"journal_mode=WAL;": "wal", "main.JOURNAL_MODE('delete')": "wal", "journal_mode": "wal",
               "busy_timeout = 30": 30, "mmap_size=4096": 0}
    for run, begin in itertools.product((client.query, client.execute), (False, True)):
        assert run(*("PRAGMA " + p for p in pragmas), begin=begin).rows == [[v] for v in pragmas.values()]
    for name in "locking_mode", "secure_delete", "journal_size_limit", "wal_autocheckpoint":
        assert client.execute(f"PRAGMA {name}=-1").rows == client.execute(f"PRAGMA {name}").rows != []
    assert client.execute("PRAGMA journal_mode=WAL; INSERT INTO t VALUES(1, 1)", "SELECT id FROM t").rows == [[1]]
    assert client.execute("PRAGMA journal_mode=", "PRAGMA nosuch.journal_mode=WAL", "PRAGMA journal_mode(WAL").codes == [1, 1, 1]


@pytest.mark.soak("follower-*", "leader-False")
@pytest.mark.parametrize("atomic", [False, True])
def test_rollback_by_a_statement_has_its_extended_code(client, atomic):
    session = client.execute("BEGIN IMMEDIATE", "INSERT INTO t(v) VALUES('a')", begin=True).session
    for _ in "first", "replayed":
        with pytest.raises(grpc.RpcError) as e:
            client.execute("INSERT OR ROLLBACK INTO t(v) VALUES('a')", "INSERT INTO t(v) VALUES('b')", session=session, atomic=atomic)
        trailers = dict(e.value.trailing_metadata())
        assert (trailers["rqlite-error"], trailers["rqlite-sqlite-code"]) == ("ROLLED_BACK", str(UNIQUE))
    assert failure(lambda: client.execute("COMMIT", session=session)) == ("ABORTED", "CONFLICT")
    assert client.execute("BEGIN IMMEDIATE", "SELECT * FROM t", begin=True).rows == []


def test_atomic_request_is_undone_by_an_error(client):
    assert client.execute(*["INSERT INTO t(v) VALUES('a')"] * 3, atomic=True).codes == [0, UNIQUE]
    assert client.query("SELECT * FROM t").rows == []


def test_replay_returns_the_first_results_and_codes(client):
    for _ in range(2):
        assert client.execute(*["INSERT INTO t(v) VALUES('a')"] * 2, idempotency_key="k").codes == [0, UNIQUE]
    assert failure(lambda: client.execute("DELETE FROM t", idempotency_key="k")) == ("FAILED_PRECONDITION", "REJECTED")


def test_invalid_requests_are_rejected(client):
    for fields in ({"level": 9}, {"idempotency_key": "a\0b"}, {"begin": True, "idempotency_key": "k"},
                   {"begin": True, "session": {"transaction": "x"}}, {"session": {"settings": "nonsense"}}):
        assert failure(lambda f=fields: client.execute("DELETE FROM t", **f)) == ("INVALID_ARGUMENT", "REJECTED")
    assert failure(lambda: client.execute("DELETE FROM t\0 WHERE 0")) == ("INVALID_ARGUMENT", "REJECTED")
    assert failure(client.execute) == ("INVALID_ARGUMENT", "REJECTED")


def test_transaction_commits_or_conflicts(client):
    a, b = (client.execute("SELECT count(*) FROM t", "INSERT INTO t(v) VALUES('a')", begin=True) for _ in range(2))
    assert client.query("SELECT v FROM t").rows == []
    a = client.query("SELECT v FROM t", session=a.session)
    assert a.rows == [["a"]]
    first, repeated = (client.execute("INSERT INTO t(v) VALUES('a')", session=a.session) for _ in range(2))
    assert first.codes == repeated.codes == [UNIQUE]
    assert client.execute("COMMIT", session=first.session).session.transaction == ""
    assert failure(lambda: client.execute("COMMIT", session=b.session)) == ("ABORTED", "CONFLICT")
    assert client.query("SELECT v FROM t").rows == [["a"]]
    assert client.execute(begin=True).session.transaction


def test_begin_locking_takes_row_locks(cluster):
    cluster.start(2, "-tx-lease-idle-timeout", "5m", "-tx-busy-timeout", "5m")
    leader, client = cluster.leader(), Client(cluster.follower())
    leader.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v)", "INSERT INTO t VALUES(1, 1)")
    assert client.execute("BEGIN LOCKING", "DELETE FROM t", "ROLLBACK").codes == [MISUSE]
    holder = client.execute("BEGIN LOCKING", "SELECT v FROM t /* FOR UPDATE */", begin=True)
    assert client.execute("BEGIN LOCKING", "SELECT v FROM t /* FOR UPDATE NOWAIT */", begin=True).codes == [0, BUSY]
    with ThreadPoolExecutor(1) as pool:
        waiter = pool.submit(client.execute, "BEGIN LOCKING", "UPDATE t SET v = v + 1 RETURNING v", "COMMIT", begin=True)
        wait_until(lambda: leader.get("/status").json["store"]["row_locks"]["waiting"], "a waiter")
        client.execute("UPDATE t SET v = 10", "COMMIT", session=holder.session)
        assert waiter.result().rows == [[11]]


def test_second_begin_immediate_is_locked(client):
    def locked():  # on a slow machine the lease can expire between the two calls
        client.execute("BEGIN IMMEDIATE", begin=True)
        call = client.db.Execute(request("BEGIN IMMEDIATE", begin=True, busy_timeout_ms=-1))
        try:
            list(call)
        except grpc.RpcError:
            return call.code().name, dict(call.trailing_metadata())["rqlite-error"]
        return None
    assert wait_until(locked, "a busy error") == ("RESOURCE_EXHAUSTED", "LOCKED")


def test_settings_belong_to_the_session(client):
    client.execute("CREATE TABLE child(p REFERENCES t DEFERRABLE INITIALLY DEFERRED)", "PRAGMA journal_mode=WAL")
    session = client.execute("PRAGMA foreign_keys=ON").session
    orphan = "INSERT INTO child VALUES(1)"
    r = client.execute(orphan, session=session)
    assert (r.codes, r.session.settings) == ([FOREIGN_KEY], "foreign_keys=1")
    with pytest.raises(grpc.RpcError) as e:
        client.execute(orphan, orphan, session=session, atomic=True)
    assert {("rqlite-error", "ROLLED_BACK"), ("rqlite-sqlite-code", "787")} <= set(e.value.trailing_metadata())
    assert client.execute("COMMIT", session=client.execute(orphan, session=session, begin=True).session).codes == [FOREIGN_KEY]
    assert client.execute(orphan).codes == [0]


@pytest.mark.soak("follower-*", "leader-2")
@pytest.mark.parametrize("compression", [None, grpc.Compression.Gzip])
def test_large_results_fit_the_default_message_limit(client, compression):
    client.options["compression"] = compression
    expected = [[f"{i:1000}"] for i in range(1, 6001)]
    assert client.execute(numbers(6000) + "INSERT INTO t SELECT i, printf('%1000d', i) FROM n RETURNING v").rows == expected
    for begin in (False, True):
        assert client.query("SELECT v FROM t ORDER BY id", begin=begin).rows == expected
    big = bytes(4 * 2**20 - 100)
    rows = client.query({"sql": "VALUES(zeroblob(60000)), (?1), (?1)", "parameters": [{"blob": big}]}).rows
    assert rows == [[bytes(60000)], [big], [big]]


def test_error_follows_the_rows_already_sent(client):
    r = client.query(numbers(30000) + "SELECT json(iif(i < 30000, i, '{')) FROM n", "SELECT 1")
    assert [(x.statement, x.error.message) for x in r.results if x.HasField("error")] == [(0, "malformed JSON")]
    assert len(r.rows) == 30000


@pytest.mark.soak("follower")
def test_deadline_and_cancellation_stop_an_endless_read(client, cluster):
    call = client.db.Query(request(numbers(-1) + "SELECT count(*) AS expired FROM n"), timeout=1)
    assert failure(lambda: list(call))[0] == "DEADLINE_EXCEEDED"
    call = client.db.Query(request(numbers(-1) + "SELECT i AS cancelled FROM n"))
    assert len(list(itertools.islice(call, 20))) == 20
    assert client.query("SELECT 1").rows == [[1]]  # an unread stream does not block its connection
    call.cancel()
    cluster.nodes[-1].wait_log("AS cancelled")  # the slow-query log reports finished requests
    assert client.query(numbers(-1) + "SELECT count(*) FROM n", db_timeout_ms=20).codes == [INTERRUPT]


@pytest.mark.soak("follower")
def test_concurrent_calls_share_a_connection(client):
    with ThreadPoolExecutor(120) as pool:
        replies = pool.map(lambda i: client.execute(f"INSERT INTO t(id) VALUES({i}) RETURNING id").rows, range(600))
        assert list(replies) == [[[i]] for i in range(600)]


def test_quorum_loss_distinguishes_unknown_from_not_executed(cluster):
    client = Client(cluster.start(2)[1])
    client.query("SELECT 1")
    cluster[2].kill()
    assert failure(lambda: client.execute("CREATE TABLE a(v)")) == ("UNKNOWN", "OUTCOME_UNKNOWN")
    assert failure(lambda: client.execute("CREATE TABLE b(v)")) == ("UNAVAILABLE", "NOT_EXECUTED")


def test_call_is_listed_and_cancelled_by_id_or_tag(client):
    for tag in "", "mine":
        reply = background(client.query, ENDLESS, tag=tag)
        item, = wait_until(lambda: [i for i in client.db.Activity(pb.ActivityRequest()).activity if i.state == "running"], "the read")
        assert (item.kind, item.sql, item.node) == ("read", ENDLESS, "1")
        client.db.Cancel(pb.CancelRequest(tag=tag, id="" if tag else item.id))
        assert reply().codes == [INTERRUPT]
    for fields, code in ({"id": "0" * 16}, "NOT_FOUND"), ({}, "INVALID_ARGUMENT"), ({"id": "a", "tag": "b"}, "INVALID_ARGUMENT"):
        with pytest.raises(grpc.RpcError, match=code):
            client.db.Cancel(pb.CancelRequest(**fields))


def test_cancelled_retry_of_an_applied_write_reports_success(client):
    def send(key):
        return client.execute(f"CREATE TABLE {key}(a)", idempotency_key=key, tag="mine").codes
    assert send("first") == [0]
    client.db.Cancel(pb.CancelRequest(tag="mine"))
    assert (send("first"), send("second")) == ([0], [INTERRUPT])
