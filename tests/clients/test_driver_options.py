"""Runs the manual's table of options against the Python, Go and JDBC drivers."""
import base64
import os
import re
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path

import grpc
import pytest
import rqlited
from conftest import PATIENCE, ROOT
from driver_fixtures import hosts, start_secure
from ordinary_clients import SHORT_JVM
from rqlited import _options
from rqlited import database_pb2 as pb

HERE = Path(__file__).parent
PAGE = Path(ROOT, "docs/reference/driver-options.md").read_text()
TABLE = {name: (default, example) for name, default, example in re.findall(r"^\| `(\w+)` \|(?: `(.*?)`|[^|]*) \| `(.*?)` \|", PAGE, re.M)}
TLS_OPTIONS = [name for name in TABLE if name.startswith("tls")]
TEXT_OPTIONS = ["user", "password", *TLS_OPTIONS[1:]]

# What the example of an option changes in a transaction's first request.
SENT = {
    "user": {"login": "app:"},
    "level": {"level": pb.NONE},
    "freshness": {"freshness_ms": 90_000},
    "freshness_strict": {"freshness_strict": True},
    "foreign_keys": {"settings": "foreign_keys=1"},
    "immediate": {"begin": "BEGIN IMMEDIATE"},
    "isolation_level": {"begin": "BEGIN ISOLATION LEVEL READ COMMITTED"},
    "locking": {"begin": "BEGIN LOCKING"},
    "concurrent": {"concurrent": True},
    "busy_timeout": {"busy_timeout_ms": 2000},
    "transaction_temp": {"transaction_temp": True},
    "statement_timeout": {"db_timeout_ms": 30_000},
    # These change nothing while one node responds, or without a user.
    **{name: {} for name in ("password", "local_reads", "connect_timeout", "retry_timeout", "any_cluster")},
}
FIELDS = "level", "freshness_ms", "freshness_strict", "concurrent", "busy_timeout_ms", "transaction_temp", "db_timeout_ms", "heartbeat"


class Recorder(grpc.GenericRpcHandler):
    """Relays calls to a node, and keeps the requests of Run."""

    def __init__(self, channel):
        self.channel, self.requests, self.login, self.refusals, self.address = channel, [], "", 0, ""

    def service(self, details):
        def relay(request, context):
            self.login = base64.b64decode(dict(details.invocation_metadata).get("authorization", "").removeprefix("Basic ")).decode()
            if details.method.endswith("Run"):
                self.requests.append(pb.RunRequest.FromString(request))
                if self.refusals and any("DELETE" in statement.sql for statement in self.requests[-1].statements):
                    self.refusals -= 1
                    context.set_trailing_metadata([("rqlite-error", "NOT_EXECUTED")])
                    context.abort(grpc.StatusCode.UNAVAILABLE, "no leader")
            yield from self.channel.unary_stream(details.method)(request)
        return grpc.unary_stream_rpc_method_handler(relay)

    def observe(self, transact, query, login=""):
        self.requests = []
        assert transact(f"rqlited://{login}{self.address}?{query}") == "ok", query
        first = next(request for request in self.requests if any(statement.sql.startswith("BEGIN") for statement in request.statements))
        return {"login": self.login, "settings": max(request.settings for request in self.requests),
                "begin": first.statements[0].sql.strip(), **{name: getattr(first, name) for name in FIELDS}}


@pytest.fixture
def recorder(node):
    node.start().execute("CREATE TABLE t(v)")
    with grpc.insecure_channel(hosts(node)) as channel:
        recorder = Recorder(channel)
        server = grpc.server(ThreadPoolExecutor(4), [recorder])
        recorder.address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
        server.start()
        yield recorder
        server.stop(0).wait()


@pytest.fixture(scope="module", params=["python", "go", "jdbc"])
def start(request, tmp_path_factory):
    """Starts the driver's program with more environment variables, and returns a function from a URL to its outcome."""
    built = tmp_path_factory.mktemp(request.param)
    if request.param == "python":
        command = [sys.executable, HERE / "options/transact.py"]
    elif request.param == "go":
        command = [built / "options"]
        subprocess.check_call(["go", "build", "-buildvcs=false", "-o", *command, "./options"], cwd=HERE / "go")
    else:
        if not (jar := os.environ.get("JDBC_JAR")):
            subprocess.check_call(["make", "-s", "-C", ROOT, "jdbc"], env=os.environ | {"MAKEFLAGS": ""})
        subprocess.check_call(["javac", *("-J" + flag for flag in SHORT_JVM), "-d", built, HERE / "options/Transact.java"])
        command = ["java", *SHORT_JVM, "-cp", f"{jar or ROOT + '/build/java/rqlited-jdbc.jar'}:{built}", "Transact"]

    def start(**variables):
        def transact(url):
            print(url, file=process.stdin, flush=True)
            return process.stdout.readline().strip()

        process = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=os.environ | variables))
        stack.callback(process.kill)
        return transact

    with ExitStack() as stack:
        yield start


@pytest.fixture(scope="module")
def transact(start):
    return start()


def test_every_option_of_the_table_is_checked():
    assert sorted(TABLE) == sorted([*SENT, *TLS_OPTIONS]) and len(TABLE) == PAGE.count("\n| `")


@pytest.mark.soak("jdbc")
def test_defaults_and_examples_reach_the_node(transact, recorder):
    plain = recorder.observe(transact, "")
    assert recorder.observe(transact, "&".join(f"{name}={default}" for name, (default, _) in TABLE.items() if default)) == plain
    for name, changes in SENT.items():
        assert recorder.observe(transact, f"{name}={TABLE[name][1]}") == plain | changes, name
    for query, changes in {"busy_timeout=2000": SENT["busy_timeout"], "concurrent=on": SENT["concurrent"], "concurrent=1&concurrent=0": {},
                           "immediate=1&locking=1": SENT["immediate"], "immediate=0&isolation_level=read_committed": SENT["isolation_level"],
                           **{f"{name}=1&isolation_level=read_committed": SENT[name] for name in ("immediate", "locking", "concurrent")}}.items():
        assert recorder.observe(transact, query) == plain | changes, query
    for login, query in ("app:p%40ss@", ""), ("app@", "password=p%40ss"), ("a:b@", "user=app&password=p%40ss"):
        assert recorder.observe(transact, query, login)["login"] == "app:p@ss"


def test_python_keywords_override_the_url_under_either_name():
    options = _options.parse("a?timeout=9&isolation_level=DEFERRED", {"busy_timeout": 0.5, "immediate": True})
    assert (options.timeout, options.isolation_level) == (0.5, "IMMEDIATE")
    with pytest.raises(rqlited.ProgrammingError, match="only one"):
        _options.parse("a", {"immediate": True, "isolation_level": None})


def test_retry_timeout_ends_the_retries(transact, recorder):
    for query, succeeds in ("", True), ("retry_timeout=0", False):
        recorder.refusals = 1
        assert (transact(f"rqlited://{recorder.address}?{query}") == "ok", recorder.refusals) == (succeeds, 0)


def test_option_overrides_its_variable(start, transact, recorder):
    with_variables = start(**dict.fromkeys(re.findall(r"RQLITE_\w+", PAGE), "1"))
    plain = recorder.observe(transact, "")
    assert recorder.observe(with_variables, "") == plain | SENT["concurrent"] | SENT["transaction_temp"]
    assert recorder.observe(with_variables, "concurrent=false&transaction_temp=false&any_cluster=false") == plain


def test_errors_name_the_option_and_quote_no_password(transact, recorder):
    for name in set(TABLE) - set(TEXT_OPTIONS):
        error = transact(f"rqlited://{recorder.address}?{name}=s3cret")
        assert name in error and "s3cret" not in error
    assert "levle" in transact(f"rqlited://{recorder.address}?levle=none")
    for url in "app:1?s3cret@{}", "app:1?s3cret=x@{}", "app:x?s3cret@{}", "app:1?level=s3cret@{}", "{}?user=app&password=x&s3cret=y":
        error = transact("rqlited://" + url.format(recorder.address))
        assert re.search("invalid|unknown|level", error) and "s3cret" not in error, url
    assert recorder.requests == []


def test_tls_options_reach_a_secure_node(transact, node, directory):
    url = f"rqlited://all:p%40ss@{start_secure(node, directory)}&connect_timeout={PATIENCE}s"
    node.execute("CREATE TABLE t(v)")
    assert transact(url) == transact(f"{url}&tls_server_name={TABLE['tls_server_name'][1]}") == "ok"
    assert transact(url + "&tls_server_name=other") != "ok"
    assert "tls=true" in transact(url.partition("?")[0])


def bytes_sent(transact, query, response):
    """Return the error, and all that a driver sends to a port that gives this response and then closes."""
    received = bytearray()
    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor(1) as pool:
        def serve():
            with suppress(OSError):
                while True:
                    with listener.accept()[0] as peer, suppress(OSError):
                        received.extend(peer.recv(1))
                        peer.sendall(response)
                        peer.shutdown(socket.SHUT_WR)
                        while data := peer.recv(65536):
                            received.extend(data)

        pool.submit(serve)
        try:
            error = transact(f"rqlited://app:s3cret@127.0.0.1:{listener.getsockname()[1]}?retry_timeout=0&{query}")
        finally:
            listener.shutdown(socket.SHUT_RDWR)
    return error, bytes(received)


def frame_types(data):
    """Those after the preface of HTTP/2."""
    at, types = 24, set()
    while at < len(data):
        types.add(data[at + 3])
        at += 9 + int.from_bytes(data[at:at + 3], "big")
    return types


def test_any_tls_option_enables_tls_even_if_empty(transact):
    for query in "tls=true", "tls=false&tls_ca=", *(name + "=" for name in TLS_OPTIONS[1:]):
        assert bytes_sent(transact, query, b"")[1].startswith(b"\x16\x03"), query  # a TLS handshake


@pytest.mark.parametrize("response", [b"", b"\x15\x03\x03\x00\x02\x02\x46", b"HTTP/1.1 400 Bad Request\r\n\r\n"], ids=["closed", "alert", "http1"])
def test_port_that_is_not_http2_receives_no_headers(transact, response):
    settings, ping, window_update = 4, 6, 8
    error, data = bytes_sent(transact, "", response)
    assert error != "ok" and data.startswith(b"PRI * HTTP/2.0")
    assert frame_types(data) - {ping} == {settings, window_update}
