"""Cancelling writes that are already in the log [cancellation#protocol]. SEED varies the random test."""
import json
import os
import random

import pytest

from activity import CANCELLED, background, wait_listed
from conftest import CALM, wait_until
from followers import WHOLE, Copy, Stream
from test_cluster import write_peers
from test_entries_that_end_nodes import Boom
from test_history import Backup

SEED = int(os.environ.get("SEED") or 1)
TABLE = "CREATE TABLE t(k INTEGER PRIMARY KEY, v)"
ROWS = "SELECT * FROM t"
pytestmark = pytest.mark.usefixtures("brisk")


def series(n):
    return f"WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {n}) "


def insert(value, length=1):
    """Inserts three rows at most, however long it runs."""
    return series(length) + f"INSERT INTO t(v) SELECT '{value}' FROM n WHERE i <= 3"


ENDLESS = insert("endless", -1)


def running(node, text="endless"):
    def find():
        activity = node.get("/db/activity?timeout=300ms").json["activity"]
        return next((a["id"] for a in activity if text in a["sql"] and a["state"] == "running" and a["elapsed"] > 0.1), None)
    return wait_until(find, "the running write")


def cancel(node, text="endless"):
    wait_until(lambda: node.ask("DELETE", "/db/activity/" + running(node, text)).status == 202, "a cancel")


def errors(response, status=200):
    return [r.get("error") for r in response.results_of(status)]


def values(node):
    return [v for _, v in node.query(ROWS)]


def wait_applying(node, index):
    wait_until(lambda: node.get("/status").json["store"]["raft"]["commit_index"] >= index, "the entry on " + node.id)


def test_only_statements_before_the_cancelled_one_stay(node):
    node.start().execute(TABLE)
    statements = [insert("before"), ENDLESS, insert("after")]
    for path, body, expected, stays in [
            ("/db/execute", statements, [None, CANCELLED, CANCELLED], ["before"]),
            ("/db/request?transaction", statements, [None, CANCELLED], []),
            ("/db/execute", ["BEGIN", *statements, "COMMIT"], [None, None, CANCELLED], []),
            ("/db/load", ";".join(statements).encode(), [CANCELLED], ["before"]),
            ("/db/load?transaction", ";".join(statements).encode(), [CANCELLED], [])]:
        response = background(node.post, path, body)
        cancel(node)
        assert errors(response(), 400 if "load" in path else 200) == expected, path
        assert values(node) == stays, path
        node.execute("DELETE FROM t")


def test_a_read_of_node_local_state_among_writes_is_cancelled_on_every_node(cluster):
    leader = cluster.start(2, *CALM).leader()
    leader.write(TABLE)
    read = series(-1) + "SELECT 'endless', count(*) FROM pragma_page_count CROSS JOIN n"
    response = background(leader.post, "/db/request", [insert("before"), "SELECT sqlite_version()", read, insert("rest")])
    cancel(leader)
    assert errors(response()) == [None, None, CANCELLED, CANCELLED]
    leader.write(insert("after"))
    assert cluster.wait_same(ROWS) == [[1, "before"], [2, "after"]]


def test_a_request_of_many_short_statements_stops_between_two(node):
    node.start().execute(TABLE)
    response = background(node.post, "/db/execute", [insert("short", 50000)] * 5000)
    cancel(node, "short")
    found = errors(response())
    done = found.index(CANCELLED)
    assert found == [None] * done + [CANCELLED] * (5000 - done)
    assert len(values(node)) == 3 * done


@pytest.mark.exhaustive
def test_a_short_write_needs_no_verdict_and_a_long_one_needs_one(node):
    node.start().execute(TABLE)
    first, second, third = (node.post("/db/execute?raft_index", [insert("x", n)]).json["raft_index"] for n in (1, 2000000, 1))
    assert (second - first, third - second) == (1, 2)


def test_a_retry_returns_the_cancellation_also_after_a_crash(node):
    node.start().execute(TABLE)
    def send():
        body = [insert("before"), series(-1) + "SELECT 'endless', zeroblob(1000) FROM n WHERE i < 100"]
        return errors(node.post("/db/request", body, headers={"Idempotency-Key": "k"}))
    response = background(send)
    cancel(node)
    assert response() == send() == [None, CANCELLED]
    node.kill()
    node.start()
    assert send() == [None, CANCELLED]
    assert values(node) == ["before"]


def test_a_cancelled_commit_is_rolled_back_and_is_no_conflict(node):
    node.start().execute(TABLE)
    tx = node.post("/db/request?tx", [insert("first")]).json["tx"]
    response = background(node.post, "/db/request?tx=" + tx, [ENDLESS, "COMMIT"])
    cancel(node)
    assert errors(response()) == [CANCELLED]
    assert values(node) == []


@pytest.mark.parametrize("options", ["", "&transaction"])
def test_other_queued_writes_survive_a_cancel(node, options):
    node.start("-write-queue-timeout", "1m", "-write-queue-batch-size", "3").execute(TABLE)
    for sql in insert("before"), ENDLESS, insert("after"):
        assert node.post("/db/execute?queue" + options, [sql]).status == 200
    cancel(node)
    node.wait_rows("SELECT v FROM t", [["before"], ["after"]])


@pytest.mark.parametrize("first", [insert("before"), "INSERT INTO missing VALUES(1)"], ids=["applied", "failed"])
def test_the_rest_of_a_cancelled_queued_request_does_not_run(node, first):
    node.start("-write-queue-timeout", "1m", "-write-queue-batch-size", "3").execute(TABLE)
    for body in [first], [ENDLESS, insert("rest")], [insert("after")]:
        node.post("/db/execute?queue", body)
    cancel(node)
    wait_until(lambda: "after" in values(node), "the next request")
    assert "rest" not in values(node)


@pytest.mark.exhaustive
@pytest.mark.soak("*--1")
@pytest.mark.parametrize("before, length", [([1], -1), ([100000], 400000), ([100000] * 4, -1)])
def test_cancelling_a_waiting_batch_stops_only_its_long_statement(node, before, length):
    node.start("-write-queue-timeout", "1m", "-write-queue-batch-size", str(len(before) + 2)).execute(TABLE)
    background(node.post, "/db/execute", [insert("blocker", -1)])
    wait_until(lambda: wait_listed(node, "blocker")["elapsed"] > 1.5, "the leader to stop proposing")
    for sql in *(insert("before", n) for n in before), insert("target", length), insert("after"):
        node.post("/db/execute?queue", [sql])
    assert node.ask("DELETE", "/db/activity/" + wait_listed(node, "target", "waiting")["id"]).status == 202
    cancel(node, "blocker")
    node.wait_rows("SELECT v FROM t", [["before"]] * sum(min(n, 3) for n in before) + [["after"]])


@pytest.mark.parametrize("path", ["/db/execute?tag=a", "/db/request?tag=a"])
def test_a_cancelled_retry_of_an_applied_write_reports_success(node, path):
    node.start().execute(TABLE)
    def send(key):
        return errors(node.post(path, [insert(key)], headers={"Idempotency-Key": key}))
    assert send("first") == [None]
    node.ask("DELETE", "/db/activity?tag=a")
    assert (send("first"), send("second"), values(node)) == ([None], [CANCELLED], ["first"])


@pytest.mark.parametrize("kind, overtakes", [("execute", False), ("execute", True), ("request", False), ("commit", False)])
def test_cancelling_a_retry_stops_its_inherited_first_attempt(node, tmp_path, kind, overtakes):
    (tmp_path / "users").write_text(json.dumps([{"username": "bob", "password": "pw", "perms": ["all"]}]))
    node.login = "bob:pw"
    node.start("-auth", str(tmp_path / "users")).execute(TABLE)
    path, body, headers = f"/db/{kind}?tag=a", [ENDLESS], {"Idempotency-Key": "k"}
    if kind == "commit":
        tx = node.post("/db/request?tx", [insert("first")]).json["tx"]
        path, body, headers = "/db/request?tag=a&tx=" + tx, [ENDLESS, "COMMIT"], {}
    background(node.post, path, body, headers=headers)
    running(node)
    node.kill().launch()
    wait_until(lambda: is_listening(node), "the HTTP port")
    assert wait_listed(node, "endless")["user"] == "bob"
    if overtakes:
        node.ask("DELETE", "/db/activity?tag=a")
    retry = background(node.post, path, body, headers=headers)
    if not overtakes:
        wait_listed(node, "endless", "waiting")
        node.ask("DELETE", "/db/activity?tag=a")
    assert errors(retry()) == [CANCELLED]
    node.write(insert("after"))
    assert values(node) == ["after"]


def test_a_write_without_a_quorum_is_listed_as_waiting(cluster):
    leader, follower = cluster.start(2, *CALM).leader(), cluster.follower()
    follower.kill()
    background(leader.post, "/db/execute", [TABLE])
    assert wait_listed(leader, TABLE, "waiting")["waiting_for"] == "log"
    leader.kill()


@pytest.mark.soak
def test_a_read_behind_a_long_write_names_it(node):
    node.start().execute(TABLE)
    background(node.post, "/db/execute", [ENDLESS])
    running(node)
    def read(level):
        return node.post(f"/db/query?level={level}&linearizable_timeout=200ms", [ROWS]).text
    wait_until(lambda: "long write" in read("linearizable"), "the write to reach the gate, which counts steps")
    for level in ["linearizable", "strong"] * 3:  # the later ones cannot even enter the log
        text = read(level)
        assert "long write" in text and "majority" not in text
    cancel(node)


@pytest.mark.soak("stop")
@pytest.mark.parametrize("end", ["kill", "stop"])
def test_a_write_is_cancellable_after_a_restart(node, end):
    node.start().execute(TABLE, insert("before"))
    background(node.post, "/db/execute", [ENDLESS])
    running(node)
    getattr(node, end)()
    node.launch()
    wait_until(lambda: is_listening(node), "the HTTP port")
    cancel(node)
    node.write(insert("after"))
    assert values(node) == ["before", "after"]


def is_listening(node):
    try:
        return node.get("/db/activity").status == 200
    except OSError:
        return False


def kill_with_entries(node, *writes):
    """Kills the node once its log has these writes, of which the first must be stuck at boom()."""
    def last():
        return node.get("/status").json["store"]["raft"]["commit_index"]
    for sql in writes:
        before = last()
        background(node.post, "/db/execute", [sql])
        wait_until(lambda before=before: last() > before, "the entry")
    node.kill()


@pytest.mark.soak
def test_recovery_by_hand_obeys_verdicts_and_finishes_an_undecided_write(node, directory):
    boom = Boom(directory)
    node.start(*boom.flags, "-db-max-write-time", "1h").execute(TABLE, insert("long", 400000))
    response = background(node.post, "/db/execute", [ENDLESS])
    cancel(node)
    assert errors(response()) == [CANCELLED]
    node.stop()
    node.start(*boom.flags, "-db-max-write-time", "1s")
    boom.arm()
    kill_with_entries(node, "SELECT boom('held');" + insert("undecided", 400000), ENDLESS,
                      "INSERT INTO t(v) SELECT count(*) FROM t")
    boom.disarm()
    write_peers(node, (node.id, f"127.0.0.1:{node.raft}", {}))
    node.start(*boom.flags)
    assert values(node) == ["long"] * 3 + ["undecided"] * 3 + [6]
    assert "has no outcome in this log" in node.log()


@pytest.mark.exhaustive
def test_db_timeout_is_time_on_the_leader(cluster):
    leader = cluster.start(2, *CALM).leader()
    leader.write(TABLE)
    # Over 20,000 steps per millisecond, but ending before the gate, where the clock would start.
    assert errors(leader.post("/db/execute?db_timeout=20ms", [insert("fast", 100000)])) == [None]
    for retry in 0, 1:
        response = leader.post("/db/execute?db_timeout=300ms", [insert("before"), ENDLESS, insert("after")],
                               headers={"Idempotency-Key": "late"})
        assert errors(response) == [None, "execute timeout", "execute timeout"], retry
    assert "for its db_timeout" in leader.log()
    for node in cluster.nodes:
        node.kill()
        node.start()
    assert [v for _, v in cluster.wait_same(ROWS)] == ["fast"] * 3 + ["before"]


@pytest.mark.exhaustive
def test_a_new_leader_cancels_an_inherited_write(cluster):
    old = cluster.start(3).leader()
    old.write(TABLE)
    background(old.post, "/db/execute", [ENDLESS])
    running(old)
    old.kill()
    cancel(cluster.follower())
    cluster.leader().write(insert("after"))
    old.start()
    assert cluster.wait_same(ROWS) == [[1, "after"]]


@pytest.mark.soak
def test_a_follower_whose_verdict_was_compacted_takes_a_snapshot(cluster):
    leader, follower = cluster.start(3).leader(), cluster.follower()
    index = leader.post("/db/execute?raft_index", [TABLE]).json["raft_index"]
    background(leader.post, "/db/execute", [ENDLESS])
    wait_applying(follower, index + 1)
    follower.freeze()
    leader.kill()  # so that no verdict waits in the follower's socket
    leader.launch()
    wait_until(lambda: is_listening(leader), "the HTTP port")
    cancel(leader)
    for node in set(cluster.nodes) - {follower}:
        for _ in range(3):
            node.write(insert("after"))
        node.wait_rows(ROWS, node.query(ROWS))
        assert node.post("/snapshot?trailing_logs=1").status == 200
    follower.wake()
    assert [v for _, v in cluster.wait_same(ROWS)] == ["after"] * 6


@pytest.mark.soak
def test_random_cancels_leave_equal_contents_everywhere(cluster, directory):
    print("SEED =", SEED)
    dice, backup = random.Random(SEED), Backup(directory)
    cluster.start(3, *backup.flags, "-raft-timeout", "5s", "-raft-election-timeout", "5s", "-raft-leader-lease-timeout", "5s")
    cluster[1].write(TABLE)
    cluster.wait_same(ROWS)
    wait_until(backup.links, "the first upload")
    expected, moments, copy = [], [], Copy()
    with Stream(cluster[3], WHOLE + "&snapshot=1") as stream:
        copy.take_rows(stream)
        for i in range(8):
            lengths = [dice.choice([3, 300000]) for _ in range(3)]
            lengths[dice.randrange(3)] = -1 if i % 4 else 600000
            atomic = dice.random() < 0.3
            response = background(dice.choice(cluster.nodes).post, "/db/execute?raft_index" + "&transaction" * atomic,
                                  [insert(f"w{i}.{k}", n) + dice.choice(["", " RETURNING k"]) for k, n in enumerate(lengths)])
            if -1 in lengths:
                cancel(dice.choice(cluster.nodes), f"w{i}.")
            found = errors(response())
            assert set(found) <= {None, CANCELLED} and (CANCELLED in found) == (-1 in lengths)
            if not (atomic and CANCELLED in found):
                expected += [f"w{i}.{k}" for k, error in enumerate(found) if not error for _ in range(3)]
            moments.append((response().json.get("raft_index"), dict(enumerate(expected, 1))))
        last = cluster[1].post("/db/execute?raft_index", [insert("last")]).json["raft_index"]
        for message in stream.until(last):
            copy.apply(message.data)
    rows = cluster.wait_same(ROWS)
    assert [v for _, v in rows] == [*expected, "last"]
    copy.check(cluster[3])

    wait_until(lambda: any(link.end >= last for link in backup.links("log")), "an upload")
    for index, contents in moments[1::2]:  # each ends at an entry, before its verdict
        assert backup.restore("-until", index) == contents
    for node in cluster.nodes:
        assert "other data" not in node.log()
        node.kill()
    for node in cluster.nodes:
        node.launch()
    for node in cluster.nodes:
        node.wait_ready()
        node.wait_rows(ROWS, rows)
    cluster.kill()
