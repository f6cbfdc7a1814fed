"""Streams, administration, health, reflection and security through stock gRPC tools."""
import json
import re
import subprocess
import sys
from pathlib import Path

import certificates
import grpc
import pytest
from conftest import PATIENCE, ROOT, basic, wait_until
from google.protobuf.descriptor_pool import DescriptorPool
from grpc_health.v1.health_pb2 import HealthCheckRequest, HealthCheckResponse
from grpc_health.v1.health_pb2_grpc import HealthStub
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import ProtoReflectionDescriptorDatabase
from stock_stubs import OPTIONS, Client, cluster_pb, failure, numbers, pb, plain, request

FILL = ("CREATE TABLE t(v)", numbers(3000) + "INSERT INTO t SELECT printf('%2000d', i) FROM n")


@pytest.fixture
def follower(cluster):
    return cluster.start(2)[2]


def test_grpcurl_needs_no_proto_file(follower):
    def grpcurl(verb, sql=None):
        data = ["-d", json.dumps({"statements": [{"sql": sql}]})] if sql else []
        return subprocess.check_output(["grpcurl", "-plaintext", *data, f"127.0.0.1:{follower.http}", verb], text=True, timeout=PATIENCE)
    assert grpcurl("list").split() == ["grpc.health.v1.Health", "rqlite.v1.Cluster", "rqlite.v1.Database"]
    assert "rpc StepDown" in grpcurl("describe")
    grpcurl("rqlite.v1.Database/Execute", "CREATE TABLE t AS SELECT 'é' AS v")
    assert json.loads(grpcurl("rqlite.v1.Database/Query", "SELECT v FROM t"))["results"][0]["rows"] == [{"values": [{"text": "é"}]}]
    assert json.loads(grpcurl("grpc.health.v1.Health/Check")) == {"status": "SERVING"}


def test_readme_example_runs(follower, tmp_path):
    readme = Path(ROOT, "proto/README.md").read_text(encoding="utf-8")
    (tmp_path / "proto").symlink_to(Path(ROOT, "proto"))
    subprocess.run(sys.executable + re.search(r" -m grpc_tools.*", readme)[0], shell=True, cwd=tmp_path, check=True)
    program = re.search(r"```python\n(.*?)```", readme, re.S)[1].replace("localhost:4001", f"127.0.0.1:{follower.http}")
    assert subprocess.check_output([sys.executable, "-c", program], cwd=tmp_path, text=True, timeout=PATIENCE) == "1 fiona\n"


def test_v1alpha_reflection_finds_symbols(node):
    pool = DescriptorPool(ProtoReflectionDescriptorDatabase(Client(node.start()).channel))
    assert pool.FindMessageTypeByName("rqlite.v1.Value").file.name == "rqlite/v1/database.proto"
    assert "Cluster" in pool.FindFileByName("rqlite/v1/cluster.proto").services_by_name
    with pytest.raises(KeyError):
        pool.FindMessageTypeByName("rqlite.v1.Values")


@pytest.mark.soak("SQLITE_VACUUM-2", "SQL-None")
@pytest.mark.parametrize(("form", "compression"), [("SQLITE", None), ("SQLITE_VACUUM", grpc.Compression.Gzip), ("SQL", None)])
def test_backup_loads_again(follower, form, compression):
    client = Client(follower, compression=compression)
    client.execute(*FILL)
    abandoned = client.db.Backup(pb.BackupRequest())
    next(abandoned)
    abandoned.cancel()
    data = client.backup(format=form)
    client.execute("DROP TABLE t")
    assert client.load(data).warning == ""
    assert client.query("SELECT count(*), sum(length(v)) FROM t").rows == [[3000, 6_000_000]]


def test_failed_load_keeps_the_data(node):
    client = Client(node.start("-http-max-load-bytes", "1000000"))
    client.execute("CREATE TABLE t AS SELECT 1")
    for data in (b"", b"\x1f\x8bgzip", client.backup()[:5000]):
        assert failure(lambda d=data: client.load(d)) == ("INVALID_ARGUMENT", "REJECTED")
    assert failure(lambda: client.load(b"DROP TABLE t;" + b" " * 3_000_000)) == ("RESOURCE_EXHAUSTED", "REJECTED")
    assert failure(lambda: client.load(b"nonsense;"))[0] == "FAILED_PRECONDITION"

    def interrupted():
        yield pb.Chunk(data=b"DROP TABLE t;")
        raise OSError
    failure(lambda: client.db.Load(interrupted()))
    assert client.query("SELECT * FROM t").rows == [[1]]


def test_a_load_if_empty_replaces_nothing(follower):
    client = Client(follower)

    def load(data):
        return client.db.Load(iter([pb.Chunk(data=data[:100], if_empty=True), pb.Chunk(data=data[100:])]))
    client.execute("CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT)", "INSERT INTO t VALUES(1)")
    data = client.backup()
    client.execute("INSERT INTO t VALUES(2)")
    assert failure(lambda: load(data)) == ("FAILED_PRECONDITION", "REJECTED")
    assert failure(lambda: load(b"DROP TABLE t;")) == ("INVALID_ARGUMENT", "REJECTED")
    assert client.query("SELECT * FROM t").rows == [[1], [2]]
    client.execute("DROP TABLE t")  # leaves sqlite_sequence
    load(data)
    assert client.query("SELECT * FROM t").rows == [[1]]


def take_write(stream):
    changes = []
    for message in stream:
        changes += message.changes
        if changes and not message.snapshot and message.position >= changes[-1].position:
            break
    return changes, message.position


def test_changes_stream_filter_and_resume(follower, cluster):
    client = Client(follower)
    live = client.changes(tables=["T"])
    start = next(live).position
    client.execute(*FILL, "CREATE TABLE other AS SELECT 1")
    changes, position = take_write(live)
    assert [c.new_row_id for c in changes] == list(range(1, 3001))
    assert take_write(client.changes(since=start, ddl=True))[0][0].sql == FILL[0]
    snapshot = client.changes(snapshot=True, tables=["t"])
    assert [c.after for c in take_write(snapshot)[0]] == [c.after for c in changes]
    client.execute("UPDATE t SET v = 1.5 WHERE rowid = 2")
    for stream in (live, snapshot, Client(cluster[1]).changes(since=position)):
        (c,), _ = take_write(stream)
        assert (c.op, c.table, c.columns, plain(c.before), plain(c.after)) == (c.UPDATE, "t", ["v"], [f"{2:2000}"], [1.5])
    assert failure(lambda: next(client.changes(since=10**9))) == ("OUT_OF_RANGE", "REJECTED")
    client.execute("CREATE VIEW v AS SELECT * FROM t")
    assert failure(lambda: next(Client(cluster[1]).changes(tables=["t", "v"]))) == ("INVALID_ARGUMENT", "REJECTED")


def test_cluster_administration(cluster):
    admin = Client(cluster.start(3)[2]).cluster
    nodes = admin.Nodes(cluster_pb.NodesRequest()).nodes
    assert [(n.id, n.api_url, n.leader, n.voter, n.reachable) for n in nodes] == [
        (n.id, f"http://127.0.0.1:{n.http}", n.id == "1", True, True) for n in cluster.nodes]
    status = admin.Status(cluster_pb.StatusRequest())
    assert (status.node_id, status.leader_id, json.loads(status.json)["store"]["node_id"]) == ("2", "1", "2")
    assert failure(lambda: admin.StepDown(cluster_pb.StepDownRequest(id="9")))[1] == "REJECTED"
    admin.StepDown(cluster_pb.StepDownRequest(id="3"))
    wait_until(lambda: cluster.leader().id == "3", "the new leader")
    admin.Remove(cluster_pb.RemoveRequest(id="1"))
    assert sorted(cluster.members(cluster[3])) == ["2", "3"]


@pytest.mark.soak
def test_node_without_a_leader_is_alive_but_not_serving(make_node):
    node, peer = make_node(), make_node("2")
    flags = ("-bootstrap-expect", "2", "-join", f"127.0.0.1:{node.raft},127.0.0.1:{peer.raft}")
    node.launch(*flags).wait_readyz("leader")
    health = HealthStub(Client(node).channel)
    watch = health.Watch(HealthCheckRequest(), timeout=PATIENCE)
    assert next(watch).status == health.Check(HealthCheckRequest()).status == HealthCheckResponse.NOT_SERVING
    assert health.Check(HealthCheckRequest(service="liveness")).status == HealthCheckResponse.SERVING
    assert failure(lambda: health.Check(HealthCheckRequest(service="other")))[0] == "NOT_FOUND"
    peer.start(*flags)
    assert next(watch).status == HealthCheckResponse.SERVING


def test_shutdown_completes_reads_and_ends_subscriptions(node):
    pings = [("grpc.keepalive_time_ms", 20), ("grpc.http2.max_pings_without_data", 0)]
    client = Client(node, grpc.insecure_channel(f"127.0.0.1:{node.start().http}", OPTIONS + pings))
    endless = [client.changes(), HealthStub(client.channel).Watch(HealthCheckRequest())]
    read = client.db.Query(request(numbers(300) + "SELECT zeroblob(60000) FROM n"))
    messages = [next(stream) for stream in (*endless, read)][-1:]
    node.process.terminate()
    assert failure(lambda: list(endless[0])) == ("UNAVAILABLE", "NOT_EXECUTED")
    assert sum(len(r.rows) for m in [*messages, *read] for r in m.results) == 300
    assert failure(lambda: list(endless[1])) == ("UNAVAILABLE", "NOT_EXECUTED")
    assert node.wait_end() == 0


def test_oversized_message_costs_only_its_call(node):
    client = Client(node.start("-http-max-body-bytes", "100000"))
    changes = client.changes(ddl=True)
    next(changes)
    for client.options["compression"] in (None, grpc.Compression.Gzip):
        assert failure(lambda: client.query(" " * 3_000_000)) == ("RESOURCE_EXHAUSTED", "REJECTED")
    assert failure(lambda: client.channel.unary_unary("/rqlite.v1.Database/Query")(b"\xff")) == ("INTERNAL", "REJECTED")
    client.execute(FILL[0])
    assert take_write(changes)[0][0].sql == FILL[0]


def test_results_over_the_memory_limit_report_that_the_write_ran(node):
    client = Client(node.start("-http-max-memory", "16000000"))
    write = (FILL[0], "INSERT INTO t VALUES(1)", numbers(300) + "SELECT zeroblob(100000) FROM n")
    assert failure(lambda: client.execute(*write)) == ("RESOURCE_EXHAUSTED", "EXECUTED")
    assert client.query("SELECT v FROM t").rows == [[1]]
    assert len(client.query(write[2]).rows) == 300  # a read streams


def test_permissions_over_tls(node, directory):
    users = Path(directory, "users.json")
    users.write_text(json.dumps([{"username": p, "password": "pw", "perms": [p]} for p in ("all", "query", "execute")]))
    ca = certificates.Authority(directory)
    pair = ca.issue("node")
    node.context, node.login = ca.context(), "all:pw"
    node.start("-auth", str(users), "-http-cert", pair.cert, "-http-key", pair.key)
    channel = grpc.secure_channel(f"127.0.0.1:{node.http}", grpc.ssl_channel_credentials(Path(ca.cert).read_bytes()), OPTIONS)
    reader, writer, wrong = (Client(node, channel, metadata=[("authorization", basic(x))]) for x in ("query:pw", "execute:pw", "all:x"))
    for _ in range(2):
        assert writer.execute("CREATE TABLE t AS SELECT 1", idempotency_key="k").codes == [0]
    assert writer.execute("SELECT * FROM t").rows == writer.execute("SELECT * FROM t", begin=True).rows == []
    assert reader.query("SELECT * FROM t").rows == [[1]]
    for call in (lambda: reader.execute("DROP TABLE t"), lambda: writer.query("SELECT 1"), lambda: next(reader.changes()),
                 reader.backup, lambda: writer.load(b"DROP TABLE t;")):
        assert failure(call) == ("PERMISSION_DENIED", "REJECTED")
    for call, missing in (lambda: reader.execute("DROP TABLE t"), "execute"), (lambda: next(reader.changes()), "changes"):
        with pytest.raises(grpc.RpcError) as refusal:
            call()
        assert refusal.value.details() == "the user lacks the permission " + missing
    for method in ("Nodes", "Status", "Remove", "StepDown"):
        call = channel.unary_unary("/rqlite.v1.Cluster/" + method)
        assert failure(lambda c=call: c(b"", **reader.options)) == ("PERMISSION_DENIED", "REJECTED")
    for client in (wrong, Client(node, channel)):
        assert failure(lambda c=client: c.query("SELECT 1")) == ("UNAUTHENTICATED", "REJECTED")
    assert HealthStub(channel).Check(HealthCheckRequest()).status == HealthCheckResponse.SERVING
