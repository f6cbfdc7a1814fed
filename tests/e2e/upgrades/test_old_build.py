"""E7: the latest release and this build's frozen program work in one cluster."""
import http.client
import sqlite3
import threading

import pytest

import version17
import version18
from conftest import RQLITED, wait_until
from switching import wait_switched

NEW = RQLITED

# A busy machine is no reason for an election: these tests say who leads.
CALM = ["-raft-heartbeat-timeout", "5s", "-raft-election-timeout", "5s", "-raft-leader-lease-timeout", "5s"]
SCHEMA = ["CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, v, luck DEFAULT (random()), at DEFAULT CURRENT_TIMESTAMP)",
          "CREATE INDEX by_v ON t(v)",
          "CREATE VIRTUAL TABLE search USING fts5(text)",
          "CREATE TRIGGER found AFTER INSERT ON t WHEN typeof(NEW.v) = 'text' BEGIN INSERT INTO search VALUES(NEW.v); END"]
MANY = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1500) INSERT INTO t(v) SELECT randomblob(700) FROM n"


def add(cluster, program, *flags, via=None):
    """One more node of that build, which joins through another."""
    node = cluster.make_node(str(len(cluster.nodes) + 1))
    node.program = program
    cluster.nodes.append(node)
    node.start(*flags, *(["-join", "127.0.0.1:%d" % via.raft] if via else []))
    cluster.wait_voters(len(cluster.nodes))
    return node


def lead(cluster, node):
    """Hand the leadership to it.  It is asked itself, so it forwards the wish."""
    def leads():
        if cluster.leader() is node:
            return True
        node.post("/leader?wait", {"id": node.id})
        return False
    wait_until(leads, "node %s to lead" % node.id)


def wait_upgraded(cluster):
    wait_switched(*cluster.alive())


def restores(node):
    """Snapshots that it got from others since its start."""
    return node.get("/debug/vars?key=store").json["store"]["num_restores"]


def contents(image):
    """All that a SQLite file holds.  Not by the nodes' own dumps, whose text may change from build to build."""
    db = sqlite3.connect(":memory:")
    db.deserialize(image[:18] + b"\1\1" + image[20:])  # in memory there is no WAL
    schema = db.execute("SELECT type, name, sql FROM sqlite_master ORDER BY name").fetchall()
    rows = {name: db.execute('SELECT * FROM "%s"' % name).fetchall()
            for kind, name, sql in schema if kind == "table" and "VIRTUAL" not in sql}
    db.close()
    return schema, rows


def backup(node, params=""):
    answer = node.get("/db/backup" + params)
    assert answer.status == 200, answer
    return answer.body


def check_equal(cluster, may_repair=()):
    """Each node has the same, and not because it was healed."""
    leader = cluster.leader()
    mark = leader.execute("INSERT INTO t(v) VALUES(NULL)")[0]["last_insert_id"]
    cluster.wait_same("SELECT * FROM t WHERE id = %d" % mark)
    wait_until(lambda: len({n.get("/status").json["store"]["effect_hash"] for n in cluster.nodes}) == 1, "equal hashes")
    want = contents(backup(leader))
    for node in cluster.nodes:
        assert contents(backup(node, "?noleader")) == want, "node %s differs" % node.id
        assert node.one("PRAGMA integrity_check", params="?level=none") == "ok"
        with open(node.log_path, encoding="utf-8", errors="replace") as log:  # of all its runs
            # The messages of a repair. A snapshot that fails at a stop during a long write has similar ones.
            repairs = ("is rebuilt", "has been rebuilt", "requests a snapshot from the leader")
            found = [line for line in log if any(text in line for text in repairs)]
        # A snapshot that arrives during a long write causes a rebuild too, without any divergence.
        overtaken = [line for line in found if "during the long write" in line]
        if overtaken:
            found = [line for line in found if line not in overtaken and "is in use again" not in line]
        assert node in may_repair or not found


@pytest.fixture(params=["old_leads", "new_leads"])
def mixed(request, previous_release, cluster, mode):
    """Node 1 leads.  Node 2, of the other build, has joined it; node 3, of the leader's build, has joined through node 2."""
    leading, other = (previous_release, NEW) if request.param == "old_leads" else (NEW, previous_release)
    leader = add(cluster, leading, *mode, *CALM, *["-keep-sqlite"] * (leading == NEW))
    add(cluster, leading, *mode, *CALM, via=add(cluster, other, *mode, *CALM, via=leader))
    assert len({n.get("/status").json["build"]["commit"] for n in cluster.nodes}) == 2, "both are the same build"
    lead(cluster, leader)
    leader.execute(*SCHEMA)
    return cluster


@pytest.mark.soak
def test_e7_every_node_takes_writes_and_reads(mixed):
    values = [-1 << 63, 0.5, "zwölf", None]
    for node in mixed.nodes:
        ids = [r["last_insert_id"] for r in node.execute(*(["INSERT INTO t(v) VALUES(?)", v] for v in values))]
        for reader in mixed.nodes:
            for level in ("weak", "linearizable", "strong"):
                assert reader.query("SELECT v FROM t WHERE id >= ? ORDER BY id", ids[0],
                                    params="?level=" + level) == [[v] for v in values]
        undone = node.execute("DELETE FROM t", "DELETE FROM nowhere", params="?transaction", errors=True)
        assert undone[1] == {"error": "no such table: nowhere"}
        both = node.post("/db/request", ["INSERT INTO t(v) VALUES('both') RETURNING v", "SELECT 7"]).results
        assert [r["values"] for r in both] == [[["both"]], [[7]]]
        assert node.post("/db/execute?queue&wait", ["INSERT INTO t(v) VALUES('queued')"]).status == 200
        node.post("/db/execute", ["INSERT INTO t(v) VALUES('once')"], headers={"Idempotency-Key": "the same"}).results
    assert mixed[2].query("SELECT text, count(*) FROM search GROUP BY 1") == [
        ["both", 3], ["once", 1], ["queued", 3], ["zwölf", 3]]
    check_equal(mixed)


@pytest.mark.soak
def test_e7_settings_counters_and_temp_objects_give_equal_rows(mixed):
    for node in mixed.nodes[:2]:
        version17.write(node)
        version18.write(node)
    check_equal(mixed)


@pytest.mark.soak
def test_e7_a_follower_of_the_other_build_forwards_loads_and_backups(mixed):
    leader, follower = mixed[1], mixed[2]
    follower.execute(MANY, "INSERT INTO t(v) VALUES('kept')")
    rows = follower.query("SELECT * FROM t ORDER BY id")
    image, text = backup(follower), backup(follower, "?fmt=sql")
    assert contents(image) == contents(backup(leader))
    assert text == backup(leader, "?fmt=sql")
    for body in (image, text):
        follower.execute("DROP TABLE t", "DROP TABLE search")
        answer = follower.post("/db/load", body)
        assert answer.status == 200 and "error" not in answer.text, answer
        assert follower.query("SELECT * FROM t WHERE v NOT NULL ORDER BY id") == rows
        assert follower.query("SELECT text FROM search('kept')") == [["kept"]]
        check_equal(mixed)


@pytest.mark.soak
@pytest.mark.exhaustive("new_leads-memory")
def test_e7_a_snapshot_reaches_the_other_build(mixed, mode):
    leader, late = mixed[1], mixed[2].kill()
    leader.execute(MANY)
    for _ in range(5):
        leader.execute("INSERT INTO t(v) VALUES('missed')")
    assert leader.post("/snapshot?trailing_logs=1").status == 200
    late.start()
    fresh = add(mixed, late.program, *mode, *CALM, via=leader)
    for node in (late, fresh):
        wait_until(lambda n=node: restores(n) >= 1, "a snapshot on node " + node.id)
    check_equal(mixed)
    late.kill().start()  # from what it was sent
    check_equal(mixed)


@pytest.mark.exhaustive
def test_e7_an_old_node_that_joins_owes_the_secret_to_nobody(previous_release, cluster):
    old = add(cluster, previous_release, via=add(cluster, NEW, "-keep-sqlite"))
    with open(old.in_data("cluster-secret"), encoding="ascii") as f:
        assert [line for line in f if line.startswith("owed")] == []


class Writer(threading.Thread):
    """Writes numbers through one node, whatever becomes of that; knows which were acknowledged."""

    def __init__(self, node):
        super().__init__(daemon=True)
        self.node, self.acked, self.enough = node, [], threading.Event()

    def send(self, n):
        return self.node.post("/db/execute", [["INSERT INTO t(v) VALUES(?)", n]])

    def run(self):
        n = int(self.node.id) * 1000000
        while not self.enough.is_set():
            n += 1
            try:
                answer = self.send(n)
            except (OSError, http.client.HTTPException):
                answer = None
            if answer and answer.status == 200 and "error" not in answer.text:
                self.acked.append(n)
            else:
                self.enough.wait(0.01)


def upgrade_under_writes(cluster, old, mode, order, end, each_step=lambda: None, writer_type=Writer):
    flags = [*mode, "-raft-snap", "100", "-raft-snap-int", "100ms"]
    first = add(cluster, old, *flags)
    first.execute(*SCHEMA)
    for _ in range(2):
        add(cluster, old, *flags, via=first)
    cluster.wait_secret()
    lead(cluster, first)
    writers = [writer_type(node) for node in cluster.nodes]

    def wait_writes():
        goals = {w: len(w.acked) + 30 for w in writers if w.node.alive()}
        wait_until(lambda: all(len(w.acked) >= goal for w, goal in goals.items()), "writes through every node that runs")

    for writer in writers:
        writer.start()
    try:
        wait_writes()
        for i in order:
            getattr(cluster[i], end)()
            wait_writes()
            cluster[i].program = NEW
            cluster[i].start()
            if i == order[-1]:
                wait_upgraded(cluster)
            wait_writes()
            each_step()
    finally:
        for writer in writers:
            writer.enough.set()
        for writer in writers:
            writer.join()
    check_equal(cluster)
    found = [v for v, in cluster.leader().query("SELECT v FROM t WHERE v NOT NULL", params="?level=strong")]
    lost = {n for w in writers for n in w.acked} - set(found)
    assert not lost
    assert len(found) == len(set(found)), "a write was carried out twice"
