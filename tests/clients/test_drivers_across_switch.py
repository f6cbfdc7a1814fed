"""Programs with each driver, and under rqlite-run, keep writing while their cluster switches to the next SQLite."""
import os
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import BIN, ROOT, wait_until
from driver_fixtures import hosts
from libsql_fixtures import drizzle_load, js  # noqa: F401 (a fixture)
from pages_hosts import PYTHON, SHORT_LEASE, empty_site  # noqa: F401 (a fixture)
from switching import EARLIER, KEEP, release, sqlite_of, wait_switched
from test_restarts_and_proxies import DRIVER_WRITERS, HERE, go_writer, writing  # noqa: F401 (a fixture)

# ruff: noqa: F811 (fixtures are imported)

LARGE = ["CREATE TABLE person(id INTEGER PRIMARY KEY, email, deleted_at, active DEFAULT 1, notes)",
         "CREATE INDEX present ON person(email) WHERE deleted_at IS NULL", "CREATE INDEX active ON person(id) WHERE active",
         "CREATE INDEX by_email ON person(lower(email))"] + [
    "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 40000)"
    " INSERT INTO person(email, notes) SELECT hex(randomblob(8)), randomblob(155) FROM n"] * 30
APPLICATION = """
import sqlite3, time
db = sqlite3.connect('app.db', isolation_level=None)
with open('acknowledged', 'x', buffering=1) as acknowledged:
    while True:
        db.execute('INSERT INTO t VALUES(1)')
        print(file=acknowledged)
        time.sleep(0.02)
"""


def held_by_a_replica(cluster, *flags):
    """Three voters on the earlier SQLite, which switch once the returned read replica has gone."""
    cluster.start(3, KEEP, *flags).wait_secret()
    cluster.add(KEEP, "-raft-non-voter")
    for node in cluster.nodes[:3]:
        release(node).wait_ready()
    return cluster.nodes.pop()


@pytest.mark.soak
def test_no_driver_reports_an_error_outside_an_open_transaction(cluster, go_writer, js, tmp_path):
    if not (jar := os.environ.get("JDBC_JAR")):
        subprocess.check_call(["make", "jdbc"], cwd=ROOT)
    replica = held_by_a_replica(cluster)
    url, file = hosts(*cluster.nodes) + "?tls=false", tmp_path / "app.db"
    commands = [[go_writer, url], [sys.executable, HERE / "writer.py", "driver", url],
                ["java", "-cp", jar or f"{ROOT}/build/java/rqlited-jdbc.jar", HERE / "Writer.java", url],
                [Path(BIN, "rqlite-run"), "--nodes", hosts(*cluster.nodes), "--db", file, "--", PYTHON, HERE / "writer.py", "sqlite", file]]
    with writing(cluster[1], commands, [*DRIVER_WRITERS, "jdbc", "run-1", "run-2"]) as wait_for_progress, drizzle_load(cluster) as drizzle:
        wait_for_progress()
        drizzle.wait_for_progress()
        assert sqlite_of(cluster[1]) == EARLIER
        replica.kill()
        wait_switched(*cluster.nodes)
    assert (drizzle.errors["insert"], drizzle.errors["batch"]) == ([], [])
    assert {error["code"] for error in drizzle.errors["transaction"]} <= {"SQLITE_BUSY"}


@pytest.mark.soak
def test_a_job_under_the_launcher_survives_the_switch_of_300_mb(cluster, empty_site):
    replica = held_by_a_replica(cluster, "-on-disk")
    for statement in LARGE:
        cluster.leader().write(statement)
    empty_site.nodes = cluster.nodes
    host = empty_site.create("CREATE TABLE t(v)").start(PYTHON, "-c", APPLICATION, flags=SHORT_LEASE)  # the default

    def wait_commits():
        acknowledged = host / "acknowledged"
        goal = wait_until(acknowledged.exists, "the job") and acknowledged.stat().st_size + 10
        wait_until(lambda: acknowledged.stat().st_size >= goal, "commits")
        return goal

    wait_commits()
    replica.kill()
    wait_switched(*cluster.nodes)
    commits = wait_commits()
    assert host.process.poll() is None, host.log()
    host.crash()
    assert len(empty_site.stored()) >= commits
