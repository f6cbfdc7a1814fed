"""DROP TABLE changes other tables only if its own client has turned foreign keys on."""
import itertools
import subprocess

import pytest
from conftest import PATIENCE, RQLITE
from hrana import CLOSE, Stream, sequence, transaction
from json_connection import Connection

ON, OFF, DROP = "PRAGMA foreign_keys=ON", "PRAGMA foreign_keys=OFF", "DROP TABLE p"
FAMILY = ["CREATE TABLE p(id INTEGER PRIMARY KEY)", "INSERT INTO p VALUES(1), (2)",
          "CREATE TABLE c(id INTEGER PRIMARY KEY, a REFERENCES p ON DELETE CASCADE)", "INSERT INTO c VALUES(1, 1)",
          "CREATE TABLE d(a REFERENCES p ON DELETE SET NULL, b DEFAULT 2 REFERENCES c ON DELETE SET DEFAULT)", "INSERT INTO d VALUES(2, 1)"]
REBUILD = ["CREATE TABLE n(id INTEGER PRIMARY KEY, name)", "INSERT INTO n(id) SELECT id FROM p", DROP, "ALTER TABLE n RENAME TO p"]
CHILDREN, KEPT = "SELECT * FROM c, d", [[1, 1, 2, 1]]
REFUSED = "FOREIGN KEY constraint failed"


def reset(node):
    node.execute("DROP TABLE IF EXISTS d", "DROP TABLE IF EXISTS c", "DROP TABLE IF EXISTS p", *FAMILY)


def in_transaction(node, statements):
    token = ""
    for sql in statements:
        response = node.post("/db/request?tx=" + token, [sql])
        assert "error" not in response.text
        token = response.json.get("tx")


def on_connection(node, statements):
    db = Connection(node)
    for sql in statements:
        db.run(sql)


def on_stream(node, *requests):
    assert "SQLITE" not in str(Stream(node)(*requests, CLOSE))


def in_shell(node, statements):
    subprocess.run([RQLITE, "-q", "-bail", "-p", str(node.http)], input=";\n".join(statements) + ";\n", text=True, check=True, timeout=PATIENCE)


def load(node, statements):
    assert "error" not in node.post("/db/load", ";\n".join(statements)).text


SENDERS = {
    "separate requests": lambda node, sql: [node.execute(s) for s in sql],
    "atomic request": lambda node, sql: node.execute(*sql, params="?transaction"),
    "settings": lambda node, sql: node.execute(*sql, params="?settings="),
    "queue": lambda node, sql: node.post("/db/execute?queue&wait", sql),
    "load": load,
    "tx": lambda node, sql: in_transaction(node, ["BEGIN", OFF, *sql, "COMMIT"]),
    "connection": lambda node, sql: on_connection(node, ["BEGIN", OFF, *sql, "COMMIT"]),
    "deferred": lambda node, sql: on_connection(node, ["BEGIN", "PRAGMA defer_foreign_keys=ON", *sql, "COMMIT"]),
    "ignored OFF": lambda node, sql: on_connection(node, [ON, "BEGIN", OFF, *sql, "COMMIT"]),
    "ignored ON": lambda node, sql: node.execute("BEGIN", ON, *sql, "COMMIT"),
    "shell": lambda node, sql: in_shell(node, ["BEGIN", OFF, *sql, "COMMIT"]),
    "libsql streams": lambda node, sql: [on_stream(node, s) for s in sql],
    "libsql batch": lambda node, sql: on_stream(node, transaction(*sql)),
    "libsql script": lambda node, sql: on_stream(node, sequence(";".join(["ATTACH ':memory:' AS m", *sql]))),
    "libsql transaction": lambda node, sql: on_stream(node, "BEGIN", OFF, ON, *sql, "COMMIT"),
}


@pytest.mark.parametrize("keys", ["flag", "setting", "none"])
def test_a_rebuild_keeps_child_rows_and_a_parent_can_be_dropped_first(node, keys):
    node.start(*["-fk"] * (keys == "flag"))
    if keys == "setting":
        node.execute(ON)
    for name, send in SENDERS.items():
        reset(node)
        send(node, REBUILD)
        assert node.query("SELECT * FROM p") == [[1, None], [2, None]], name
        assert node.query(CHILDREN) == KEPT, name
        send(node, [DROP, "DROP TABLE c", "DROP TABLE d"])
        assert node.query("SELECT name FROM sqlite_schema") == [], name


def test_a_drop_cascades_for_the_client_that_turned_keys_on(node):
    node.start("-fk")
    for send in (lambda *sql: node.execute(ON, *sql), lambda *sql: node.execute(*sql, params="?settings=foreign_keys=1"),
                 lambda *sql: load(node, [ON, *sql]), lambda *sql: on_connection(node, [ON, "BEGIN", *sql, "COMMIT"]),
                 lambda *sql: on_stream(node, ON, *sql)):
        reset(node)
        node.execute("DELETE FROM d")
        send(DROP)
        assert node.query("SELECT * FROM c") == []
        reset(node)
        node.execute(DROP)
        assert node.query(CHILDREN) == KEPT


def test_a_queued_request_does_not_inherit_the_choice_of_another(node):
    reset(node.start("-write-queue-batch-size", "2", "-write-queue-timeout", "1h"))
    node.post("/db/execute?queue", [ON])
    node.post("/db/execute?queue&wait", [DROP])
    assert node.query("SELECT count(*) FROM sqlite_schema") + node.query(CHILDREN) == [[2], *KEPT]


def test_other_keys_and_other_statements_are_still_enforced(node):
    reset(node.start("-fk"))
    node.execute("ALTER TABLE p ADD up REFERENCES p ON DELETE CASCADE", "UPDATE p SET up = 1")
    for action in "NO ACTION", "RESTRICT":
        node.execute(f"CREATE TABLE e(a REFERENCES p ON DELETE {action})", "INSERT INTO e VALUES(1)")
        assert node.execute(DROP, errors=True) == [{"error": REFUSED}]
        node.execute("DROP TABLE e")
    node.execute(*REBUILD, "DELETE FROM d", "DELETE FROM p")
    assert node.query("SELECT * FROM c") == []
    assert node.execute("INSERT INTO c VALUES(1, 1)", errors=True) == [{"error": REFUSED}]


NEW = "CREATE TABLE p(id INTEGER PRIMARY KEY, up REFERENCES p)"
WAYS = {
    "copy": ["CREATE TABLE bak AS SELECT * FROM p", DROP, NEW, "INSERT INTO p SELECT * FROM bak WHERE {}", "DROP TABLE bak"],
    "rename last": [NEW.replace("p(", "n(", 1), "INSERT INTO n SELECT * FROM p WHERE {}", DROP, "ALTER TABLE n RENAME TO p"],
    "rename first": ["PRAGMA legacy_alter_table=ON", "ALTER TABLE p RENAME TO old", "PRAGMA legacy_alter_table=OFF", NEW,
                     "INSERT INTO p SELECT * FROM old WHERE {}", "DROP TABLE old"],
}


@pytest.mark.parametrize("deferral", ["pragma", "schema"])
def test_a_rebuild_commits_with_deferred_keys_exactly_if_it_adds_no_orphan(node, deferral):
    node.start("-fk")
    first, key = (["PRAGMA defer_foreign_keys=ON"], "") if deferral == "pragma" else ([], "DEFERRABLE INITIALLY DEFERRED")
    children = [f"CREATE TABLE c(a REFERENCES p ON DELETE CASCADE {key})", f"CREATE TABLE d(a REFERENCES p {key})"]
    cases = [("1", [], True), ("id = 1", [], False), ("1", ["INSERT INTO d VALUES(7)"], False), ("1", ["INSERT INTO c VALUES(7)"], False),
             ("1", ["INSERT INTO c VALUES(7)", "INSERT INTO p(id) VALUES(7)", "DELETE FROM p WHERE id = 1"], True)]
    for order, (name, way), (rows, more, commits) in itertools.product((1, -1), WAYS.items(), cases):
        node.execute(*(f"DROP TABLE IF EXISTS {t}" for t in "cdp"), NEW, "INSERT INTO p(id) VALUES(1), (2)", *children[::order],
                     "INSERT INTO c VALUES(1), (1), (1), (99)", "INSERT INTO d VALUES(2)", params="?nofk")
        statements = [*first, *more[:1], *(sql.format(rows) for sql in way), *more[1:]]
        if order == 1:
            response = node.post("/db/execute?transaction", statements).text
        else:
            response = str(Stream(node)("BEGIN", *statements, "COMMIT", CLOSE))
        assert ("error" not in response and "SQLITE" not in response) == commits, (order, name, rows, more, response)
        assert commits or REFUSED in response or "SQLITE_CONSTRAINT" in response
        assert node.query('SELECT "table" FROM pragma_foreign_key_check') == [["c"]]


def test_a_rebuild_keeps_the_references_of_children(node):
    node.start("-fk").execute(NEW, "INSERT INTO p VALUES(1, 2), (2, NULL)", FAMILY[2], "INSERT INTO c(a) VALUES(1), (1), (2)")
    for name in "copy", "rename first":
        node.execute(*(sql.format(1) for sql in WAYS[name]), params="?transaction")
        assert node.query("SELECT \"table\", (SELECT count(*) FROM c) FROM pragma_foreign_key_list('c')") == [["p", 3]]
    node.execute(ON, *WAYS["rename first"][:3])
    assert node.query("SELECT \"table\" FROM pragma_foreign_key_list('c')") == [["old"]]


INDEXED = "(id INTEGER PRIMARY KEY, n TEXT COLLATE NOCASE, m INT)"
INDEX, COPY, RENAME = "CREATE UNIQUE INDEX pn ON p(m, n)", "INSERT INTO np SELECT * FROM p WHERE {}", "ALTER TABLE np RENAME TO p"
INDEXED_WAYS = [
    ["CREATE TABLE np" + INDEXED, COPY, DROP, RENAME, INDEX],
    ["CREATE TABLE np" + INDEXED, COPY, "DROP INDEX pn", DROP, RENAME, INDEX],
    ["CREATE TABLE np" + INDEXED, COPY, DROP, "ALTER TABLE c RENAME TO moved", RENAME, INDEX, "ALTER TABLE moved RENAME TO c"],
    ["CREATE TABLE np" + INDEXED.replace("m INT", "x INT"), COPY, DROP, RENAME, "ALTER TABLE p RENAME x TO m", INDEX, "ALTER TABLE p RENAME m TO y"],
    ["CREATE TABLE np AS SELECT * FROM p", DROP, "CREATE TABLE p" + INDEXED, INDEX, "INSERT INTO p SELECT * FROM np WHERE {}", "DROP TABLE np"],
]


def test_a_rebuild_counts_the_keys_of_a_separate_unique_index(node):
    node.start("-fk")
    for way, action, rows, send in itertools.product(INDEXED_WAYS, ["NO ACTION", "CASCADE"], ["1", "id = 1"], ["request", "stream"]):
        key = f"ON DELETE {action} DEFERRABLE INITIALLY DEFERRED"
        node.execute("DROP TABLE IF EXISTS c", "DROP TABLE IF EXISTS p", "CREATE TABLE p" + INDEXED, INDEX, "INSERT INTO p VALUES(1, 'a', 1), (2, '2', 2)",
                     f"CREATE TABLE c(n, m, id REFERENCES p {key}, FOREIGN KEY(n, m) REFERENCES p(n, m) {key})",
                     "INSERT INTO c VALUES('A', '1', 1), (2, 2, 1), ('old', 1, 1), (NULL, 5, NULL)", params="?nofk")
        statements = ["BEGIN", *(sql.format(rows) for sql in way), "COMMIT"]
        response = node.post("/db/execute", statements).text if send == "request" else str(Stream(node)(*statements, CLOSE))
        assert ("error" not in response and "SQLITE" not in response) == (rows == "1"), (statements, action, response)
        assert node.query("SELECT rowid FROM pragma_foreign_key_check") == [[3]]
