"""/db/load honours transaction and db_timeout for SQL text, on the leader and through a follower."""
import sqlite3
from contextlib import closing

import pytest

INSERT = "INSERT INTO t VALUES(1);"


@pytest.fixture(params=["leader", "follower"])
def target(request, cluster):
    cluster.start(1 if request.param == "leader" else 2)[1].execute("CREATE TABLE t(a)")
    return cluster.nodes[-1]


def test_a_failed_transaction_applies_nothing(target):
    for text, error in [
        (f"{INSERT}\nnonsense;", "line 2"),
        (f"BEGIN\nIMMEDIATE; {INSERT} COMMIT;\nBEGIN; nonsense; END;", "line 3"),
        (f"PRAGMA user_version=7; {INSERT} INSERT INTO t VALUES('cut", "unrecognized token"),
        (f"{INSERT} BEGIN; {INSERT}", "not committed"),
        (f"{INSERT} BEGIN {INSERT} COMMIT;", "syntax error"),
        (f"{INSERT} COMMIT; {INSERT}", "error"),
        (f"BEGIN; {INSERT} COMMIT TRANSACTION key; nonsense;", "syntax error"),
        (f"BEGIN; {INSERT} COMMIT; PRAGMA foreign_keys ON;", "syntax error"),
        (f"BEGIN; {INSERT} COMMIT; PRAGMA query_only=1;", "query_only"),
        (f"{INSERT} BEGIN CONCURRENT; {INSERT} COMMIT;", "syntax error"),
        (f"{INSERT} BEGIN; ROLLBACK; -- due to errors\n{INSERT}", "damaged"),
        (f"BEGIN; {INSERT}\n/*{' ' * (1 << 20)}*/ COMMIT; nonsense;", "syntax error"),
        (f"{INSERT} nonsense;".encode("utf-16"), "syntax error"),
    ]:
        response = target.post("/db/load?transaction", text)
        assert response.status == 400 and error in response.text, (text[:80], response)
        assert target.query("SELECT * FROM t") == [] and target.one("PRAGMA user_version") == 0, text[:80]


def test_a_transaction_applies_what_the_text_commits(target):
    target.execute("PRAGMA foreign_keys=ON", "CREATE TABLE p(id PRIMARY KEY)", "CREATE TABLE c(p REFERENCES p)")
    for text in [
        INSERT, "\ufeff" + INSERT, INSERT[:-1], INSERT[:-1] + " -- end", INSERT[:-1] + " /* end", f";;{INSERT};; /* end",
        f"BEGIN; {INSERT} ROLLBACK; BEGIN TRANSACTION; {INSERT} END TRANSACTION",
        f"SAVEPOINT s; {INSERT} ROLLBACK TO s; RELEASE s; {INSERT}",
        f"PRAGMA foreign_keys=OFF; INSERT INTO c VALUES(9); {INSERT}",
        f"CREATE TRIGGER g AFTER DELETE ON c BEGIN SELECT 1; {INSERT} END; DELETE FROM c;",
    ]:
        response = target.post("/db/load?transaction", text)
        assert response.status == 200 and "error" not in response.text, (text, response)
        assert target.execute("DELETE FROM t")[0]["rows_affected"] == 1, text


def test_a_transaction_never_cascades_where_the_text_turns_foreign_keys_off(target):
    target.execute("CREATE TABLE p(id PRIMARY KEY)", "CREATE TABLE c(p REFERENCES p ON DELETE CASCADE)",
                   "INSERT INTO c VALUES(1)")
    text = "INSERT INTO p VALUES(1); PRAGMA foreign_keys=OFF; DELETE FROM p; PRAGMA foreign_keys=ON;"
    for default, query, first, refused in [
        (0, "", "", False), (0, "", "PRAGMA foreign_keys=ON;", True), (0, "&settings=foreign_keys=1", "", True),
        (1, "", "", True), (1, "", "PRAGMA foreign_keys=OFF;", False), (1, "&settings=foreign_keys=0", "", False),
    ]:
        target.execute(f"PRAGMA foreign_keys={default}")
        response = target.post("/db/load?transaction" + query, first + text)
        assert "move it to the start" in response.text if refused else "error" not in response.text, response
        assert target.query("SELECT * FROM c") == [[1]]


def test_a_transaction_accepts_pragmas_after_the_commit_of_a_dump(node):
    node.start().execute("CREATE TABLE t(a)")
    pragmas = ["journal_mode=WAL", "synchronous=NORMAL", "temp_store=2", "optimize", "incremental_vacuum", "auto_vacuum=0",
               "integrity_check", "foreign_key_check", "writable_schema=OFF", "case_sensitive_like=0", "wal_checkpoint(TRUNCATE)"]
    for pragma in pragmas:
        assert "error" not in node.post("/db/load?transaction", f"BEGIN; {INSERT} COMMIT; PRAGMA {pragma};").text, pragma
    assert node.query("SELECT count(*) FROM t") == [[len(pragmas)]]


def test_a_transaction_reads_the_value_of_foreign_keys_as_sqlite_does(node):
    node.start("-fk").execute("CREATE TABLE t(a)")
    for value in ["OFF", "[yes]", "True", "full", "''", "+0", "+ 1", "'+1'", "-1", "00", "08", "2", "256", "4294967297",
                  "0x0", "0xA", "0.5", ".5", "1.", "1e-3", "'1x'"]:
        for form in ("=%s", " == %s", "(%s)"):
            pragma = f"PRAGMA foreign_keys{form % value};"
            with closing(sqlite3.connect(":memory:")) as db:
                (enforced,) = db.executescript(pragma).execute("PRAGMA foreign_keys").fetchone()
            text = node.post("/db/load?transaction", INSERT + pragma + INSERT).text
            assert "error" not in text if enforced else "move it to the start" in text, pragma


@pytest.mark.exhaustive
def test_db_timeout_ends_a_load_at_every_replay(target):
    endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) INSERT INTO t SELECT max(i) FROM n;"
    assert "error" not in target.post("/db/load?db_timeout=5s", INSERT).text
    for more in ("", "&transaction"):
        assert "timeout" in target.post("/db/load?db_timeout=10ms" + more, INSERT + endless).results_of(400)[0]["error"]
    target.kill().start().wait_rows("SELECT count(*) FROM t", [[2]])
