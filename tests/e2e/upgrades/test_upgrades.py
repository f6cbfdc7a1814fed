"""E7: while a cluster is upgraded its nodes may have different versions of SQLite.  They say so, and end up equal."""
import os
import subprocess

import pytest

import peer as p
from conftest import ROOT, VARIANT, wait_until

# With SQLite before 3.50 the first two fail, and the last one writes something else.
NEWER = ["INSERT INTO t(a) VALUES(unistr('only new'))", "INSERT INTO t(a) SELECT group_concat(value) FROM jsonb_each('[1,2]')",
         "CREATE TABLE n(id, at TEXT DEFAULT (strftime('%F ', 'now') || (0.1 + 0.2)))", "INSERT INTO n(id) VALUES(1)"]


@pytest.fixture(scope="session")
def other():
    """rqlited with the SQLite that the system has, posing as a production build."""
    path = os.path.join("build", VARIANT, "tests", "rqlited-older-pin")
    subprocess.run(["make", "VARIANT=" + VARIANT, path], cwd=ROOT, check=True, stdout=subprocess.DEVNULL)
    return os.path.join(ROOT, path)


def sqlite_of(node):
    return node.get("/status").json["store"]["sqlite3"]["version"]


def has_all(node, leader):
    """Also one that fetches the data anew, and answers no query meanwhile."""
    def rows(n):
        answer = n.post("/db/query?level=none", ["SELECT * FROM t ORDER BY id"])
        return answer.json["results"] if answer.status == 200 else answer.text
    wait_until(lambda: rows(node) == rows(leader), "equal rows on node " + node.id)


@pytest.mark.exhaustive
def test_e7_a_node_with_an_older_sqlite_ends_nobody(cluster, other):
    cluster.start(3)
    leader = cluster.leader()
    leader.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, a)")
    third = cluster.follower().stop()
    new = third.program
    third.program = other
    third.start()
    if sqlite_of(third) == sqlite_of(leader) or [int(n) for n in sqlite_of(third).split(".")] >= [3, 50]:
        pytest.skip("the system's SQLite is the same, or knows what is called newer here")
    leader.wait_log("node %s has SQLite %s, node %s has %s" % (third.id, sqlite_of(third), leader.id, sqlite_of(leader)))
    third.wait_log("node %s has SQLite" % leader.id)

    # What it cannot do nobody does, and nobody has to fetch anything.
    wait_until(lambda: cluster.leader().id == third.id, "the one with the oldest SQLite to lead")
    leader.wait_log("node %s has an older SQLite" % third.id)
    results = leader.post("/db/execute", [*NEWER[:2], "INSERT INTO t(a) VALUES('all know this')"]).results
    assert ["error" in r for r in results] == [True, True, False]
    has_all(leader, third)
    assert all(n.alive() for n in cluster.nodes)
    # Where it cannot lead the others go on, and it fetches what it does not understand.
    third.stop()
    leader = cluster.leader()
    leader.execute(*NEWER)
    third.start()
    has_all(third, leader)
    third.program = new
    third.restart()
    leader = cluster.leader()
    leader.execute("DROP TABLE n", *NEWER)
    has_all(third, leader)


@pytest.mark.exhaustive
def test_e6_a_node_whose_vacuum_gives_rows_other_numbers_is_noticed(cluster, other):
    """A DELETE has only the number in the hash: it would take another row there, for good."""
    cluster.start(3)
    third = cluster.follower().stop()
    third.program = other
    leader = cluster.leader()
    leader.execute("CREATE TABLE t(id)", "INSERT INTO t VALUES('x'), ('y'), ('z')", "DELETE FROM t WHERE id = 'x'")
    leader.execute("VACUUM")
    leader.execute("DELETE FROM t WHERE rowid = 2")
    third.start()
    has_all(third, leader)
    cluster.wait_same("SELECT rowid, id FROM t")
    assert leader.query("SELECT rowid, id FROM t") == [[3, "z"]]


@pytest.mark.exhaustive
def test_e6_nodes_with_plain_sqlite_agree_with_others_where_they_have_the_same(cluster, other):
    cluster.start(3)
    third = cluster.follower().stop()
    third.program = other
    leader = cluster.leader()
    leader.execute("CREATE TABLE t(a)", "INSERT INTO t VALUES(1), (2)", "CREATE TABLE w(a PRIMARY KEY) WITHOUT ROWID",
                   "CREATE TABLE k(id INTEGER PRIMARY KEY AUTOINCREMENT)", "INSERT INTO k VALUES(7)", "CREATE VIEW v AS SELECT a FROM t",
                   "CREATE TABLE c AS SELECT * FROM k", "ALTER TABLE t RENAME a TO b", "VACUUM", "INSERT INTO t VALUES(3)")
    third.start()
    cluster.wait_same("SELECT * FROM t")
    wait_until(lambda: len({n.get("/status").json["store"]["effect_hash"] for n in cluster.nodes}) == 1, "equal hashes")
    assert "differ" not in third.log()


@pytest.mark.exhaustive
def test_e7_a_node_that_is_upgraded_finds_its_rows(node, other, mode):
    """SQLite's text of a real number had 15 digits, and has 17."""
    new, node.program = node.program, other
    node.start(*mode)
    node.execute("CREATE TABLE r(v REAL)", "CREATE INDEX i ON r(v || '')", "INSERT INTO r VALUES(0.1 + 0.2), (1.5)")
    assert node.post("/snapshot").status == 200
    node.program = new
    for _ in range(2):
        node.restart()
        assert node.query("PRAGMA integrity_check") == [["ok"]]
        assert node.query("SELECT count(*) FROM r AS a JOIN r AS b ON a.v || '' = b.v || ''") == [[2]]
    assert node.execute("DELETE FROM r")[0]["rows_affected"] == 2


def greet_as_old(gone, leader):
    """What a node of a version that names no rules says to the leader when that dials it."""
    with open(gone.in_data("cluster-secret"), encoding="ascii") as f:
        key = bytes.fromhex(f.readline().split()[-1])
    with p.Thief(gone.raft) as thief:
        while True:
            with thief.take() as c:
                if c.answer.id != leader.id.encode() or c.answer.kind != p.RAFT:
                    continue
                body = p.hello(p.RAFT, c.answer.cluster, gone.id, "127.0.0.1:%d" % gone.raft, "v1",
                               p.node_part(c.answer, p.SECRET, old=True))
                c.send(p.PREFACE + p.frame(p.HELLO, body) + p.frame(p.PROOF, p.prove(key, c.answer.body, body, dialer=False)))
                assert c.until(p.CALL), "the leader does not speak to it"
                return


QUOTES = "''" * 9000
MADE = "CREATE TABLE t(a DEFAULT '%s', b AS (a || '%s'))" % (QUOTES, QUOTES)


def changes(leader):
    """Does what only newer rules allow?"""
    results = [leader.post("/db/execute", [sql]).results[0] for sql in ("ALTER TABLE t ADD COLUMN c AS (b)", "ALTER TABLE t DROP c")]
    assert "error" not in results[0] or "8,000 words" in results[0]["error"], results
    return "error" not in results[0]


@pytest.mark.exhaustive
def test_e7_entries_follow_the_newest_rules_that_all_members_know(cluster):
    """An older version would come to other data with them, or stop."""
    cluster.start(3)
    leader, third = cluster.leader(), cluster.follower()
    leader.execute(MADE)
    name = wait_until(lambda: (a := leader.post("/db/execute?tx", ["DROP TABLE t"])).outcome and a.json["tx"], "a transaction")
    third.kill()
    greet_as_old(third, leader)
    assert not changes(leader)
    assert rules(leader)["held_back_by"] == third.id
    assert leader.post("/db/execute?tx=" + name, ["COMMIT"]).status == 501
    wait_until(lambda: leader.post("/db/query?tx", ["ROLLBACK"]).status == 501, "no transaction to begin")
    third.start()  # upgraded
    wait_until(lambda: changes(leader), "the newest rules")
    assert all(n.alive() for n in cluster.nodes)


def rules(node):
    return node.get("/status").json["store"]["rules"]


def test_e7_a_read_only_node_lowers_no_rules(cluster):
    """Nor for a later leader, which has never met it."""
    cluster.start(1)
    first, reader = cluster[1], cluster.add("-raft-non-voter")
    first.execute(MADE)
    with open(first.in_data("cluster-secret"), encoding="ascii") as f:
        secret = f.read()
    reader.kill()
    with open(reader.in_data("cluster-secret"), "w", encoding="ascii") as f:
        f.write(secret)  # the shortest way to have it believed
    greet_as_old(reader, first)
    assert changes(first)
    first.wait_log("read-only node 2 is too old")
    assert rules(first)["too_old"] == "2"
    later = cluster.add()
    cluster.wait_voters(2)

    def handed_over():
        first.post("/leader?wait")
        return cluster.leader() is later
    wait_until(handed_over, "the other voter to lead")
    assert changes(later)


def test_e7_a_member_that_is_down_takes_no_rules_back(cluster):
    """What it knew is known after a restart of all others."""
    cluster.start(3)
    cluster.leader().execute(MADE)
    wait_until(lambda: all(os.path.exists(n.in_data("rules-known")) for n in cluster.nodes), "the notes")
    cluster.follower().kill()
    rest = cluster.alive()
    for n in rest:
        n.stop()
    for n in rest:
        n.launch()
    for n in rest:
        n.wait_ready()
    assert changes(cluster.leader())
