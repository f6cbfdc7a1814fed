"""The npm package in clients/typescript, and the manual's other way to fail over with libSQL's drivers."""
import os
import re
import subprocess
from pathlib import Path

import pytest
from conftest import PATIENCE, ROOT, die_with_us, free_ports, wait_until
from libsql_fixtures import drizzle_load, js, run  # noqa: F401 (fixture)


def test_faults_between_the_package_and_a_node(js, node, monkeypatch):
    node.start()
    for name, port in ("DATABASE_URL", node.http), ("CLOSED_URL", free_ports(1)[0]):
        monkeypatch.setenv(name, f"http://127.0.0.1:{port}")
    run("node", "failover.js")


@pytest.mark.parametrize("kills", [1, pytest.param(10, marks=pytest.mark.soak)])
def test_leader_kills_fail_only_open_transactions_and_apply_nothing_twice(js, brisk, cluster, kills):
    leader = cluster.start(3).leader()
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
