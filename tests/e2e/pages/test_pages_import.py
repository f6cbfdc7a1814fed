"""Imports and large commits that are interrupted."""
import contextlib
import os

import pytest
from conftest import wait_until
from directory_hosts import listing, stored, wiki  # noqa: F401 (fixture)
from pages_gate import Gate
from pages_hosts import PATIENCE, SQLITE3, Stopped, empty_site, site  # noqa: F401 (fixtures)

FILL = "CREATE TABLE t(v); INSERT INTO t SELECT randomblob(100000) FROM generate_series(1, 50)"
COUNT_WRITES = ("CREATE TABLE written AS SELECT 0 n",
                "CREATE TRIGGER counts AFTER INSERT ON _rqlite_pages BEGIN UPDATE written SET n = n + 1; END")


def rows(node):
    return node.one("SELECT count(*) FROM _rqlite_pages")


@contextlib.contextmanager
def held_import(host, node):
    """An import whose first step is stored, while the gate holds the others."""
    with contextlib.closing(Gate([node])) as gate:
        host.ports = gate.ports
        gate.hold_write(after=1)
        host.start("true", flags=["--import"])
        wait_until(lambda: gate.is_holding, "the second step")
        assert rows(node) > 0
        node.execute(*COUNT_WRITES)
        yield gate


def kill(host, node):
    """Returns the number of staged rows. The next launcher need not wait for the lease."""
    host.crash()
    host.ports = None
    node.execute("UPDATE _rqlite_apps SET lease_ms = 0")
    return rows(node)


def assert_stored(site, node, host):
    image = (host / "app.db").read_bytes()
    assert (site.export() / "app.db").read_bytes() == image
    assert rows(node) == len(image) // 4096


@pytest.mark.quick("changed")
@pytest.mark.parametrize(("change", "differing"), [
    ("SELECT 1", 0),
    ("PRAGMA user_version = 7", 1),
    ("DELETE FROM t WHERE rowid > 1; VACUUM", None)], ids=["unchanged", "changed", "shrunk"])
def test_a_killed_import_sends_only_what_the_cluster_lacks(site, node, change, differing):
    host = site.host()
    host.outside(SQLITE3, "app.db", FILL)
    with held_import(host, node):
        staged = kill(host, node)
        host.outside(SQLITE3, "app.db", change)
        assert "resuming the import" in host.run(flags=["--import"]).stderr
    assert_stored(site, node, host)
    if differing is not None:
        assert node.one("SELECT n FROM written") == rows(node) - staged + differing


@pytest.mark.exhaustive
def test_a_resumed_import_replaces_missing_and_corrupt_rows(site, node):
    host = site.host()
    host.outside(SQLITE3, "app.db", FILL)
    with held_import(host, node):
        kill(host, node)
        node.execute("DELETE FROM _rqlite_pages WHERE page = 5", "UPDATE _rqlite_pages SET data = zeroblob(4096) WHERE page = 300",
                     "UPDATE _rqlite_pages SET page = 2 WHERE page = 9")
        host.run(flags=["--import"])
    assert_stored(site, node, host)


def test_an_import_that_loses_its_lease_resumes(site, node):
    host = site.host()
    host.outside(SQLITE3, "app.db", FILL)
    with held_import(host, node) as gate:
        staged = rows(node)
        node.execute("UPDATE _rqlite_apps SET token = 1, lease_ms = 0")
        gate.open()
        assert host.process.wait(PATIENCE) == 0
    assert "resuming the import" in host.log()
    assert_stored(site, node, host)
    assert node.one("SELECT n FROM written") == rows(node) - staged


def test_a_killed_import_of_a_directory_resumes(wiki, node):
    host = wiki.host()
    host.outside("mkdir", "data")
    host.outside(SQLITE3, "data/app.db", "CREATE TABLE t AS SELECT 5 v")
    for number in range(5):
        (host / f"data/{number}").write_bytes(os.urandom(1 << 20))
    with held_import(host, node):
        staged = kill(host, node)
        host.run(flags=["--import"])
    assert stored(wiki) == listing(host / "data")
    assert node.one("SELECT n FROM written") < rows(node) - staged + 10


def lose_steps(gate, node):
    """Restores the cluster to an earlier step of the upload that the gate holds, and lets it continue."""
    backup, written = node.get("/db/backup").body, node.one("SELECT n FROM written")
    gate.hold_write(after=1)
    wait_until(lambda: node.one("SELECT n FROM written") > written, "another step")
    assert node.post("/db/load", backup, headers={"Content-Type": "application/octet-stream"}).status == 200
    gate.open()


@pytest.mark.soak("resumed")
@pytest.mark.exhaustive
@pytest.mark.parametrize("is_resumed", [False, True], ids=["new", "resumed"])
def test_an_import_notices_a_restore_between_its_steps(site, node, is_resumed):
    host = site.host()
    host.outside(SQLITE3, "app.db", FILL)
    if is_resumed:  # the lost rows then replace others, so their number shows nothing
        host.run(flags=["--import"])
        node.execute("UPDATE _rqlite_files SET version = 0, swept = 0, pages = 0, checksum_0 = 0, checksum_1 = 0",
                     "UPDATE _rqlite_pages SET data = zeroblob(4096)")
        (host / "app.db-rqlite").unlink()
    with held_import(host, node) as gate:
        lose_steps(gate, node)
        assert host.process.wait(PATIENCE) == 0
    assert_stored(site, node, host)


@pytest.mark.exhaustive
def test_a_large_commit_notices_a_restore_between_its_steps(site, node):
    host = site.create()
    with contextlib.closing(Gate([node])) as gate:
        host.ports = gate.ports
        db = host.start().connect()
        node.execute(*COUNT_WRITES)
        gate.hold_write(after=1)
        db.send("sql('INSERT INTO t VALUES(randomblob(5000000))')")
        wait_until(lambda: gate.is_holding, "the second step")
        lose_steps(gate, node)
        with pytest.raises(Stopped):
            db.receive()
        host.wait_log("was restored")
    assert site.stored("SELECT count(*) FROM t") == [0]
