"""Results that earlier releases corrected stay right, and so do their neighbours."""
import pytest
from corrected_results import CASES, named_cases, stored_right, write_all
from json_connection import Connection


def test_writes_reads_and_transactions_give_the_corrected_results(running):
    write_all(running, "")
    assert stored_right(running, "") == set(CASES)
    db = Connection(running)
    db.run("BEGIN", "CREATE TABLE makes_the_commit_replay_the_reads(a)")
    for name, case in named_cases().items():
        assert running.query(case.query) == db.run(case.query) == case.right, name
    db.run("COMMIT")
    assert stored_right(running.kill().start(), "") == set(CASES)
    assert running.one("PRAGMA integrity_check") == "ok"


def test_a_row_value_with_null_is_found_in_a_descending_index(node):
    node.start().execute("CREATE TABLE t(a, b)", "CREATE INDEX i ON t(a DESC, b)", "INSERT INTO t VALUES(2, NULL), (1, 1)")
    assert node.one("SELECT (2, 5) NOT IN (SELECT a, b FROM t)") is None


def test_a_valid_copy_of_a_table_keeps_its_rows(node):
    node.start().execute(
        "CREATE TABLE a(v ANY UNIQUE, w INT) STRICT; CREATE TABLE b(v BLOB UNIQUE, w INT) STRICT",
        "INSERT INTO a(rowid, v, w) VALUES(7, x'00', 1), (9, NULL, 2)", "INSERT INTO b SELECT * FROM a",
        "CREATE TABLE c(v UNIQUE CHECK(rowid < 9), w); CREATE TABLE d(v CHECK(rowid < 9), w); CREATE INDEX covers ON c(v, w)",
        "INSERT INTO c VALUES('z', 1), ('a', 2)", "INSERT INTO d SELECT * FROM c", "VACUUM")
    assert node.query("SELECT w FROM b") == [[1], [2]]
    assert node.query("SELECT v FROM d ORDER BY w") == [["z"], ["a"]]
    refused = node.execute("DELETE FROM b", "UPDATE a SET v = 1 WHERE w = 2", "INSERT OR IGNORE INTO b SELECT * FROM a", errors=True)
    assert refused[-1]["error"] == "cannot store INT value in BLOB column b.v"


@pytest.mark.parametrize("on_conflict, insert", [("", "INSERT OR IGNORE"), ("ON CONFLICT IGNORE", "INSERT")])
def test_a_copy_does_not_check_the_types_of_rows_that_it_skips(node, on_conflict, insert):
    node.start().execute(
        f"CREATE TABLE s(id INTEGER PRIMARY KEY, v ANY) STRICT; CREATE TABLE d(id INTEGER PRIMARY KEY {on_conflict}, v BLOB) STRICT",
        "INSERT INTO s VALUES(1, 'text'), (2, x'02')", "INSERT INTO d VALUES(1, x'01')", f"{insert} INTO d SELECT * FROM s")
    assert node.query("SELECT hex(v) FROM d") == [["01"], ["02"]]


def test_only_the_keywords_make_a_truth_test_in_values(node):
    assert node.start().query("VALUES(0), (5 IS (1 NOT IN ())), ('a' IS (1 IN ())), (5 IS (TRUE))") == [[0], [0], [0], [1]]


@pytest.mark.quick
@pytest.mark.parametrize("kind", ["", "WITHOUT ROWID"])
def test_an_update_fails_only_if_a_replace_trigger_takes_its_key(node, kind):
    node.start("-fk").execute(
        f"CREATE TABLE t(id INTEGER PRIMARY KEY, a UNIQUE ON CONFLICT REPLACE, b UNIQUE) {kind}", "INSERT INTO t VALUES(1, 1, 1), (2, 2, 2)",
        "CREATE TABLE child(id REFERENCES t ON DELETE CASCADE)", "INSERT INTO child VALUES(2)",
        "CREATE TRIGGER g AFTER DELETE ON child BEGIN INSERT INTO t VALUES(5, 5, 9); END")
    assert node.execute("UPDATE t SET a = 2, b = 9 WHERE id = 1", errors=True)[0]["error"] == "UNIQUE constraint failed: t.b"
    node.execute("UPDATE t SET id = id, a = 2, b = 1 WHERE id = 1")
    assert node.query("SELECT * FROM t ORDER BY id") == [[1, 2, 1], [5, 5, 9]]
