"""Stubs freshly generated from proto/rqlite/v1 by grpcio-tools, and shorthands for calling them."""
import os
import sys

import grpc
import pytest
from conftest import PATIENCE, ROOT

sys.path.append(os.path.join(ROOT, "proto"))
pb, database_grpc = grpc.protos_and_services("rqlite/v1/database.proto")
cluster_pb, cluster_grpc = grpc.protos_and_services("rqlite/v1/cluster.proto")
OPTIONS = [("grpc.enable_http_proxy", 0), ("grpc.use_local_subchannel_pool", 1)]


def numbers(n):
    return f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {n}) "


def request(*statements, **fields):
    return pb.Request(statements=[{"sql": s} if isinstance(s, str) else s for s in statements], **fields)


def plain(values):
    return [getattr(v, v.WhichOneof("kind")) if v.WhichOneof("kind") else None for v in values]


def failure(call):
    """The status name and rqlite-error trailer with which call() fails."""
    with pytest.raises(grpc.RpcError) as e:
        call()
    return e.value.code().name, dict(e.value.trailing_metadata() or ()).get("rqlite-error")


class Reply:
    def __init__(self, stream):
        self.messages = list(stream)
        self.results = [r for m in self.messages for r in m.results]
        self.rows = [plain(row.values) for r in self.results for row in r.rows]
        self.codes = [r.error.sqlite_code for r in self.results]
        self.session = self.messages[-1].session


class Client:
    def __init__(self, node, channel=None, **call_options):
        self.channel = channel or grpc.insecure_channel(f"{node.host}:{node.http}", OPTIONS)
        self.db = database_grpc.DatabaseStub(self.channel)
        self.cluster = cluster_grpc.ClusterStub(self.channel)
        self.options = {"timeout": PATIENCE, **call_options}

    def execute(self, *statements, **fields):
        return Reply(self.db.Execute(request(*statements, **fields), **self.options))

    def query(self, *statements, **fields):
        return Reply(self.db.Query(request(*statements, **fields), **self.options))

    def changes(self, **fields):
        return self.db.Changes(pb.ChangesRequest(**fields), **self.options)

    def backup(self, **fields):
        return b"".join(c.data for c in self.db.Backup(pb.BackupRequest(**fields), **self.options))

    def load(self, data, size=100_000):
        return self.db.Load((pb.Chunk(data=data[i:i + size]) for i in range(0, len(data), size)), **self.options)


class RunConnection:
    """A connection of Run. Calling it sends one request."""

    def __init__(self, node, **options):
        self.db, self.options, self.info = Client(node).db, options, pb.Connection()

    def __call__(self, *statements, **fields):
        request = pb.RunRequest(statements=[{"sql": s} for s in statements], state=self.info.state, **self.options, **fields)
        reply = Reply(self.db.Run(request, timeout=PATIENCE))
        self.info = reply.messages[-1].connection
        return reply


def with_old_node(cluster, program, node_id):
    """The cluster, in which the node with that ID will run another program."""
    make_node = cluster.make_node

    def make(name):
        node = make_node(name)
        if name == node_id:
            node.program = program
        return node

    cluster.make_node = make
    return cluster


@pytest.fixture
def abrupt_end(cluster):
    """Kills the nodes, because a graceful stop would wait for the open channels."""
    yield
    cluster.kill()
