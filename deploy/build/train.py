"""Run a mixed workload on an instrumented server, for `make pgo`: train.py BINARY.

The compiler optimizes for the branches taken here, so the workload covers each protocol, one node and three, both kinds of
storage, and failing statements. Code that it does not reach is optimized as usual.

The image is built with Debian's Python, which is too old for our driver. So Connection sends the drivers' requests with grpcio.
"""
import json
import random
import secrets
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial
from http.client import HTTPConnection
from pathlib import Path
from sqlite3 import SQLITE_CONSTRAINT_PRIMARYKEY
from typing import Any
from urllib.parse import quote

import database_pb2 as pb
import grpc

PRODUCTS, ROUNDS, CLIENTS, TIMEOUT_S = 2000, 400, 4, 120
SCHEMA = f"""
CREATE TABLE product(id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, price REAL, stock INTEGER, image BLOB, details TEXT);
CREATE TABLE sale(id INTEGER PRIMARY KEY, product INTEGER REFERENCES product, amount INTEGER, at TEXT DEFAULT CURRENT_TIMESTAMP);
CREATE INDEX sale_product ON sale(product);
CREATE TABLE visit(page TEXT PRIMARY KEY, hits INTEGER) WITHOUT ROWID;
CREATE VIRTUAL TABLE search USING fts5(name);
CREATE TRIGGER searchable AFTER INSERT ON product BEGIN INSERT INTO search VALUES(new.name); END;
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {PRODUCTS})
INSERT INTO product SELECT i, iif(i % 9, 'product ', 'café ') || i, i / 8.0, 1000, iif(i % 3, NULL, randomblob(60)),
    json_object('size', i) FROM n;
"""
PRODUCT = "SELECT id, name, price, stock FROM product WHERE id = ?"
PAGE = "SELECT * FROM product WHERE id >= ? ORDER BY id LIMIT 50"
SALE = "INSERT INTO sale(product, amount) VALUES(?, ?)"
VISIT = "INSERT INTO visit VALUES(:page, 1) ON CONFLICT DO UPDATE SET hits = hits + 1"
REPORT = 'SELECT "name", sum(amount) FROM "product" p LEFT JOIN sale ON sale.product = p.id WHERE p.id = {} GROUP BY 1'


def free_addresses() -> list[str]:
    with socket.create_server(("127.0.0.1", 0)) as first, socket.create_server(("127.0.0.1", 0)) as second:
        return [f"127.0.0.1:{each.getsockname()[1]}" for each in (first, second)]


def request(http: HTTPConnection, path: str, body: object = None) -> bytes:
    """Bytes are sent as SQL text, and any other body as JSON."""
    if body is None:
        http.request("GET", path)
    elif isinstance(body, bytes):
        http.request("POST", path, body, {"Content-Type": "text/plain"})
    else:
        http.request("POST", path, json.dumps(body).encode(), {"Content-Type": "application/json"})
    response = http.getresponse()
    content = response.read()
    if response.status != 200 or (body is not None and b'"error"' in content):
        raise OSError(f"{path}: status {response.status}: {content[:300]!r}")
    return content


def is_ready(address: str) -> bool:
    with suppress(OSError), closing(HTTPConnection(address, timeout=TIMEOUT_S)) as http:
        return bool(request(http, "/readyz"))
    return False


@contextmanager
def node(binary: str, *flags: str) -> Iterator[tuple[str, str]]:
    """Yield the HTTP and Raft addresses. The server writes its profile when it exits."""
    http, raft = free_addresses()
    with tempfile.TemporaryDirectory() as directory, Path(directory, "log").open("w") as log:
        # Long timeouts keep the leader in place on a busy build machine.
        process = subprocess.Popen([binary, "-http-addr", http, "-raft-addr", raft, "-raft-heartbeat-timeout", "10s",
                                    "-raft-election-timeout", "10s", "-raft-snap", "2000", *flags, f"{directory}/data"],
                                   stdout=log, stderr=log, env={})
        try:
            deadline = time.monotonic() + TIMEOUT_S
            while not is_ready(http):
                if process.poll() is not None or time.monotonic() > deadline:
                    sys.exit(f"{binary} did not start:\n{Path(log.name).read_text()}")
                time.sleep(0.05)
            yield http, raft
        finally:
            process.terminate()
            process.wait()
        if process.returncode:
            sys.exit(f"{binary} exited with status {process.returncode}:\n{Path(log.name).read_text()}")


def value(of: int | str) -> Any:
    return pb.Value(text=of) if isinstance(of, str) else pb.Value(integer=of)


def sql(text: str, *parameters: int | str, **named: int | str) -> Any:
    return pb.Statement(sql=text, parameters=map(value, parameters), named_parameters={name: value(of) for name, of in named.items()})


class Connection:
    def __init__(self, channel: grpc.Channel) -> None:
        self.call = channel.unary_stream("/rqlite.v1.Database/Run", pb.RunRequest.SerializeToString, pb.Response.FromString)
        self.id, self.serial, self.state = secrets.token_urlsafe(16), 0, b""

    def run(self, *statements: Any, sqlite_code: int = 0, **fields: bool) -> None:
        """Raise unless the last statement ends with `sqlite_code`."""
        self.serial += 1
        message = pb.RunRequest(statements=statements, connection_id=self.id, serial=self.serial, state=self.state, packed=True, **fields)
        for response in self.call(message, timeout=TIMEOUT_S):
            self.state = response.connection.state or self.state
            if response.results:
                error = response.results[-1].error
        if error.sqlite_code != sqlite_code:
            raise OSError(f"{statements[-1].sql}: {error}")

    def in_transaction(self, *statements: Any, **fields: Any) -> None:
        self.run(*statements, heartbeat=True, never_replays=True, **fields)


def sell(db: Connection, product: int, begin: str) -> None:
    update = sql("UPDATE product SET stock = stock - ? WHERE id = ?", 2, product)
    try:
        db.in_transaction(sql(begin), update)
        db.in_transaction(sql(PRODUCT, product))
        db.in_transaction(sql(SALE, product, 2))
        db.in_transaction(sql("COMMIT" if product % 20 else "ROLLBACK"))
    except grpc.RpcError as error:
        if error.code() != grpc.StatusCode.ABORTED:
            raise
        db.run(sql(PRODUCT, product), detach=True)


def use_grpc(db: Connection, product: int) -> None:
    for offset in range(4):
        db.run(sql(PRODUCT, product + offset))
    db.run(sql(SALE + " RETURNING id", product, 1))
    db.run(sql(VISIT, page=f"/product/{product}"))
    sell(db, product, ("BEGIN", "BEGIN IMMEDIATE", "BEGIN CONCURRENT")[product % 3])
    db.in_transaction(sql("BEGIN"), sql(PAGE, product))
    db.in_transaction(sql(REPORT.format(product)))
    db.run(sql("ROLLBACK"))
    if product % 10 == 0:
        db.run(*(sql(SALE, product, amount) for amount in range(30)), atomic=True)
        db.in_transaction(sql(f"SAVEPOINT s; DELETE FROM sale WHERE product = {product}; RELEASE s"))
        db.run(sql("SELECT rowid FROM search WHERE search MATCH ? LIMIT 20", "café"))
        db.run(sql("INSERT INTO product(id, name) VALUES(?, 'duplicate')", product), sqlite_code=SQLITE_CONSTRAINT_PRIMARYKEY)


def use_json(http: HTTPConnection, product: int) -> None:
    for level in "weak", "none", "linearizable":
        request(http, f"/db/query?level={level}", [[PRODUCT, product]])
    request(http, "/db/query?timings&q=" + quote(REPORT.format(product)))
    request(http, "/db/execute", [[SALE, product, 1]])
    request(http, "/db/request" + "?associative" * (product % 2), [[VISIT, {"page": "/"}], [PAGE, product]])
    statement = {"sql": PRODUCT, "args": [{"type": "integer", "value": str(product)}]}
    request(http, "/v2/pipeline", {"requests": [{"type": "execute", "stmt": statement}, {"type": "close"}]})
    if product % 10 == 0:
        request(http, "/db/execute?transaction", [[SALE, product, amount] for amount in range(100)])
        request(http, "/db/execute?queue", [f"DELETE FROM sale WHERE product = {product}"])


def client(rounds: int, address: str, seed: int) -> None:
    products = random.Random(seed).sample(range(1, PRODUCTS), rounds)
    with grpc.insecure_channel(address, [("grpc.enable_http_proxy", 0)]) as channel:
        db = Connection(channel)
        for product in products:
            use_grpc(db, product)
    with closing(HTTPConnection(address, timeout=TIMEOUT_S)) as http:
        for product in products:
            use_json(http, product)


def serve_clients(addresses: list[str], rounds: int) -> None:
    client(rounds, addresses[0], CLIENTS)
    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(partial(client, rounds // CLIENTS), addresses * CLIENTS, range(CLIENTS)))


def main(binary: str) -> None:
    with node(binary) as (address, _), closing(HTTPConnection(address, timeout=TIMEOUT_S)) as http:
        request(http, "/db/load", SCHEMA.encode())
        http.close()  # it reconnects on its next use
        serve_clients([address], ROUNDS)
        for path in "/status", "/metrics", "/db/backup":
            request(http, path)
        dump = request(http, "/db/backup?fmt=sql")
    with ExitStack() as stack:
        leader, raft = stack.enter_context(node(binary, "-on-disk", "-fk"))
        with closing(HTTPConnection(leader, timeout=TIMEOUT_S)) as http:
            request(http, "/db/load", dump)
        followers = [stack.enter_context(node(binary, "-fk", "-join", raft))[0] for _ in range(2)]
        serve_clients([leader, *followers], ROUNDS // 2)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("training was interrupted"))  # so that the nodes are stopped
    main(sys.argv[1])
