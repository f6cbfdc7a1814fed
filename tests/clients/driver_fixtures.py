"""Clusters and faults for the tests of both drivers."""
import itertools
import json
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import certificates
import grpc
import pytest
from conftest import shared_data, wait_until
from rqlited import database_pb2 as pb

CHINOOK_OUTPUT = "Iron Maiden: 21 albums\nnew playlist: 213 tracks\n"


def hosts(*nodes):
    return ",".join(f"127.0.0.1:{node.http}" for node in nodes)


def load_chinook(node):
    data = Path(shared_data("chinook.sqlite")).read_bytes()
    assert node.post("/db/load", data, headers={"Content-Type": "application/octet-stream"}).status == 200
    return hosts(node)


def start_secure(node, directory):
    """Start with mutual TLS and the users all, query and execute. Return the part of the URL after the login."""
    users = Path(directory, "users.json")
    users.write_text(json.dumps([{"username": p, "password": "p@ss", "perms": [p]} for p in ("all", "query", "execute")]))
    ca = certificates.Authority(directory)
    server, client = ca.issue("node"), ca.issue("client")
    node.context, node.login = ca.context(), "all:p@ss"
    node.context.load_cert_chain(client.cert, client.key)
    node.start("-auth", str(users), "-http-cert", server.cert, "-http-key", server.key, "-http-ca-cert", ca.cert, "-http-verify-client")
    return f"{hosts(node)}?tls_ca={ca.cert}&tls_cert={client.cert}&tls_key={client.key}"


def kill_leaders(cluster, running):
    """Kill the leader twice, while clients insert into the table t."""
    def count():
        assert running()
        results = cluster.leader().post("/db/query", ["SELECT count(*) FROM t"]).outcome
        return results[0].get("values", [[0]])[0][0] if results else 0

    def wait_for_progress():
        before = wait_until(count, "writes")
        wait_until(lambda: count() > before + 50, "more writes")

    for _ in range(2):
        wait_for_progress()
        killed = cluster.leader().kill()
        wait_for_progress()
        killed.start()


class LossyRelay(grpc.GenericRpcHandler):
    """Loses the first response to each request with statements, and breaks the nth change stream after n + 1 messages."""

    def __init__(self, channel):
        self.channel, self.seen, self.limits = channel, set(), itertools.count(2)

    def is_new(self, method, request):
        if method.endswith("Run"):
            run = pb.RunRequest.FromString(request)
            if not run.statements:
                return False
            request = run.connection_id, run.serial
        elif not method.endswith("Execute"):
            return False
        new = request not in self.seen
        self.seen.add(request)
        return new

    def service(self, details):
        def relay(request, context):
            call = self.channel.unary_stream(details.method)(request)
            context.add_callback(call.cancel)
            if details.method.endswith("Changes"):
                yield from itertools.islice(call, next(self.limits))
            elif self.is_new(details.method, request):
                list(call)
            else:
                yield from call
                return
            context.abort(grpc.StatusCode.UNAVAILABLE, "connection lost")
        return grpc.unary_stream_rpc_method_handler(relay)


@pytest.fixture
def lossy(node):
    """The address of a LossyRelay in front of a running node."""
    with grpc.insecure_channel(hosts(node.start())) as channel:
        server = grpc.server(ThreadPoolExecutor(4), [LossyRelay(channel)])
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        yield f"127.0.0.1:{port}"
        server.stop(0).wait()
