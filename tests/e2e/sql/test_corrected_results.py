"""Wrong results of the pinned SQLite are corrected, and their right neighbours stay [sqlite#corrected-results]."""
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


def test_corrected_queries_keep_their_indexes(node):
    node.start()
    plans = {"in_max": "SEARCH in_max_t USING INTEGER PRIMARY KEY", "or_binary": "SEARCH or_binary_t USING COVERING INDEX",
             "not_in_descending": "USING INDEX not_in_descending_i FOR IN-OPERATOR"}
    for name, plan in plans.items():
        case = named_cases()[name]
        node.execute(*case.setup)
        assert plan in str(node.query("EXPLAIN QUERY PLAN " + case.query))


def test_results_that_later_sqlite_versions_change_stay_right(node):
    node.start().execute(*named_cases()["upsert_replace"].setup, "INSERT INTO upsert_replace_t VALUES(1, 7, 1) ON CONFLICT(a) DO NOTHING")
    assert node.query("SELECT * FROM upsert_replace_t") == [[1, 7, 1], [2, 2, 2]]
    node.execute("CREATE TABLE t(a, b)", "CREATE INDEX i ON t(a DESC, b)", "INSERT INTO t VALUES(2, NULL), (1, 1)")
    assert node.one("SELECT (2, 5) NOT IN (SELECT a, b FROM t)") is None
    assert node.one("SELECT json_object('a', (SELECT json_array(1)))") == '{"a":[1]}'


def test_only_the_keywords_make_a_truth_test_in_values(node):
    assert node.start().query("VALUES(0), (5 IS (1 NOT IN ())), ('a' IS (1 IN ())), (5 IS (TRUE))") == [[0], [0], [0], [1]]
