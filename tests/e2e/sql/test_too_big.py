"""A value or row above the limit fails its statement, which leaves no change, and the transaction continues."""
import pytest
from hrana import CLOSE, Stream
from json_connection import Connection

pytestmark = pytest.mark.exhaustive

BIG = "(SELECT v FROM big)"  # fits a row once. A function call would make SQLite keep a statement journal anyway.
FAILING = [
    f"INSERT INTO plain VALUES(7, {BIG}, {BIG})",
    f"INSERT INTO plain VALUES(7, 0, 0), (8, {BIG}, {BIG})",
    f"UPDATE plain SET a = 9, b = CASE k WHEN 2 THEN {BIG} || {BIG} END",
    f"DELETE FROM plain WHERE k = 1 OR a || {BIG} || {BIG} = ''",
    f"REPLACE INTO keyed VALUES('one', {BIG}, {BIG})",
    f"REPLACE INTO plain(rowid, a, b) VALUES(1, {BIG}, {BIG})",
    f"INSERT INTO keyed VALUES('one', 0, 0) ON CONFLICT DO UPDATE SET a = {BIG}, b = {BIG}",
    f"INSERT INTO logged VALUES({BIG})",
    f"INSERT INTO search VALUES({BIG}, {BIG})",
]
BEFORE = ["INSERT INTO plain VALUES(1, 0, 0), (2, 0, 0)", "INSERT INTO keyed VALUES('one', 0, 0)", "INSERT INTO search VALUES('word', '')"]
AFTER = "INSERT INTO plain VALUES(3, 0, 0)"
ROLLED_BACK = "the whole transaction was rolled back"


@pytest.fixture
def db(node):
    node.start("-tx-max-memory", str(1 << 30))
    node.execute(
        "CREATE TABLE big AS SELECT CAST(zeroblob(34000000) AS TEXT) AS v", "CREATE TABLE plain(k, a, b)", "CREATE TABLE keyed(k UNIQUE, a, b)",
        "CREATE VIRTUAL TABLE search USING fts5(a, b)", "CREATE TABLE logged(v)",
        "CREATE TRIGGER log BEFORE INSERT ON logged BEGIN DELETE FROM keyed; INSERT INTO plain VALUES(7, new.v, new.v); END")
    return node


def assert_only_the_others_were_applied(node):
    assert node.query("SELECT * FROM plain") == [[1, 0, 0], [2, 0, 0], [3, 0, 0]]
    assert node.query("SELECT * FROM keyed WHERE k = 'one'") == [["one", 0, 0]]
    assert node.query("SELECT a FROM search('word')") == [["word"]]
    assert node.query("SELECT count(*) FROM logged") == [[0]]
    assert node.query("PRAGMA integrity_check") == [["ok"]]


@pytest.mark.parametrize("begin, commit", [(["BEGIN"], ["COMMIT"]), ([], [])], ids=["transaction", "autocommit"])
def test_in_a_request(db, begin, commit):
    statements = [*begin, *BEFORE, *FAILING, AFTER, *commit]
    results = db.execute(*statements, errors=True)
    errors = {sql: result["error"].partition(":")[0] for sql, result in zip(statements, results, strict=True) if "error" in result}
    assert errors == dict.fromkeys(FAILING, "string or blob too big")
    assert_only_the_others_were_applied(db)


def test_in_an_interactive_transaction(db):
    connection = Connection(db)
    connection.run("BEGIN", *BEFORE)
    for sql in FAILING:
        assert "string or blob too big" in connection.error(sql), sql
    connection.run(AFTER)
    connection.run("COMMIT")
    assert_only_the_others_were_applied(db)


def test_an_atomic_request_applies_nothing(db):
    results = db.post("/db/execute?transaction", [*BEFORE, FAILING[1], AFTER]).json["results"]
    assert "string or blob too big" in results[-1]["error"]
    assert db.query("SELECT * FROM plain") == []


def test_a_client_is_told_of_a_rollback_and_nothing_after_it_commits_alone(db):
    """The virtual table has deleted the old row, and has no statement journal."""
    update = f"UPDATE search SET a = {BIG}, b = {BIG} WHERE rowid = 1"
    db.execute(*BEFORE, AFTER)
    results = db.execute("BEGIN", AFTER, update, AFTER, "COMMIT", errors=True)
    assert len(results) == 3 and results[2]["error"].startswith("string or blob too big") and ROLLED_BACK in results[2]["error"]
    for begin in "BEGIN", "BEGIN IMMEDIATE", "SAVEPOINT s":
        for earlier, together in ([begin, AFTER], []), ([], [begin, AFTER]):
            connection = Connection(db)
            for sql in earlier:
                connection.run(sql)
            assert ROLLED_BACK in connection.error(*together, update)
            assert not connection.info["autocommit"] and "was aborted" in connection.error(AFTER)
            connection.run("ROLLBACK")
    assert "SQLITE" in str(Stream(db)("BEGIN", AFTER, update, AFTER, "COMMIT", CLOSE))
    assert_only_the_others_were_applied(db)
