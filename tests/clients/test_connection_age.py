"""Connections keep working as their counters grow. docs/internals/connection-counters.md lists the counters."""
import os
import subprocess
import time
from contextlib import closing
from pathlib import Path

import pytest
import rqlited
from conftest import PATIENCE, ROOT, RQLITED
from connection_adapters import connector
from driver_fixtures import hosts
from run_fixtures import app, launcher  # noqa: F401

DRIVERS = ["c", "go", "rqlited"]
# Half of -http-idle-timeout, after which a stalled call would succeed on a new connection.
STALL_SECONDS = 60
# Calls, and the bytes that each sends and receives.
LOADS = {"70000-calls": (70_000, 1), "million-calls": (1_000_000, 1), "5-gigabytes": (84_000, 60_000)}


def age(query, load):
    """query(sql) returns its only value as a literal. Every thousandth call writes."""
    calls, size = LOADS[load]
    padding = "x" * size
    for i in range(calls):
        literal, start = f"'{i % 7}{padding}'", time.monotonic()
        assert query(f"SELECT {literal}") == literal
        if i % 1000 == 0:
            assert query("INSERT INTO t DEFAULT VALUES RETURNING id") == str(i // 1000 + 1)
        assert time.monotonic() - start < STALL_SECONDS, f"call {i} stalled"


def age_client(client, node, directory, load):
    with closing(connector(client, directory)([node])) as db:
        def query(sql):
            outcome = db.send([sql])
            assert not outcome.error
            return outcome.rows[0]
        age(query, load)


def with_table(node):
    node.execute("CREATE TABLE t(id INTEGER PRIMARY KEY)")
    return node


@pytest.mark.soak
@pytest.mark.parametrize("load", ["million-calls", "5-gigabytes"])
@pytest.mark.parametrize("client", DRIVERS)
def test_driver_never_stalls(node, directory, client, load):
    age_client(client, with_table(node.start()), directory, load)


@pytest.mark.soak
def test_jdbc_driver_never_stalls():
    subprocess.check_call(["make", "test-jdbc", "T=AgeIT", f"RQLITED={RQLITED}"], cwd=ROOT, env=os.environ | {"SOAK": "1"})


@pytest.mark.soak
def test_shell_never_stalls(node, directory):
    age_client("shell", with_table(node.start()), directory, "70000-calls")


@pytest.mark.soak
def test_link_between_nodes_never_stalls(cluster, directory):
    age_client("c", with_table(cluster.start(2).follower()), directory, "5-gigabytes")


@pytest.mark.soak
def test_statement_forwarding_never_stalls(app, node):  # noqa: F811
    with_table(node)
    db = app.connect()
    # Without a table, the query would not leave the process.
    age(lambda sql: repr(db(sql + " FROM (SELECT max(id) FROM t)" * sql.startswith("SELECT"))[0][0]), "70000-calls")


def test_python_counters_cross_their_boundaries(node):
    with closing(rqlited.connect(hosts(with_table(node.start())))) as db:
        for bits in 16, 24, 31, 32:
            channel = db._transport._channel
            channel._stream, db._remote._serial = 2**min(bits, 31) - 7, 2**bits - 3
            for _ in range(8):
                db.execute("INSERT INTO t DEFAULT VALUES")
            db.commit()
            assert (db._transport._channel is channel) == (bits < 31)
    assert node.one("SELECT count(*) FROM t") == 32


@pytest.mark.soak
def test_go_stream_ids_cross_their_boundaries(node):
    output = subprocess.check_output(["go", "test", "-buildvcs=false", "-vet=off", "-count=1", "-v", f"-timeout={PATIENCE}s", "./internal/rpc"],
                                     cwd=Path(ROOT, "clients/go"), env=os.environ | {"NODE": hosts(node.start())}, text=True)
    assert "--- PASS" in output


@pytest.mark.parametrize("bits", [31, 24])
def test_launcher_stream_ids_cross_their_boundaries(app, bits):  # noqa: F811
    preload, log = app.directory / "first_stream.so", app.directory / "connections"
    subprocess.check_call(["cc", "-shared", "-fPIC", Path(__file__).with_name("first_stream.c"), "-lnghttp2", "-o", preload])
    app.env |= {"LD_PRELOAD": f"{app.env.get('LD_PRELOAD', '')} {preload}", "FIRST_STREAM": str(2**bits - 11)}
    db = app.connect("--pages", "--app", "app")
    assert db("CREATE TABLE t(v)", *["INSERT INTO t VALUES(1)"] * 60, "SELECT count(*) FROM t") == [(60,)]
    assert log.stat().st_size >= (10 if bits == 31 else 1)
