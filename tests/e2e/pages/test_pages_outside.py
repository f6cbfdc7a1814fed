"""What a process outside rqlite-run --pages does to the database is replicated or reported, and destroys nothing."""
import pytest
from conftest import wait_until
from pages_hosts import PYTHON, SQLITE3, Stopped, empty_site, query, site  # noqa: F401 (fixtures)


@pytest.mark.parametrize("mode", ["WAL", "DELETE"])
@pytest.mark.parametrize("is_open", [True, False])
def test_an_outside_commit_is_replicated_without_one_of_the_program(site, mode, is_open):
    host = site.create().start()
    db = host.connect(f"PRAGMA journal_mode={mode}", "INSERT INTO t VALUES(1)")
    if not is_open:
        db.evaluate("db.close()")
    host.outside(SQLITE3, "app.db", "INSERT INTO t VALUES(2)")
    host.wait_log("its changes are now replicated")
    assert site.stored() == [1, 2]


@pytest.mark.parametrize("mode", ["WAL", "DELETE"])
@pytest.mark.parametrize("checkpoint", ["PASSIVE", "TRUNCATE"])
def test_the_programs_next_commit_includes_outside_ones(site, mode, checkpoint):
    host = site.create("CREATE TABLE t(v)", "CREATE TABLE u AS SELECT 0 n").start()
    db = host.connect(f"PRAGMA journal_mode={mode}")
    for n in range(1, 4):
        db("INSERT INTO t VALUES(1)", "PRAGMA wal_checkpoint")
        host.outside(SQLITE3, "app.db", ".timeout 120000", "UPDATE u SET n = n + 1", f"PRAGMA wal_checkpoint({checkpoint})")
        db("INSERT INTO t VALUES(1)")
        assert site.stored("SELECT n FROM u") == [n]


def test_an_outside_commit_after_a_killed_transaction_is_replicated(site):
    host = site.create("CREATE TABLE t(v)", "CREATE TABLE u AS SELECT 0 n").start()
    db = host.connect("PRAGMA cache_size=2", "BEGIN", "INSERT INTO t VALUES(zeroblob(100000))")
    with pytest.raises(Stopped):
        db.evaluate("os._exit(1)")
    host.outside(SQLITE3, "app.db", ".timeout 120000", "UPDATE u SET n = 1")
    wait_until(lambda: site.stored("SELECT n FROM u") == [1], "the outside commit")
    assert site.stored() == []


def test_a_write_that_cannot_be_replicated_yet_is_reported(site):
    host = site.create().start()
    host.connect()
    hold = ("import sqlite3, time; db = sqlite3.connect('app.db');"
            "db.executescript('PRAGMA locking_mode=EXCLUSIVE; INSERT INTO t VALUES(1)')\n"
            f"while 'not replicated until' not in open({str(host.log_path)!r}).read(): time.sleep(0.05)")
    host.outside(PYTHON, "-c", hold)
    wait_until(lambda: site.stored() == [1], "the outside commit")


@pytest.mark.parametrize("mode, command, kept", [
    ("DELETE", "rm app.db", None), ("DELETE", ": > app.db", None), ("DELETE", "mv other.db app.db", "other.db"),
    ("DELETE", "dd if=junk of=app.db conv=notrunc", "junk"), ("WAL", "rm app.db-wal", None), ("WAL", "mv app.db-wal away", None)])
def test_the_program_restarts_with_the_clusters_copy_if_its_files_are_destroyed(site, mode, command, kept):
    host = site.create().start()
    host.outside("sh", "-c", "sqlite3 other.db 'CREATE TABLE other(v)'; yes | head -c 8192 > junk")
    expected = kept and (host / kept).read_bytes()
    db = host.connect(f"PRAGMA journal_mode={mode}", "INSERT INTO t VALUES(1)")
    host.outside("sh", "-c", command)
    with pytest.raises(Stopped):
        db.receive()
    assert host.connect()("SELECT v FROM t") == [(1,)] and site.stored() == [1]
    assert "a process outside rqlite-run has" in host.log()
    assert not kept or (host / "app.db.set-aside-1").read_bytes() == expected


@pytest.mark.parametrize("was_owner", [True, False])
def test_an_unknown_local_file_is_set_aside_with_its_wal(site, was_owner):
    first = site.create("CREATE TABLE t AS SELECT 1 v")
    host = first if was_owner else site.host()
    for n in 1, 2:
        crash = f"import os, sqlite3; db = sqlite3.connect('app.db'); db.executescript('PRAGMA journal_mode=WAL; CREATE TABLE mine AS SELECT {n}'); os._exit(0)"
        host.outside(PYTHON, "-c", crash)
        done = host.run(SQLITE3, "app.db", ".tables")
        assert done.stdout.split() == ["t"] and f"app.db.set-aside-{n}" in done.stderr
    assert [query(host / f"app.db.set-aside-{n}", "SELECT * FROM mine") for n in (1, 2)] == [[(1,)], [(2,)]]


def test_a_standby_does_not_take_over_with_a_copy_that_was_changed(site):
    owner = site.create("CREATE TABLE t AS SELECT 1 v").start()
    owner.connect()
    standby = site.host().start()
    wait_until(lambda: (standby / "app.db-rqlite").exists() and any((standby / "app.db-rqlite").read_bytes()[19:]), "a warm standby")
    standby.outside(SQLITE3, "app.db-standby", "INSERT INTO t VALUES(zeroblob(9000))", status=None)
    owner.stop()
    assert standby.connect()("SELECT v FROM t") == [(1,)]
    assert "has changed it" in standby.log()


def test_an_outside_reader_keeps_the_file_across_a_restart(site):
    host = site.create("PRAGMA journal_mode=WAL", "CREATE TABLE t(v)")
    program = """if 1:
        import sqlite3, subprocess, sys
        db = sqlite3.connect('app.db')
        for _ in range(3):
            print(db.execute('SELECT count(*) FROM t').fetchall()[0][0])
            subprocess.run(sys.argv[1:], check=True)"""
    done = host.outside(PYTHON, "-c", program, *host.command([SQLITE3, "app.db", "INSERT INTO t VALUES(1)"], []))
    assert (done.stdout, done.stderr) == ("0\n1\n2\n", "") and site.stored() == [1, 1, 1]


def test_a_file_that_appears_on_a_standby_is_set_aside(site):
    owner = site.create("CREATE TABLE t AS SELECT 1 v").start()
    owner.connect()
    standby = site.host().start()
    standby.wait_log("standing by")
    standby.outside(SQLITE3, "app.db", "CREATE TABLE mine AS SELECT 2")
    owner.stop()
    assert standby.connect()("SELECT v FROM t") == [(1,)]
    assert query(standby / "app.db.set-aside-1", "SELECT * FROM mine") == [(2,)]
