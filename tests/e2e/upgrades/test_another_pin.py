"""E7: a log entry runs only on the SQLite pin that logged it. One SQLite poses as two pins."""
import os
import pathlib
import shutil
import subprocess
from contextlib import suppress

import pytest
from conftest import ROOT, RQLITED, VARIANT, wait_until
from releases import FOURTH, MODES, SECOND, backup_config, files, rows, unpack
from test_old_build import SCHEMA, add, check_equal, restores

LATER = "3.999.0"


@pytest.fixture(scope="session")
def later():
    path = f"build/{VARIANT}/tests/rqlited-later-pin"
    subprocess.run(["make", "VARIANT=" + VARIANT, path], cwd=ROOT, check=True, stdout=subprocess.DEVNULL)
    return os.path.join(ROOT, path)


@pytest.fixture(params=["up", "down"])
def pins(request, later):
    """The program that writes the data, and the one that finds it."""
    return (RQLITED, later) if request.param == "up" else (later, RQLITED)


def start(node, program, *flags):
    node.program = program
    return node.start(*flags)


def sqlite_of(node):
    return node.get("/status").json["store"]["sqlite3"]["version"]


def check_refused(node, program, writer):
    before = files(node.data)
    node.program = program
    assert node.launch().wait_end() == 1
    assert f"-version prints sqlite{writer}, to finish it" in node.log()
    assert files(node.data) == before


def restore(program, directory, name, *flags):
    return subprocess.run([program, "restore", "-from", backup_config(directory), *flags, f"{directory}/{name}"],
                          capture_output=True, text=True, check=False)


@pytest.mark.soak("down")
def test_a_killed_directory_is_refused_until_its_own_pin_has_stopped_it(node, pins):
    start(node, pins[0]).execute("CREATE TABLE t AS SELECT 7")
    writer = sqlite_of(node)
    check_refused(node.kill(), pins[1], writer)
    start(node, pins[0]).stop()
    start(node, pins[1]).execute("INSERT INTO t VALUES(8)")
    assert node.kill().start().query("SELECT * FROM t") == [[7], [8]]
    writer = sqlite_of(node)
    node.execute("DELETE FROM t")
    check_refused(node.kill(), pins[0], writer)


def test_a_clean_stop_leaves_no_failed_write_to_replay(node, later):
    node.start().execute("CREATE TABLE t(a NOT NULL)")
    node.restart().execute("INSERT INTO t VALUES(NULL)", errors=True)
    check_refused(node.kill(), later, "3.53.4")
    start(node, RQLITED).stop()
    assert start(node, later).query("SELECT * FROM t") == []


def test_without_the_engine_file_the_entries_name_their_pin(node, later):
    start(node, later).execute("CREATE TABLE t AS SELECT 7")
    os.unlink(node.kill().in_data("engine"))
    check_refused(node, RQLITED, LATER)
    assert start(node, later).one("SELECT * FROM t") == 7


def test_an_entry_of_another_pin_is_not_applied_although_the_engine_file_allows_it(node, later):
    engine = pathlib.Path(node.start().stop().in_data("engine")).read_bytes()
    start(node, later).execute("CREATE TABLE t AS SELECT 7")
    pathlib.Path(node.kill().in_data("engine")).write_bytes(engine)
    node.program = RQLITED
    node.launch().wait_log(f"it was logged with SQLite {LATER}")
    with suppress(ConnectionError):  # it is about to exit
        assert "7" not in node.post("/db/query", ["SELECT * FROM t"]).text.partition("values")[2]
    assert node.wait_end() == 1
    assert "could not apply entry" in node.log()


@pytest.mark.parametrize("release, kind", [(SECOND, "memory"), (FOURTH, "disk")])
def test_a_later_pin_opens_only_the_stopped_directories_of_a_release(node, directory, later, release, kind):
    unpack(f"{release}-{kind}-killed", f"{directory}/killed")
    node.data = f"{directory}/killed/1"
    check_refused(node, later, "3.53.4")
    expected = unpack(f"{release}-{kind}-clean", directory)
    node.data = f"{directory}/1"
    assert rows(start(node, later, *MODES[kind])) == expected
    assert node.one("PRAGMA integrity_check") == "ok"


def test_a_lost_snapshot_is_not_rebuilt_from_the_log_of_another_pin(node, later):
    node.start().execute("CREATE TABLE t AS SELECT 7")
    start(node.stop(), later).kill()
    shutil.rmtree(node.in_data("snapshots"))
    assert node.launch().wait_end() == 1
    assert "no snapshot holds them" in node.log()


def test_peers_with_different_pins_refuse_each_other(make_node, pins):
    leader, joiner = start(make_node("1"), pins[0]), make_node("2")
    joiner.program = pins[1]
    assert joiner.launch("-join", f"127.0.0.1:{leader.raft}", "-join-attempts", "1").wait_end() == 1
    assert "to change SQLite, stop all nodes first" in joiner.log()
    assert list(leader.get("/nodes?nonvoters").json) == ["1"]


@pytest.mark.exhaustive
def test_a_member_that_lagged_gets_a_snapshot_instead_of_the_old_entries(cluster, brisk, later):
    cluster.start(3).leader().write(*SCHEMA)
    cluster.wait_same("SELECT name FROM sqlite_schema")
    lagging = cluster.follower().stop()
    cluster.leader().write("INSERT INTO t(v) VALUES('missed')")
    cluster.wait_same("SELECT * FROM t")
    lagging.program = later
    lagging.launch().wait_log("to change SQLite, stop all nodes first")
    others = [node.stop() for node in cluster.nodes if node is not lagging]
    for node in others:
        node.program = later
        node.launch()
    for node in cluster.nodes:
        node.wait_ready()
    for node in lagging, add(cluster, later, via=lagging):
        wait_until(lambda n=node: restores(n) >= 1, "a snapshot on node " + node.id)
    check_equal(cluster)
    assert lagging.query("SELECT v FROM t WHERE v NOT NULL", params="?level=none") == [["missed"]]


def test_a_restore_takes_the_image_of_another_pin_but_not_its_writes(node, directory, pins):
    def upload(value):
        index = node.post("/db/execute?raft_index", [f"INSERT INTO t VALUES({value})"]).json["raft_index"]
        wait_until(lambda: any(int(path.name.split("-")[4]) >= index for path in objects.glob("[!.]*")), "the upload")
        return index

    def restored(program, name, *flags):
        done = restore(program, directory, name, *flags)
        assert done.returncode == 0, done.stderr
        node.data = f"{directory}/{name}"
        found = start(node, program).query("SELECT * FROM t")
        node.stop()
        return [value for value, in found]

    objects = pathlib.Path(directory, "store", "db.history")
    start(node, pins[0], "-auto-backup", backup_config(directory)).execute("CREATE TABLE t AS SELECT 1")
    node.wait_log("has a new base")
    second = upload(2)
    node.stop()
    done = restore(pins[1], directory, "refused")
    assert done.returncode == 1 and f"this one can restore until entry {second - 1} " in done.stderr
    assert files(f"{directory}/refused") == {}

    node.flags = []
    node.start().execute("INSERT INTO t VALUES(3)")  # never uploaded
    start(node.stop(), pins[1], "-auto-backup", backup_config(directory)).wait_log("has a new base")
    node.wait_log("no point among them can be restored")
    upload(4)
    node.stop().flags = []
    assert restored(pins[1], "image", "-until", str(second - 1)) == [1]
    assert restored(pins[0], "old", "-until", str(second)) == [1, 2]
    assert restored(pins[1], "new") == [1, 2, 3, 4]


def test_a_full_backup_of_another_pin_loads(make_node, pins):
    source, target = start(make_node("1"), pins[0]), start(make_node("2"), pins[1])
    source.execute("CREATE TABLE t AS SELECT 7 AS v", "CREATE INDEX i ON t(v || '')")
    assert target.post("/db/load", source.get("/db/backup").body).status == 200
    assert target.one("SELECT v FROM t WHERE v || '' = '7'") == 7
