"""Disks that give back something else than was written: nobody is told it, nothing of it spreads, the node heals."""
import os
import re
import shutil

import pytest

from conftest import wait_until
from test_damage_stays_where_it_is import damage_row
from test_disk_faults import disk, library  # pylint: disable=unused-import
from test_healing import QUICK, begin, snapshot, store, wait_healed, write

CAUSE = re.compile("does not match its checksum|Input/output error")  # test_bad_sectors.py has the latter
BIG = ["CREATE TABLE big(id INTEGER PRIMARY KEY, x TEXT)",  # more than SQLite keeps in memory
       "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < 8000) "
       "INSERT INTO big SELECT i, printf('%03000d', i) FROM n"]


def change_digits(path):
    """What no SQLite notices: other rows, in pages that are otherwise sound."""
    with open(path, "r+b") as f:
        data = f.read()
        changed = data.replace(b"0" * 500 + b"7", b"0" * 500 + b"8")
        assert data != changed
        f.seek(0)
        f.write(changed)


SUM = "SELECT sum(CAST(x AS INTEGER)) FROM big"
RIGHT = 8000 * 8001 // 2


def ask(node, params="?level=none"):
    """The sum, or None where there is no answer."""
    answer = node.get("/db/query" + params + "&q=" + SUM.replace(" ", "%20"))
    result = (answer.json.get("results") or [{}])[0] if answer.status == 200 else {}
    return result["values"][0][0] if "values" in result else None


@pytest.mark.soak
@pytest.mark.parametrize("whose", ["leader", "follower"])
def test_a2_changed_bytes_are_read_by_nobody_and_do_not_spread(cluster, whose):
    begin(cluster)
    cluster.leader().execute(*BIG)
    cluster.wait_same("SELECT count(*) FROM big")
    bad = cluster.leader() if whose == "leader" else cluster.follower()
    snapshot(bad)  # empties the WAL
    change_digits(bad.in_data("db.sqlite"))
    assert ask(bad) in (None, RIGHT)
    bad.wait_log("has disk corruption: page")
    assert ask(bad) in (None, RIGHT)
    write(cluster, "INSERT INTO t(x) VALUES(1)")
    wait_healed(cluster, *cluster.nodes)
    assert ask(bad) == RIGHT


@pytest.mark.soak
def test_a2_a_node_alone_heals_from_its_snapshot(node):
    node.start(*QUICK, "-raft-snap", "0")
    node.execute(*BIG)
    snapshot(node)
    node.execute("INSERT INTO big VALUES(9000, 1)")
    change_digits(node.in_data("db.sqlite"))
    assert ask(node) in (None, RIGHT + 1)
    wait_until(lambda: ask(node) == RIGHT + 1, "the right sum")
    assert "has disk corruption: page" in node.log()
    node.restart()
    assert ask(node) == RIGHT + 1


@pytest.mark.soak
def test_a2_a_file_that_is_used_again_after_a_restart_is_checked_as_well(node, disk):
    node.launch(*QUICK, env=disk.env()).wait_ready()
    node.execute(*BIG)
    snapshot(node)  # a node that stops gives up one that takes long
    node.stop()
    node.launch(env=disk.env()).wait_ready()
    assert "skipping restore" in node.log()
    disk.fail("rot", "EIO", "/db.sqlite")
    assert ask(node) is None
    disk.heal()
    node.wait_log("has disk corruption: page")
    wait_until(lambda: ask(node) == RIGHT, "the right sum")
    assert "healing" not in store(node)


def checked(node):
    return store(node)["disk_check"]


def rot(path, at=-100):
    """One bit of a file, from its end or its beginning."""
    with open(path, "r+b") as f:
        f.seek(at, 2 if at < 0 else 0)
        place, byte = f.tell(), f.read(1)[0]
        f.seek(place)
        f.write(bytes([byte ^ 16]))


def test_a3_a_snapshot_that_rots_is_found_and_replaced_while_nobody_needs_it(node):
    node.start("-disk-check-int", "300ms", "-raft-snap", "0")
    node.execute("CREATE TABLE t(x)", "INSERT INTO t VALUES('kept')")
    snapshot(node)
    wait_until(lambda: checked(node)["rounds"] > 0, "a round")
    assert checked(node)["damaged"] == 0
    folder = node.in_data("snapshots")
    before = set(os.listdir(folder))
    rot(next(os.path.join(folder, name) for name in before if name.endswith(".sqlite")))
    assert ".sqlite: page" in node.wait_log("disk corruption detected in")
    wait_until(lambda: not before & {n for n in os.listdir(folder) if n.endswith(".sqlite")}, "another snapshot")
    assert CAUSE.search(checked(node)["found"])
    for part in "sums", "manifest":
        rounds, found = checked(node)["rounds"], node.log().count("disk corruption detected in")
        path = next(os.path.join(folder, name) for name in os.listdir(folder) if part in name)
        rot(path, 20)
        if part == "manifest":
            node.wait_log("it is written again")
        else:
            wait_until(lambda n=found: node.log().count("disk corruption detected in") > n, "the damage to be found")
            wait_until(lambda p=path: not os.path.exists(p), "another snapshot")
        wait_until(lambda r=rounds: checked(node)["rounds"] > r + 2, "two rounds")
    damaged = checked(node)["damaged"]
    node.kill()
    node.start()
    assert node.query("SELECT x FROM t") == [["kept"]]
    assert damaged < 5


def test_a3_snapshots_that_somebody_removes_are_taken_again(node, mode):
    node.start(*mode, "-raft-snap", "0")
    node.execute("CREATE TABLE t(x)", "INSERT INTO t VALUES('kept')")
    snapshot(node)
    shutil.rmtree(node.in_data("snapshots"))
    node.execute("INSERT INTO t VALUES('as well')")
    wait_until(lambda: node.post("/snapshot").status in (200, 204), "a snapshot")
    node.kill()
    node.start()
    assert node.query("SELECT x FROM t") == [["kept"], ["as well"]]


def test_a3_a_log_that_rots_is_found_while_the_database_still_holds_what_it_says(node):
    node.start("-disk-check-int", "300ms", "-raft-snap", "0")
    node.execute("CREATE TABLE t(x)")
    for n in range(20):
        node.execute("INSERT INTO t VALUES('row-%04d')" % n)
    # Neither at the log's end nor just written: that is read back by another.
    node.execute(["DELETE FROM t WHERE x = ?", os.urandom(10000).hex()])
    node.kill()
    node.start()
    path = damage_row(node, "row-0007")
    assert os.path.dirname(path) in node.wait_log("disk corruption detected in")
    wait_until(lambda: store(node)["raft"]["last_snapshot_index"] > 20, "a snapshot that covers it")
    node.kill()
    node.start()
    assert node.one("SELECT count(*) FROM t") == 20


@pytest.mark.soak
def test_a2_a_database_that_rots_is_found_while_nobody_reads_it(node):
    node.start("-on-disk", "-disk-check-int", "300ms", "-raft-snap", "0")
    node.execute(*BIG)
    snapshot(node)
    change_digits(node.in_data("db.sqlite"))
    node.wait_log("has disk corruption: page")
    wait_until(lambda: ask(node) == RIGHT, "the right sum")
    wait_until(lambda: checked(node)["damaged"] > 0, "a note")


def cut(path):
    os.truncate(path, os.path.getsize(path) // 2)


@pytest.mark.soak
@pytest.mark.quick("*-rot")
@pytest.mark.parametrize("harm", [lambda path: rot(path, 20), cut, os.unlink], ids=["rot", "cut", "missing"])
@pytest.mark.parametrize("part", [".sqlite", ".sums-", ".delta", "manifest"])
def test_a3_a_node_alone_needs_no_snapshot_while_its_log_has_everything(node, mode, part, harm):
    node.start(*mode, "-raft-snap", "0")
    node.execute("CREATE TABLE t(x)")
    for word in "one", "two":
        node.execute(["INSERT INTO t VALUES(?)", word])
        snapshot(node)
    node.execute("INSERT INTO t VALUES('three')")
    for _ in range(2):  # the second time there are damaged ones already
        node.kill()
        folder = node.in_data("snapshots")
        harm(next(os.path.join(folder, name) for name in sorted(os.listdir(folder)) if part in name))
        node.start()
        assert node.query("SELECT x FROM t") == [["one"], ["two"], ["three"]]
        for _ in range(2):
            node.execute("CREATE TABLE IF NOT EXISTS u(x)", "INSERT INTO u VALUES(1)")
            snapshot(node)


def test_a3_a_lone_voter_with_a_reader_needs_no_snapshot_either(cluster):
    cluster.start(1, "-raft-snap", "0")
    node = cluster[1]
    node.execute("CREATE TABLE t(x)", "INSERT INTO t VALUES('kept')")
    snapshot(node)
    cluster.add("-raft-non-voter")
    node.kill()
    folder = node.in_data("snapshots")
    rot(next(os.path.join(folder, name) for name in os.listdir(folder) if name.endswith(".sqlite")), 20)
    node.start()
    assert node.query("SELECT x FROM t") == [["kept"]]
    cluster.wait_same("SELECT x FROM t")


def test_e7_a_log_is_not_applied_from_its_beginning_with_other_settings(node):
    """A row that only the damaged snapshot and a log of other settings hold."""
    node.start("-raft-snap", "0")
    node.execute("CREATE TABLE p(i INTEGER PRIMARY KEY)", "CREATE TABLE c(i REFERENCES p)", "INSERT INTO c VALUES(7)")
    snapshot(node)
    node.stop().start("-raft-snap", "0", "-fk")
    node.execute("INSERT INTO p VALUES(1)")
    node.kill()
    folder = node.in_data("snapshots")
    path = next(os.path.join(folder, name) for name in os.listdir(folder) if name.endswith(".sqlite"))
    rot(path, 20)
    for _ in range(2):
        node.launch()
        assert node.wait_end() == 1
        assert CAUSE.search(node.log())
    rot(path, 20)  # everything is where it was
    node.start()
    assert node.query("SELECT i FROM c") == [[7]]


@pytest.mark.soak
@pytest.mark.parametrize("what", ["a load", "VACUUM", "CREATE INDEX i ON big(x)"])
def test_a3_what_a_scratch_file_has_changed_does_not_come_into_the_database(cluster, disk, what):
    cluster.start(2)
    bad = cluster.make_node("3").start("-join", "127.0.0.1:%d" % cluster[1].raft, "-raft-non-voter", env=disk.env())
    cluster.nodes.append(bad)
    cluster.leader().execute(*BIG)
    cluster.wait_same("SELECT count(*) FROM big")
    disk.fail("rot", "EIO", "/scratch/")
    if what == "a load":
        assert cluster.leader().post("/db/load", cluster.leader().get("/db/backup").body).status == 200
    else:
        cluster.leader().execute(what)
    bad.wait_log("could not apply entry")
    disk.heal()
    write(cluster, "INSERT INTO big VALUES(9000, 1)")
    wait_until(lambda: ask(bad) == RIGHT + 1, "it to have healed")
