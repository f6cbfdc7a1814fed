# rqbench, against a fake server and against rqlited.
import base64
import itertools
import json
import os
import re
import socket
import subprocess
import threading

import pytest

from conftest import BIN, PATIENCE
from test_shell import certificate, fake, free_port, results, tls  # noqa: F401 (fixtures)

RQBENCH = os.environ.get("RQBENCH") or os.path.join(BIN, "rqbench")
DURATION = r"\d+(\.\d+)?(ns|µs|ms|s)"

pytestmark = pytest.mark.skipif(not os.path.exists(RQBENCH), reason="rqbench is not built")


def bench(*args, **env):
    return subprocess.run(
        [RQBENCH, *map(str, args)],
        capture_output=True,
        text=True,
        timeout=PATIENCE,
        env={k: v for k, v in os.environ.items() if not k.upper().endswith("_PROXY")} | env,
    )


def output(*args, **env):
    done = bench(*args, **env)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


EXECUTE = ("POST", "/db/execute")
WRITTEN = results({"last_insert_id": 1, "rows_affected": 1})
WAYS = pytest.mark.parametrize("conns", [1, 3])  # libcurl, raw sockets


def test_usage():
    done = bench()
    assert (done.returncode, done.stdout) == (1, "")
    assert done.stderr.startswith(
        "\nrqbench is a simple load testing utility for rqlite.\n\n"
        "Usage: rqbench [arguments] <SQL statement>\n"
        '  -a string\n    \tNode address (default "localhost:4001")\n'
        "  -b int\n    \tStatements per request (default 1)\n"
    )
    assert "\n  -q\tUse queued writes\n" in done.stderr
    assert bench("-h").stdout == done.stderr
    assert bench("-bogus").returncode == 2
    done = bench("-t", "foo", "SQL")
    assert (done.returncode, done.stderr) == (1, "not a valid transport: foo\n")


def test_man_page():
    assert output("-man").startswith('.TH RQBENCH 1 "" ')


@WAYS
def test_output(fake, conns):
    server = fake({EXECUTE: WRITTEN})
    out = output("-a", server.name, "-n", 31, "-m", 10, "-b", 2, "-c", conns, 'say "hi"')
    assert re.fullmatch(
        f"Test target: http://{server.name}/db/execute\n"
        + "".join(f"{n} requests completed in {DURATION}\n" for n in (10, 20, 30))
        + f"Total duration: {DURATION}\nRequests/sec: \\d+\\.\\d\\d\nStatements/sec: \\d+\\.\\d\\d\n",
        out,
    )
    assert len(server.requests) == 31
    for request in server.requests:
        assert json.loads(request.body) == ['say "hi"'] * 2
        assert request.headers["Content-Type"] == "application/json"
        assert re.fullmatch(r"rqbench/v\S+", request.headers["User-Agent"])


@WAYS
def test_requests(fake, conns):
    server = fake(
        {
            EXECUTE: WRITTEN,
            ("POST", "/db/execute?transaction"): WRITTEN,
            ("POST", "/db/request?level=none&transaction"): WRITTEN,
        }
    )
    common = ["-a", server.name, "-n", 6, "-c", conns]
    assert "/db/execute?transaction\n" in output(*common, "-x", "SQL")
    assert server.requests[-1].path == "/db/execute?transaction"
    output(*common, "-x", "-p", "/db/request?level=none", "SQL", "-o", "FIRST", "-u", "bob:a:b")
    assert json.loads(server.requests[6].body) == ["FIRST"]
    assert server.requests[6].path == "/db/execute"
    for request in server.requests[6:]:
        credentials = base64.b64encode(b"bob:a:b").decode()
        assert request.headers["Authorization"] == "Basic " + credentials
    assert server.requests[-1].path == "/db/request?level=none&transaction"


@WAYS
def test_queued(fake, conns):
    server = fake(
        {
            ("POST", "/db/execute?queue"): (200, "not looked at"),
            ("POST", "/db/execute?queue&wait"): (200, "{}"),
        }
    )
    out = output("-a", server.name, "-n", 5, "-c", conns, "-q", "-x", "SQL")
    assert re.match(
        f"using queued write tester\nTest target: http://{server.name}/db/execute\\?queue\n"
        f"Queued tester wait request took {DURATION}\nTotal duration: ",
        out,
    )
    paths = [request.path for request in server.requests]
    assert paths == ["/db/execute?queue"] * 5 + ["/db/execute?queue&wait"]


@WAYS
@pytest.mark.parametrize(
    "answer, cause",
    [
        ((404, ""), "received 404 Not Found"),
        (results({}, {"error": "no such table: nope"}), "received error: no such table: nope"),
        (results(), "expected at least 1 result, got 0"),
    ],
)
def test_failures_end_the_run(fake, conns, answer, cause):
    server = fake({EXECUTE: answer})
    done = bench("-a", server.name, "-c", conns, "SQL")
    assert done.returncode == 1
    assert done.stdout.endswith(f"\nfailed to run test: {cause}\n")
    assert len(server.requests) <= conns
    done = bench("-a", server.name, "-o", "ONCE", "SQL")
    assert (done.returncode, done.stdout) == (1, f"failed to execute oneshot: {cause}\n")


@WAYS
def test_no_connection(conns):
    addr = f"127.0.0.1:{free_port()}"
    done = bench("-a", addr, "-c", conns, "SQL")
    assert done.returncode == 1
    assert done.stdout.endswith(
        f'failed to run test: Post "http://{addr}/db/execute": dial tcp {addr}: connect: '
        "connection refused\n"
    )


@WAYS
def test_a_run_for_some_time(fake, conns):
    out = output("-a", fake({EXECUTE: WRITTEN}).name, "-d", "300ms", "-c", conns, "-l", "SQL")
    assert int(re.search(r"\nRequests: (\d+)\n", out)[1]) > 0
    for name in ("min", "p50", "p90", "p95", "p99", "p99.9", "max"):
        assert re.search(f"\nLatency {name}: {DURATION}\n", out)


def test_connections_run_at_the_same_time(fake):
    together = threading.Barrier(8)
    server = fake({EXECUTE: lambda request: together.wait(PATIENCE) is not None and WRITTEN})
    output("-a", server.name, "-n", 16, "-c", 8, "SQL")
    assert len(server.requests) == 16


@WAYS
def test_connections_that_the_server_closes(fake, conns):
    server = fake({EXECUTE: (*WRITTEN, {"Connection": "close"})})
    output("-a", server.name, "-n", 20, "-c", conns, "SQL")
    assert len(server.requests) == 20


@WAYS
def test_a10_a_request_is_never_sent_a_second_time(fake, conns):
    """The answer to the third one is lost with its connection, which has been used before."""
    count = itertools.count(1)
    server = fake({EXECUTE: lambda request: None if next(count) == 3 else WRITTEN})
    done = bench("-a", server.name, "-n", 3, "-c", conns, "SQL")
    assert done.returncode == 1 and "failed to run test: Post" in done.stdout
    assert len(server.requests) == 3


@WAYS
def test_https(fake, tls, certificate, conns):
    server = fake({EXECUTE: WRITTEN}, tls=tls)
    out = output("-s", "-a", server.name, "-n", 10, "-c", conns, "SQL", SSL_CERT_FILE=str(certificate[0]))
    assert out.startswith(f"Test target: https://{server.name}/db/execute\n")
    assert len(server.requests) == 10
    assert bench("-s", "-a", server.name, "-c", conns, "SQL").returncode == 1


@WAYS
def test_with_a_real_node(node, conns):
    node.start()
    out = output(
        *["-a", f"127.0.0.1:{node.http}", "-n", 50, "-c", conns],
        *["-o", "CREATE TABLE foo (id INTEGER PRIMARY KEY, name TEXT)"],
        "INSERT INTO foo(name) VALUES('fiona')",
    )
    assert "Requests/sec: " in out
    assert node.one("SELECT count(*) FROM foo") == 50
    output("-a", f"127.0.0.1:{node.http}", "-n", 50, "-c", conns, "-q", "INSERT INTO foo DEFAULT VALUES")
    # The marker that is waited for holds the statement once more.
    assert node.one("SELECT count(*) FROM foo") == 101


@pytest.mark.parametrize("more", [[], ["COMMIT"], ["COMMIT", "-think", "1ms"]])
def test_transactions(node, more):
    node.start()
    node.write("CREATE TABLE t(conn)")
    where = ["-a", "127.0.0.1:%d" % node.http, "-tx"]
    out = output(*where, "-c", 3, "-n", 20, "SELECT 1", "INSERT INTO t VALUES({conn})", *more)
    assert out.endswith("Transactions: 20\nConflicts: 0\n")
    assert node.one("SELECT count(*) || ' ' || count(DISTINCT conn) || ' ' || max(conn) FROM t") == "20 3 3"
    out = output(*where, "-c", 8, "-n", 40, "SELECT count(*) FROM t", "INSERT INTO t VALUES(0)", *more)
    done, conflicts = map(int, re.search(r"Transactions: (\d+)\nConflicts: (\d+)", out).groups())
    assert (done + conflicts, node.one("SELECT count(*) FROM t")) == (40, 20 + done)
    assert "no such table: nowhere" in bench(*where, "SELECT * FROM nowhere", "SELECT 1", *more).stdout


@WAYS
def test_each_key_is_random_within_the_range(node, conns):
    node.start()
    node.write("CREATE TABLE t(a, b)")
    where = ["-a", "127.0.0.1:%d" % node.http, "-c", conns]
    output(*where, "-n", 30, "-b", 20, "-keys", 12, '["INSERT INTO t VALUES(?, {key})", {key}]')
    assert node.one("SELECT json_array(count(*), count(DISTINCT a), min(b), max(b)) FROM t") == "[600,12,1,12]"
    assert node.one("SELECT count(DISTINCT a * 100 + b) FROM t") > 60
    output(*where, "-n", 1, "INSERT INTO t VALUES(0, '{key}')")
    assert node.one("SELECT b FROM t WHERE a = 0") == "{key}"


@pytest.mark.parametrize("flags", [[-1], [5, "-q"], [5, "-s"], [5, "-tx"]])
def test_invalid_use_of_keys_is_rejected(flags):
    done = bench("-keys", *flags)
    assert done.returncode == 2 and done.stderr.startswith("-keys ")


def test_a_conflict_is_counted_and_a_lost_transaction_ends_the_run():
    def run(text):
        with socket.create_server(("127.0.0.1", 0)) as server:
            def answer():
                with server.accept()[0] as c:
                    c.recv(4096)
                    c.sendall(b"HTTP/1.1 409 Conflict\r\nContent-Length: %d\r\n\r\n%s" % (len(text), text))
                    c.recv(1)
            threading.Thread(target=answer, daemon=True).start()
            return bench("-a", "127.0.0.1:%d" % server.getsockname()[1], "-tx", "-n", 1, "SQL")

    assert run(b"transaction conflict: x").stdout.endswith("Transactions: 0\nConflicts: 1\n")
    assert "failed to run test: received 409: transaction lost: x" in run(b"transaction lost: x\n").stdout


def test_a_fixed_rate_does_not_wait_for_responses(fake):
    together = threading.Barrier(4)
    server = fake({EXECUTE: lambda _: (together.wait(PATIENCE), WRITTEN)[1]})
    out = output("-a", server.name, "-rate", 40, "-d", "100ms", "SQL")
    assert "Offered: 4\nSucceeded: 4\nAttempts: 4\nTimeouts: 0\nErrors: 0\n" in out


def test_latency_at_a_fixed_rate_includes_the_retries(fake):
    responses = iter([(503, "leader not found"), results({"error": "database is locked"}), None, WRITTEN])
    server = fake({EXECUTE: lambda _: next(responses)})
    out = output("-a", server.name, "-rate", 0.5, "-n", 1, "-retries", 3, "-l", "SQL")
    assert "Succeeded: 1\nAttempts: 4\nTimeouts: 0\nErrors: 3\n" in out
    value, unit = re.search(r"Latency min: ([\d.]+)(m?s)\n", out).groups()
    assert float(value) * {"ms": 1, "s": 1000}[unit] >= 50 + 100 + 200  # the shortest backoffs


def test_attempts_at_a_fixed_rate_time_out():
    with socket.create_server(("127.0.0.1", 0)) as silent:
        done = bench("-a", "%s:%d" % silent.getsockname(), "-rate", 100, "-n", 3, "-timeout", "20ms", "-retries", 1, "SQL")
    assert done.returncode == 1 and "no request succeeded" in done.stdout
    assert "Offered: 3\nSucceeded: 0\nAttempts: 6\nTimeouts: 6\nErrors: 0\n" in done.stdout


def test_invalid_rates_are_refused():
    for flags in "-rate -1", "-rate nan", "-rate 5/s", "-timeout 1s", "-retries 1", "-rate 1 -retries -1", "-rate 1 -c 2", "-rate 1 -tx":
        done = bench(*flags.split(), "SQL")
        assert done.returncode == 2 and re.search("-rate|-retries", done.stderr.splitlines()[0])
