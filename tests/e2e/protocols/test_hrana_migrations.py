"""libSQL's HTTP protocol: migrations that could lose data."""
import pytest
from hrana import CLOSE, INSERT, TABLE, Stream, sequence, transaction

OFF, MISUSE = "PRAGMA foreign_keys=OFF", "SQLITE_MISUSE"
FAMILY = sequence(f"{TABLE}; {INSERT}; CREATE TABLE c(a REFERENCES T ON DELETE CASCADE); INSERT INTO c VALUES(1)")


@pytest.fixture
def s(node):
    stream = Stream(node.start())
    assert stream(FAMILY) == ["ok"]
    return stream


def test_a_drop_after_an_ignored_pragma_keeps_child_rows(cluster):
    s = Stream(cluster.start(2).follower())
    s(FAMILY)
    for begin in ["BEGIN"], ["BEGIN IMMEDIATE"], ["SAVEPOINT a"], ["BEGIN", "UPDATE c SET a = a"]:
        for sql in "PRAGMA foreign_keys=ON", *begin, OFF, "DROP TABLE t", TABLE, INSERT, "COMMIT":
            assert s(sql) == ["ok"], (begin, sql)
        assert cluster.wait_same("SELECT * FROM c") == [[1]]


def test_a_drop_after_the_transaction_keeps_child_rows(s):
    assert s("BEGIN", OFF, "COMMIT") + s("DROP TABLE t") == ["ok"] * 4
    assert s.values("SELECT * FROM c") + s.values("PRAGMA foreign_keys") == ["1", "1"]


def test_other_spellings_of_the_pragma(s):
    for pragma in "foreign_keys(0)", "foreign_keys = 'OFF'", "main.foreign_keys=no", '"foreign_keys"=false':
        assert s(transaction("PRAGMA " + pragma, "DROP TABLE t", TABLE, INSERT)) == [["ok"] * 6 + [None]]
        assert s.values("SELECT * FROM c") == ["1"]
        assert s("PRAGMA " + pragma, CLOSE) == [MISUSE, "ok"]


def test_other_drops_leave_foreign_keys_on(s):
    assert s(transaction(OFF, "DROP INDEX IF EXISTS i", "INSERT INTO c VALUES(2)"))[0][3] == "SQLITE_CONSTRAINT"


def test_alter_column_keeps_generated_values(s):
    s(OFF, "CREATE TABLE a(x, y AS (x + 1) STORED, z AS (x + 2))", "INSERT INTO a VALUES(1)")
    assert s(transaction("ALTER TABLE a ALTER COLUMN y TO y INT CHECK (CAST(y AS INT))",
                         "ALTER TABLE a ALTER COLUMN z TO z AS (x + 3)")) == [["ok"] * 4 + [None]]
    assert s.values("SELECT * FROM a") == ["1", "2", "4"]


def test_alter_column_keeps_keys_in_any_kind_of_request(s):
    s("CREATE TABLE o(id integer PRIMARY KEY AUTOINCREMENT, u text UNIQUE ON CONFLICT IGNORE COLLATE NOCASE)", "INSERT INTO o VALUES(1, 'a')")
    alter = "ALTER TABLE o ALTER COLUMN id TO id integer NOT NULL REFERENCES t -- note"
    assert s(alter, sequence(alter), transaction("ALTER TABLE o ALTER COLUMN u TO u text NOT NULL")) == ["ok", "ok", ["ok"] * 3 + [None]]
    assert s.values("SELECT sql FROM sqlite_schema WHERE name = 'o'") == [
        "CREATE TABLE o(id integer NOT NULL REFERENCES t PRIMARY KEY AUTOINCREMENT, u text NOT NULL COLLATE NOCASE UNIQUE ON CONFLICT IGNORE)"]
    assert s("ALTER TABLE t ALTER COLUMN b TO b CHECK (0)", "ALTER TABLE t ALTER COLUMN b TO b NOT NULL") == ["SQLITE_CONSTRAINT", "ok"]
    assert s.values("SELECT * FROM c") + s.values("PRAGMA foreign_keys") == ["1", "1"]


def test_a_pool_that_discards_the_pragma_loses_no_child_rows(s):
    def pooled(*requests):
        stream = Stream(s.node)
        stream.headers["x-libsql-client-version"] = "libsql-remote-go-1"
        return stream(*requests)

    assert pooled(OFF) + pooled("DROP TABLE t") + pooled(TABLE, INSERT) == ["ok"] * 4
    assert pooled("BEGIN", "DROP TABLE t", "COMMIT", TABLE, INSERT, transaction("DROP TABLE t"), TABLE, INSERT) == [
        *["ok"] * 5, ["ok"] * 3 + [None], "ok", "ok"]
    assert s.values("SELECT * FROM c") == ["1"]
    pooled("PRAGMA foreign_keys=ON", "DROP TABLE t")
    assert s.values("SELECT * FROM c") == []


def test_a_script_keeps_its_temp_table_and_counters(s):
    assert s(sequence("""CREATE TEMP TABLE keep AS SELECT a FROM c; DROP TABLE c; CREATE TABLE c(a); INSERT INTO c SELECT a FROM keep;
        INSERT INTO c VALUES(changes()); INSERT INTO c VALUES(last_insert_rowid()), (last_insert_rowid())""")) == ["ok"]
    assert s.values("SELECT * FROM c") + s.values("SELECT * FROM keep") == ["1", "1", "2", "3", "1"]


def test_a_closing_stream_leaves_no_temp_object_that_would_be_missed(s):
    def call(request):
        return Stream(s.node)(request, CLOSE)[0]

    shadow = "CREATE TEMP TABLE C(a)"
    assert call(sequence(shadow + "; SELECT * FROM c")) == "SQLITE_ERROR"
    assert "SQLITE_ERROR" in call(transaction(shadow, "SELECT * FROM c"))
    assert call(sequence(shadow + "; DELETE FROM c; DROP TABLE c")) == "ok"
    assert call(shadow) == call("CREATE TEMP TABLE other(a)") == MISUSE
    assert call("CREATE TEMP TRIGGER g AFTER INSERT ON t BEGIN SELECT 1; END") == MISUSE
    s("BEGIN", shadow, "DELETE FROM main.c")
    assert s("COMMIT", CLOSE)[0] == "SQLITE_ERROR"
    assert Stream(s.node).values("SELECT * FROM c") == ["1"]
