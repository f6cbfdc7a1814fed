"""FOR UPDATE SKIP LOCKED [isolation#skip-locked]."""
import pytest

from conftest import CALM
from json_connection import Connection
from test_read_committed import BEGIN, IMPATIENT, begin
from test_row_locks import PATIENT, locks, pool, wait_waiters
from test_transactions import COUNT, Tx, figures

__all__ = ["pool"]

SCHEMA = f"""CREATE TABLE job(id INTEGER PRIMARY KEY, state, rank); CREATE INDEX job_state ON job(state, rank);
    {COUNT % 40} INSERT INTO job SELECT i, 'new', -i FROM n;
    CREATE TABLE detail(id INTEGER PRIMARY KEY, text); INSERT INTO detail SELECT id, 'd' || id FROM job;
    CREATE TABLE keyed("a b", n, state, PRIMARY KEY("a b", n)) WITHOUT ROWID; INSERT INTO keyed SELECT 'it''s', id, state FROM job;
    CREATE TABLE queue(id INTEGER PRIMARY KEY, paused); INSERT INTO queue VALUES(1, 0), (2, 0);
    CREATE TABLE grown(id INTEGER PRIMARY KEY); INSERT INTO grown VALUES(1), (2); ANALYZE grown; INSERT INTO grown SELECT id FROM job WHERE id > 2;
    CREATE VIEW open_job AS SELECT * FROM job WHERE state = 'new'"""
SKIP = " FOR UPDATE SKIP LOCKED"
NEXT = "SELECT id FROM job WHERE state = 'new' ORDER BY id LIMIT 1" + SKIP


@pytest.fixture
def db(node):
    Connection(node.start(*PATIENT)).run(SCHEMA)
    return node


QUERIES = [  # a statement, and the first values that three transactions get
    (NEXT, [[1], [2], [3]]),
    ("SELECT id FROM job WHERE state = 'new' OR state = 'x' ORDER BY rank LIMIT 2 /* for update skip locked */ -- c", [[40, 39], [38, 37], [36, 35]]),
    (["SELECT j.id FROM main.job AS j WHERE id > ? ORDER BY 1 LIMIT ? OFFSET ?" + SKIP, 4, 1, 0], [[5], [6], [7]]),
    ("SELECT id FROM job j ORDER BY id LIMIT 3, 1" + SKIP, [[4], [8], [12]]),
    (["SELECT id FROM job WHERE id > :n AND state = :s ORDER BY id LIMIT :n" + SKIP, {"n": 1, "s": "new"}], [[2], [3], [4]]),
    ("SELECT id FROM job WHERE id < 3" + SKIP + ";", [[1, 2], [], []]),
    ("SELECT text FROM job JOIN detail USING(id) ORDER BY job.id LIMIT 1 FOR UPDATE OF job SKIP LOCKED", [["d1"], ["d2"], ["d3"]]),
    ("SELECT n FROM keyed WHERE state = 'new' ORDER BY n LIMIT 2" + SKIP, [[1, 2], [3, 4], [5, 6]]),
    ([f"UPDATE job SET state = ? WHERE id = (SELECT id FROM job WHERE state = ? ORDER BY id LIMIT 1{SKIP}) RETURNING id + ?", "done", "new", 100],
     [[101], [102], [103]]),
    (f"WITH c AS ({NEXT}) DELETE FROM job WHERE id IN c RETURNING id", [[1], [2], [3]]),
    ("SELECT id FROM job WHERE 1 IN (SELECT id FROM queue WHERE paused = 0) ORDER BY id LIMIT 1" + SKIP, [[1], [2], [3]]),
    ("SELECT j.id FROM queue JOIN job j ON queue.id = 1 ORDER BY j.id LIMIT 1 for update of J skip locked", [[1], [2], [3]]),
    (f"SELECT j.id FROM ({NEXT}) j JOIN queue ON queue.id = 1", [[1], [2], [3]]),
    ("SELECT job.id * 10 + queue.id FROM job, queue ORDER BY 1 LIMIT 2 OFFSET 1 FOR UPDATE OF job SKIP LOCKED", [[12, 21], [32, 41], [52, 61]]),
    ("SELECT id FROM grown ORDER BY id LIMIT 3" + SKIP, [[1, 2, 3], [4, 5, 6], [7, 8, 9]]),
    (f"UPDATE job SET state = 'done' WHERE state = 'new' AND id IN ({NEXT}) RETURNING id", [[1], [2], [3]]),
    ("SELECT id FROM job WHERE state IS DISTINCT FROM 'done' ORDER BY id FOR NO KEY UPDATE SKIP LOCKED LIMIT 1", [[1], [2], [3]]),
    ([f"WITH c(s) AS (SELECT ?), n AS (SELECT id FROM job WHERE state IN c ORDER BY id LIMIT ?{SKIP}) SELECT * FROM n", "new", 1], [[1], [2], [3]]),
    ("SELECT job.id FROM json_each('[1,2]') e JOIN job ON job.id = e.value ORDER BY 1 LIMIT 1" + SKIP, [[1], [2], []]),
    ("SELECT id FROM job WHERE id < 3 LIMIT 9223372036854775807" + SKIP, [[1, 2], [], []]),
]


@pytest.mark.quick
@pytest.mark.parametrize("opening", [BEGIN, "BEGIN", "BEGIN LOCKING"])
def test_each_transaction_gets_other_rows_without_waiting(db, opening):
    for statement, expected in QUERIES:
        workers = [Connection(db) for _ in expected]
        bodies = [worker.send(IMPATIENT, opening, statement) for worker in workers]
        assert [[row[0] for row in body["results"][-1].get("values", [])] for body in bodies] == expected, (statement, bodies)
        for worker in workers:
            worker.run("ROLLBACK")
    assert locks(db)["waits"] == 0


def test_a_subquery_of_its_condition_does_not_wait_at_read_committed(db):
    begin(db, NEXT, "UPDATE job SET state = 'running' WHERE id = 1")
    query = "SELECT id FROM job WHERE rank NOT IN (SELECT rank FROM job WHERE state = 'running') ORDER BY id LIMIT 1"
    assert begin(db, IMPATIENT).run(query + SKIP) == [[2]]


@pytest.mark.parametrize("earlier", [[], ["BEGIN IMMEDIATE"], ["BEGIN", "INSERT INTO queue(paused) VALUES(1)"]], ids=["autocommit", "immediate", "writer"])
def test_a_locked_row_is_never_returned(db, earlier):
    holder, other = begin(db, NEXT), Connection(db)
    other.run(IMPATIENT, *earlier)
    assert "(NOWAIT)" in other.error("SELECT id FROM job WHERE id = 1 FOR UPDATE NOWAIT")
    assert other.run(NEXT) == [[2]]
    assert other.run(f"UPDATE job SET state = 'done' WHERE id = ({NEXT}) RETURNING id") == [[2]]
    if earlier:
        other.run("COMMIT")
    holder.run("UPDATE job SET state = 'done' WHERE id = 1", "COMMIT")
    assert db.query("SELECT id FROM job WHERE state = 'done' ORDER BY id") == [[1], [2]]


def test_free_rows_are_not_hidden_by_a_waiter_or_by_a_wide_lock(db, pool):
    holder, waiter = begin(db, NEXT), begin(db)
    waiting = pool.submit(waiter.run, "CREATE TABLE new(a)")
    wait_waiters(db)
    assert Connection(db).run(NEXT) == [[2]]
    holder.run("ROLLBACK")
    waiting.result()
    assert begin(db, IMPATIENT).error(NEXT).startswith("database is locked")
    waiter.run("ROLLBACK")
    unindexed = "SELECT job.id FROM job CROSS JOIN detail ON text = 'd' || job.id ORDER BY job.id LIMIT 1" + SKIP
    begin(db, unindexed)
    assert begin(db, IMPATIENT).error(unindexed).startswith("database is locked")


def test_a_query_whose_rows_have_no_key_waits(db):
    begin(db, NEXT)
    for query in ("SELECT id FROM open_job ORDER BY id LIMIT 1", "SELECT count(*) FROM job WHERE id < 3", "SELECT DISTINCT id FROM job WHERE id < 3",
                  "SELECT 1 + (count(*) OVER ()) FROM job WHERE id < 3"):
        assert begin(db, IMPATIENT).error(query + SKIP).startswith("database is locked"), query
    assert begin(db).error("SELECT nix FROM job" + SKIP) == "no such column: nix"


def test_it_skips_in_a_request_of_several_statements_and_passes_many_locked_rows(db):
    begin(db, "SELECT id FROM job WHERE id < 30 ORDER BY id LIMIT 29" + SKIP)
    worker = Tx(db)
    results = worker.run(BEGIN, NEXT, "UPDATE job SET state = 'done' WHERE id = 30", NEXT)
    assert [results[1]["values"], results[3]["values"]] == [[[30]], [[31]]]
    begin(db, NEXT, "UPDATE job SET state = 'done' WHERE id = 32", "COMMIT")
    assert worker.run("UPDATE job SET state = 'done' WHERE id = 31", NEXT)[1]["values"] == [[33]]
    worker.commit()


def test_its_result_is_validated(db):
    worker = begin(db, NEXT, "INSERT INTO detail(text) VALUES('')")
    Tx(db).run("BEGIN", "UPDATE job SET state = 'done' WHERE id = 1", "COMMIT")
    assert worker.error("COMMIT").startswith("transaction conflict")


def test_a_worker_without_heartbeats_keeps_its_row_through_a_long_job(node, clock):
    Connection(node.start()).run(SCHEMA)
    slow = begin(node, NEXT)
    clock.advance(5)
    assert begin(node).run(NEXT) == [[2]]
    slow.run("UPDATE job SET state = 'done' WHERE id = 1", "COMMIT")


@pytest.mark.exhaustive
def test_workers_on_all_nodes_run_each_job_once(cluster, pool):
    cluster.start(3, *CALM, *PATIENT)
    leader = cluster.leader()
    Connection(leader).run(SCHEMA)

    def work(i):
        connection, jobs = Connection(cluster[i % 3]), []
        while rows := connection.run(BEGIN if i % 2 else "BEGIN", NEXT):
            jobs.append(rows[0][0])
            connection.run(f"UPDATE job SET state = 'done' WHERE id = {jobs[-1]}", "COMMIT")
        return jobs

    assert sorted(job for jobs in pool.map(work, range(6)) for job in jobs) == list(range(1, 41))
    assert figures(leader)["conflicts"] == 0 and locks(leader)["waits"] == 0


def test_a_request_that_also_commits_is_refused(db):
    begin(db, NEXT)
    response = db.post("/db/request?tx", [NEXT, "COMMIT"])
    assert response.status == 400 and "cannot skip locked rows" in response.text


def test_the_statistics_show_the_query_once_without_its_keys(db):
    sql = """SELECT "id" FROM "job" WHERE "id" < 3 AND "state" = 'new' LIMIT 1""" + SKIP
    workers = [begin(db, sql) for _ in range(4)]
    shown = [(s["sql"], s["calls"]) for s in db.get("/db/statements").json["statements"] if '"job"' in s["sql"]]
    assert shown == [('SELECT "id" FROM "job" WHERE "id" < ? AND "state" = ? LIMIT ?', len(workers))]
