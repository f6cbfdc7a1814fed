"""A client that is sending or receiving is not idle, and one that has vanished is."""
import json
import subprocess
import time

import hrana
import pytest
from conftest import wait_until
from far_clients import IDLE, MBIT, PATIENT, SCHEMA, SIZE, TRANSFERS, check_keeps_lease, lease, line_client, rival
from test_librqlite import compiled, tree  # noqa: F401


def start(net, net_cluster, *flags, nodes=1):
    """Returns the leader, and a host behind a slow link."""
    leader = net_cluster.start(nodes, *IDLE, *PATIENT, *flags).leader()
    leader.write(*SCHEMA)
    far = net.host()
    net.shape(far, rtt_ms=20, mbit=MBIT)
    return leader, far


class Http:
    """A transaction over HTTP/1.1. With `reuses`, all requests take one connection."""

    def __init__(self, host, node, reuses=True):
        self.host, self.node, self.handle = host, node, ""
        self.connection = node.connect() if reuses else None

    def post(self, path, body):
        with self.host.entered():
            response = self.node.post(path, json.dumps(body), connection=self.connection)
        assert response.status == 200 and '"error"' not in response.text, response
        return response.json

    def tx(self, sql, size):
        self.handle = self.post(f"/db/request?tx={self.handle}", [[sql, "x" * size] if size else sql]).get("tx")

    def state(self, sql, size):
        self.handle = self.post(f"/db/request?connection={self.handle}", [[sql, "x" * size] if size else sql])["connection"]["state"]

    def hrana(self, sql, size):
        request = hrana.execute(sql, args=[{"type": "text", "value": "x" * size}] if size else [])
        self.handle = self.post("/v2/pipeline", {"baton": self.handle or None, "requests": [request]})["baton"]


@pytest.mark.soak("download-*", "upload-True-hrana", "upload-True-state")
@pytest.mark.parametrize("protocol", ["tx", "state", "hrana"])
@pytest.mark.parametrize("transfer,reuses", [("upload", True), ("upload", False), ("download", True)])
def test_an_http_transfer_keeps_the_lease(net, net_cluster, protocol, transfer, reuses):
    leader, far = start(net, net_cluster)
    check_keeps_lease(leader, getattr(Http(far, leader, reuses), protocol), transfer)


@pytest.mark.exhaustive
@pytest.mark.soak("upload")
@pytest.mark.parametrize("transfer", TRANSFERS)
def test_an_http2_transfer_keeps_the_lease(net, net_cluster, transfer):
    leader, far = start(net, net_cluster)
    token = ""

    def run(sql, size):
        nonlocal token
        output = far.run(["curl", "-sS", "--http2-prior-knowledge", "--json", "@-", f"{leader.url}/db/request?tx={token}"],
                         input=json.dumps([[sql, "x" * size] if size else sql]), stdout=subprocess.PIPE, text=True, check=True).stdout
        assert '"error"' not in output
        token = json.loads(output).get("tx")
    check_keeps_lease(leader, run, transfer)


@pytest.mark.exhaustive
@pytest.mark.soak("upload")
@pytest.mark.parametrize("transfer", TRANSFERS)
def test_a_transfer_of_the_c_client_keeps_the_lease(net, net_cluster, tree, transfer):  # noqa: F811
    leader, far = start(net, net_cluster)
    with line_client(far, [compiled(tree, "transfer"), f"{leader.host}:{leader.raft}", "60000"]) as run:
        check_keeps_lease(leader, run, transfer)


@pytest.mark.soak
@pytest.mark.exhaustive("upload-follower")
@pytest.mark.parametrize("slow", ["client", "follower"])
@pytest.mark.parametrize("transfer", TRANSFERS)
def test_a_transfer_through_a_follower_keeps_the_lease(net, net_cluster, transfer, slow):
    leader, far = start(net, net_cluster, nodes=3)
    follower = net_cluster.follower()
    if slow == "follower":
        net.shape(follower, leader, rtt_ms=20, mbit=MBIT)
    check_keeps_lease(leader, Http(far if slow == "client" else net.local, follower).tx, transfer)


@pytest.mark.exhaustive
def test_heartbeats_from_a_follower_carry_the_clients_credentials(net, net_cluster, tmp_path):
    users = tmp_path / "users.json"
    users.write_text(json.dumps([{"username": "app", "password": "secret", "perms": ["query", "execute"]},
                                 {"username": "*", "perms": ["join", "status", "ready"]}]))
    net_cluster.start(2, *IDLE, *PATIENT, "-auth", str(users))
    leader, follower, far = net_cluster.leader(), net_cluster.follower(), net.host()
    net.shape(far, rtt_ms=20, mbit=MBIT)
    client = Http(far, follower)
    leader.login = follower.login = "app:secret"
    leader.write(*SCHEMA)
    check_keeps_lease(leader, client.tx, "upload")


@pytest.mark.soak
@pytest.mark.parametrize("transfer", TRANSFERS)
def test_a_transfer_outlasts_the_idle_timeout_of_transactions(net, net_cluster, transfer):
    leader, far = start(net, net_cluster, "-tx-idle-timeout", "2s")
    client = Http(far, leader)
    for statement in ("BEGIN", 0), ("UPDATE counter SET n = 1", 0), TRANSFERS[transfer], ("COMMIT", 0):
        client.tx(*statement)
    assert leader.one("SELECT n FROM counter") == 1


def begin_upload(client, path, size=100 * SIZE):
    client.connection.sock.sendall(f"POST {path} HTTP/1.1\r\nHost: a\r\nContent-Length: {size}\r\n\r\n[".encode())


def trickle(client, until):
    """Continues an upload with white space."""
    def sent():
        client.connection.sock.sendall(b" " * 2000)
        return until()
    wait_until(sent, "the end of the upload", pause=0.02)


@pytest.mark.soak
@pytest.mark.exhaustive("cut")
@pytest.mark.parametrize("how", ["cut", "stalled"])
def test_a_holder_that_vanishes_in_mid_request_loses_the_lease(net, net_cluster, how):
    leader, far = start(net, net_cluster)
    client = Http(far, leader)
    client.tx("BEGIN IMMEDIATE", 0)
    with rival(leader) as done:
        begin_upload(client, f"/db/request?tx={client.handle}")
        end = time.monotonic() + 2
        trickle(client, lambda: time.monotonic() > end)
        assert not done.is_set()
        if how == "cut":
            net.cut(far)
        assert done.wait(10)  # long before the connection times out
    assert lease(leader)["expiries"] == 1


@pytest.mark.exhaustive
def test_uploads_on_other_connections_do_not_keep_an_idle_holders_lease(net, net_cluster):
    leader, far = start(net, net_cluster)
    holder, other = Http(far, leader), Http(far, leader)
    other.tx("BEGIN", 0)
    holder.tx("BEGIN IMMEDIATE", 0)
    with rival(leader) as done:
        begin_upload(other, f"/db/request?tx={other.handle}")
        trickle(other, done.is_set)


@pytest.mark.exhaustive
def test_a_series_of_uploads_on_a_shared_connection_does_not_keep_an_idle_holders_lease(net, net_cluster):
    leader, far = start(net, net_cluster)
    client = Http(far, leader)
    client.tx("BEGIN IMMEDIATE", 0)
    with rival(leader) as done:
        wait_until(lambda: client.post("/db/query", [["SELECT length(?)", "x" * 100_000]]) and done.is_set(), "the other write")


@pytest.mark.soak
def test_an_endless_upload_ends_with_the_lease_timeout(net, net_cluster):
    leader, far = start(net, net_cluster, "-tx-lease-timeout", "2s")
    client = Http(far, leader)
    client.tx("BEGIN IMMEDIATE", 0)
    with rival(leader) as done:
        begin_upload(client, f"/db/request?tx={client.handle}")
        trickle(client, done.is_set)
