"""Idempotency keys on libSQL's routes, and /v3/retryable."""
import pytest
from hrana import AUTOCOMMIT, CLOSE, Stream, batch, execute, negate, ok, sequence, summarize, transaction

INSERT = "INSERT INTO t VALUES(1)"
MIGRATION = batch("PRAGMA foreign_keys=off", "BEGIN DEFERRED", ("CREATE TABLE m(a)", ok(1)), (INSERT, ok(2)), ("DROP TABLE m", ok(3)),
                  ("COMMIT", ok(4)), ("ROLLBACK", negate(ok(5))), "PRAGMA foreign_keys=on")


def post(node, *requests, key=None, serial=None, baton=None, path="/v3/pipeline"):
    headers = {name: str(value) for name, value in (("Idempotency-Key", key), ("Idempotency-Serial", serial)) if value is not None}
    return node.post(path, {"baton": baton, "requests": [execute(r) if isinstance(r, str) else r for r in requests]}, headers=headers)


def error_of(response):
    return response.status, response.json.get("code")


def count(node):
    return node.one("SELECT count(*) FROM t")


@pytest.fixture
def server(node):
    node.start().execute("CREATE TABLE t(a)")
    return node


def test_a_keyed_write_is_applied_once_on_any_node(cluster):
    leader = cluster.start(3).leader()
    leader.execute("CREATE TABLE t(a)")
    for rows, requests in enumerate([
        [INSERT + " RETURNING rowid, random()", CLOSE],
        [INSERT, "SELECT last_insert_rowid()", AUTOCOMMIT],
        [transaction("SELECT count(*) FROM t", INSERT), CLOSE],
        [MIGRATION, CLOSE],
        [sequence(f"SELECT 1; {INSERT}; UPDATE t SET a = 2"), CLOSE],
        [sequence(f"PRAGMA foreign_keys=OFF; BEGIN; {INSERT}; COMMIT; PRAGMA foreign_keys=ON"), CLOSE],
    ], 1):
        responses = [post(node, *requests, key=rows).json["results"] for node in cluster.nodes]
        assert "SQLITE" not in str(responses)
        assert without_times(responses) == without_times(responses[:1]) * 3
        assert count(leader) == rows
    for node in cluster.nodes:
        assert node.post("/v3/cursor", batch(INSERT, "SELECT * FROM t"), headers={"Idempotency-Key": "cursor"}).status == 200
    assert count(leader) == rows + 1


def without_times(value):
    if isinstance(value, dict):
        return {name: without_times(member) for name, member in value.items() if name != "query_duration_ms"}
    return list(map(without_times, value)) if isinstance(value, list) else value


def test_a_key_stands_for_one_request_and_its_error(server):
    late = "INSERT INTO late VALUES(1)"
    assert summarize(post(server, late, key="k").json["results"][0]) == "SQLITE_ERROR"
    server.execute("CREATE TABLE late(a)")
    assert summarize(post(server, late, key="k").json["results"][0]) == "SQLITE_ERROR"
    assert error_of(post(server, INSERT, key="k")) == (422, "IDEMPOTENCY_KEY_REUSED")
    assert [post(server, INSERT, key="s", serial=serial).status for serial in (1, 1, 2, 2, 1)] == [200, 200, 200, 200, 422]
    for headers in {"key": "k" * 256}, {"serial": 1}, {"key": "s", "serial": 0}, {"key": "s", "serial": 2**39}:
        assert error_of(post(server, INSERT, **headers)) == (400, "PROTOCOL_ERROR")
    assert count(server) == 2


def test_a_key_is_rejected_where_it_cannot_cover_every_write(server):
    for requests in (
        [INSERT, INSERT], ["SELECT 1", INSERT], [batch(INSERT, INSERT)], [transaction(INSERT), INSERT],
        ["BEGIN", INSERT, "COMMIT"], ["SAVEPOINT s", INSERT, "RELEASE s"], [sequence(f"{INSERT}; BEGIN; {INSERT}; COMMIT")],
        [sequence(f"{INSERT}; PRAGMA foreign_keys=OFF; {INSERT}")],
        [sequence("CREATE TEMP TABLE x AS SELECT 1; INSERT INTO t SELECT * FROM x")],
        [transaction(INSERT, "ALTER TABLE t ALTER COLUMN a TO a TEXT")], ["ALTER TABLE t ALTER COLUMN a TO a TEXT"],
    ):
        assert error_of(post(server, *requests, CLOSE, key="k")) == (400, "NOT_RETRYABLE"), requests
    stream = Stream(server)
    stream("BEGIN", INSERT)
    assert error_of(post(server, "COMMIT", key="k", baton=stream.baton)) == (400, "NOT_RETRYABLE")
    assert count(server) == 0
    assert stream("COMMIT") == ["ok"]
    assert post(server, "SELECT 1", "PRAGMA table_info(t)", transaction("SELECT 1"), key="k").status == 200


def test_the_retryable_route_takes_only_what_can_be_repeated(server):
    def send(*requests, **more):
        return post(server, *requests, path="/v3/retryable", **more)

    for requests in [INSERT], ["BEGIN", INSERT, "COMMIT"], ["BEGIN", "ROLLBACK", INSERT], ["BEGIN", AUTOCOMMIT, INSERT]:
        assert error_of(send(*requests)) == (400, "NOT_RETRYABLE"), requests
    baton = send(batch("BEGIN IMMEDIATE", (INSERT, ok(0)))).json["baton"]
    for requests in [INSERT], ["COMMIT", CLOSE]:
        responses = [send(*requests, baton=baton).json for _ in range(2)]
        assert [summarize(response["results"][0]) for response in responses] == ["ok", "ok"]
        baton = responses[-1]["baton"]
    assert count(server) == 2


def test_the_retryable_route_reports_a_missing_leader_as_a_status(node):
    node.launch("-bootstrap-expect", "2", "-join", f"{node.host}:{node.raft}")
    node.wait_readyz("leader does not exist")
    assert error_of(post(node, INSERT, CLOSE, key="k", path="/v3/retryable")) == (503, "SQLITE_BUSY")
