"""Under --pages, a change to the database is replicated before it is acknowledged, or else it fails."""
import contextlib
import os

import pytest
from conftest import SANITIZED, wait_until
from pages_gate import Gate
from pages_hosts import PYTHON, SQLITE3, USER, Failed, empty_site, site  # noqa: F401 (fixtures)

STORED_ROWS = "SELECT count(*) FROM _rqlite_pages"


@pytest.mark.parametrize("setup", [
    "journal_mode=WAL", "journal_mode=DELETE", "journal_mode=TRUNCATE", "journal_mode=PERSIST", "synchronous=OFF", "locking_mode=EXCLUSIVE",
    "locking_mode=EXCLUSIVE journal_mode=WAL", "journal_mode=WAL mmap_size=100000000 journal_size_limit=0 wal_autocheckpoint=2",
    "auto_vacuum=FULL page_size=512"])
def test_each_commit_is_in_the_cluster_when_it_returns(site, setup):
    host = site.create().start()
    db = host.connect(*(f"PRAGMA {pragma}" for pragma in setup.split()), "VACUUM")
    for statement, lengths in (("INSERT INTO t VALUES(zeroblob(90000))", [90000]), ("INSERT INTO t VALUES('ab')", [90000, 2]),
                               ("DELETE FROM t WHERE rowid = 1", [2]), ("VACUUM", [2])):
        db(statement)
        assert site.stored("SELECT length(v) FROM t") == lengths
    db.evaluate("db.close()")
    assert (site.export() / "app.db").read_bytes() == (host / "app.db").read_bytes()
    assert host.stop() == 0 and host.log() == ""


@pytest.mark.parametrize("uri", ["nolock=1", "vfs=unix-dotfile", "vfs=unix-excl", "psow=0"])
def test_other_locking_styles_commit_too(site, uri):
    script = f"import sqlite3; sqlite3.connect('file:app.db?{uri}', uri=True).executescript(%r)"
    host = site.create()
    for n, mode in enumerate(["DELETE", "WAL"], 1):
        done = host.run(PYTHON, "-c", script % f"PRAGMA locking_mode=EXCLUSIVE; PRAGMA journal_mode={mode}; INSERT INTO t VALUES(1)")
        assert done.stderr == "" and site.stored() == [1] * n


def test_a_commit_whose_frames_have_wrong_checksums_is_replicated(site):
    """SQLite before 3.50.2 writes such frames when it has overwritten one that a savepoint then undoes."""
    db = site.create().start().connect("PRAGMA journal_mode=WAL", "PRAGMA cache_size=2", "PRAGMA wal_autocheckpoint=0")
    db("BEGIN", "SAVEPOINT s", *["INSERT INTO t VALUES(zeroblob(3000))"] * 40, *["UPDATE t SET v = randomblob(3000) WHERE rowid > 20"] * 2,
       "ROLLBACK TO s", "INSERT INTO t VALUES(1)", "COMMIT", "INSERT INTO t VALUES(2)")
    assert site.stored() == [1, 2]


@pytest.mark.parametrize("command, message", [
    ("rm app.db", "use --reset"), ("mv app.db away.db", "use --reset"), ("mv ../$(basename $PWD) ../moved", "use --reset"),
    ("cp other.db app.db", "rename it"), ("truncate -s 512 app.db", "rename it"), ("echo x >> app.db", "only SQLite"),
    ("dd if=other.db of=app.db conv=notrunc", "only SQLite"), ("cat other.db 1<> app.db", "only SQLite"),
    ("echo x > bad.db && mv bad.db app.db", "not a complete database"),
    ("ln app.db link.db && sqlite3 link.db 'INSERT INTO t VALUES(2)'", "hard link"),
    ("cp other.db new.db && head -c 99 app.db > new.db-wal && mv new.db app.db", "checkpoint its WAL"),
    ("sqlite3 app.db '.dbconfig defensive off' 'PRAGMA journal_mode=OFF; INSERT INTO t VALUES(2)'", "other than OFF and MEMORY"),
    ("sqlite3 app.db 'PRAGMA journal_mode=MEMORY; INSERT INTO t VALUES(2)'", "other than OFF and MEMORY"),
    ("""python3 -c "import ctypes, os; exit(ctypes.CDLL(None).mmap(0, 4096, 3, 1, os.open('app.db', 2), 0) == -1)" """, "mapping")])
def test_a_change_that_cannot_be_replicated_fails_with_a_message(site, command, message):
    host = site.create("CREATE TABLE t AS SELECT 1 v")
    host.outside(SQLITE3, "other.db", "CREATE TABLE t AS SELECT 2 v")
    site.directory.chmod(0o777)
    site.env["PATH"] = "/usr/bin:/bin"
    before = (host / "app.db").read_bytes()
    done = host.run("sh", "-c", command, status=None)
    assert done.returncode != 0 and message in done.stderr
    assert (host / "app.db").read_bytes() == before == (site.export() / "app.db").read_bytes()


def test_a_wal_with_commits_cannot_be_deleted(site):
    db = site.create().start().connect("PRAGMA journal_mode=WAL", "INSERT INTO t VALUES(1)")
    for expression in "os.unlink('app.db-wal')", "open('app.db-wal', 'w').close()", "os.rename('app.db-wal', 'away')":
        with pytest.raises(Failed, match="not permitted"):
            db.evaluate(expression)
    db("INSERT INTO t VALUES(2)")
    assert site.stored() == [1, 2]


def test_a_wal_commit_through_a_hard_link_fails(site):
    host = site.create("PRAGMA journal_mode=WAL", "CREATE TABLE t(v)")
    assert "hard link" in host.run("sh", "-c", "ln app.db h.db; sqlite3 h.db 'INSERT INTO t VALUES(1)'", status=8).stderr


def test_links_that_an_entrypoint_creates_lose_nothing(site):
    site.files = ["data/app.db"]
    host, flags = site.host(), ["--lease", "3s"]
    assert "link's target" in host.run("ln", "-s", "../real.db", "data/app.db", flags=flags, status=1).stderr
    script = """rm -r data; mkdir volume; ln -s volume data; sqlite3 data/app.db 'CREATE TABLE t AS SELECT 1 v'
                ln -s data/app.db link.db; /usr/bin/python3 -c "open('link.db', 'r+b')"; sqlite3 link.db 'INSERT INTO t VALUES(2)'"""
    assert "outside" not in host.run("sh", "-ec", script).stderr and site.stored() == [1, 2]


def test_harmless_uses_of_the_file_work(site):
    done = site.create().run("sh", "-ec", "touch app.db; chmod 600 app.db; cp app.db copy.db; rm -f app.db-wal app.db-shm app.db-journal; "
                                          "sqlite3 app.db 'INSERT INTO t VALUES(1)' 'VACUUM INTO \"b.db\"'; mv copy.db b.db; rm b.db")
    assert done.stderr == "" and site.stored() == [1]
    assert (site.export() / "app.db").stat().st_mode & 0o777 == 0o600


def test_replacing_the_file_by_rename_is_replicated(site):
    host = site.create().start()
    host.outside(SQLITE3, "new.db", "PRAGMA page_size=1024", "CREATE TABLE t AS SELECT 5 v")
    db = host.connect("PRAGMA journal_mode=WAL", "INSERT INTO t VALUES(1)")
    with pytest.raises(Failed):
        db.evaluate("os.replace('new.db', 'app.db')")
    assert "close all connections" in host.log() and site.stored() == [1]
    db.evaluate("db.close(), os.replace('new.db', 'app.db')")
    assert site.stored() == [5]
    host.connect("INSERT INTO t VALUES(6)")
    assert site.stored() == [5, 6]


def test_a_new_database_can_start_as_a_copy(site):
    host = site.host()
    host.outside(SQLITE3, "seed.db", "CREATE TABLE t AS SELECT 5 v")
    host.run("sh", "-ec", "test ! -e app.db; cat seed.db > app.db", flags=["--lease", "3s"])
    assert site.stored() == [5]


def test_a_file_without_a_readable_header_is_replicated(site):
    """As with SQLCipher, whose journal is SQLite's."""
    program = """if 1:
        import os, struct
        with open('app.db-journal', 'w+b') as journal:
            journal.write(bytes.fromhex('d9d505f920a163d7') + struct.pack('>5I', 0, 7, 2, 512, 4096))
        db = os.open('app.db', os.O_RDWR)
        os.lseek(db, 4096, 0)
        os.writev(db, [os.urandom(4096), os.urandom(4096)])
        os.unlink('app.db-journal')"""
    host, other = site.host(), site.host()
    site.create().run("sh", "-ec", "head -c 8192 /dev/urandom > encrypted; mv encrypted app.db")
    host.run(PYTHON, "-c", program)
    other.run("true")
    assert (other / "app.db").read_bytes() == (host / "app.db").read_bytes() and (other / "app.db").stat().st_size == 3 * 4096


@pytest.mark.parametrize("mode", ["WAL", "DELETE"])
def test_a_commit_that_the_cluster_refuses_is_rolled_back(site, node, mode):
    host = site.create("CREATE TABLE t AS SELECT 1 v", "INSERT INTO t VALUES(randomblob(90000))", "PRAGMA secure_delete=0",
                       "DELETE FROM t WHERE rowid = 2").start()
    db = host.connect(f"PRAGMA journal_mode={mode}")
    node.execute("CREATE TRIGGER refuse AFTER INSERT ON _rqlite_pages BEGIN SELECT json('{'); END")
    with pytest.raises(Failed, match="I/O error"):
        db("INSERT INTO t VALUES(randomblob(80000))")
    assert "the cluster did not store it: malformed JSON" in host.log()
    assert db("SELECT v FROM t") == [(1,)] and site.stored() == [1]
    node.execute("DROP TRIGGER refuse")
    db("INSERT INTO t VALUES(2)")
    db.evaluate("db.close()")
    assert (site.export() / "app.db").read_bytes() == (host / "app.db").read_bytes()


@pytest.mark.parametrize("commits_before", [0, 1])
def test_a_commit_whose_local_write_fails_is_taken_back(site, commits_before):
    host = site.create("PRAGMA journal_mode=WAL", "CREATE TABLE t(v)").start()
    db = host.connect("SELECT * FROM t", *["INSERT INTO t VALUES(1)"] * commits_before)
    db.evaluate(f"__import__('resource').setrlimit(1, (100 + 4120 * {commits_before}, -1))")  # as a full disk does
    with pytest.raises(Failed, match="I/O error"):
        db("INSERT INTO t VALUES(2)")
    wait_until(lambda: site.stored() == [1] * commits_before, "the commit to be taken back")
    assert host.log() == ""


def test_other_calls_do_not_wait_for_a_commit(site):
    host = site.create("PRAGMA journal_mode=WAL", "CREATE TABLE t(v)")
    with contextlib.closing(Gate(site.nodes)) as gate:
        host.ports = gate.ports
        writer = host.start().connect("INSERT INTO t VALUES(1)")
        gate.hold_write()
        writer.send("sql('INSERT INTO t VALUES(2)')")
        wait_until(lambda: gate.is_holding, "the commit")
        reader = host.connect()
        assert reader("SELECT v FROM t") == [(1,)]
        reader.evaluate("open('a', 'w').close(), os.rename('a', 'b'), os.unlink('b')")
        gate.open()
        writer.receive()
        assert reader("SELECT v FROM t") == [(1,), (2,)]


@pytest.mark.soak
def test_large_commits_take_little_memory_and_leave_no_superseded_rows(site, node):
    megabytes = int(os.environ.get("PAGES_MB") or 60)
    host = site.create().start()
    db = host.connect("PRAGMA journal_mode=WAL", f"WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {megabytes}) "
                                                 "INSERT INTO t SELECT zeroblob(1000000) FROM n", "DELETE FROM t WHERE rowid % 4", "VACUUM")
    (pages,), = db("PRAGMA page_count")
    wait_until(lambda: node.one(STORED_ROWS) == pages, "superseded rows to be deleted")
    assert site.stored("SELECT count(*) FROM t") == [megabytes // 4]
    with open(f"/proc/{host.process.pid}/status", encoding="ascii") as status:
        assert SANITIZED or int(status.read().split("VmHWM:")[1].split()[0]) < 40000 + 50 * megabytes


def test_running_out_of_descriptors_is_reported(site):
    program = """if 1:
        import errno, os, resource
        files = []
        try:
            while True:
                files.append(os.open('app.db', os.O_RDWR))
        except OSError as error:
            print(len(files), error.errno == errno.EMFILE)
        os.close(files[5])
        os.system("ulimit -n 50; sqlite3 app.db 'INSERT INTO t VALUES(1)' || echo failed")
        os.system("sqlite3 app.db 'INSERT INTO t VALUES(2)'")"""
    host = site.create()
    done = host.outside("sh", "-c", 'ulimit -n 256; exec "$@"', "sh", *host.command([PYTHON, "-uc", program], []))
    assert done.stdout == "64 True\nfailed\n" and "lowered ulimit -n" in done.stderr
    assert site.stored() == [2]


@pytest.mark.skipif(not USER, reason="needs root")
def test_a_program_that_drops_root_keeps_its_own_permissions(site):
    host = site.create()
    become = "setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"
    done = host.run(*become, SQLITE3, "app.db", "PRAGMA journal_mode=PERSIST", "INSERT INTO t VALUES(1)", user={}, status=None)
    if "CAP_SYS_PTRACE" in done.stderr:
        pytest.skip("root lacks CAP_SYS_PTRACE")
    assert site.stored() == [1] and (host / "app.db-journal").stat().st_uid == 65534
    os.chown(host / "app.db", 0, 0)
    assert "readonly" in host.run(*become, SQLITE3, "app.db", "INSERT INTO t VALUES(2)", user={}, status=8).stderr


def test_a_process_that_cannot_be_inspected_cannot_write(site):
    program = "import ctypes, sqlite3; ctypes.CDLL(None).prctl(4, 0); sqlite3.connect('app.db').executescript('INSERT INTO t VALUES(1)')"
    assert "not dumpable" in site.create().run(PYTHON, "-c", program, status=1).stderr
    assert site.stored() == []
