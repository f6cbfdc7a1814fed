"""With -fk, dumps that do not turn foreign keys off load as in sqlite3, and other scripts obey the keys."""
import sqlite3
import subprocess
from contextlib import closing

from conftest import PATIENCE, RQLITE

PARENT, CHILD = "CREATE TABLE person(id INTEGER PRIMARY KEY);", "CREATE TABLE address(p REFERENCES [Person] ON DELETE CASCADE);"
ROWS = "INSERT INTO address VALUES(1); INSERT INTO person VALUES(1);"
REFUSED = "FOREIGN KEY constraint failed"


def load(node, text, params=""):
    node.execute(*(f"DROP TABLE IF EXISTS {name}" for name in ("address", "person", "tree")))
    return node.post("/db/load" + params, text).text


def iterdump():
    with closing(sqlite3.connect(":memory:")) as db:
        db.executescript(PARENT + CHILD + ROWS + """CREATE TABLE tree(id INTEGER PRIMARY KEY AUTOINCREMENT, up REFERENCES tree, note);
            INSERT INTO tree VALUES(1, 2, 'on conflict do update'), (2, NULL, '');
            CREATE TRIGGER g AFTER DELETE ON tree BEGIN DELETE FROM person; END""")
        return "\n".join(db.iterdump())


def test_a_dump_may_have_child_rows_first(node, tmp_path):
    node.start("-fk")
    browser = f"BEGIN; DROP TABLE IF EXISTS address; {CHILD} DROP TABLE IF EXISTS person; {PARENT} {ROWS} COMMIT;"
    for text in iterdump(), browser, CHILD + PARENT + ROWS:
        for params in "", "?transaction":
            assert "error" not in load(node, text, params), text
            assert node.query("SELECT * FROM address, person") == [[1, 1]]
    load(node, "SELECT 1")
    (tmp_path / "dump.sql").write_text(iterdump())
    piped = subprocess.run([RQLITE, "-p", str(node.http)], input=f"BEGIN; {CHILD} {ROWS} COMMIT;", text=True, capture_output=True, check=False, timeout=PATIENCE)
    assert piped.returncode == 1 and "foreign keys are on" in piped.stdout + piped.stderr
    subprocess.run([RQLITE, "-p", str(node.http), f".restore {tmp_path}/dump.sql"], check=True, timeout=PATIENCE)
    assert node.kill().start().query("SELECT up FROM tree") == [[2], [None]]
    assert node.execute("INSERT INTO address VALUES(9)", errors=True) == [{"error": REFUSED}]


def test_other_scripts_obey_foreign_keys(node):
    node.start("-fk")
    family = PARENT + CHILD + "INSERT INTO person VALUES(1); INSERT INTO address VALUES(1);"
    tree = "CREATE TABLE tree(id PRIMARY KEY, up REFERENCES tree); INSERT INTO tree VALUES(1, 1); INSERT INTO tree VALUES(2, 1);"
    for more in "DELETE FROM person;", "REPLACE INTO person VALUES(1);":
        assert "error" not in load(node, tree + family + more)
        assert node.query("SELECT * FROM address") == []
    orphan = "INSERT INTO address VALUES(9);"
    for text in family + orphan, family + "INSERT INTO person VALUES(2);" + orphan, "PRAGMA foreign_keys=ON;" + CHILD + PARENT + ROWS:
        assert REFUSED in load(node, text), text
    assert REFUSED in load(node, CHILD + PARENT + ROWS, "?settings=foreign_keys=1")
    assert REFUSED in node.post("/db/load", tree + orphan).text


def test_a_dump_with_an_orphan_stores_nothing(node):
    node.start("-fk")
    tree = "CREATE TABLE tree(id PRIMARY KEY, up REFERENCES tree); INSERT INTO tree VALUES(1, NULL); INSERT INTO tree VALUES(2, %d);"
    orphan = CHILD + "INSERT INTO address VALUES(9);" + PARENT
    for text in tree % 99, tree % 1 + orphan, f"BEGIN; {orphan} COMMIT; -- the end":
        assert REFUSED in load(node, text), text
        assert node.query("SELECT name FROM sqlite_schema") == []
    assert "error" not in load(node, "PRAGMA foreign_keys=OFF;" + orphan)


def test_a_dump_that_replaces_a_parent_keeps_the_keys_of_other_tables(node):
    node.start("-fk").execute(PARENT, "CREATE TABLE note(p REFERENCES Person)", "INSERT INTO person VALUES(5)", "INSERT INTO note VALUES(5)")
    dump = "DROP TABLE IF EXISTS person;" + CHILD + PARENT + ROWS
    assert f"{REFUSED}: a row of note has no parent" in node.post("/db/load", dump).text
    assert node.query("SELECT id FROM person") == [[5]]
    assert "error" not in node.post("/db/load", dump + "INSERT INTO person VALUES(5);").text
