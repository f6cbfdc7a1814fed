"""Each way back of docs/guides/upgrades.md keeps every row."""
import contextlib
import os

import pytest
from conftest import RQLITED, wait_until
from releases import LATEST, released_binary
from test_old_build import CALM, SCHEMA, add, backup, check_equal, contents
from test_upgrade_under_load import LONG, MixedWriter, insert

TOTAL = "SELECT count(*), sum(length(v)) FROM t"
TEXT = "a large write " * 20000


def return_emptied(cluster, node, release, *flags):
    os.rename(node.data, node.data + ".aside")
    node.program = release
    node.start(*flags, "-join", ",".join(f"127.0.0.1:{other.raft}" for other in cluster.nodes if other is not node))
    wait_until(lambda: node.get("/readyz?sync").status == 200, "the emptied node to catch up")


@pytest.mark.soak
def test_emptied_nodes_return_to_a_release_that_cannot_read_their_log(cluster, previous_release):
    first = add(cluster, RQLITED, *CALM)
    for _ in range(2):
        add(cluster, RQLITED, *CALM, via=first)
    wait_upgraded(cluster)
    first.write("CREATE TABLE t(v)", ["INSERT INTO t VALUES(?)", TEXT])
    for rows, node in enumerate(cluster.nodes, 2):
        return_emptied(cluster, node.stop(), previous_release, *CALM)
        node.write(["REPLACE INTO t(rowid, v) VALUES(?, ?)", rows, TEXT])
        assert cluster.wait_same(TOTAL) == [[rows, rows * len(TEXT)]]


def start_release(cluster, voters, *flags):
    release = released_binary(LATEST)
    first = add(cluster, release, *flags)
    first.write(*SCHEMA)
    for _ in range(voters - 1):
        add(cluster, release, *flags, via=first)
        cluster.wait_secret()
    return release


def wait_upgraded(cluster):
    def upgraded():
        rules = cluster.leader().get("/status").json["store"]["rules"]
        return "held_back_by" not in rules and rules["in_use"] == rules["newest"]

    wait_until(upgraded, "the new state machine version")


@contextlib.contextmanager
def checked_load(cluster, may_repair=()):
    """Writes through every node, and then checks their contents. Yields a function that waits for further writes."""
    writers = [MixedWriter(node) for node in cluster.nodes]

    def wait_writes():
        goals = {writer: len(writer.acked) + 10 for writer in writers if writer.node.alive()}
        wait_until(lambda: all(len(writer.acked) >= goal for writer, goal in goals.items()), "writes through every running node")

    for writer in writers:
        # The release is built without optimisation, and would never catch up with a stream of long writes.
        writer.kinds = [writer.plain, writer.keyed, writer.queued, writer.transaction]
        writer.start()
    try:
        wait_writes()
        yield wait_writes
        wait_writes()
    finally:
        for writer in writers:
            writer.enough.set()
        for writer in writers:
            writer.join()
    check_equal(cluster, may_repair)
    found = [v for v, in cluster.leader().query("SELECT v FROM t WHERE v NOT NULL", params="?level=strong")]
    assert not {n for writer in writers for n in writer.acked} - set(found), "a write was lost"
    assert len(found) == len(set(found)), "a write was applied twice"
    assert min(found) > 0, "a transaction was partly applied"


@pytest.mark.soak
@pytest.mark.parametrize("end", ["stop", "kill"])
def test_an_upgrade_and_the_rolling_way_back_apply_each_write_once(cluster, brisk, mode, end):
    release = start_release(cluster, 3, *mode)
    # An emptied node requests a snapshot when it receives an entry of the newer version.
    with checked_load(cluster, may_repair=cluster.nodes) as wait_writes:
        for node in cluster.nodes:
            getattr(node, end)().program = RQLITED
            node.start()
            wait_writes()
        wait_upgraded(cluster)
        for node in cluster.nodes:
            wait_writes()
            return_emptied(cluster, getattr(node, end)(), release, *mode)


@pytest.mark.soak
@pytest.mark.parametrize("end", ["stop", "kill"])
def test_nodes_return_on_their_own_directories_while_one_member_is_not_upgraded(cluster, brisk, mode, end):
    release = start_release(cluster, 3, *mode)
    with checked_load(cluster) as wait_writes:
        for program in RQLITED, release:
            for node in cluster.nodes[:2]:
                getattr(node, end)().program = program
                node.start()
                wait_writes()


def start_all(cluster, program):
    for node in cluster.nodes:
        node.program = program
        node.launch()
    for node in cluster.nodes:
        node.wait_ready()


@pytest.mark.soak
@pytest.mark.parametrize("end", ["stop", "kill"])
@pytest.mark.parametrize("voters", [1, 2])
def test_fewer_voters_return_on_their_own_directories(cluster, brisk, mode, voters, end):
    release = start_release(cluster, voters, *mode)
    with checked_load(cluster) as wait_writes:
        cluster.kill()
        start_all(cluster, RQLITED)
        wait_upgraded(cluster)
        wait_writes()
        if end == "kill":
            cluster.kill()
            for node in cluster.nodes:
                node.program = release
                assert node.launch().wait_end() == 1
                assert "holds writes of a newer version" in node.log()
            start_all(cluster, RQLITED)
    # The clients have stopped. Otherwise one of two voters keeps writes that it could not commit.
    expected = contents(backup(cluster.leader()))
    for node in cluster.nodes:
        wait_until(lambda node=node: node.get("/readyz?sync").status == 200, "the node to catch up")
        assert node.post("/snapshot").status in (200, 204)
    for node in cluster.nodes:
        node.stop()
    start_all(cluster, release)
    assert contents(backup(cluster.leader())) == expected
    check_equal(cluster)


@pytest.mark.soak
def test_a_large_database_survives_crashes_of_alternating_releases(cluster, mode):
    release = start_release(cluster, 1, *mode)
    node = cluster[1]
    node.write("CREATE TABLE large(v)", *["INSERT INTO large VALUES(randomblob(1000000))"] * 10)
    for row, program in enumerate([RQLITED, release] * 2, 1):
        expected = contents(backup(node))
        assert program == RQLITED or node.post("/snapshot").status in (200, 204)
        end = node.kill if program == RQLITED else node.stop
        end().program = program
        image = backup(node.start())
        assert contents(image) == expected
        if row == 1:
            assert node.post("/boot", image).status == 200
        node.write(["UPDATE large SET v = randomblob(length(v) + 1) WHERE rowid = ?", row])
        assert node.kill().start().one("SELECT sum(length(v)) FROM large") == 10_000_000 + row
    check_equal(cluster)


@pytest.mark.soak
@pytest.mark.parametrize("has_snapshot", [False, True])
def test_an_emptied_node_gets_past_newer_entries_in_a_long_log(cluster, has_snapshot):
    """Further entries arrive while it applies the slow ones."""
    release = start_release(cluster, 3, *CALM)
    for node in cluster.nodes:
        node.write(insert("early"))
        assert not has_snapshot or node.post("/snapshot?trailing_logs=1").status == 200
    for node in cluster.nodes:
        node.write(insert("slow", LONG))
        node.program = RQLITED
        node.kill().start()
    wait_upgraded(cluster)
    node = cluster.follower()
    cluster.leader().write("UPDATE t SET v = NULL")
    with checked_load(cluster, may_repair=[node]):
        return_emptied(cluster, node.stop(), release, *CALM)
