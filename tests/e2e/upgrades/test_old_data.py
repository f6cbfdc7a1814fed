"""Data directories of earlier builds open, with all that was acknowledged (tests/lib/make-old-data made them)."""
import glob
import os
import socket
import tarfile
import time

import pytest

import releases
from conftest import E2E
from switching import wait_switched

HERE = os.path.join(E2E, "old_data")
BUILDS = sorted({os.path.basename(f).split("-")[0] for f in glob.glob(os.path.join(HERE, "*-memory.tar.xz"))})


def unpack(name, directory):
    releases.need_frozen_program()
    with tarfile.open(os.path.join(HERE, name + ".tar.xz")) as archive:
        archive.extraction_filter = getattr(tarfile, "data_filter", None)  # Debian 12 has none
        archive.extractall(directory)


@pytest.fixture
def addresses():
    """127.113.0.1 to .3, which stand in the configuration of the kept cluster: for one test at a time."""
    claim = socket.socket(socket.AF_UNIX)
    while True:
        try:
            claim.bind("\0rqlite-e2e-old-data")
            break
        except OSError:
            time.sleep(0.05)
    yield ["127.113.0.%d" % i for i in (1, 2, 3)]
    claim.close()


def check_content(node):
    """What fill() of make-old-data has written, in both halves."""
    assert node.one("SELECT count(*) FROM people") == 10
    assert node.one("SELECT count(DISTINCT luck) FROM people WHERE typeof(luck) = 'integer'") == 10
    assert node.one("SELECT count(*) FROM people WHERE born GLOB '20[0-9][0-9]-*'") == 10
    assert node.query("SELECT name, n FROM authors ORDER BY name LIMIT 2") == [["alpha 0", 1], ["alpha 1", 1]]
    assert node.one("SELECT count(*) FROM notes WHERE length(raw) = 100") == 10
    assert node.one("SELECT count(*) FROM log") == 10
    assert node.query("SELECT text FROM search WHERE search MATCH 'gamma' ORDER BY rowid") == [
        ["gamma is found in part 0"], ["gamma is found in part 1"]]
    assert node.one("PRAGMA integrity_check") == "ok"


def check_goes_on(node):
    """Keys are remembered, settings hold, new rows go on where the old ones ended."""
    again = node.post("/db/execute", [["INSERT INTO people(name) VALUES(?)", "beta 1"]],
                      headers={"Idempotency-Key": "beta-1"}).results[0]
    assert again["last_insert_id"] == 7, again
    wrong = node.execute("INSERT INTO notes(person) VALUES(99)", errors=True)[0]
    assert "FOREIGN KEY" in wrong["error"], wrong
    assert node.execute("INSERT INTO people(name) VALUES('new')")[0]["last_insert_id"] == 11
    node.execute("INSERT INTO search VALUES('zeta')")
    assert node.query("SELECT count(*) FROM search WHERE search MATCH 'zeta'") == [[1]]


@pytest.mark.parametrize("build", BUILDS)
@pytest.mark.parametrize("kind", ["memory", "disk"])
def test_a_directory_of_an_earlier_build_opens(node, directory, build, kind):
    unpack("%s-%s" % (build, kind), directory)
    node.data = os.path.join(directory, "1")
    node.start(*(["-on-disk"] if kind == "disk" else []))
    check_content(node)
    check_goes_on(node)
    node.kill().start()
    assert node.one("SELECT count(*) FROM people") == 11
    node.restart()
    assert node.one("SELECT count(*) FROM people") == 11


@pytest.mark.soak
@pytest.mark.parametrize("build", BUILDS)
def test_a_cluster_of_an_earlier_build_goes_on(cluster, directory, addresses, build):
    unpack(build + "-cluster", directory)
    for i, host in enumerate(addresses, 1):
        node = cluster.make_node(str(i))
        node.host, node.http, node.raft = host, 4001, 4002
        node.data = os.path.join(directory, str(i))
        cluster.nodes.append(node)
        node.launch()
    wait_switched(*cluster.nodes)
    cluster.wait_voters(3)
    cluster.wait_secret()  # which v1 did not have
    if build == "v1":
        # Nodes 2 and 3 replay ANALYZE, and their newer SQLite orders sqlite_stat1 differently. Node 1 steps down to be repaired.
        releases.wait_content_check(cluster)
    leader = cluster.leader()
    check_content(leader)
    check_goes_on(leader)
    cluster.wait_same("SELECT * FROM people")
    leader.kill()
    assert cluster.leader().one("SELECT count(*) FROM people") == 11


def test_a_log_of_an_unreleased_version_is_refused_before_any_file_changes(node, directory):
    unpack("version8", directory)
    node.data = os.path.join(directory, "1")
    original = releases.files(node.data)
    assert node.launch().wait_end() == 1
    assert "version 8 of a development build" in node.log() and "no file was changed" in node.log()
    assert releases.files(node.data) == original


@pytest.mark.soak
def test_a_release_converts_the_log_of_an_unreleased_version(cluster, directory):
    unpack("version8", directory)
    node = cluster.make_node("1")
    cluster.nodes.append(node)
    node.data = os.path.join(directory, "1")
    current, node.program = node.program, releases.released_binary(releases.THIRD)
    assert node.start().post("/snapshot").status == 200
    node.stop()
    node.program = current
    check_content(node.start())
    cluster.add()
    cluster.wait_same("SELECT * FROM people")


def test_e7_a_log_that_does_not_tell_is_not_applied_again_with_other_settings(node, directory):
    """A row that was acknowledged without -fk could be refused when the log is run with it."""
    unpack("v1-memory", directory)
    node.data = os.path.join(directory, "1")
    for name in ("settings-id", "wal/settings-id"):  # as a later build has left it
        with open(node.in_data(name), "w", encoding="ascii") as f:
            f.write("0000000000000002\n")
    node.launch("-fk")
    assert node.wait_end() == 1
    assert "-fk=false" in node.log() and "take a snapshot" in node.log()
    node.start("-fk=false")  # as before
    check_content(node)
    assert node.post("/snapshot").status in (200, 204)  # the switch has taken one
    node.stop().start("-fk")
    check_content(node)


def test_e7_a_log_tells_whether_foreign_keys_were_enforced(node):
    node.start()
    node.execute("CREATE TABLE p(id INTEGER PRIMARY KEY)", "CREATE TABLE c(p REFERENCES p(id))", "INSERT INTO c VALUES(7)")
    for _ in range(2):
        node.kill().start("-fk")
        assert "FOREIGN KEY" in node.execute("INSERT INTO c VALUES(8)", errors=True)[0]["error"]
        node.kill().start("-fk=false")
        node.execute("INSERT INTO c VALUES(9)")
    assert node.query("SELECT * FROM c") == [[7], [9], [9]]
