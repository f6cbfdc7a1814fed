"""A request is authorized again when its body has arrived [authentication#revoking-access]."""
import contextlib
import http.client
import json
import signal
import socket

import frames
import hrana
import peer
import pytest
from conftest import PATIENCE, basic, wait_until
from test_auth import ADMIN, BCRYPT, SHA512, guarded, user, users_file, write_users  # noqa: F401 (fixtures)
from test_grpc_wire import frame as grpc_message

PERMISSIONS = "query", "execute", "load"
APP = user("app", "secret", *PERMISSIONS)
LOGIN = basic("app:secret")
INSERT = "INSERT INTO t VALUES(1);"
pytestmark = pytest.mark.quick


def begin_http(node, stack, request, body):
    """Sends the headers, and returns once they are admitted. The result sends the body, and returns whether it was refused."""
    s = stack.enter_context(socket.create_connection((node.host, node.http), PATIENCE))
    s.sendall(f"{request} HTTP/1.1\r\nHost: localhost\r\nAuthorization: {LOGIN}\r\nContent-Length: {len(body)}\r\n"
              "Expect: 100-continue\r\n\r\n".encode())
    assert s.recv(25, socket.MSG_WAITALL) == b"HTTP/1.1 100 Continue\r\n\r\n"

    def finish():
        s.sendall(body.encode())
        with http.client.HTTPResponse(s) as response:
            response.begin()
            assert response.status in (200, 401, 403), response.read()
            return response.status != 200
    return finish


def begin_grpc(node, stack, method, message):
    client = stack.enter_context(frames.Client(node.http))
    headers = frames.request("/rqlite.v1.Database/" + method, "POST", ("content-type", "application/grpc"), ("authorization", LOGIN))
    client.send(frames.frame(frames.HEADERS, frames.END_HEADERS, 1, headers), frames.frame(frames.PING, 0, 0, bytes(8)))
    client.until(lambda kind, *_: kind == frames.PING)

    def finish():
        client.send(frames.frame(frames.DATA, frames.END_STREAM, 1, grpc_message(message)))
        return client.answer(1) == b""
    return finish


def begin_raft_load(node, stack):
    client = stack.enter_context(peer.Peer(node, peer.hello()))
    stream = client.call(peer.SERVICE_DATABASE, peer.LOAD, peer.field(1, "SELECT 1;") + peer.field(3, 1), peer.MESSAGE_HERE,
                         user="app", password="secret")
    client.send(peer.frame(peer.PING, bytes(8)))
    assert client.until(peer.PONG, peer.END)[0] == peer.PONG

    def finish():
        client.send(peer.frame(peer.MESSAGE, peer.field(1, INSERT), peer.LAST, stream))
        return b"unauthorized" in client.until(peer.END)[3]
    return finish


def begin_everywhere(node, stack):
    """Eight requests write a row each, and two only read."""
    return {
        "execute": begin_http(node, stack, "POST /db/execute", json.dumps([INSERT])),
        "request": begin_http(node, stack, "POST /db/request", json.dumps([INSERT])),
        "queue": begin_http(node, stack, "POST /db/execute?queue&wait", json.dumps([INSERT])),
        "load": begin_http(node, stack, "POST /db/load", INSERT),
        "query": begin_http(node, stack, "POST /db/query", '["SELECT * FROM t"]'),
        "libsql": begin_http(node, stack, "POST /v2/pipeline", json.dumps({"requests": [hrana.execute(INSERT), {"type": "close"}]})),
        "grpc execute": begin_grpc(node, stack, "Execute", peer.statements(INSERT)),
        "grpc query": begin_grpc(node, stack, "Query", peer.statements("SELECT * FROM t")),
        "grpc load": begin_grpc(node, stack, "Load", peer.field(1, INSERT)),
        "raft load": begin_raft_load(node, stack),
    }


def change_users(node, path, users):
    write_users(path, users)
    node.process.send_signal(signal.SIGHUP)
    node.wait_log("credentials read again")


@pytest.mark.parametrize(("later", "is_refused"), [
    ([], True), ([APP | {"password": "other"}], True), ([user("app", "secret", "status")], True), ([user("new", "x"), APP], False),
], ids=["removed", "new-password", "no-permission", "unaffected"])
def test_the_users_at_the_end_of_the_body_decide(guarded, users_file, later, is_refused):  # noqa: F811
    node = guarded([ADMIN, APP])
    node.execute("CREATE TABLE t(v)")
    with contextlib.ExitStack() as stack:
        requests = begin_everywhere(node, stack)
        change_users(node, users_file, [ADMIN, *later])
        assert {name: finish() for name, finish in requests.items()} == dict.fromkeys(requests, is_refused)
    wait_until(lambda: node.one("SELECT count(*) FROM t") == (0 if is_refused else 8), "only the permitted writes")


def test_an_upload_survives_a_new_hash_of_the_same_password(guarded, users_file):  # noqa: F811
    node = guarded([ADMIN, APP | {"password": BCRYPT}])
    with contextlib.ExitStack() as stack:
        finish = begin_http(node, stack, "POST /db/load", "CREATE TABLE t AS SELECT 1")
        change_users(node, users_file, [ADMIN, APP | {"password": SHA512}])
        assert not finish()
    assert node.one("SELECT * FROM t") == 1


def test_an_anonymous_upload_ends_with_the_permission_of_everyone(guarded, users_file):  # noqa: F811
    node = guarded([ADMIN, {"username": "*", "perms": ["load"]}])
    with contextlib.ExitStack() as stack:
        finish = begin_http(node, stack, "POST /db/load", "CREATE TABLE t(v)")
        change_users(node, users_file, [ADMIN])
        assert finish()
    assert node.query("SELECT * FROM sqlite_schema") == []
