"""The npm package in clients/typescript, and the manual's other way to fail over with libSQL's drivers."""
import base64
import json
import os
import re
import subprocess
from pathlib import Path

import certificates
import pytest
from conftest import PATIENCE, ROOT, die_with_us, free_ports, wait_until
from libsql_fixtures import drizzle_load, js, run  # noqa: F401 (fixture)


@pytest.fixture(params=["http", "https"])
def flags(request, cluster, directory, monkeypatch):
    """Those of each node. With https, the cluster's nodes and the scripts use TLS and a login."""
    if request.param == "http":
        return []
    ca, users, make_node = certificates.Authority(directory), Path(directory, "users.json"), cluster.make_node
    pair = ca.issue("node")
    users.write_text(json.dumps([{"username": "app", "password": "secret", "perms": ["all"]}]))
    for name, value in {"NODE_EXTRA_CA_CERTS": ca.cert, "CERTIFICATE": pair.cert, "KEY": pair.key,
                        "AUTH_TOKEN": base64.b64encode(b"app:secret").decode()}.items():
        monkeypatch.setenv(name, value)

    def make_secure(node_id):
        node = make_node(node_id)
        node.context, node.login = ca.context(), "app:secret"
        return node
    cluster.make_node = make_secure
    return ["-http-cert", pair.cert, "-http-key", pair.key, "-auth", str(users), "-join-as", "app"]


@pytest.mark.parametrize("mocks", ["http1", "http2"])
def test_faults_between_the_package_and_a_node(js, cluster, flags, mocks, monkeypatch):
    node = cluster.start(1, *flags)[1]
    for name, port in ("DATABASE_URL", node.http), ("CLOSED_URL", free_ports(1)[0]):
        monkeypatch.setenv(name, f"{'https' if flags else 'http'}://127.0.0.1:{port}")
    monkeypatch.setenv("MOCKS", mocks)
    run("node", "failover.js")


@pytest.mark.parametrize("kills", [1, pytest.param(10, marks=pytest.mark.soak)])
def test_leader_kills_fail_only_open_transactions_and_apply_nothing_twice(js, brisk, cluster, flags, kills):
    leader = cluster.start(3, *flags).leader()
    with drizzle_load(cluster, sorted(cluster.nodes, key=lambda node: node is not leader)) as load:
        for _ in range(kills):
            load.wait_for_progress()
            killed = cluster.leader().kill()
            load.wait_for_progress()
            killed.start()
    print(load.errors)
    assert (load.errors["insert"], load.errors["batch"]) == ([], [])
    assert {error["code"] for error in load.errors["transaction"]} <= {"SQLITE_BUSY"}


def test_the_haproxy_recipe_serves_the_plain_client_after_a_kill(js, brisk, cluster, monkeypatch):
    page = Path(ROOT, "deploy/load-balancers.md").read_text(encoding="utf-8")
    port, = free_ports(1)
    cluster.start(3)
    settings = re.search(r"```haproxy\n(listen libsql\n.*?)```", page, re.DOTALL)[1].replace("0.0.0.0:4010", f"127.0.0.1:{port}")
    Path("haproxy.cfg").write_text(re.sub(r"host(\d):4001", lambda m: f"127.0.0.1:{cluster[int(m[1])].http}", settings), encoding="utf-8")
    monkeypatch.setenv("DATABASE_URL", f"http://127.0.0.1:{port}")
    monkeypatch.setenv("PATH", os.environ["PATH"] + ":/usr/sbin")
    cluster.leader().write("CREATE TABLE items(id INTEGER PRIMARY KEY, name TEXT UNIQUE, big BIGINT, data BLOB)")
    cluster.leader().kill()
    cluster.leader()
    with subprocess.Popen(["haproxy", "-db", "-n", "100", "-f", "haproxy.cfg"], preexec_fn=die_with_us) as proxy:
        try:
            probe = ["curl", "-fs", "--noproxy", "*", os.environ["DATABASE_URL"] + "/readyz"]
            wait_until(lambda: subprocess.run(probe, capture_output=True, timeout=PATIENCE, check=False).returncode == 0, "HAProxy")
            run("node", "drizzle.js")
        finally:
            proxy.kill()
    assert cluster.wait_same("SELECT name FROM items") == [["kept"]]


def test_row_locks_and_read_committed_as_sql(js, node, monkeypatch):
    monkeypatch.setenv("DATABASE_URL", f"http://127.0.0.1:{node.start().http}")
    run("node", "row_locks.js")


def test_a_holder_that_loses_its_locks_in_a_pause_cannot_commit(js, node, clock, monkeypatch):
    node.start().execute("CREATE TABLE t(id INTEGER PRIMARY KEY, n)", "INSERT INTO t VALUES (1, 0), (2, 0), (3, 0), (4, 0)")
    monkeypatch.setenv("DATABASE_URL", f"http://127.0.0.1:{node.http}")
    with subprocess.Popen(["node", "paused_holder.js"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, preexec_fn=die_with_us) as holder:
        assert holder.stdout.readline() == "paused\n"
        clock.advance(5)
        node.execute("UPDATE t SET n = n + 10")
        holder.communicate("\n", timeout=PATIENCE)
    assert holder.returncode == 0
    assert node.query("SELECT DISTINCT n FROM t") == [[10]]
