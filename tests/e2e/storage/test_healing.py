"""A replica whose data is damaged heals itself, and ends nobody [A2]."""
import contextlib
import os
import random
import re
import resource
import shutil
import sqlite3
import subprocess
import sys
import threading
import time
import uuid

import pytest

from conftest import E2E, SANITIZED, run, wait_until

QUICK = ["-on-disk", "-raft-timeout", "300ms", "-raft-election-timeout", "300ms", "-raft-leader-lease-timeout", "200ms"]


def store(node):
    return node.get("/status").json["store"]


def wait_healed(cluster, *nodes):
    """All have applied the same to the same effect, hold the same rows, and nobody has ended."""
    def agree():
        assert all(n.alive() for n in nodes), "a node has ended: " + "".join(n.log()[-2000:] for n in nodes)
        stores = [store(n) for n in nodes]
        at = {(s.get("fsm_index"), s.get("effect_hash"), s.get("raft", {}).get("commit_index")) for s in stores}
        return len(at) == 1 and not any("healing" in s for s in stores) and next(iter(at))[0] == next(iter(at))[2]

    def dump():
        """None if a node has begun to heal since, and so refuses."""
        answers = agree() and [n.get("/db/backup?fmt=sql&noleader") for n in nodes]
        return answers and not any(a.status == 503 for a in answers) and answers

    try:
        dumps = wait_until(dump, "equal effects")
    except AssertionError as e:
        raise AssertionError("%s: %s" % (e, "\n".join("--- node %s\n%s" % (n.id, n.log()[-2500:]) for n in nodes))) from None
    assert all(d.status == 200 for d in dumps), dumps
    assert len({d.body for d in dumps}) == 1, "the contents differ"
    return dumps[0].body.decode("utf-8", "replace")  # a BLOB || TEXT is TEXT, whatever it holds


def build_library(name, directory):
    library = os.path.join(directory, name + ".so")
    subprocess.run(["cc", "-shared", "-fPIC", "-O1", "-D_GNU_SOURCE", "-o", library, os.path.join(E2E, name + ".c"), "-ldl"],
                   check=True)
    return library


class Tamper:
    """Nodes with these flags can be made to differ, so that only the others can tell."""

    def __init__(self, directory):
        self.directory = directory
        self.flags = [*QUICK, "-extensions-path", build_library("astray", directory)]

    def __call__(self, cluster, node, row, how="once"):
        """A write deletes that row on that node alone; "always": also when it runs the write again."""
        with open(os.path.join(self.directory, "%s-%d" % (how, node.process.pid)), "w", encoding="ascii"):
            pass
        write(cluster, "DELETE FROM t WHERE id = %d AND astray('%s')" % (row, self.directory))


@pytest.fixture
def tamper(directory):
    return Tamper(directory)


def begin(cluster, n=3, rows=100, flags=QUICK):
    cluster.start(n, *flags)
    cluster.leader().write("CREATE TABLE t(id INTEGER PRIMARY KEY, x INTEGER)",
                           "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < %d) "
                           "INSERT INTO t SELECT i, 0 FROM n" % rows)
    cluster.wait_same("SELECT count(*) FROM t")


def write(cluster, sql):
    """Written once, through whoever takes it: while somebody heals, another may begin to lead."""
    key = {"Idempotency-Key": str(uuid.uuid4())}

    def done():
        for node in cluster.nodes:
            try:
                answer = node.post("/db/execute", [sql], headers=key)
            except OSError:
                continue
            results = answer.json.get("results", []) if answer.status == 200 else []
            if results and "error" not in results[0]:
                return results
        return None
    return wait_until(done, "a write that is taken")[0]


def test_a2_one_bad_leader_does_not_stop_the_others(cluster, tamper):
    begin(cluster, flags=tamper.flags)
    bad = cluster.leader()
    tamper(cluster, bad, 7)
    write(cluster, "UPDATE t SET x = x + 1")
    bad.wait_log("its database is rebuilt")
    assert "not what was written" not in bad.log()  # the others have told it
    text = wait_healed(cluster, *cluster.nodes)
    assert "INSERT INTO \"t\" VALUES(7,1)" in text, text[:2000]
    wait_until(lambda: not os.path.exists(bad.in_data("db.sqlite-kept")), "an old file that is needed no more")


def test_a2_a_bad_follower_heals_itself(cluster, tamper):
    begin(cluster, flags=tamper.flags)
    bad = cluster.follower()
    leader = cluster.leader()
    tamper(cluster, bad, 7)
    write(cluster, "UPDATE t SET x = x + 1")
    bad.wait_log("its database is rebuilt")
    assert "not what was written" not in bad.log()  # the others have told it
    assert "VALUES(7,1)" in wait_healed(cluster, *cluster.nodes)
    assert cluster.leader() is leader


def test_a2_what_a_program_writes_past_the_lock_is_undone(node, directory):
    node.start("-on-disk").execute("CREATE TABLE t(a)", "INSERT INTO t VALUES(1), (2)")
    subprocess.run(["sqlite3", "-cmd", ".timeout 30000", node.in_data("db.sqlite"), "DELETE FROM t WHERE a = 2"],
                   env=dict(os.environ, LD_PRELOAD=build_library("no_lock", directory)), check=True)
    node.post("/db/execute", ["UPDATE t SET a = a + 10"])
    assert read_when_healed(node, "SELECT a FROM t") == [[11], [12]]


def flip(path, pages, seed=1):
    """Overwrite some pages of a file, all over it, but for the first."""
    chance = random.Random(seed)
    with open(path, "r+b") as f:
        n = os.fstat(f.fileno()).st_size // 4096
        for page in chance.sample(range(1, n), min(pages, n - 1)) if n > 1 else []:
            f.seek(page * 4096)
            f.write(chance.randbytes(4096))


def snapshot(node):
    assert node.post("/snapshot").status in (200, 204)


@pytest.mark.soak
@pytest.mark.parametrize("whose", ["leader", "follower"])
def test_a2_flipped_pages_of_a_database_in_use(cluster, whose):
    begin(cluster)
    cluster.leader().execute(  # more than SQLite keeps in memory
        "CREATE TABLE big(id INTEGER PRIMARY KEY, x BLOB)",
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < 8000) "
        "INSERT INTO big SELECT i, randomblob(3000) FROM n")
    bad = cluster.leader() if whose == "leader" else cluster.follower()
    cluster.wait_same("SELECT count(*) FROM big")
    snapshot(bad)  # empties the WAL
    flip(bad.in_data("db.sqlite"), 2000)
    write(cluster, "UPDATE big SET x = x || 'a' WHERE id % 7 = 0")
    write(cluster, "DELETE FROM big WHERE id % 5 = 0")
    wait_healed(cluster, *cluster.nodes)
    assert "its database is rebuilt" in bad.log()
    assert cluster.leader().one("PRAGMA integrity_check") == "ok"
    assert bad.query("SELECT count(*) FROM big", params="?level=none") == [[6400]]


@pytest.mark.soak
@pytest.mark.exhaustive(".delta")
@pytest.mark.parametrize("part", [".sqlite", ".sums", ".delta", "manifest"])
def test_a2_a_damaged_snapshot_is_replaced_by_another_nodes(cluster, part):
    begin(cluster)
    bad = cluster.follower()
    for i in range(2):
        write(cluster, "INSERT INTO t(x) VALUES(%d)" % i)
        cluster.wait_same("SELECT count(*) FROM t")
        snapshot(bad)
    bad.kill()
    names = [n for n in os.listdir(bad.in_data("snapshots")) if part in n]
    assert names
    for name in names:
        path = bad.in_data("snapshots", name)
        with open(path, "r+b") as f:
            data = f.read()
            f.seek(0)
            f.write(bytes(b ^ 0x55 for b in data))
    os.unlink(bad.in_data("db.sqlite"))
    write(cluster, "INSERT INTO t(x) VALUES(10)")
    bad.start()
    # Checksums can be counted again, the rest comes from others.
    bad.wait_log({"manifest": "snapshots-damaged", ".sums": names[0]}.get(
        part, "cannot read its newest snapshot"))
    write(cluster, "INSERT INTO t(x) VALUES(11)")
    wait_healed(cluster, *cluster.nodes)
    bad.restart()  # from what it was sent
    wait_healed(cluster, *cluster.nodes)


def skip(node, index):
    return run("-skip-entry", str(index), node.data)


def last_index(node):
    return store(node)["raft"]["last_log_index"]


@pytest.mark.soak
@pytest.mark.exhaustive("disk")
def test_a1_all_nodes_can_be_told_to_skip_an_entry(cluster, mode):
    cluster.start(3, *mode)
    cluster.leader().execute("CREATE TABLE t(x)", "INSERT INTO t VALUES(1)")
    cluster.leader().execute("INSERT INTO t VALUES('no\ngood')")
    index = last_index(cluster.leader())
    cluster.leader().execute("INSERT INTO t VALUES(3)")
    cluster.wait_same("SELECT x FROM t")
    status, _, err = skip(cluster[1], index)
    assert status == 1 and "in use by another process" in err
    cluster.kill()
    status, _, err = skip(cluster[1], index + 5)
    assert status == 1 and "there is no entry" in err
    for node in cluster.nodes[:2]:  # one is forgotten
        status, _, err = skip(node, index)  # what was acknowledged is lost only by who says so twice
        assert status == 1 and "this node has applied entry %d before" % index in err
        os.unlink(node.in_data("applied"))
        status, out, err = skip(node, index)
        assert status == 0, err
        assert "Entry %d is a write of 1 statement: INSERT INTO t VALUES('no good')" % index in out
        assert "voters that are down, too" in out
    for node in cluster.nodes:
        node.launch()
    for node in cluster.nodes:
        node.wait_ready()
    write(cluster, "INSERT INTO t VALUES(4)")
    wait_healed(cluster, *cluster.nodes)
    assert cluster.leader().query("SELECT x FROM t") == [[1], [3], [4]]
    assert store(cluster[1])["skipped_entries"] == [index]
    cluster[3].wait_log("outvoted.sqlite")
    with contextlib.closing(sqlite3.connect(cluster[3].in_data("outvoted.sqlite"))) as kept:
        assert ("no\ngood",) in kept.execute("SELECT x FROM t").fetchall()
    cluster[1].restart()
    assert store(cluster[1])["skipped_entries"] == [index]
    wait_healed(cluster, *cluster.nodes)


def end_after_a_write(cluster):
    """All have applied the row 'acknowledged', and are killed; gives the index of its entry."""
    cluster[1].write("CREATE TABLE t(x)")
    cluster[1].write("INSERT INTO t VALUES('acknowledged')")
    index = last_index(cluster.leader())
    cluster.wait_same("SELECT x FROM t")
    cluster.kill()
    for node in cluster.nodes:
        node.flags = QUICK
    return index


@pytest.mark.exhaustive
def test_a_leader_on_trial_waits_for_the_majority(cluster):
    flags = cluster.start(3)[1].flags
    index = end_after_a_write(cluster)
    for node in cluster.nodes:
        os.unlink(node.in_data("applied"))
        assert skip(node, index)[0] == 0
        node.flags = [*flags, "-raft-log-level", "DEBUG"]
    for node in cluster.nodes:
        node.launch()
    for node in cluster.nodes:
        node.wait_ready().wait_rows("SELECT count(*) FROM t", [[0]])
    assert not any("needs a repair: transferring" in node.log() for node in cluster.nodes)


def test_a1_who_has_applied_what_a_snapshot_skips_keeps_it(cluster):
    *told, late = cluster.start(3, *QUICK).nodes
    index = end_after_a_write(cluster)
    for node in told:
        os.unlink(node.in_data("applied"))
        assert skip(node, index)[0] == 0
        node.launch()
    for x in range(5):
        told[0].wait_ready().write("INSERT INTO t VALUES(%d)" % x)
    for node in told:
        node.wait_rows("SELECT count(*) FROM t", [[5]])
        wait_until(lambda: node.post("/snapshot?trailing_logs=1").status in (200, 204), "a snapshot")
    late.launch().wait_log("outvoted.sqlite")
    wait_healed(cluster, *cluster.nodes)
    with contextlib.closing(sqlite3.connect(late.in_data("outvoted.sqlite"))) as kept:
        assert kept.execute("SELECT x FROM t").fetchall() == [("acknowledged",)]


@pytest.mark.soak
def test_a1_who_alone_was_told_to_skip_an_entry_shows_no_data_without_it(cluster):
    told, other, third = cluster.start(3, *QUICK).nodes
    index = end_after_a_write(cluster)
    with open(told.in_data("applied"), "r+b") as f:
        f.seek(-1, os.SEEK_END)
        f.write(b"\x55")
    status, _, err = skip(told, index)
    assert status == 1 and "applied is corrupt" in err
    os.unlink(told.in_data("applied"))
    assert skip(told, index)[0] == 0
    told.launch().wait_log("was set to skip an entry")
    other.launch()
    for node in told, other:
        node.wait_readyz("[+]node ok")

    def reads():
        again = told.post("/db/execute?timeout=1s", ["INSERT INTO t SELECT 'acknowledged' WHERE NOT EXISTS (SELECT 1 FROM t)"])
        assert '"rows_affected":1' not in again.text
        backup = told.get("/db/backup?fmt=sql&timeout=1s")
        assert backup.status != 200 or "acknowledged" in backup.text

        answers = [n.get("/db/query?level=%s&q=SELECT+x+FROM+t" % level) for n in (told, other) for level in ("none", "linearizable")]
        assert all("acknowledged" in a.text for a in answers[:2] + answers[3:] if a.status == 200 and "columns" in a.text), answers
        return answers[3].status == 200

    wait_until(reads, "a leader that has the write")
    third.start()
    assert "acknowledged" in wait_healed(cluster, *cluster.nodes)


def test_a1_what_cannot_be_skipped_is_said(node):
    node.start()
    node.execute("CREATE TABLE t(x)")
    index = last_index(node)
    node.kill()
    status, _, err = skip(node, 1)
    assert status == 1 and "entry 1 does nothing to the database" in err
    status, _, err = skip(node, index + 100)
    assert status == 1 and "there is no entry %d: the log ends at %d" % (index + 100, index) in err
    node.start()
    node.stop()  # which takes a snapshot
    status, _, err = skip(node, index)
    assert status == 1 and "holds what entry %d did" % index in err
    status, _, err = run("-skip-entry", "5", os.path.join(node.data, "nothing"))
    assert status == 1 and "No such file" in err
    assert node.start().query("SELECT * FROM t") == []


def test_a3_a_node_that_has_lost_its_log_knows_that_it_had_one(cluster):
    cluster.start(3, *QUICK)
    cluster.leader().execute("CREATE TABLE t(x)")
    bad = cluster.leader()
    bad.kill()
    for name in os.listdir(bad.in_data("wal")):
        if name.endswith(".seg"):
            os.unlink(bad.in_data("wal", name))
    write(cluster, "INSERT INTO t VALUES(1)")
    bad.launch().wait_log("waits for a member that has them")
    wait_healed(cluster, *cluster.nodes)


def limit_files(node, size):
    """No file of the node may become larger."""
    resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (size, resource.RLIM_INFINITY))


def fill(cluster, mb):
    """Rows of so many MB."""
    cluster.leader().execute("CREATE TABLE big(times INTEGER, b)")
    for at in range(0, mb, 5):
        cluster.leader().execute("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < %d) "
                                 "INSERT INTO big SELECT 0, randomblob(4000) FROM n" % (min(5, mb - at) * 250))
    cluster.wait_same("SELECT count(*) FROM big")


def change_all(leader):
    """Every page of them in one write, which adds nothing to the database, but as much to its WAL."""
    client = threading.Thread(daemon=True, target=lambda: leader.post("/db/execute?timeout=2s", [
        "UPDATE big SET times = times + 1, b = randomblob(4000)"]))
    client.start()
    return client


def stop_all_at_an_entry(cluster):
    """An entry that no node can apply.  Its index; the nodes are up, and say how to go past it."""
    begin(cluster)
    fill(cluster, 15)
    for node in cluster.nodes:
        limit_files(node, 20 << 20)
    leader = cluster.leader()
    index = last_index(leader) + 1
    client = change_all(leader)
    for node in cluster.nodes:
        wait_until(lambda: "-skip-entry" in node.get("/readyz").text, "advice, but: " + node.get("/readyz").text)
        assert "could not apply entry %d: " % index in node.get("/readyz").text
        assert "rqlited -skip-entry %d %s`" % (index, node.data) in store(node)["healing"]
        assert "rqlited -skip-entry %d %s`" % (index, node.data) in node.log()
    assert all(n.alive() for n in cluster.nodes)
    client.join(30)
    return index


@pytest.mark.soak
def test_a9_all_nodes_that_stop_at_an_entry_say_how_to_go_past_it(cluster):
    index = stop_all_at_an_entry(cluster)
    advice = [re.search("`rqlited (.*?)`", node.get("/readyz").text).group(1) for node in cluster.nodes]
    cluster.kill()
    for command in advice:
        status, out, err = run(*command.split())
        assert status == 0 and "Entry %d is a write of 1 statement" % index in out, err
    for node in cluster.nodes:
        node.launch()
    for node in cluster.nodes:
        node.wait_ready()
    write(cluster, "INSERT INTO t VALUES(500, 0)")
    wait_healed(cluster, *cluster.nodes)
    assert cluster.leader().one("SELECT count(*) FROM t") == 101
    assert cluster.leader().one("SELECT max(times) FROM big") == 0


@pytest.mark.soak
def test_a9_all_nodes_go_on_when_their_disks_do(cluster):
    stop_all_at_an_entry(cluster)
    for node in cluster.nodes:
        limit_files(node, resource.RLIM_INFINITY)
    for node in cluster.nodes:
        node.wait_ready()
    write(cluster, "INSERT INTO t VALUES(500, 0)")
    wait_healed(cluster, *cluster.nodes)
    assert cluster.leader().one("SELECT min(times) FROM big") == 1


@pytest.mark.soak
def test_a9_a_write_waits_until_its_temporary_files_can_be_made(node, mode):
    node.start(*mode)
    scratch = os.path.join(node.data, "scratch")
    node.execute("CREATE TABLE t(a, b)", "INSERT INTO t WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n "
                 "WHERE i < 200000) SELECT i, hex(randomblob(60)) FROM n")
    shutil.rmtree(scratch)
    node.execute("CREATE INDEX first ON t(b)")  # it is made again
    shutil.rmtree(scratch)
    open(scratch, "wb").close()  # in its place
    threading.Thread(daemon=True, target=lambda: node.post("/db/execute?timeout=1s", ["CREATE INDEX second ON t(b)"])).start()
    wait_until(lambda: node.log().count("it tries again until it can") > 2, "several attempts", timeout=60)
    assert node.alive() and "-skip-entry" not in node.log() + node.get("/readyz").text
    os.unlink(scratch)
    node.wait_ready()
    assert node.one("SELECT count(*) FROM sqlite_schema WHERE name IN ('first', 'second')") == 2


def limit_memory(node, more):
    """The node gets so much more than it has, and no limit where that is None."""
    with open("/proc/%d/statm" % node.process.pid, encoding="ascii") as f:
        has = int(f.read().split()[0]) * resource.getpagesize()
    resource.prlimit(node.process.pid, resource.RLIMIT_AS, (resource.RLIM_INFINITY if more is None else has + more, resource.RLIM_INFINITY))


@pytest.mark.soak
@pytest.mark.skipif(SANITIZED, reason="a sanitizer reserves memory for itself")
@pytest.mark.parametrize("on_disk", [False, True])
def test_a9_who_has_no_memory_for_an_entry_waits_for_some(cluster, on_disk):
    """If most nodes had none, the entry could not have so much."""
    begin(cluster, flags=QUICK if on_disk else QUICK[1:])
    leader = cluster.leader()
    node = next(n for n in cluster.nodes if n is not leader)
    limit_memory(node, 80 << 20)
    index = last_index(leader) + 1
    write(cluster, "INSERT INTO t SELECT 499, length(a) + length(b) FROM (SELECT randomblob(60000000) a, randomblob(60000000) b)")
    node.wait_log("it tries again until there is more memory")
    wait_until(lambda: "out of memory" in node.get("/readyz").text, "the reason, but: " + node.get("/readyz").text)
    wait_until(lambda: "rqlited -skip-entry %d %s`" % (index, node.data) in node.get("/readyz").text,
               "the way past it, but: " + node.get("/readyz").text)
    assert ("or start it with -on-disk" in node.get("/readyz").text) != on_disk
    write(cluster, "INSERT INTO t VALUES(500, 0)")
    assert all(n.alive() for n in cluster.nodes)
    limit_memory(node, None)
    node.wait_ready()
    write(cluster, "INSERT INTO t VALUES(501, 0)")
    wait_healed(cluster, *cluster.nodes)
    assert node.one("SELECT x FROM t WHERE id = 499", params="?level=none") == 120000000


@pytest.mark.parametrize("whose", ["leader", "follower"])
def test_a2_two_voters_that_differ_each_look_at_their_own_snapshot_and_log(cluster, whose, tamper):
    begin(cluster, 2, flags=tamper.flags)
    leader = cluster.leader()
    bad = leader if whose == "leader" else cluster.follower()
    tamper(cluster, bad, 7)
    write(cluster, "UPDATE t SET x = x + 1")
    bad.wait_log("no majority agrees on the data")
    assert "VALUES(7,1)" in wait_healed(cluster, *cluster.nodes)
    assert cluster.leader() is leader  # whose data clients have seen


@pytest.mark.exhaustive
def test_a2_where_nobody_can_tell_who_is_right_nothing_is_given_up(cluster, tamper):
    begin(cluster, 2, flags=tamper.flags)
    bad = cluster.follower()
    tamper(cluster, bad, 7, "always")
    write(cluster, "INSERT INTO t VALUES(500, 0)")
    write(cluster, "UPDATE t SET x = x + 1")
    leader = cluster.leader()
    leader.wait_log("the voters do not have the same data")
    wait_until(lambda: "\nrqlite_replica_split 1\n" in leader.get("/metrics").text, "the figure that an alert looks at")
    write(cluster, "INSERT INTO t VALUES(501, 0)")
    assert leader.one("SELECT count(*) FROM t") == 102
    wait_until(lambda: bad.query("SELECT count(*) FROM t", params="?level=none") == [[101]], "reads from the other")
    assert all(n.alive() for n in cluster.nodes)
    cluster.add(*tamper.flags)  # a third, which has the leader's data, makes a majority
    assert "VALUES(7,1)" in wait_healed(cluster, *cluster.nodes)


@pytest.mark.soak
def test_a2_a_node_killed_while_it_heals_starts_again(cluster, tamper):
    begin(cluster, flags=tamper.flags)
    chance = random.Random(5)
    for i in range(6):
        bad = cluster[i % 3 + 1]
        tamper(cluster, bad, i + 1)
        write(cluster, "UPDATE t SET x = x + 1")
        bad.wait_log("its database is rebuilt")
        time.sleep(chance.random() * 0.02)
        bad.kill().start()
        wait_healed(cluster, *cluster.nodes)
    assert cluster.leader().query("SELECT count(*), min(x), max(x) FROM t") == [[100, 6, 6]]


def in_the_index(at, change):
    """at: of the number of frames; change: of the four bytes there."""
    def damage(path, _):
        with open(path + "-shm", "r+b") as f:
            data = f.read()
            place = at(int.from_bytes(data[16:20], sys.byteorder))
            f.seek(place)
            f.write(change(int.from_bytes(data[place:place + 4], sys.byteorder)).to_bytes(4, sys.byteorder))
    return damage


def overwritten(at, data=None):
    def damage(path, older):
        with open(path + "-shm", "r+b") as f:
            f.seek(at)
            f.write(data or older)
    return damage


def read_when_healed(node, sql):
    def rows():
        answer = node.post("/db/query", [sql])
        return answer.status == 200 and (answer.json.get("results") or [{}])[0].get("values")
    return wait_until(rows, "a read")


AROUND_THE_PAGES = {
    "page of a frame": in_the_index(lambda frames: 136 + 4 * (frames - 1), lambda page: page ^ 1),
    "header": in_the_index(lambda _: 8, lambda n: n ^ 256),
    "frames copied": in_the_index(lambda _: 96, lambda n: n ^ 2),
    "hash table": overwritten(16384, bytes(16384)),
    "a frame in two slots": overwritten(16384 + 2 * (2 * 383 + 2), (1).to_bytes(2, sys.byteorder)),  # behind those of page 2
    "older index": overwritten(0),
    "last page": lambda path, _: os.truncate(path, os.path.getsize(path) - 4096)}


@pytest.mark.parametrize("first", ["read", "write", "snapshot"])
@pytest.mark.parametrize("what", AROUND_THE_PAGES)
def test_a2_damage_that_leads_past_a_page_is_noticed(node, what, first):
    node.start("-on-disk")
    node.execute("CREATE TABLE t(a)", "CREATE TABLE u(a)", "INSERT INTO t VALUES(100)", "INSERT INTO u VALUES('u')")
    snapshot(node)
    node.execute("UPDATE t SET a=150")
    with open(node.in_data("db.sqlite-shm"), "rb") as f:
        older = f.read()
    node.execute("UPDATE t SET a=200")
    AROUND_THE_PAGES[what](node.in_data("db.sqlite"), older)
    time.sleep(0.02)  # it is looked at every 10 ms
    if first == "write":
        node.post("/db/execute", ["CREATE TABLE v AS SELECT a FROM t"])
    if first == "snapshot":
        node.post("/snapshot")
    assert read_when_healed(node, "SELECT t.a, u.a FROM t, u") == [[200, "u"]]
    node.wait_log("its database is rebuilt")
    node.kill()
    node.start()
    assert node.query("SELECT t.a, u.a FROM t, u") == [[200, "u"]] and (first != "write" or node.one("SELECT a FROM v") == 200)


@pytest.mark.soak
@pytest.mark.parametrize("at", [16, 96])  # the number of frames, and of those that are copied back
def test_a2_and_so_is_damage_to_the_index_during_a_write(node, at):
    node.start("-on-disk")
    node.execute("CREATE TABLE t(a)", "CREATE TABLE u(a)", "INSERT INTO t VALUES(100)")
    snapshot(node)
    node.execute("UPDATE t SET a=200")
    timer = threading.Timer(0.1, in_the_index(lambda _: at, lambda n: n ^ 1), [node.in_data("db.sqlite"), None])
    timer.start()
    node.post("/db/execute", ["WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM s WHERE i < 1500000) "
                              "INSERT INTO u SELECT count(*) FROM s"])
    timer.join()
    time.sleep(0.02)
    assert read_when_healed(node, "SELECT t.a, u.a FROM t, u") == [[200, 1500000]]


def test_a2_the_index_is_not_left_to_the_disk(node):
    if SANITIZED or resource.getrlimit(resource.RLIMIT_MEMLOCK)[0] in range(65536):
        pytest.skip("no memory can be locked")
    node.start("-on-disk").execute("CREATE TABLE t(a)")
    with open("/proc/%d/smaps" % node.process.pid, encoding="utf-8") as f:
        assert " lo " in re.search(r"db\.sqlite-shm\n.*?VmFlags:([^\n]*)", f.read(), re.S)[1]


@pytest.mark.exhaustive
def test_a2_who_asks_for_a_snapshot_while_one_is_restored_gets_an_answer(node):
    node.start("-on-disk").execute("CREATE TABLE t(a)", "INSERT INTO t VALUES(zeroblob(30000000))")
    snapshot(node)
    node.execute("INSERT INTO t VALUES(1)")
    AROUND_THE_PAGES["header"](node.in_data("db.sqlite"), None)
    node.post("/db/execute", ["INSERT INTO t VALUES(2)"])
    wait_until(lambda: node.post("/snapshot").status and "is in use again" in node.log(), "a node that has healed")
    assert read_when_healed(node, "SELECT count(*) FROM t") == [[3]]


@pytest.mark.soak
@pytest.mark.skipif(SANITIZED, reason="the sanitizers' stack frames are larger")
@pytest.mark.parametrize("views, accepted", [(2, True), (4, False)], ids=["accepted", "refused"])
def test_a2_a_result_near_the_stack_limit_is_reported_only_if_a_majority_has_it(cluster, tamper, views, accepted):
    """Builds differ in their stack use. Here an extension makes the leader differ in the same request."""
    begin(cluster, flags=["-extensions-path", tamper.flags[-1]])
    leader = cluster.leader()
    leader.execute("CREATE VIEW v0 AS SELECT x FROM t WHERE id = 2",
                   *(f"CREATE VIEW v{i + 1} AS SELECT x{'+1' * 750} AS x FROM v{i}" for i in range(views)))
    statements = [f"INSERT INTO t(x) SELECT x FROM v{views}", f"DELETE FROM t WHERE id = 1 AND astray('{tamper.directory}')"]
    first = leader.post("/db/execute", statements).results[0]
    assert first.get("rows_affected") == 1 if accepted else "too complex" in first["error"]
    with open(os.path.join(tamper.directory, f"once-{leader.process.pid}"), "w", encoding="ascii"):
        pass
    response = leader.post("/db/execute", statements)
    assert "has not confirmed the result" in response.text, response
    wait_healed(cluster, *cluster.nodes)
    assert cluster.wait_same("SELECT count(*) FROM t") == [[102 if accepted else 100]]
