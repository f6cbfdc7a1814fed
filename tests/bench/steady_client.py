"""An open-loop client for rqlite's HTTP API and PostgreSQL's protocol, so that one program times both.

A request that is due takes a free connection, or waits for one. It speaks only as much of each protocol as one statement needs.
"""
import gc
import hashlib
import random
import re
import select
import socket
import struct
import sys
import time
from contextlib import ExitStack

CONNECTIONS = 64
KEYS = 1_000_000_000  # values of the indexed column
STALL_S = 120
UPDATE = b"UPDATE t SET k = %s, n = n + 1 WHERE id = %s"


def connect(port: int) -> socket.socket:
    connection = socket.create_connection(("127.0.0.1", port))
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection


def receive(connection: socket.socket) -> bytes:
    return connection.recv(65536) or sys.exit("the server closed a connection")


class Http:
    LENGTH = re.compile(rb"content-length: (\d+)", re.IGNORECASE)

    def __init__(self, port: int) -> None:
        self.port = port

    def connect(self) -> socket.socket:
        return connect(self.port)

    def request(self, key: int, row: int) -> bytes:
        body = b'[["%s",%d,%d]]' % (UPDATE % (b"?", b"?"), key, row)
        return b"POST /db/execute HTTP/1.1\r\nHost: bench\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)

    def is_complete(self, response: bytes) -> bool:
        head, end, body = response.partition(b"\r\n\r\n")
        length = self.LENGTH.search(head)
        if not end or (length and len(body) < int(length[1])):
            return False
        if b'"rows_affected":1' not in body:
            sys.exit(f"an update failed: {response!r}")
        return True


class Postgres:
    """https://www.postgresql.org/docs/18/protocol-message-formats.html"""
    READY = b"Z\0\0\0\5I"

    def __init__(self, env: dict[str, str]) -> None:
        self.env = env

    @staticmethod
    def message(kind: bytes, body: bytes = b"") -> bytes:
        return kind + struct.pack("!I", len(body) + 4) + body

    def exchange(self, connection: socket.socket, request: bytes) -> None:
        connection.sendall(request)
        response = b""
        while not response.endswith(self.READY):
            response += receive(connection)

    def connect(self) -> socket.socket:
        connection, user = connect(int(self.env["PGPORT"])), self.env["PGUSER"].encode()
        connection.sendall(self.message(b"", b"\0\3\0\0user\0%s\0\0" % user))
        salt = connection.recv(13, socket.MSG_WAITALL)[9:]
        secret = hashlib.md5(self.env["PGPASSWORD"].encode() + user).hexdigest().encode()
        self.exchange(connection, self.message(b"p", b"md5%s\0" % hashlib.md5(secret + salt).hexdigest().encode()))
        self.exchange(connection, self.message(b"P", b"update\0%s\0\0\0" % (UPDATE % (b"$1", b"$2"))) + self.message(b"S"))
        return connection

    def request(self, key: int, row: int) -> bytes:
        bind = b"\0update\0" + struct.pack("!HHHIIIIH", 1, 1, 2, 4, key, 4, row, 0)  # two binary parameters
        return self.message(b"B", bind) + self.message(b"E", bytes(5)) + self.message(b"S")

    def is_complete(self, response: bytes) -> bool:
        if not response.endswith(self.READY):
            return False
        if b"UPDATE 1\0" not in response:
            sys.exit(f"an update failed: {response!r}")
        return True


Protocol = Http | Postgres


def run(protocol: Protocol, rows: int, rate: int, seconds: float, seed: int) -> list[float]:
    """Returns each request's seconds from its scheduled time to its response, in the order of the schedule."""
    choose = random.Random(seed)
    requests = [protocol.request(choose.randrange(KEYS), choose.randint(1, rows)) for _ in range(int(rate * seconds))]
    latencies = [0.0] * len(requests)
    with ExitStack() as stack:
        free = [stack.enter_context(protocol.connect()) for _ in range(CONNECTIONS)]
        waiting: dict[socket.socket, tuple[int, bytes]] = {}  # the request's number, and its response so far
        gc.disable()
        stack.callback(gc.enable)
        sent, begun = 0, time.monotonic()
        while sent < len(requests) or waiting:
            may_send = bool(free) and sent < len(requests)
            wait_s = max(0, begun + sent / rate - time.monotonic()) if may_send else STALL_S
            # Unlike poll and epoll, select has a timeout finer than a millisecond.
            readable = select.select(waiting, [], [], wait_s)[0]
            if not readable and not may_send:
                sys.exit(f"no response within {STALL_S} s")
            for connection in readable:
                index, response = waiting.pop(connection)
                response += receive(connection)
                if protocol.is_complete(response):
                    latencies[index] = time.monotonic() - begun - index / rate
                    free.append(connection)
                else:
                    waiting[connection] = index, response
            while free and sent < len(requests) and begun + sent / rate <= time.monotonic():
                connection = free.pop()
                connection.sendall(requests[sent])
                waiting[connection] = sent, b""
                sent += 1
    return latencies
