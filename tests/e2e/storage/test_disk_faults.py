"""Disks that are full, read-only or dying: clear errors, nothing corrupt, service again when the cause is gone."""
import os
import subprocess
import tempfile
import threading

import pytest

from conftest import E2E, Cluster, wait_until

SNAPSHOTS = ["-raft-snap", "100", "-raft-snap-int", "100ms"]


@pytest.fixture(scope="session")
def library(tmp_path_factory):
    path = str(tmp_path_factory.mktemp("faulty") / "faulty_disk.so")
    source = os.path.join(E2E, "faulty_disk.c")
    subprocess.run(["cc", "-shared", "-fPIC", "-O1", "-D_GNU_SOURCE", "-o", path, source, "-ldl"], check=True)
    return path


class Disk:
    """The faults of one node's disk."""

    def __init__(self, library, path):
        self.library, self.path = library, path
        self.heal()

    def env(self):
        return dict(os.environ, LD_PRELOAD=self.library, FAULTY_DISK=self.path)

    def fail(self, operations, code, part, only_while=""):
        with open(self.path + ".new", "w", encoding="ascii") as f:
            f.write("%s %s %s %s\n" % (operations, code, part, only_while))
        os.rename(self.path + ".new", self.path)

    def heal(self):
        self.fail("nothing", "EIO", "/nowhere")


@pytest.fixture
def disk(library, directory):
    return Disk(library, os.path.join(directory, "fault"))


def insert_until_refused(node, limit=3000, size=2000):
    """How many rows were acknowledged before a write was not."""
    for n in range(limit):
        try:
            answer = node.post("/db/execute", [["INSERT INTO t VALUES (?, zeroblob(?))", n, size]])
        except OSError:
            return n, "gone"
        if answer.status != 200 or "error" in answer.json or "error" in answer.json["results"][0]:
            return n, answer.text
    raise AssertionError("every write was acknowledged")


def acknowledged(node):
    return node.one("SELECT count(*) FROM t")


def check(node, n):
    """Every acknowledged row is there; one more may be, whose outcome was unknown."""
    assert acknowledged(node) in (n, n + 1)
    assert node.query("PRAGMA integrity_check") == [["ok"]]
    node.execute("INSERT INTO t VALUES (999999, 1)")


# --- files that are sent ----------------------------------------------------------------------------

def test_a_backup_that_has_no_room_is_refused(node, disk):
    node.start(env=disk.env())
    node.wait_ready()
    node.execute("CREATE TABLE t(a)", "INSERT INTO t VALUES(zeroblob(5000000))")
    disk.fail("write", "ENOSPC", "/backup-")
    answer = node.get("/db/backup")
    assert answer.status >= 500 and "No space left on device" in answer.text, answer
    disk.heal()
    assert len(node.get("/db/backup").body) > 5000000


# --- the log ----------------------------------------------------------------------------------------

@pytest.mark.parametrize("operation,code,says", [("sync", "EIO", "Input/output error"),
                                                 ("write", "EIO", "Input/output error"),
                                                 ("write", "EROFS", "Read-only file system")])
def test_a_log_that_cannot_be_written_ends_the_node_and_loses_nothing(node, disk, mode, operation, code, says):
    node.launch(*mode, env=disk.env()).wait_ready()
    node.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    node.execute("INSERT INTO t VALUES (-1, 1)")
    disk.fail(operation, code, "/wal/")
    n, answer = insert_until_refused(node)
    assert answer == "gone" or (says in answer and "the outcome is unknown" in answer) or "store not open" in answer, answer
    assert node.wait_end() == 1
    line = next(line for line in node.log().splitlines() if "node stops serving" in line)
    assert "/wal" in line and says in line
    disk.heal()
    node.launch(env=disk.env()).wait_ready()
    check(node, n + 1)


def test_a4_a_log_without_room_waits_and_goes_on_by_itself(node, disk, mode):
    node.launch(*mode, env=disk.env()).wait_ready()
    node.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    answers = []

    def write():
        answers.append(node.post("/db/execute", ["INSERT INTO t VALUES (1, 1)"]).json)
    disk.fail("write", "ENOSPC", "/wal/")
    asking = threading.Thread(target=write)
    asking.start()
    said = "nothing more is written until there is free space"
    assert "No space left on device" in node.wait_log(said)
    ready = node.get("/readyz")
    assert ready.status == 503 and "the disk is full" in ready.text
    assert "the leader's log waits for free space" in node.post("/db/execute", ["DELETE FROM t"]).json["error"]
    assert node.query("SELECT count(*) FROM t", params="?level=none") == [[0]] and not answers
    disk.heal()
    asking.join()
    assert answers[0]["results"][0]["rows_affected"] == 1, answers
    node.wait_log("the log goes on")
    assert node.log().count(said) == 1
    node.wait_ready().kill()
    node.launch(env=disk.env()).wait_ready()
    check(node, 1)


def test_a_log_that_cannot_be_read_is_not_started_from(node, disk):
    node.launch(env=disk.env()).wait_ready()
    node.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    node.stop()
    disk.fail("read", "EIO", "/wal/")
    node.launch(env=disk.env())
    assert node.wait_end() == 1
    assert "Input/output error" in node.log() and "/wal" in node.log()
    disk.heal()
    node.launch(env=disk.env()).wait_ready()
    check(node, 0)


@pytest.mark.parametrize("forwarded", [False, True], ids=["alone", "forwarded"])
def test_a_leader_whose_disk_is_nearly_full_refuses_writes_until_there_is_room(make_node, disk, forwarded):
    cluster = Cluster(make_node)
    leader = cluster.make_node("1")
    cluster.nodes.append(leader)
    leader.launch(env=disk.env()).wait_ready()
    asked = cluster.add() if forwarded else leader
    asked.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    asked.execute("INSERT INTO t VALUES (1, 1)")
    disk.fail("space", "ENOSPC", leader.data)

    def write():
        return asked.post("/db/execute", ["INSERT INTO t(b) VALUES (1)"]).json.get("error", "")
    wait_until(lambda: write().startswith("disk full: 0 B is left"), "a refusal")
    n = acknowledged(asked)
    assert write().startswith("disk full") and write().startswith("disk full")
    assert acknowledged(asked) == n and asked.get("/readyz").status == 200
    assert asked.query("SELECT count(*) FROM t", params="?level=linearizable") == [[n]]
    asked.execute("DELETE FROM t WHERE n = 1")  # which is a way out
    assert acknowledged(asked) == n - 1 and leader.post("/snapshot").status == 200
    disk.heal()
    wait_until(lambda: write() == "", "writes to be taken again")
    assert acknowledged(asked) == n
    leader.wait_log("writes are refused until there is more")
    leader.wait_log("writes are taken again")


# --- snapshots ---------------------------------------------------------------------------------------

@pytest.mark.parametrize("operation,code", [("write", "ENOSPC"), ("sync", "EIO"), ("open-write", "EACCES")])
def test_a_snapshot_that_cannot_be_written_costs_only_itself(node, disk, mode, operation, code):
    node.launch(*mode, "-raft-snap", "0", env=disk.env()).wait_ready()
    node.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    assert node.post("/snapshot").status == 200
    node.execute("INSERT INTO t VALUES (1, zeroblob(100000))")
    disk.fail(operation, code, "/snapshots/")
    answer, status = node.post("/snapshot"), 507 if code == "ENOSPC" else 500
    assert answer.status == status and answer.text, answer
    node.execute("INSERT INTO t VALUES (2, zeroblob(100000))")
    assert node.post("/snapshot").status == status
    assert node.get("/readyz").status == 200
    disk.heal()
    node.execute("INSERT INTO t VALUES (3, zeroblob(100000))")
    assert node.post("/snapshot").status == 200
    assert any(name.endswith(".delta") for name in os.listdir(node.in_data("snapshots")))  # all three rows are in it
    node.kill()
    node.launch(env=disk.env()).wait_ready()
    assert node.query("SELECT n FROM t ORDER BY n") == [[1], [2], [3]]
    check(node, 3)


def test_a_snapshot_that_cannot_be_read_is_not_started_from(node, disk):
    node.launch("-raft-snap", "0", env=disk.env()).wait_ready()
    node.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    assert node.post("/snapshot").status == 200
    node.stop()
    disk.fail("read,open-read", "EIO", "/snapshots/")
    node.launch(env=disk.env())
    assert node.wait_end() == 1
    assert "Input/output error" in node.log() and "/snapshots" in node.log()
    disk.heal()
    node.launch(env=disk.env()).wait_ready()
    check(node, 0)


# --- the database ------------------------------------------------------------------------------------

@pytest.mark.parametrize("flags", [SNAPSHOTS, []], ids=["snapshots", "log"])
def test_an_entry_that_cannot_be_applied_is_never_skipped(node, disk, flags):
    """Nor does the node advise that: it goes on when its disk does."""
    node.launch("-on-disk", *flags, env=disk.env()).wait_ready()
    node.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    for n in range(-10, 0):
        node.execute("INSERT INTO t VALUES (%d, 1)" % n)
    disk.fail("write", "EIO", "/db.sqlite")
    n, _ = insert_until_refused(node, size=100000)
    wait_until(lambda: node.log().count("its database is rebuilt") > 2, "several attempts")
    said = node.get("/readyz").text
    assert "this node could not" in said
    assert "skip-entry" not in node.log() + said
    disk.heal()
    node.wait_ready()
    check(node, n + 10)


@pytest.mark.soak("on-another-disk")
@pytest.mark.parametrize("elsewhere", [False, True], ids=["here", "on-another-disk"])
def test_a4_a_database_without_room_waits_and_goes_on_by_itself(node, disk, directory, elsewhere):
    path = os.path.join(directory, "elsewhere", "live.db") if elsewhere else node.in_data("db.sqlite")
    node.launch("-on-disk", *(["-on-disk-path", path] if elsewhere else []), env=disk.env()).wait_ready()
    node.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    answers = []

    def write():
        try:
            answers.append(node.post("/db/execute", ["INSERT INTO t(b) VALUES (zeroblob(100000))"]).json)
        except OSError:
            pass  # the node has ended
    disk.fail("write", "ENOSPC", path)
    asking = threading.Thread(target=write)
    asking.start()
    assert path in node.wait_log("nothing more is written to the database until there is free space")
    ready = node.get("/readyz")
    assert ready.status == 503 and "the database waits for free space" in ready.text
    assert "the leader's database waits for free space" in node.post("/db/execute", ["DELETE FROM t"]).json["error"]
    assert node.query("SELECT count(*) FROM t", params="?level=none") == [[0]] and not answers
    disk.heal()
    asking.join()
    assert answers[0]["results"][0]["rows_affected"] == 1, answers
    node.wait_log("the database goes on")
    check(node.wait_ready(), 1)
    node.execute("DELETE FROM t")
    disk.fail("write", "ENOSPC", path)
    asking = threading.Thread(target=write)
    asking.start()
    wait_until(lambda: node.log().count("nothing more is written to the database") == 2, "the disk to be full again")
    node.stop()  # it ends while it waits
    asking.join()
    disk.heal()
    node.launch(env=disk.env()).wait_ready()
    assert acknowledged(node) == 1


def test_a4_the_reserve_makes_room_for_the_database(node, disk):
    node.launch("-on-disk", env=disk.env()).wait_ready()
    node.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    reserve = node.in_data("reserve")
    wait_until(lambda: os.path.exists(reserve), "a reserve")
    disk.fail("write", "ENOSPC", "/db.sqlite", only_while=reserve)
    node.execute("INSERT INTO t VALUES (1, zeroblob(100000))")
    disk.heal()
    check(node, 1)


# --- the directory -----------------------------------------------------------------------------------

@pytest.mark.parametrize("code,says", [("EROFS", "Read-only file system"), ("EACCES", "Permission denied")])
def test_a_data_directory_that_cannot_be_written_is_refused_with_its_name(node, disk, code, says):
    disk.fail("write,open-write", code, node.data)
    node.launch(env=disk.env())
    assert node.wait_end() == 1
    assert says in node.log() and node.data in node.log()


# --- a cluster ---------------------------------------------------------------------------------------

def start_three(make_node, library, directory, *options):
    disks = {}
    cluster = Cluster(make_node)
    for i in range(3):
        node = cluster.make_node(str(i + 1))
        disks[node.id] = Disk(library, os.path.join(directory, "fault%d" % i))
        join = ["-join", "127.0.0.1:%d" % cluster[1].raft] if i else []
        cluster.nodes.append(node)
        node.launch(*join, *options, env=disks[node.id].env()).wait_ready()
    cluster.wait_voters(3)
    return disks, cluster


@pytest.mark.exhaustive
@pytest.mark.soak("leader")
@pytest.mark.parametrize("who", ["leader", "follower"])
def test_a_cluster_goes_on_without_the_node_whose_disk_died(make_node, library, directory, who):
    disks, cluster = start_three(make_node, library, directory, *SNAPSHOTS)
    cluster[1].execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    victim = cluster.leader() if who == "leader" else cluster.follower()
    asked = next(n for n in cluster.nodes if n is not victim)
    disks[victim.id].fail("sync", "EIO", "/wal/")
    written = []

    def write_all():
        answer = asked.post("/db/execute", [["INSERT OR IGNORE INTO t VALUES (?, 1)", len(written)]])
        if answer.status == 200 and "error" not in answer.json:
            written.append(len(written))
        return len(written) >= 300
    wait_until(write_all, "300 writes", pause=0)
    assert victim.wait_end() == 1
    disks[victim.id].heal()
    victim.launch(env=disks[victim.id].env()).wait_ready()
    assert cluster.wait_same("SELECT n FROM t ORDER BY n") == [[n] for n in written]


def test_a4_a_leader_takes_writes_while_a_majority_has_room(make_node, library, directory):
    disks, cluster = start_three(make_node, library, directory)
    leader = cluster.leader()
    others = [n for n in cluster.nodes if n is not leader]
    leader.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")

    def write():
        return leader.post("/db/execute", ["INSERT INTO t(b) VALUES (1)"]).json.get("error", "")
    disks[others[0].id].fail("space", "ENOSPC", others[0].data)
    others[0].wait_log("is left on the disk")
    assert write() == ""
    disks[others[1].id].fail("space", "ENOSPC", others[1].data)
    wait_until(lambda: write().startswith("disk full on node"), "a refusal")
    assert all(n.id in write() for n in others)
    leader.execute("DELETE FROM t WHERE n = 1")
    disks[others[0].id].heal()
    wait_until(lambda: write() == "", "writes to be taken again")
    cluster.wait_same("SELECT * FROM t")


@pytest.mark.soak
def test_a4_a_leader_without_room_lets_one_with_room_lead(make_node, library, directory):
    disks, cluster = start_three(make_node, library, directory)
    first = cluster.leader()
    first.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    disks[first.id].fail("space", "ENOSPC", first.data)
    written = 0

    def write_until(done):
        nonlocal written
        while not done():
            for node in cluster.nodes:
                node.execute("INSERT INTO t(b) VALUES (1)")  # each is taken
                written += 1
    write_until(lambda: "which is to lead" in first.log())
    second = cluster.leader()
    assert second is not first
    write_until(lambda: written > 300)
    disks[second.id].fail("space", "ENOSPC", second.data)  # no majority has room: nobody else could do better
    wait_until(lambda: "error" in second.post("/db/execute", ["INSERT INTO t(b) VALUES (1)"]).json, "a refusal")
    assert cluster.leader() is second
    disks[second.id].heal()
    second.wait_log("writes are taken again")  # if it heard of the other's room before it has seen its own, it would hand over
    disks[first.id].heal()
    wait_until(lambda: "error" not in second.post("/db/execute", ["DELETE FROM t WHERE n = 1"]).json, "a delete")
    assert cluster.wait_same("SELECT count(*) FROM t")[0][0] >= written - 1
    assert sum(n.log().count("which is to lead") for n in cluster.nodes) == 1


@pytest.mark.soak
def test_no_disk_that_fails_for_a_while_costs_an_acknowledged_write(make_node, library, directory):
    """As storage that all nodes share: no node blames an entry that it has applied before."""
    disks, cluster = start_three(make_node, library, directory, "-on-disk")
    cluster[1].execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    for n in range(20):
        cluster[1].execute("INSERT INTO t VALUES (%d, 1)" % n)
    for disk in disks.values():
        disk.fail("write", "EIO", "/db.sqlite-wal")
    writer = threading.Thread(target=lambda: cluster[1].post("/db/execute?timeout=2s", ["INSERT INTO t VALUES (20, 1)"]))
    writer.start()
    for node in cluster.nodes:
        wait_until(lambda n=node: "it tries again until its disk is well" in n.get("/readyz").text, "the reason")
    writer.join()
    assert all("skip-entry" not in n.log() + n.get("/readyz").text for n in cluster.nodes)
    for disk in disks.values():
        disk.heal()
    for node in cluster.nodes:
        node.wait_ready()
    assert cluster.wait_same("SELECT count(*) FROM t") == [[21]]


# --- disks that do not answer ------------------------------------------------------------------------

@pytest.mark.soak
@pytest.mark.exhaustive("/wal/-flags0-follower")
@pytest.mark.parametrize("who", ["leader", "follower"])
@pytest.mark.parametrize("place,flags", [("/wal/", []), ("/db.sqlite", ["-on-disk"]), ("/snapshots/", SNAPSHOTS), ("/changes/", [])])
def test_a_disk_that_hangs_holds_up_nobody_else(make_node, library, directory, who, place, flags):
    disks, cluster = start_three(make_node, library, directory, *flags)
    victim = cluster.leader() if who == "leader" else cluster.follower()
    victim.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    written = 0

    def write(node):
        nonlocal written
        try:  # the one that meets the fault may wait as long as that lasts
            answer = node.post("/db/execute", [["INSERT OR IGNORE INTO t VALUES (?, zeroblob(?))", written, 9000 * (place == "/changes/")]], timeout=3)
        except OSError:
            return False
        done = answer.status == 200 and "error" not in answer.json
        written += done
        return done
    disks[victim.id].fail("sync,write", "HANG", place)
    try:
        for node in cluster.nodes * 50:
            wait_until(lambda n=node: write(n), "a write through node " + node.id)
        for level in ("none", "weak", "strong", "linearizable"):
            assert victim.get("/db/query?q=SELECT+1&level=" + level).status == 200
        assert victim.get("/status").json["store"]["open"]
        if place != "/snapshots/":
            wait_until(lambda: "the disk does not respond" in victim.get("/readyz").text, "/readyz")
            assert cluster.leader() is not victim
            assert "skip-entry" not in victim.log()
    finally:
        disks[victim.id].heal()
    victim.wait_ready()
    assert cluster.wait_same("SELECT count(*) FROM t") == [[written]]


@pytest.fixture
def memory():
    with tempfile.TemporaryDirectory(prefix="rqlite-e2e-", dir="/dev/shm" if os.path.isdir("/dev/shm") else None) as path:
        yield path


@pytest.mark.soak
def test_a4_the_leader_names_the_followers_whose_disks_hang(make_node, library, directory):
    disks, cluster = start_three(make_node, library, directory)
    leader = cluster.leader()
    leader.execute("CREATE TABLE t (n)")
    followers = [disks[n.id] for n in cluster.nodes if n is not leader]

    def refused():
        try:
            return "the disk does not respond on node" in leader.post("/db/execute", ["INSERT INTO t VALUES (1)"], timeout=1).text
        except OSError:
            return False
    for disk in followers:
        disk.fail("sync,write", "HANG", "/wal/")
    try:
        wait_until(refused, "a refusal")
    finally:
        for disk in followers:
            disk.heal()
    leader.write("INSERT INTO t VALUES (2)")


def test_a_lone_node_says_that_its_disk_hangs_and_goes_on_when_it_answers(node, disk, memory):
    """A disk that was fast: so the thread that waits for it is the one that does all the rest."""
    node.data = os.path.join(memory, "data")
    node.launch(env=disk.env()).wait_ready()
    node.execute("CREATE TABLE t (n)")
    disk.fail("sync,write", "HANG", "/wal/")

    def says_so():
        return "the disk does not respond, the log waits for it" in node.get("/readyz").text
    try:
        writer = threading.Thread(target=node.execute, args=["INSERT INTO t VALUES (1)"])
        writer.start()
        for path in ("/status", "/nodes", "/readyz"):  # also before that is known
            node.get(path)
        wait_until(says_so, "/readyz")
        assert node.get("/nodes").json[node.id]["leader"]
        assert "the disk does not respond" in node.get("/status").json["store"]["disk"]
        assert node.get("/metrics").status == 200
        assert node.query("SELECT * FROM t") == []
    finally:
        disk.heal()
    writer.join()
    node.wait_ready()
    assert node.query("SELECT * FROM t") == [[1]]
