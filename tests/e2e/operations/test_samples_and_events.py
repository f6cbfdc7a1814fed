"""Samples, the log of schema changes and large writes, and statement statistics of the whole cluster."""
import json
from pathlib import Path
from typing import Any

import peer
import pytest
from conftest import Cluster, Node, basic, wait_until
from test_grpc_wire import EXECUTE, call
from wrong_clock import Clock

FILL = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) INSERT INTO t SELECT 'secret' FROM n"
JSON_LOG = "-log-format", "json", "-slow-query-ms", "0"
Lines = list[dict[str, Any]]


def samples(node: Node, params: str = "") -> Lines:
    return node.get("/metrics/samples?" + params).json["values"]


def total(node: Node, key: str, params: str = "") -> int:
    return sum(s["values"]["period"][key] for s in samples(node, params))


def logged(node: Node, message: str) -> Lines:
    return [line for line in map(json.loads, node.log().splitlines()) if line["msg"] == message]


def test_samples_and_events_survive_a_restart(node: Node) -> None:
    node.start().execute("CREATE TABLE t(a)")
    for sql in "SELECT 1", "SELECT 2", "SELECT missing":
        node.post("/db/query", [sql])
        node.get("/readyz")
    node.restart()
    for params in "", "day":
        assert (total(node, "requests", params), total(node, "errors", params)) == (4, 1)
    busy = [s["values"] for s in samples(node) if s["values"]["period"]["requests"]][-1]
    assert 0 < busy["period"]["latency_median"] <= busy["period"]["latency_p99"]
    assert busy["http"]["queries"] == 3 and busy["node"]["db_size"] > 0 and busy["node"]["memory"] > 0
    assert [e["sql"] for e in node.get("/metrics/samples").json["events"] if e["kind"] == "schema change"] == ["CREATE TABLE t(a)"]
    metadata = node.get("/metrics/metadata").json
    assert {m: set(keys) for m, keys in metadata.items()} == {m: set(keys) for m, keys in busy.items()}
    assert metadata["http"]["queries"]["type"] == "counter"


def test_the_latency_of_a_lone_request_is_exact(node: Node) -> None:
    node.start().execute("CREATE TABLE t(a)")
    node.restart()
    (period,) = (s["values"]["period"] for s in samples(node) if s["values"]["period"]["requests"])
    (event,) = (e for e in node.get("/metrics/samples").json["events"] if e["kind"] == "schema change")
    assert period["latency_median"] == period["latency_p99"] == pytest.approx(event["duration"] * 1e6, abs=1)


def test_since_and_at_select_samples(node: Node) -> None:
    node.start().restart()
    first, second = wait_until(lambda: len(found := samples(node)) > 1 and found[:2], "two samples")
    assert samples(node, "since=" + first["timestamp"])[0] == second
    assert samples(node, "at=" + first["timestamp"]) == [first]
    assert samples(node, "at=" + first["timestamp"].replace("Z", "%2B00:00")) == [first]
    assert samples(node, "since=9999-01-01T00:00:00Z") == [] and samples(node, "since=0001-01-01T00:00:00Z")[0] == first
    assert node.get("/metrics/samples?at=" + first["timestamp"].replace("Z", "%2B01:00")).status == 404
    for bad in "at", "since=1", "at=2027-02-30T00:00:00Z", "since=2027-01-01T00:00:00", "at=2027-01-01T00:00:00Z&since=2027-01-01T00:00:00Z":
        assert node.get("/metrics/samples?" + bad).status == 400, bad


@pytest.mark.exhaustive
def test_samples_expire(node: Node, clock: Clock) -> None:
    node.start().query("SELECT 1")
    node.restart()
    clock.ahead(31 * 60)
    assert (total(node, "requests"), total(node, "requests", "day")) == (0, 1)
    clock.ahead(25 * 3600)
    assert total(node, "requests", "day") == 0


@pytest.mark.exhaustive
def test_a_bad_file_stops_neither_a_start_nor_a_stop(node: Node) -> None:
    node.start().query("SELECT 1")
    path = Path(node.stop().in_data("samples"))
    good = path.read_bytes()
    for bad in b"", good[:-30], good.replace(b'"requests":1', b'"requests":7'), good.replace(b"samples 1", b"samples 2"):
        path.write_bytes(bad)
        node.start().wait_log("discarding the saved samples")
        assert total(node, "requests") == 0
        node.stop()
    path.unlink()
    (path / "in the way").mkdir(parents=True)
    assert "the samples were not saved" in node.start().stop().log()
    assert not Path(node.in_data("samples.tmp")).exists()


@pytest.mark.exhaustive
def test_every_node_reports_the_whole_cluster(cluster: Cluster) -> None:
    cluster.start(3).add("-raft-non-voter")
    for node in cluster.nodes:
        node.query("SELECT 1", params="?level=none")
    for node in cluster.nodes:
        assert sorted(n["id"] for n in node.get("/metrics/samples?cluster").json["nodes"]) == ["1", "2", "3", "4"]
        for params, calls in ("", 1), ("cluster", 4):
            assert [(s["sql"], s["calls"]) for s in node.get("/db/statements?" + params).json["statements"]] == [("SELECT ?", calls)]
    assert cluster[4].ask("DELETE", "/db/statements?cluster").status == 204
    assert cluster[2].get("/db/statements?cluster").json["statements"] == []
    cluster[3].stop()
    for path in "/metrics/samples?cluster", "/db/statements?cluster":
        assert [w.split(":")[0] for w in cluster[2].get(path).json["warnings"]] == ["node 3"]
    assert cluster[2].ask("DELETE", "/db/statements?cluster").status == 503


def test_a_schema_change_is_logged_by_the_node_that_receives_it(cluster: Cluster) -> None:
    leader, node = cluster.start(2, *JSON_LOG).leader(), cluster.follower()
    node.execute("CREATE TABLE t(a DEFAULT 'secret')")
    index = node.post("/db/execute?raft_index", ["INSERT INTO t VALUES('; DROP x'); /* c */ DROP TABLE IF EXISTS \"t\""]).json["raft_index"]
    node.post("/db/execute", ["DROP TABLE missing"])
    node.post("/db/query", ["DROP TABLE read"])
    node.post("/db/execute?queue&wait", ["CREATE TABLE queued(a)"])
    create, drop, failed, queued = logged(node, "schema change")
    assert (create["sql"], queued["sql"]) == ("CREATE TABLE t(a DEFAULT ?)", "CREATE TABLE queued(a)")
    assert (drop["sql"], drop["raft_index"]) == ('DROP TABLE IF EXISTS "t"', index) and drop["client"].startswith("127.0.0.1:")
    assert [line["outcome"] for line in (create, drop, failed, queued)] == ["applied", "applied", "failed", "queued"]
    assert logged(leader, "schema change") == []


def test_large_writes_and_loads_are_logged(node: Node) -> None:
    node.start(*JSON_LOG).execute("CREATE TABLE t(a)")
    node.execute(FILL % 1000)
    node.post("/db/request", [FILL % 1001])
    node.post("/db/request?level=strong", ["SELECT * FROM t"])
    node.post("/v2/pipeline", {"requests": [{"type": "execute", "stmt": {"sql": "UPDATE t SET a = 'secret'"}}, {"type": "close"}]})
    call(node, EXECUTE, peer.statements("DELETE FROM t"))
    assert [(line["sql"][:6], line["rows"]) for line in logged(node, "large write")] == [("WITH R", 1001), ("UPDATE", 2001), ("DELETE", 2001)]
    backup = node.get("/db/backup").body
    for path, body in ("/db/load", "DELETE FROM t;"), ("/db/load", backup), ("/boot", backup):
        assert node.post(path, body).status == 200
    loads = logged(node, "load")
    assert [line["sql"] for line in loads] == ["-- 14 bytes of SQL"] + [f"-- {len(backup)} bytes of a SQLite file"] * 2
    assert all(line["raft_index"] for line in loads + logged(node, "large write")) and "secret" not in node.log()


def test_clients_of_the_raft_port_are_logged(node: Node) -> None:
    node.start(*JSON_LOG)
    with peer.Peer(node, peer.hello()) as client:
        assert client.greeted()
        assert client.ask(peer.SERVICE_DATABASE, peer.EXECUTE, peer.statements("CREATE TABLE t(a)", FILL % 1001))[1] == ""
        assert client.ask(peer.SERVICE_DATABASE, peer.RUN, peer.statements("DELETE FROM t", "DROP TABLE t") + peer.field(27, b""))[1] == ""
    assert [line["sql"] for line in logged(node, "schema change")] == ["CREATE TABLE t(a)", "DROP TABLE t"]
    assert [line["rows"] for line in logged(node, "large write")] == [1001, 1001]
    assert all(line["raft_index"] and line["client"].startswith("127.0.0.1:") for line in logged(node, "schema change"))


def test_a_transaction_gets_its_index_at_commit(node: Node) -> None:
    node.start(*JSON_LOG)
    for end in "ROLLBACK", "COMMIT":
        baton = None
        for sql in "BEGIN", "CREATE TABLE t(a)", end:
            baton = node.post("/v2/pipeline", {"baton": baton, "requests": [{"type": "execute", "stmt": {"sql": sql}}]}).json["baton"]
    token = node.post("/db/request?tx", ["BEGIN", "DROP TABLE t"]).json["tx"]
    index = node.post(f"/db/request?tx={token}&raft_index", ["COMMIT"]).json["raft_index"]
    ends = logged(node, "transaction")
    assert [(line["transaction"], "pending") for line in ends] == [(line["transaction"], line["outcome"]) for line in logged(node, "schema change")]
    assert [(line["sql"], line["outcome"]) for line in ends] == [("ROLLBACK", "rolled back"), ("COMMIT", "applied"), ("COMMIT", "applied")]
    assert "raft_index" not in ends[0] and ends[1]["raft_index"] < ends[2]["raft_index"] == index and token[:16] not in node.log()


@pytest.mark.exhaustive
def test_a_flood_is_limited_and_counted(node: Node, clock: Clock) -> None:
    node.start(*JSON_LOG).execute(*["DROP TABLE IF EXISTS t"] * 3000)
    lines = len(logged(node, "schema change"))
    assert 1020 <= lines < 1120 and len(node.get("/metrics/samples").json["events"]) == 120
    clock.advance(2)
    node.execute("CREATE TABLE t(a)")
    assert sum(line.get("suppressed", 0) for line in logged(node, "schema change")) == 3000 - lines


def test_a_limited_user_sees_no_statement_of_another_user(node: Node, directory: str) -> None:
    users = Path(directory, "users.json")
    users.write_text(json.dumps([{"username": "root", "password": "pw", "perms": ["all"]},
                                 {"username": "app", "password": "pw", "perms": ["status", "query:own", "execute:own", "schema:own"]},
                                 {"username": "reader", "password": "pw", "perms": ["query"]}]))
    node.login = "root:pw"
    app = {"Authorization": basic("app:pw")}
    node.start("-auth", str(users), *JSON_LOG).execute("CREATE TABLE payroll(a)")
    node.execute("CREATE TABLE own(a)", headers=app)
    assert [line["user"] for line in logged(node, "schema change")] == ["root", "app"]
    assert [e["sql"] for e in node.get("/metrics/samples", headers=app).json["events"]] == ["CREATE TABLE own(a)"]
    for path in "/metrics/samples?cluster", "/db/statements", "/db/statements?cluster":
        assert "payroll" in node.get(path).text and "payroll" not in node.get(path, headers=app).text
        assert node.get(path, headers={"Authorization": basic("reader:pw")}).status == 401
