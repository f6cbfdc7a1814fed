"""Nodes whose users are limited to tables, and one function for each route that takes SQL."""
import base64
import contextlib
import json
import secrets
import signal

import frames
import hrana
import peer
from conftest import basic, wait_until
from json_connection import Connection
from test_grpc_wire import frame as grpc_message
from test_old_build import CALM


def write_users(node, users):
    path = node.directory_of_users / f"users-{node.raft}.json"
    path.write_text(json.dumps([{"username": name, "password": "pw", "perms": perms} for name, perms in {"root": ["all"], **users}.items()]))
    return str(path)


def start(cluster, directory, users, *flags, program=None):
    """Adds a node with a users file of its own. Its own requests are those of root."""
    node = cluster.make_node(str(len(cluster.nodes) + 1))
    node.login, node.directory_of_users, node.program = "root:pw", directory, program or node.program
    join = ("-join", f"127.0.0.1:{cluster[0].raft}", "-join-as", "root") if cluster.nodes else ()
    cluster.nodes.append(node)
    node.start("-auth", write_users(node, users), *CALM, *join, *flags)
    cluster.wait_voters(len(cluster.nodes))
    return node


def change_users(node, users):
    before = node.log().count("credentials read again")
    write_users(node, users)
    node.process.send_signal(signal.SIGHUP)
    wait_until(lambda: node.log().count("credentials read again") > before, "the new users")


class User:
    """Stands in for a node, with this user's credentials. Each route returns all that the client receives, as text."""

    def __init__(self, node, name):
        self.node, self.name, self.headers = node, name, {"Authorization": basic(name + ":pw")}

    def post(self, path, body, headers=None):
        return self.node.post(path, body, headers=self.headers | (headers or {}))

    def result(self, sql, path="/db/request"):
        return self.post(path, [sql]).results[0]

    def transaction(self, sql):
        first = self.post("/db/request?tx=", ["BEGIN", sql])
        return first.text + (self.post("/db/request?tx=" + first.json["tx"], ["COMMIT"]).text if '"tx"' in first.text else "")

    def on_connection(self, *statements):
        connection = Connection(self)
        return json.dumps([connection.send(sql) for sql in statements])

    def libsql(self, *requests):
        return hrana.Stream(self.node, token=base64.b64encode(f"{self.name}:pw".encode()).decode()).post(*requests, hrana.CLOSE).text

    def cursor(self, sql):
        return self.post("/v3/cursor", {"baton": None, **hrana.batch(sql)}).text

    @contextlib.contextmanager
    def grpc_call(self, method, message):
        headers = frames.request("/rqlite.v1.Database/" + method, "POST", ("content-type", "application/grpc"),
                                 ("authorization", self.headers["Authorization"]))
        with frames.Client(self.node.http) as client:
            client.send(frames.frame(frames.HEADERS, frames.END_HEADERS, 1, headers),
                        frames.frame(frames.DATA, frames.END_STREAM, 1, grpc_message(message)))
            yield client

    def grpc(self, method, message):
        with self.grpc_call(method, message) as client:
            return client.answer(1).decode("latin-1")

    def native(self, method, message):
        with peer.Peer(self.node, peer.hello()) as client:
            messages, error = client.ask(peer.SERVICE_DATABASE, method, message, user=self.name, password="pw")
        return b"".join(messages).decode("latin-1") + error


READ_ROUTES = {
    "query": lambda u, sql: u.post("/db/query", [sql]).text,
    "local query": lambda u, sql: u.post("/db/query?level=none", [sql]).text,
    "strong query": lambda u, sql: u.post("/db/query?level=strong&transaction", [sql]).text,
    "grpc query": lambda u, sql: u.grpc("Query", peer.statements(sql)),
}
ROUTES = {
    "execute": lambda u, sql: u.post("/db/execute", [sql]).text,
    "request": lambda u, sql: u.post("/db/request", [sql]).text,
    "keyed": lambda u, sql: u.post("/db/request?transaction", [sql], {"Idempotency-Key": secrets.token_hex(8)}).text,
    "transaction": User.transaction,
    "with COMMIT": lambda u, sql: u.post("/db/request?tx=", ["BEGIN", sql, "COMMIT"]).text,
    "connection": User.on_connection,
    "immediate": lambda u, sql: u.on_connection("BEGIN IMMEDIATE", sql, "COMMIT"),
    "locking": lambda u, sql: u.on_connection("BEGIN LOCKING", sql, "COMMIT"),
    "read committed": lambda u, sql: u.on_connection("BEGIN ISOLATION LEVEL READ COMMITTED", sql, "COMMIT"),
    "libsql": User.libsql,
    "libsql batch": lambda u, sql: u.libsql(hrana.transaction(sql)),
    "libsql sequence": lambda u, sql: u.libsql(hrana.sequence(sql)),
    "libsql cursor": User.cursor,
    "grpc execute": lambda u, sql: u.grpc("Execute", peer.statements(sql)),
    "grpc run": lambda u, sql: u.grpc("Run", peer.statements(sql)),
}
LEADER_ROUTES = {
    "native execute": lambda u, sql: u.native(peer.EXECUTE, peer.statements(sql) + peer.field(4, 1)),
    "native, claiming grants": lambda u, sql: u.native(peer.EXECUTE, peer.statements(sql) + peer.field(26, "query\nexecute\nschema")),
    "native request": lambda u, sql: u.native(peer.QUERY, peer.statements(sql) + peer.field(4, 1)),
    "native run": lambda u, sql: u.native(peer.RUN, peer.statements(sql) + peer.field(27, b"")),
}
