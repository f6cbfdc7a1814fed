"""A write during a SELECT asks the server whether the SELECT's tables have changed, instead of fetching them."""
from types import SimpleNamespace

import pytest
from lossy_relay import Fault, LossyRelay
from run_fixtures import app, costly_with_replica, each_route, launcher  # noqa: F401 (fixtures)

STALE = "SQLITE_BUSY_SNAPSHOT: database is locked"
OPEN_JOBS = "SELECT id FROM jobs WHERE done = 0"
UNRELATED = "INSERT INTO log VALUES(1)"


def create_jobs(node, rows, open_rows=3):
    """Rows after the first open_rows are done."""
    for sql in ("DROP TABLE IF EXISTS jobs", "CREATE TABLE IF NOT EXISTS log(v)", "CREATE TABLE jobs(id INTEGER PRIMARY KEY, done)",
                "CREATE INDEX open_jobs ON jobs(done) WHERE done = 0",
                f"WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {rows}) INSERT INTO jobs SELECT i, i > {open_rows} FROM n"):
        node.execute(sql)


def start(db, sql=OPEN_JOBS):
    assert db.evaluate(f"globals().update(cursor=db.execute({sql!r}))") is None


def finish_job(db, job):
    return db(f"UPDATE jobs SET done = 1 WHERE id = {job}")


@pytest.fixture
def relay(app, node):
    """Stands between the application and the node."""
    made = LossyRelay([node], None)
    app.nodes = [SimpleNamespace(http=made.ports[0])]
    yield made
    made.close()


def test_the_cost_of_a_loop_does_not_depend_on_the_size_of_its_table(app, node, relay):
    def cost(rows):
        create_jobs(node, rows, open_rows=50)
        db = app.connect()
        start(db)
        before = relay.traffic.copy()
        for job in range(1, 51):
            assert finish_job(db, job) == []
            node.execute(UNRELATED)
        return relay.traffic - before

    small, large = cost(1000), cost(1000000)
    assert 0 < large["requests"] <= 2 * small["requests"]
    assert 0 < large["responses"] <= 2 * small["responses"]
    assert node.query(OPEN_JOBS) == []


@costly_with_replica
@pytest.mark.usefixtures("each_route")
@pytest.mark.parametrize("query, related", [
    (OPEN_JOBS, "UPDATE jobs SET done = 5 WHERE id = 1"),
    ("SELECT id FROM joined", "DELETE FROM owners"),
    (OPEN_JOBS + " AND f(id)", "UPDATE jobs SET done = 5 WHERE id = 1"),
    ("SELECT id FROM jobs JOIN notes ON notes.rowid = id WHERE done = 0", "UPDATE notes SET text = 'x' WHERE rowid = 1"),
    (OPEN_JOBS, "PRAGMA user_version = 3")], ids=["table", "view", "function", "fts5", "header"])
def test_a_loop_over_a_large_table_fails_only_after_a_related_commit(app, node, query, related):
    create_jobs(node, 100001)
    db = app.connect()
    db.evaluate("db.create_function('f', 1, bool, deterministic=True)")
    db("CREATE TABLE owners(name)", "INSERT INTO owners VALUES('a')", "CREATE VIEW joined AS SELECT id FROM owners, jobs WHERE done = 0",
       "CREATE VIRTUAL TABLE notes USING fts5(text)", "INSERT INTO notes VALUES('a'), ('b'), ('c')")
    start(db, query)
    for job in 1, 2:
        node.execute(UNRELATED)
        assert finish_job(db, job) == []
    node.execute(related)
    assert finish_job(db, 1) == STALE


def test_each_read_is_checked_by_its_own_tables(app, node):
    create_jobs(node, 100001)
    db = app.connect()
    db("CREATE TABLE settings(name, v)", "INSERT INTO settings VALUES('a', 1)")
    start(db)
    db(*[f"SELECT done FROM jobs WHERE id = {job}" for job in range(300)])
    assert db("SELECT v FROM settings WHERE name = 'a'") == [(1,)]
    assert finish_job(db, 1) == []
    node.execute("INSERT INTO settings VALUES('b', 2)")
    assert finish_job(db, 2) == []
    node.execute("UPDATE settings SET v = 3")
    assert finish_job(db, 3) == STALE


def test_a_loop_that_changed_its_own_result_survives_a_restart_of_the_leader(app, node):
    create_jobs(node, 3)
    db = app.connect()
    start(db)
    assert finish_job(db, 1) == []
    node.execute(UNRELATED)
    node.kill().start()
    assert db(OPEN_JOBS) == [(2,), (3,)]
    assert finish_job(db, 2) == []
    node.execute("UPDATE jobs SET done = 5 WHERE id = 1")
    node.kill().start()
    assert finish_job(db, 1) == STALE


def check_the_loop_of_a_small_table(app, node):
    create_jobs(node, 3)
    db = app.connect()
    start(db)
    assert finish_job(db, 1) == []
    for job, harmless in (2, UNRELATED), (3, "UPDATE jobs SET done = done"):
        node.execute(harmless)
        assert finish_job(db, job) == []
    node.execute("UPDATE jobs SET done = 5 WHERE id = 1")
    assert finish_job(db, 1) == STALE


def test_a_write_that_leaves_the_rows_as_they_were_stops_no_loop(app, node):
    check_the_loop_of_a_small_table(app, node)


def test_a_table_that_is_emptied_during_the_comparison_counts_as_changed(app, node, relay):
    create_jobs(node, 3)
    db = app.connect()
    db("CREATE TABLE settings(v)", "INSERT INTO settings VALUES(1)")
    start(db)
    assert db("SELECT v FROM settings") == [(1,)]
    assert finish_job(db, 1) == []
    node.execute("UPDATE jobs SET done = done")
    # The client gives up the lease to fetch the tables from its snapshot.
    relay.kill_leader = lambda: node.execute("DELETE FROM settings")
    relay.plan([Fault("OFFSET 100000", "before", "kill", 0)])
    assert finish_job(db, 2) == STALE
    assert relay.counts["kill"] == 1


REBINDING = {
    "temp-copy": (OPEN_JOBS, "main.jobs", ["CREATE TEMP TABLE jobs AS SELECT * FROM jobs"]),
    "temp-view": (OPEN_JOBS, "main.jobs", ["CREATE TEMP VIEW jobs AS SELECT column1 AS id, 0 AS done FROM (VALUES (1), (2), (3))"]),
    "rename": (OPEN_JOBS, "older", ["ALTER TABLE jobs RENAME TO old", "CREATE TABLE jobs AS SELECT * FROM old", "ALTER TABLE old RENAME TO older"]),
    "rename-behind-view": ("SELECT id FROM v", "old", ["BEGIN", "ALTER TABLE jobs RENAME TO old", "CREATE TABLE jobs(id, done)", "COMMIT"]),
    "other-view": ("SELECT id FROM v", "jobs", ["DROP VIEW v", "CREATE VIEW v AS SELECT column1 AS id FROM (VALUES (1), (2), (3))"])}


@costly_with_replica
@pytest.mark.usefixtures("each_route")
@pytest.mark.parametrize("in_transaction", [False, True], ids=["autocommit", "inherited"])
@pytest.mark.parametrize("query, table, ddl", REBINDING.values(), ids=REBINDING)
def test_a_read_keeps_its_tables_when_the_connection_renames_or_shadows_them(app, node, query, table, ddl, in_transaction):
    create_jobs(node, 10)
    node.execute("CREATE VIEW v AS " + OPEN_JOBS)
    db = app.connect()
    if in_transaction:
        db("BEGIN IMMEDIATE")
        ddl = [sql for sql in ddl if sql not in ("BEGIN", "COMMIT")] + ["COMMIT"]
    start(db, query)
    if not in_transaction:
        node.execute(UNRELATED)
        assert db(UNRELATED) == []
    for sql in ddl:
        assert db(sql) == [], sql
    node.execute(UNRELATED)
    assert db(f"UPDATE {table} SET done = 0 WHERE id = 1") == []
    node.execute(f"UPDATE {table} SET done = 5 WHERE id = 2")
    assert db(f"UPDATE {table} SET done = 1 WHERE id = 2") == STALE
    assert node.query(f"SELECT done FROM {table} WHERE id = 2") == [[5]]


def test_unrelated_ddl_leaves_a_read_repeatable(app, node):
    create_jobs(node, 10)
    db = app.connect()
    start(db)
    db("CREATE TEMP TABLE other(v)", "ALTER TABLE log RENAME TO journal", "ALTER TABLE jobs ADD COLUMN note")
    node.execute("UPDATE jobs SET done = 5 WHERE id = 9")
    assert finish_job(db, 1) == []


def test_a_read_keeps_a_virtual_table_that_the_connection_shadows_with_another(app, node):
    db = app.connect()
    for name in "notes", "spare":
        db(f"CREATE VIRTUAL TABLE {name} USING fts5(text)", f"INSERT INTO {name} VALUES('a'), ('b')")
    db("CREATE TABLE log(v)")
    start(db, "SELECT text FROM notes")
    db("ALTER TABLE spare RENAME TO other")
    node.execute(UNRELATED)
    assert db("CREATE TEMP VIEW notes AS SELECT text FROM other") == []
    node.execute("UPDATE notes SET text = 'x'")
    assert db("UPDATE main.notes SET text = 'b2' WHERE rowid = 2") == STALE


@pytest.mark.parametrize("original, replacement", [
    (["CREATE VIEW work AS SELECT * FROM jobs"], ["DROP VIEW work", "CREATE VIEW work AS SELECT * FROM spare"]),
    (["CREATE TABLE work AS SELECT * FROM jobs"],
     ["DROP TABLE work", "CREATE VIEW work AS SELECT id, (SELECT done FROM spare WHERE id = jobs.id) done FROM jobs"])], ids=["view", "table"])
def test_a_read_follows_a_view_with_which_another_client_replaces_its_source(app, node, original, replacement):
    create_jobs(node, 3)
    db = app.connect()
    db("CREATE TABLE spare AS SELECT * FROM jobs", *original)
    start(db, "SELECT id, done FROM work")
    for sql in replacement:
        node.execute(sql)
    assert db(UNRELATED) == []
    node.execute("UPDATE spare SET done = 5 WHERE id = 2")
    assert db("UPDATE spare SET done = 1 WHERE id = 2") == STALE


@pytest.mark.parametrize("ddl", [["DROP VIEW v", "CREATE VIEW v AS " + OPEN_JOBS], ["CREATE TEMP VIEW v AS SELECT 1 AS id", "DROP VIEW temp.v"],
                                 ["BEGIN", "DROP VIEW v", "ROLLBACK"]], ids=["recreated", "unshadowed", "rolled-back"])
def test_a_read_is_repeatable_again_once_its_view_is_restored(app, node, ddl):
    create_jobs(node, 10)
    node.execute("CREATE VIEW v AS " + OPEN_JOBS)
    db = app.connect()
    start(db, "SELECT id FROM v")
    for sql in ddl:
        assert db(sql) == [], sql
    node.execute("UPDATE jobs SET done = 5 WHERE id = 9")
    assert db(UNRELATED) == []
    node.execute("UPDATE jobs SET done = 5 WHERE id = 2")
    assert finish_job(db, 2) == STALE
