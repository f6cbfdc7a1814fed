"""An entry that crashes whoever applies it, or never ends, does not stop a cluster for good [A1]."""
import os
import subprocess
import threading
import time

import pytest

from conftest import PATIENCE, SANITIZED, wait_until
from test_healing import QUICK, last_index, store, wait_healed, write

pytestmark = pytest.mark.skipif(SANITIZED, reason="a sanitizer reports the crash")

BOOM = """#include <sqlite3ext.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
SQLITE_EXTENSION_INIT1
static const char armed[] = "%s";
static int deeper(volatile char *from)
{ volatile char here[4096]; here[0] = *from; return deeper(here) + here[0]; }
static void boom(sqlite3_context *c, int n, sqlite3_value **v)
{
    const char *how = (const char *)sqlite3_value_text(v[0]);
    volatile char zero = 0;
    (void)n;
    sqlite3_result_text(c, how, -1, SQLITE_TRANSIENT);
    if (!strcmp(how, "20ms")) { usleep(20000); return; }
    if (access(armed, F_OK) != 0) return;
    if (!strcmp(how, "held")) { while (access(armed, F_OK) == 0) usleep(20000); return; }
    if (!strcmp(how, "nap")) { usleep(1000); return; }
    if (!strcmp(how, "abort")) abort();
    if (!strcmp(how, "deep")) deeper(&zero);
    while (!strcmp(how, "endless")) zero++;
    if (!strcmp(how, "slow")) { for (volatile int i = 0; i < 1000000; i++) continue; return; }
    if (!strcmp(how, "late")) { while (clock() < 8 * CLOCKS_PER_SEC) continue; return; }
    *(volatile int *)0 = 1;
}
int sqlite3_boom_init(sqlite3 *db, char **e, const sqlite3_api_routines *api)
{ (void)e; SQLITE_EXTENSION_INIT2(api);
  return sqlite3_create_function(db, "boom", 1, SQLITE_UTF8, 0, boom, 0, 0); }
"""


class Boom:
    """An SQL function that ends the process, or holds it up, while it is armed."""

    def __init__(self, directory):
        self.armed = os.path.join(directory, "armed")
        self.library = os.path.join(directory, "boom.so")
        source = os.path.join(directory, "boom.c")
        with open(source, "w", encoding="ascii") as f:
            f.write(BOOM % self.armed)
        subprocess.run(["cc", "-shared", "-fPIC", "-o", self.library, source], check=True)
        self.flags = ["-extensions-path", self.library]

    def arm(self):
        open(self.armed, "wb").close()

    def disarm(self):
        os.unlink(self.armed)


@pytest.fixture
def boom(directory):
    return Boom(directory)


ONCE = "INSERT INTO t VALUES(boom('%s'))"
OFTEN = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c) INSERT INTO t SELECT count(boom('%s')) FROM c"


def send(node, how, sql=ONCE):
    """Write it without waiting; the index of the entry."""
    index = last_index(node) + 1

    def post():
        try:
            node.post("/db/execute", [sql % how])
        except OSError:
            pass  # the node has ended
    threading.Thread(daemon=True, target=post).start()
    return index


def committed(node):
    try:
        return store(node)["raft"]["commit_index"]
    except (OSError, KeyError):
        return 0  # it has just been started


def supervise(nodes, test, what):
    """Start whoever ends, as a supervisor does, until all are up and test is true of each."""
    def look():
        for node in nodes:
            if not node.alive():
                node.launch()
        try:
            return all([test(node) for node in nodes])
        except (OSError, KeyError, ValueError):
            return False
    try:
        wait_until(look, what, pause=0.05)
    except AssertionError as e:
        raise AssertionError("%s: %s" % (e, "\n".join("--- node %s\n%s" % (n.id, n.log()[-2500:]) for n in nodes))) from None


def is_idle(node):
    """For a second."""
    def ticks():
        with open("/proc/%d/stat" % node.process.pid, encoding="ascii") as f:
            return sum(map(int, f.read().rpartition(")")[2].split()[11:13]))
    before = ticks()
    time.sleep(1)
    return ticks() - before < os.sysconf("SC_CLK_TCK") / 10


def skipped(index):
    return lambda node: store(node)["skipped_entries"] == [index] and node.get("/readyz").status == 200


def stopped(index):
    return lambda node: "could not apply entry %d: it has crashed this process twice" % index in node.get("/readyz").text


@pytest.mark.soak
@pytest.mark.quick("memory-fault")
@pytest.mark.parametrize("how", ["fault", "abort", "deep"])
def test_a1_a_single_node_goes_past_an_entry_that_crashes_it(node, boom, mode, how):
    node.start(*boom.flags, *mode)
    node.execute("CREATE TABLE t(x)", "INSERT INTO t VALUES('kept')")
    boom.arm()
    index = send(node, how)
    node.wait_end()
    assert node.launch().wait_log("this process ended while it applied entry %d, which is tried once more" % index)
    supervise([node], skipped(index), "a node that has gone past it")
    node.execute("INSERT INTO t VALUES('after')")
    node.kill().start()
    assert node.query("SELECT x FROM t") == [["kept"], ["after"]]


@pytest.mark.exhaustive
@pytest.mark.parametrize("how", ["fault", pytest.param("endless", marks=pytest.mark.soak)])
def test_a1_a_cluster_goes_past_an_entry_that_ends_every_node(cluster, boom, how):
    cluster.start(3, *QUICK, *boom.flags, "-db-max-write-time", "100ms")
    cluster.leader().write("CREATE TABLE t(x)", "INSERT INTO t VALUES('kept')")
    boom.arm()
    index = send(cluster.leader(), how)
    supervise(cluster.nodes, skipped(index), "nodes that have gone past it")
    for node in cluster.nodes:  # whoever sent it has heard nothing, and sends it again
        answer = node.post("/db/execute", ["INSERT INTO t VALUES(boom('%s'))" % how])
        assert "the same write was entry %d" % index in answer.text
    write(cluster, "INSERT INTO t VALUES('after')")
    wait_healed(cluster, *cluster.nodes)
    assert cluster.leader().query("SELECT x FROM t") == [["kept"], ["after"]]
    assert all(n.alive() for n in cluster.nodes)
    late = cluster.add("-raft-non-voter", *boom.flags)  # it does not try what all others have skipped
    cluster.wait_same("SELECT x FROM t")
    assert store(late)["skipped_entries"] == [index] and "does not end" not in late.log()


@pytest.mark.exhaustive
def test_a1_nobody_goes_past_it_while_a_voter_is_missing(cluster, boom):
    cluster.start(3, *QUICK, *boom.flags, "-raft-snap-int", "100ms")
    cluster.leader().write("CREATE TABLE t(x)", "INSERT INTO t VALUES('kept')")
    missing = cluster.follower()
    missing.kill()
    rest = [n for n in cluster.nodes if n is not missing]
    boom.arm()
    index = send(cluster.leader(), "fault")
    supervise(rest, stopped(index), "nodes that have stopped")
    wait_until(lambda: is_idle(rest[0]), "it to wait without working")  # though a look for a snapshot is due
    assert all(store(n)["skipped_entries"] == [] for n in rest)
    assert all("rqlited -skip-entry %d %s`" % (index, n.data) in n.get("/readyz").text for n in rest)
    supervise(cluster.nodes, skipped(index), "nodes that have gone past it")
    write(cluster, "INSERT INTO t VALUES('after')")
    wait_healed(cluster, *cluster.nodes)
    assert cluster.leader().query("SELECT x FROM t") == [["kept"], ["after"]]


def test_a9_a_recovery_names_the_entry_that_has_ended_the_node(node, boom):
    node.start(*boom.flags).execute("CREATE TABLE t(x)")
    boom.arm()
    index = send(node, "fault")
    node.wait_end()
    os.makedirs(node.in_data("raft"), exist_ok=True)
    with open(node.in_data("raft", "peers.json"), "w", encoding="ascii") as f:
        f.write('[{"id": "%s", "address": "127.0.0.1:%d"}]' % (node.id, node.raft))
    assert node.launch().wait_end() != 0
    assert "rqlited -skip-entry %d " % index in node.log()


@pytest.mark.soak
def test_a1_a_reader_that_joins_meanwhile_does_not_hinder(cluster, boom):
    cluster.start(3, *QUICK, *boom.flags, "-db-max-write-time", "100ms")
    cluster.leader().write("CREATE TABLE t(x)", "INSERT INTO t VALUES('kept')")
    boom.arm()
    index = send(cluster.leader(), "endless")
    voters = list(cluster.nodes)
    wait_until(lambda: committed(voters[0]) >= index, "the entry to be committed")
    reader = cluster.add("-raft-non-voter", *boom.flags, launch=True)
    supervise(voters, lambda node: reader.id in cluster.members(node), "the reader to be a member")
    reader.kill()
    supervise(voters, skipped(index), "nodes that have gone past it")


@pytest.mark.exhaustive
def test_a1_what_was_acknowledged_is_never_left_out(cluster, boom):
    cluster.start(3, *QUICK, *boom.flags)
    cluster.leader().write("CREATE TABLE t(x)")
    index = last_index(cluster.leader()) + 1
    cluster.leader().execute("INSERT INTO t VALUES(boom('fault'))")
    cluster.wait_same("SELECT x FROM t")
    boom.arm()
    cluster.kill()
    supervise(cluster.nodes, stopped(index), "nodes that have stopped")
    assert all(store(n)["skipped_entries"] == [] for n in cluster.nodes)
    for node in cluster.nodes:
        said = node.get("/readyz").text
        assert "this node has applied it before" in said and "skip-entry" not in said
    boom.disarm()
    for node in cluster.nodes:
        node.kill()
        os.unlink(node.in_data("applied"))  # have it tried anew
        node.launch()
    for node in cluster.nodes:
        node.wait_ready()
    write(cluster, "INSERT INTO t VALUES('after')")
    wait_healed(cluster, *cluster.nodes)
    assert cluster.leader().query("SELECT x FROM t") == [["fault"], ["after"]]


@pytest.mark.soak
def test_a1_a_long_write_is_applied_however_often_its_node_is_killed(node, mode):
    node.start(*mode)
    node.execute("CREATE TABLE t(x)")
    index = last_index(node) + 1
    threading.Thread(daemon=True, target=lambda: pytest.raises(OSError, node.post, "/db/execute", [
        "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c WHERE i < 8000000) "
        "INSERT INTO t SELECT count(*) FROM c"])).start()
    for _ in range(4):
        wait_until(lambda: committed(node) >= index, "the write to be applied")
        node.kill().launch()
    node.wait_ready()
    assert "this process ended while" not in node.log()
    assert node.one("SELECT x FROM t") == 8000000
    assert store(node)["skipped_entries"] == []


def blocked_signals(node):
    with open("/proc/%d/status" % node.process.pid) as status:
        return next(line for line in status if line.startswith("SigBlk:"))


@pytest.mark.soak
@pytest.mark.parametrize("how, sql", [pytest.param("endless", ONCE, marks=pytest.mark.soak), ("slow", OFTEN)])
def test_a1_an_entry_that_never_ends_is_skipped(node, boom, how, sql):
    node.start(*boom.flags, "-db-max-write-time", "100ms")
    node.execute("CREATE TABLE t(x)", "INSERT INTO t VALUES('kept')")
    process, blocked = node.process.pid, blocked_signals(node)
    boom.arm()
    index = send(node, how, sql)
    node.wait_log("entry %d does not end, so this process restarts" % index)
    wait_until(lambda: node.log().count("entry %d does not end, so" % index) == 2, "a second attempt")
    node.wait_ready()
    assert skipped(index)(node) and node.process.pid == process and node.alive()
    node.execute("INSERT INTO t VALUES('after')")
    assert blocked_signals(node) == blocked
    assert node.query("SELECT x FROM t") == [["kept"], ["after"]]


@pytest.mark.soak
def test_a1_an_entry_that_was_applied_before_may_take_longer(node, boom):
    node.start(*boom.flags, "-db-max-write-time", "100ms")
    node.execute("CREATE TABLE t(x)", "INSERT INTO t VALUES(boom('late'))")
    node.kill()
    boom.arm()
    node.launch().wait_ready(4 * PATIENCE)  # for eight seconds of a processor
    assert "does not end" not in node.log()
    assert node.query("SELECT x FROM t") == [["late"]]
