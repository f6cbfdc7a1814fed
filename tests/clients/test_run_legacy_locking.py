"""--legacy-locking runs the programs that relied on the locking of v1.0.0."""
import pytest
from run_fixtures import PYTHON, app, costly_with_replica, each_route, launcher  # noqa: F401 (fixtures)

JOBS = ("CREATE TABLE jobs(id INTEGER PRIMARY KEY, done)", "INSERT INTO jobs(done) VALUES(0), (0), (0)", "CREATE TABLE log(v)")
STALE = "SQLITE_BUSY_SNAPSHOT: database is locked"
BUSY = "SQLITE_BUSY: database is locked"


def start(db, sql):
    return db.evaluate(f"globals().update(cursor=db.execute({sql!r})) or cursor.fetchone()")


def loop(db, query, write, other):
    """After each write, another connection commits. Returns the number of rows, or the error."""
    db.evaluate("globals().update(b=sqlite3.connect('app.db', isolation_level=None))")
    return db.evaluate(f"len([(db.execute({write!r}, row), b.execute({other!r})) for row in db.execute({query!r})])")


@costly_with_replica
@pytest.mark.usefixtures("each_route")
def test_a_loop_writes_whatever_other_clients_commit(app):
    default, db = app.connect(), app.connect("--legacy-locking")
    db(*JOBS, "CREATE VIRTUAL TABLE notes USING fts5(text)", "INSERT INTO notes VALUES('a'), ('b'), ('c')")
    finish = "UPDATE jobs SET done = 1 WHERE id = ?"
    for query, write, other in [
            ("SELECT id FROM jobs", "INSERT INTO log VALUES(?)", "INSERT INTO jobs(done) VALUES(0)"),
            ("SELECT id FROM jobs WHERE done = 0", finish, "INSERT INTO jobs(done) VALUES(1)"),
            ("SELECT id FROM jobs JOIN notes ON notes.rowid = id WHERE done = 0", finish, "INSERT INTO notes VALUES('d')")]:
        for client, result in (db, 3), (default, STALE):
            db("DELETE FROM jobs", JOBS[1])
            assert loop(client, query, write, other) == result


def test_a_loop_over_a_large_table_survives_commits_to_it(app, node):
    db = app.connect("--legacy-locking")
    db(*JOBS, "WITH n(i) AS (SELECT 4 UNION ALL SELECT i + 1 FROM n LIMIT 100000) INSERT INTO jobs SELECT i, 1 FROM n")
    assert loop(db, "SELECT id FROM jobs WHERE done = 0", "UPDATE jobs SET done = 1 WHERE id = ?", "INSERT INTO jobs(done) VALUES(1)") == 3
    assert node.one("SELECT sum(done) FROM jobs") == 100006


@pytest.mark.usefixtures("each_route")
def test_an_open_cursor_holds_no_snapshot_and_so_can_lose_an_update(app, node):
    app.env["RQLITE_RUN_LEGACY_LOCKING"] = "true"
    db = app.connect()
    db(*JOBS)
    assert start(db, "SELECT id, done FROM jobs") == (1, 0)
    node.execute("UPDATE jobs SET done = 7")
    assert db("SELECT sum(done) FROM jobs") == [(21,)]
    assert db("INSERT INTO log VALUES(1)", "UPDATE jobs SET done = 1 WHERE id = 1", "SELECT done FROM jobs") == [(1,), (7,), (7,)]
    assert db.evaluate("cursor.fetchall()") == [(2, 0), (3, 0)]


@pytest.mark.parametrize("value, committed, result", [("on", 3, []), ("off", 0, BUSY)])
def test_a_write_with_returning_commits_before_its_first_row(app, node, value, committed, result):
    app.env["RQLITE_RUN_LEGACY_LOCKING"] = value
    db, other = app.connect(), app.connect()
    db(*JOBS)
    assert start(db, "INSERT INTO log VALUES(1), (2), (3) RETURNING v") == (1,)
    assert node.one("SELECT count(*) FROM log") == committed
    assert other("PRAGMA busy_timeout=0", "DELETE FROM jobs") == result


def test_a_blob_handle_holds_neither_the_snapshot_nor_the_lease(app):
    db, other = app.connect("--legacy-locking"), app.connect()
    db(*JOBS, "INSERT INTO log VALUES(x'0000')")
    assert db.evaluate("globals().update(blob=db.blobopen('log', 'v', 1)) or blob.write(b'a')") is None
    assert other("PRAGMA busy_timeout=0", "DELETE FROM jobs", "SELECT v FROM log") == [(b"a\0",)]
    assert db("SELECT count(*) FROM jobs") == [(0,)]


def test_a_savepoint_writes_without_the_lease_and_is_checked_at_its_end(app, node):
    db, other = app.connect("--legacy-locking"), app.connect("--legacy-locking")
    db(*JOBS, "PRAGMA busy_timeout=0")
    assert other("BEGIN IMMEDIATE", "INSERT INTO log VALUES(1)") == []
    assert db("SAVEPOINT a", "SELECT sum(done) FROM jobs", "INSERT INTO log VALUES(2)") == []
    assert other("COMMIT") == db("PRAGMA busy_timeout=60000", "RELEASE a") == []
    assert db("SAVEPOINT a", "SELECT sum(done) FROM jobs", "INSERT INTO log VALUES(3)") == other("UPDATE jobs SET done = 1") == []
    assert db("RELEASE a") == STALE
    assert node.query("SELECT v FROM log ORDER BY v") == [[1], [2]]


def test_a_transaction_still_checks_its_reads(app, node):
    db = app.connect("--legacy-locking")
    db(*JOBS)
    version = db("PRAGMA data_version")
    assert db("DELETE FROM jobs WHERE id = 3", "PRAGMA data_version") == version
    db("BEGIN", "SELECT done FROM jobs")
    node.execute("UPDATE jobs SET done = 7")
    assert db("UPDATE jobs SET done = 1") == db("COMMIT") == STALE


def test_the_option_is_refused_with_pages_and_takes_no_released_abbreviation(app):
    def error(*flags):
        return app.run(PYTHON, flags=flags, status=125).stderr

    assert "--legacy-locking cannot be combined with --pages" in error("--leg", "--pages")
    assert "--lease must be" in error("--pages", "--le", "x")
