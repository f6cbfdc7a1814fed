"""A TEMP object that would end with its request, although its client must expect it later."""
import pytest
from hrana import CLOSE, Stream, describe, sequence, transaction
from json_connection import Connection

COPY, WRITE = "CREATE TEMP TABLE bak AS SELECT * FROM p", "INSERT INTO p VALUES(2)"
TRIGGER = "CREATE TEMP TRIGGER g AFTER INSERT ON p BEGIN SELECT 1; END"
UNUSED = [
    [COPY], [COPY, "DROP TABLE p"], ["SELECT 1; " + COPY], ["/* c */ create table TEMP.[x y](a)"], ["CREATE TEMPORARY VIEW v AS SELECT 1"], [TRIGGER],
    ["CREATE TEMP TABLE bak(a)", "CREATE INDEX i ON bak(a)", "INSERT INTO bak SELECT * FROM p"],
    ["CREATE TEMP TABLE p AS SELECT * FROM p", "DELETE FROM main.p"], [COPY, "CREATE TEMP VIEW v AS SELECT * FROM bak"],
    ["CREATE TEMP TABLE bak(a CHECK(a > 0), b)", "INSERT INTO bak SELECT a, a FROM p"], ["BEGIN", COPY, "COMMIT"],
    *([COPY, more] for more in ("DELETE FROM bak WHERE a = 5", "DELETE FROM bak; INSERT INTO bak SELECT * FROM p", "UPDATE bak SET a = 1", "ALTER TABLE bak ADD c", "ANALYZE bak", "INSERT INTO p VALUES('bak')")),
    ["SAVEPOINT s", COPY, "RELEASE s"], [COPY, "DROP TABLE bak", COPY],
    [*(f"CREATE TEMP TABLE t{i}(a); DROP TABLE t{i}" for i in range(20)), COPY],
]
USED = [
    ["CREATE TEMP TABLE ok(n CHECK(n IN (0, 1)))", "INSERT INTO ok SELECT count(*) FROM pragma_foreign_key_check"],
    [COPY, 'SELECT * FROM "BAK"'], [COPY + "; DROP TABLE temp.bak"], [COPY, "INSERT INTO bak VALUES(1) RETURNING a"], [TRIGGER, WRITE],
    [COPY, "DELETE FROM bak"], [COPY, "SELECT * FROM 'bak'"], [COPY, "ALTER TABLE bak RENAME TO b", "SELECT * FROM b"], [COPY, "DELETE FROM p WHERE a IN (SELECT -a FROM bak)"],
    [TRIGGER, "DROP TRIGGER g"], [COPY, "SELECT name FROM temp.sqlite_schema"], [COPY, "PRAGMA table_info('bak')"], ["BEGIN", COPY, "ROLLBACK"],
    ["CREATE TABLE temperature(temp)", "INSERT INTO temperature VALUES('; CREATE TEMP TABLE x(a)')"],
]


@pytest.fixture
def table(node):
    node.start().execute("CREATE TABLE p(a)", "INSERT INTO p VALUES(1)")
    return node


def assert_refused(response):
    result, = response.json["results"]
    assert response.status == 200 and "error" not in response.json
    assert "never uses it; nothing was executed" in result["error"]


def test_a_request_that_never_uses_its_temp_object_executes_nothing(table):
    for statements in UNUSED:
        for path in "execute", "request", "query", "execute?settings=", "execute?transaction":
            assert_refused(table.post("/db/" + path, [WRITE, *statements]))
        assert table.post("/db/execute?queue&wait", [WRITE, *statements]).status == 400
        assert Stream(table)(WRITE, sequence(";".join(statements)), CLOSE) == ["SQLITE_MISUSE", "SQLITE_MISUSE", "ok"]
    assert "SQLITE_MISUSE" in Stream(table)(transaction(WRITE, COPY), CLOSE)[0]
    assert table.query("SELECT * FROM p") == [[1]]


def test_a_request_that_uses_its_temp_objects_works(table):
    for statements in USED:
        assert "error" not in table.post("/db/request", statements).text, statements
        table.execute("DROP TABLE IF EXISTS temperature")
        assert Stream(table)(sequence(";".join(statements)), CLOSE) == ["ok", "ok"], statements
    assert Stream(table)(describe(COPY), CLOSE)[0] != "SQLITE_MISUSE"
    assert "error" not in table.post("/db/execute?settings=discard_temp=1", [COPY]).text
    assert "error" not in table.post("/db/load", COPY).text


def test_only_the_request_that_ends_a_transaction_is_checked(table):
    token = table.post("/db/request?tx", ["BEGIN", COPY, "DELETE FROM p"]).json["tx"]
    refusal = table.post("/db/request?tx=" + token, ["CREATE TEMP TABLE more(a)", "COMMIT"])
    assert_refused(refusal)
    assert refusal.json["tx"] == token
    assert "error" not in table.post("/db/request?tx=" + token, ["INSERT INTO p SELECT a + 1 FROM bak", "COMMIT"]).text
    assert table.query("SELECT * FROM p") == [[2]]
    assert_refused(table.post("/db/request?tx=a%0D%0Ab", [COPY, "COMMIT"]))

    db = Connection(table, "transaction_temp")
    assert "never uses it" in db.error(WRITE, COPY)
    db.run("BEGIN", COPY)
    assert db.run("SELECT * FROM bak") == [[2]]


def test_a_plain_request_reports_a_temp_table_that_hides_a_real_one(table):
    statements = [WRITE, "CREATE TEMP TABLE p AS SELECT * FROM p", "DELETE FROM p"]
    for params, rows in ("?transaction", [[1]]), ("", [[1], [2]]):
        assert "TEMP table p shadows" in table.execute(*statements, params=params, errors=True)[-1]["error"]
        assert table.query("SELECT * FROM p") == rows


def test_a_queued_request_reports_a_temp_table_that_hides_a_real_one(table):
    shadow = ["CREATE TEMP TABLE p AS SELECT * FROM p", "SELECT * FROM p"]
    for params in "", "&transaction":
        assert "TEMP table p shadows" in table.post("/db/execute?queue&wait" + params, shadow).text
    assert "error" not in table.post("/db/execute?queue&wait", [*shadow, "DROP TABLE p"]).text
    assert table.query("SELECT * FROM p") == [[1]]


def test_the_refusal_spares_the_steps_that_migrate_never_awaits(table):
    assert Stream(table)("PRAGMA foreign_keys=off", "PRAGMA user_version=1", COPY, "PRAGMA foreign_keys=on", CLOSE) == [
        "ok", "SQLITE_MISUSE", "SQLITE_MISUSE", "ok", "ok"]
