"""The rehearsal of the upgrade from the previous release: under load, with a million rows in an ordinary schema, and with nearly full disks."""
import os
import re
import subprocess
from pathlib import Path

import pytest
import released_pages
from conftest import RQLITED, wait_until
from pages_hosts import PYTHON, SHORT_LEASE, empty_site, query  # noqa: F401 (fixtures)
from released_indexes import ROWS
from test_index_rebuilds import leave_free
from test_old_build import SCHEMA, Writer, wait_upgraded

# ruff: noqa: F811 (fixtures are imported)

MILLION, DISK_BYTES, FREE_BYTES = 1_000_000, 2 << 30, 100 << 20
# The index on mail alone could not be rebuilt in the free space.
ORDINARY = [
    """CREATE TABLE customer(id INTEGER PRIMARY KEY, mail TEXT CHECK(trim(mail) <> ''), gone, instructions DEFAULT (trim(' none ')), instrument_id,
       created DEFAULT (datetime('now', 'localtime')), month AS (strftime('%Y-%m', created)), label AS (printf('%08d', id)))""",
    "CREATE UNIQUE INDEX by_mail ON customer(mail) WHERE gone IS NULL", "CREATE INDEX by_day ON customer(created)",
    "CREATE INDEX by_lower ON customer(lower(mail))", "CREATE VIEW due AS SELECT date(created, instructions), instr(mail, '@') FROM customer"]
APPLICATION = """
import itertools, sqlite3, time
db = sqlite3.connect('app.db', isolation_level=None)
with open('acknowledged', 'a', buffering=1) as acknowledged:
    for n in itertools.count():
        db.execute('INSERT INTO t VALUES(?)', [n])
        print(n, file=acknowledged)
        time.sleep(0.02)
"""


@pytest.fixture
def disks(make_node):
    """Gives a node a disk of its own."""
    mounted = []

    def mount(node):
        os.makedirs(node.data)
        if subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES}", "tmpfs", node.data], capture_output=True, check=False).returncode:
            pytest.skip("mounting is not allowed here")
        mounted.append(node.data)
        return node

    yield mount
    for path in mounted:
        subprocess.run(["umount", "-l", path], check=True)


def read_bytes(node):
    """By system calls of the whole process. A check of the indexes would read the whole table."""
    return int(re.search(r"rchar: (\d+)", Path(f"/proc/{node.process.pid}/io").read_text())[1])


@pytest.mark.soak
def test_no_write_waits_for_a_rebuild_and_an_application_keeps_running(disks, cluster, empty_site, previous_release, previous_launcher):
    for number in "123":
        node = disks(cluster.make_node(number))
        node.program = previous_release
        cluster.nodes.append(node.start("-on-disk", "-disk-check-int=0", *(["-join", f"127.0.0.1:{cluster[1].raft}"] if cluster.nodes else [])))
    cluster.wait_voters(3)
    cluster[1].write(*SCHEMA, *ORDINARY)
    for part in range(10):
        cluster[1].write(ROWS % (MILLION // 10) + f"INSERT INTO customer(mail) SELECT printf('{part}%047d', i) FROM n")
    cluster.wait_same("SELECT max(id) FROM customer")
    for node in cluster.nodes:
        wait_until(lambda node=node: node.post("/snapshot").status in (200, 204), "a snapshot")
        leave_free(node, FREE_BYTES)

    site = empty_site
    site.nodes, site.launcher = cluster.nodes, released_pages.install(site, previous_launcher)
    host = site.create("CREATE TABLE t(v)").start(PYTHON, "-c", APPLICATION, flags=SHORT_LEASE)
    writers = [Writer(node) for node in cluster.nodes]

    def acknowledged():
        return (host / "acknowledged").read_text().split("\n")[:-1] if (host / "acknowledged").exists() else []

    def wait_writes():
        commits, goals = len(acknowledged()) + 20, [len(writer.acked) + 30 for writer in writers]
        wait_until(lambda: len(acknowledged()) >= commits, "the application's commits")
        wait_until(lambda: all(len(writer.acked) >= goal for writer, goal in zip(writers, goals, strict=True)), "writes through every node")

    for writer in writers:
        writer.start()
    try:
        for node in cluster.nodes:
            wait_writes()
            before = read_bytes(cluster[1])
            node.stop().program = RQLITED
            node.start()
        wait_upgraded(cluster)
        wait_writes()
        assert read_bytes(cluster[1]) - before < 48 * MILLION
    finally:
        for writer in writers:
            writer.enough.set()
            writer.join()
    assert not any("rebuilt indexes" in node.log() or "disk is full" in node.log() for node in cluster.nodes)
    assert host.process.poll() is None
    host.stop()
    assert {str(v) for v, in query(site.export() / "app.db", "SELECT v FROM t")} >= set(acknowledged())
    stored = [v for v, in cluster.wait_same("SELECT v FROM t")]
    assert len(stored) == len(set(stored)) and set(stored) >= {n for writer in writers for n in writer.acked}
    cluster.wait_same("SELECT sum(luck % 1000), (SELECT count(*) FROM customer) FROM t")
