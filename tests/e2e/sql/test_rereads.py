"""Page caches grow for statements that read pages again, within a bound, and without any effect on what nodes store."""
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from conftest import wait_until
from large_data import NUMBERS, io_bytes

MIB = 1 << 20
TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, k, body)"
FILL = f"INSERT INTO t SELECT i, i * 2654435761 % 4294967291, format('%d%.400c', i * 7919 % 100003, 'x') FROM ({NUMBERS % 100_000})"
DISTINCT = "SELECT count(DISTINCT body) FROM t"


def memory(node, name):
    status = dict(line.split(":") for line in Path(f"/proc/{node.process.pid}/status").read_text().splitlines())
    return int(status[name].split()[0]) * 1024


@pytest.mark.soak
def test_many_reads_share_one_loan_and_return_it(node):
    node.start("-on-disk", "-disk-check-int", "0", "-changes-max-size=0", "-db-max-read-memory", str(256 * MIB)).execute(TABLE, FILL)
    size, idle, before = node.one("PRAGMA page_count") * 4096, memory(node, "RssAnon"), io_bytes(node)
    assert node.one(DISTINCT) == 100_000
    assert sum(io_bytes(node)[name] - before[name] for name in ("rchar", "wchar")) < 10 * size
    with ThreadPoolExecutor(8) as pool:  # together they would cache 400 MB
        assert list(pool.map(node.one, [DISTINCT] * 8)) == [100_000] * 8
    assert memory(node, "VmHWM") < idle + 256 * MIB
    wait_until(lambda: memory(node, "RssAnon") < idle + 48 * MIB, "the memory to return")


@pytest.mark.soak
def test_nodes_with_different_caches_and_change_logs_store_the_same_rows(cluster):
    leader = cluster.add("-on-disk")
    cluster.add("-changes-max-size=0")
    cluster.add("-on-disk", "-changes-max-size", str(MIB), "-db-max-read-memory", str(16 * MIB))
    cluster.wait_voters(3)
    leader.execute(TABLE, "CREATE INDEX i ON t(body)", "CREATE VIRTUAL TABLE f USING fts5(body)")
    idle = memory(leader, "RssAnon")
    for params in "", "?transaction":
        leader.execute("DELETE FROM t", params=params)
        leader.execute(FILL, params=params)
        leader.execute("INSERT INTO f SELECT random()", params="?db_timeout=5s")
        leader.execute("BEGIN", "INSERT INTO f SELECT random()", "COMMIT")
        cluster[2].restart()
    assert cluster.wait_same("SELECT count(*), sum(k), (SELECT group_concat(hex(block)) FROM f_data) FROM t")[0][0] == 100_000
    wait_until(lambda: memory(leader, "RssAnon") < idle + 48 * MIB, "the writer's memory to return")
    assert not any("differ" in node.log() for node in cluster.alive())
