"""Each way back of docs/guides/upgrades.md keeps every row."""
import contextlib

import pytest
from conftest import RQLITED, wait_until
from releases import LATEST, released_binary
from test_old_build import SCHEMA, add, backup, check_equal, contents, wait_upgraded
from test_upgrade_under_load import MixedWriter


def start_release(cluster, voters, *flags):
    release = released_binary(LATEST)
    first = add(cluster, release, *flags)
    first.write(*SCHEMA)
    for _ in range(voters - 1):
        add(cluster, release, *flags, via=first)
        cluster.wait_secret()
    return release


@contextlib.contextmanager
def checked_load(cluster):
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
    check_equal(cluster)
    found = [v for v, in cluster.leader().query("SELECT v FROM t WHERE v NOT NULL", params="?level=strong")]
    assert not {n for writer in writers for n in writer.acked} - set(found), "a write was lost"
    assert len(found) == len(set(found)), "a write was applied twice"
    assert min(found) > 0, "a transaction was partly applied"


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
                assert "was written with SQLite" in node.log()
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
