"""The end of the memory is no other than that of a disk: writes are refused before it, what deletes is taken, and nothing
gets into the log that no majority could apply."""
import os
import resource
import sqlite3
import subprocess
import threading

import pytest

from conftest import SANITIZED, Cluster, wait_until
from test_healing import fill as fill_big
from test_healing import limit_memory

pytestmark = pytest.mark.skipif(SANITIZED, reason="a sanitizer reserves memory for itself")


def allow(node, more):
    """So much more memory, and the node has seen that."""
    limit_memory(node, 20 << 20)
    node.wait_log("is left of the memory: ")
    limit_memory(node, more)
    node.wait_log("is left of the memory: writes are taken again")


def write(node, size=1000000):
    """The error, if it is refused."""
    answer = node.post("/db/execute", ["INSERT INTO t(b) VALUES (randomblob(%d))" % size]).json
    return answer.get("error") or answer["results"][0].get("error")


def fill(node, most=1000):
    """Write until it is refused; how many were taken, and the refusal."""
    for n in range(most):
        error = write(node)
        if error:
            return n, error
    raise AssertionError("every write was acknowledged")


def database(directory, mb):
    """The bytes of an SQLite file of so many MB."""
    path = os.path.join(directory, "big.db")
    with sqlite3.connect(path) as db:
        db.execute("CREATE TABLE big (b)")
        db.execute("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < ?) "
                   "INSERT INTO big SELECT zeroblob(1000000) FROM n", [mb])
    db.close()
    with open(path, "rb") as f:
        return f.read()


def three(make_node):
    cluster = Cluster(make_node)
    cluster.start(3)
    cluster.leader().execute("CREATE TABLE t (i INTEGER PRIMARY KEY, b)")
    cluster.wait_same("SELECT count(*) FROM t")
    return cluster


def test_a4_memory_filled_by_writes_is_freed_by_deleting(make_node):
    node = make_node().start()
    node.execute("CREATE TABLE t (i INTEGER PRIMARY KEY, b)")
    allow(node, 200 << 20)
    n, error = fill(node)
    assert error.startswith("out of memory: ") and error.endswith(" is left on the leader"), error
    assert n > 50, n
    assert "restart this node with -on-disk" in node.log() and "stored in memory" in node.log()
    assert write(node, 1).startswith("out of memory")
    assert node.one("SELECT count(*) FROM t") == n
    node.execute("DELETE FROM t WHERE i > 10")
    wait_until(lambda: write(node) is None, "writes to be taken again")
    assert fill(node)[0] > n / 2  # what the deleted rows had
    assert "could not apply" not in node.log()


@pytest.mark.soak
def test_a4_a_load_that_does_not_fit_into_memory_stays_out_of_the_log(make_node, directory):
    cluster = three(make_node)
    body = database(directory, 200)
    leader = cluster.leader()
    for node in cluster.nodes:
        if node is not leader:  # those who would have to confirm it
            allow(node, 150 << 20)
    wait_until(lambda: "out of memory: " in leader.post("/db/load", body).text, "a refusal")
    assert leader.one("SELECT count(*) FROM t") == 0
    for node in cluster.nodes:
        limit_memory(node, None)
    wait_until(lambda: leader.post("/db/load", body).status == 200, "the load to be taken")
    cluster.wait_same("SELECT count(*) FROM big")


@pytest.mark.soak
def test_a4_what_changes_more_than_fits_into_memory_is_applied(make_node, directory):
    """What SQLite's WAL holds of it, beside what there is, goes to the disk."""
    cluster = three(make_node)
    fill_big(cluster, 150)
    for node in cluster.nodes:
        allow(node, 130 << 20)
    leader = cluster.leader()
    assert "error" not in leader.post("/db/execute", ["UPDATE big SET times = times + 1, b = randomblob(4000)"]).text
    cluster.wait_same("SELECT count(*), sum(times), sum(unicode(b)) FROM big")
    for node in cluster.nodes:  # who reads goes on with what there is
        threading.Thread(daemon=True, target=node.post, args=("/db/query?level=none&db_timeout=10s", [
            "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) SELECT count(*) FROM big, n"])).start()
    body = database(directory, 150)

    def load():
        """A node that was short during the update takes writes again only with all of that to spare."""
        answer = leader.post("/db/load", body)
        assert answer.status == 200 or "out of memory: " in answer.text, answer.text
        if answer.status != 200:
            for node in cluster.nodes:
                limit_memory(node, 130 << 20)
        return answer.status == 200
    wait_until(load, "the load to be taken")
    cluster.wait_same("SELECT count(*) FROM big")
    assert leader.one("SELECT count(*) FROM big") == 150
    assert all("could not apply" not in node.log() for node in cluster.nodes)


@pytest.mark.soak
def test_a4_a_vacuum_that_does_not_fit_into_memory_stays_out_of_the_log(make_node):
    node = make_node().start()
    node.execute("CREATE TABLE t (i INTEGER PRIMARY KEY, b)")
    for _ in range(150):
        assert write(node) is None
    allow(node, 130 << 20)
    assert "out of memory: " in node.post("/db/execute", ["-- all\nSELECT 1; vacuum"]).text
    node.execute("DELETE FROM t WHERE i > 10")
    node.execute("VACUUM")
    assert node.one("SELECT count(*) FROM t") == 10
    assert "could not apply" not in node.log()


@pytest.mark.soak
def test_a4_files_that_may_not_grow_further_are_a_full_disk(make_node):
    def limited(node):
        size = 40 << 20
        return node.start("-on-disk", command=["bash", "-c", 'ulimit -f %d && exec "$0" "$@"' % (size >> 10),
                                               *node.command("-on-disk")])

    node = limited(make_node())
    assert resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE)[0] == 40 << 20
    node.execute("CREATE TABLE t (i INTEGER PRIMARY KEY, b)")
    n, error = fill(node)
    assert error.startswith("disk full: ") and n > 20, (n, error)
    node.execute("DELETE FROM t WHERE i > 10")
    wait_until(lambda: write(node) is None, "writes to be taken again")
    assert "could not apply" not in node.log()
    node.kill()
    limited(node)
    assert node.one("SELECT count(*) FROM t") >= 11


@pytest.mark.soak
def test_a4_a_write_beyond_a_containers_memory_does_not_end_its_node(make_node):
    """The kernel would, and again at each start."""
    node = make_node()
    limit = 300 << 20
    groups = "/sys/fs/cgroup/memory"
    inside = ('mount -t tmpfs none %s && echo %d >%s/memory.limit_in_bytes && exec "$0" "$@"' % (groups, limit, groups))
    with open("/proc/self/cgroup", encoding="ascii") as f:
        if ":memory:/" not in f.read() or subprocess.run(
                ["unshare", "-m", "bash", "-c", inside, "true"], capture_output=True, check=False).returncode:
            pytest.skip("this needs a control group of the first version, and the right to mount")
    contained = ["unshare", "-m", "bash", "-c", inside]
    node.start(command=[*contained, *node.command()])
    node.execute("CREATE TABLE t (i INTEGER PRIMARY KEY, b)")
    for _ in range(170):
        assert write(node) is None
    most, answers = 0, []
    client = threading.Thread(daemon=True, target=lambda: answers.append(node.post("/db/execute", [
        "UPDATE t SET b = randomblob(1000001)"]).text))
    client.start()
    while client.is_alive():
        most = max(most, node.rss())
    assert "error" not in answers[0] and most < limit, (most, answers)
    node.kill().start(command=[*contained, *node.command()])
    assert node.one("SELECT count(*) FROM t WHERE length(b) = 1000001") == 170


@pytest.mark.soak
def test_a4_address_space_that_a_vacuum_has_emptied_is_used_again(make_node):
    node = make_node().start()
    node.execute("CREATE TABLE t (i INTEGER PRIMARY KEY, b)")
    allow(node, 200 << 20)
    n, _ = fill(node)
    node.execute("DELETE FROM t WHERE i > 10")
    wait_until(lambda: write(node) is None, "writes to be accepted again")
    node.execute("VACUUM")
    assert node.post("/snapshot").status == 200
    assert node.one("PRAGMA freelist_count") == 0
    for _ in range(n // 2):
        wait_until(lambda: write(node) is None, "a write to be accepted")
    assert "could not apply" not in node.log()
