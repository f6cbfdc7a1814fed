"""SQL dumps in the form of rqlite v10.11.2, which empties and fills the shadow tables [loads-and-dumps#virtual-tables]."""
import sqlite3
import subprocess
from contextlib import closing

import pytest
from conftest import PATIENCE, RQLITE

TEXTS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 300) SELECT i, 'hello w' || i || char(10) || 'it''s' FROM n"
MODULES = {"fts3": "fts3(a)", "fts4": "fts4(a)", "fts5": "fts5(a)", "contentless": "fts5(a, content='')",
           "external5": "fts5(a, content=posts, content_rowid=id)", "external4": "fts4(a, content=posts)"}
SCHEMA = [
    "CREATE TABLE posts(id INTEGER PRIMARY KEY AUTOINCREMENT, a)", f"INSERT INTO posts {TEXTS}",
    *(f"CREATE VIRTUAL TABLE {name}{suffix} USING {module}" for name, module in MODULES.items() for suffix in ("", "_empty")),
    *(f"INSERT INTO {name}(rowid, a) SELECT id, a FROM posts" for name in MODULES),
    "DELETE FROM fts5 WHERE rowid = 3", "INSERT INTO fts5(fts5, rank) VALUES('rank', 'bm25(2.0)')",
    "CREATE VIRTUAL TABLE words USING fts5vocab(fts5, row)",
    "CREATE VIRTUAL TABLE boxes USING rtree(id, x0, x1, +label)", "CREATE VIRTUAL TABLE no_boxes USING rtree(id, x0, x1)",
    "INSERT INTO boxes SELECT id, id, id + 1, a FROM posts"]
SEARCHES = [*(f"SELECT rowid FROM {name} WHERE {name} MATCH 'w7 OR w3 OR w300' ORDER BY 1" for name in MODULES),
            *(f"SELECT count(*) FROM {name}_empty WHERE {name}_empty MATCH 'hello'" for name in MODULES),
            "SELECT id, label FROM boxes WHERE x0 >= 7 AND x1 <= 9 ORDER BY 1", "SELECT count(*) FROM no_boxes", "SELECT count(*) FROM words"]


def dump(db):
    lines = ["PRAGMA foreign_keys=OFF", "BEGIN TRANSACTION"]
    for name, kind, sql in db.execute("SELECT name, l.type, sql FROM sqlite_schema JOIN pragma_table_list l USING (name) ORDER BY name").fetchall():
        lines.append(f'DELETE FROM "{name}"' if kind == "shadow" or name == "sqlite_sequence" else sql)
        if kind != "virtual":
            values = ", ".join(f'quote("{column}")' for column, in db.execute("SELECT name FROM pragma_table_info(?)", [name]))
            lines += [f'INSERT INTO "{name}" VALUES({",".join(row)})' for row in db.execute(f'SELECT {values} FROM "{name}"')]
    return ";\n".join([*lines, "COMMIT", ""])


@pytest.fixture
def source():
    with closing(sqlite3.connect(":memory:")) as db:
        db.executescript(";".join(SCHEMA))
        yield db


def test_full_text_indexes_and_trees_load_and_are_searchable(running, source):
    response = running.post("/db/load", dump(source))
    assert response.status == 200 and "error" not in response.text, response
    for write in [*(f"INSERT INTO {name}{suffix}(rowid, a) VALUES(301, 'hello w7')" for name in MODULES for suffix in ("", "_empty")),
                  "INSERT INTO no_boxes VALUES(1, 2, 3)"]:
        source.execute(write)
        running.execute(write)
    for _ in range(2):
        for sql in SEARCHES:
            assert running.query(sql) == [list(row) for row in source.execute(sql)], sql
        running.kill().start()


@pytest.mark.parametrize("piped", [True, False])
def test_the_shell_runs_the_dump_as_a_script(node, source, tmp_path, piped):
    # The counters alone would mark it as a dump.
    text = ";\n".join(line for line in dump(source).split(";\n") if "sqlite_sequence" not in line)
    (tmp_path / "dump.sql").write_text(text)
    node.start()
    done = subprocess.run([RQLITE, "-H", node.host, "-p", str(node.http)], input=text if piped else ".read dump.sql\n",
                          cwd=tmp_path, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 0, done.stderr
    for sql in SEARCHES:
        assert node.query(sql) == [list(row) for row in source.execute(sql)], sql


@pytest.mark.parametrize("lost", ["fts5_data", "fts5_config", "fts4_segdir", "boxes_node"])
def test_a_dump_without_the_rows_of_a_shadow_table_is_not_applied(node, source, lost):
    text = ";\n".join(line for line in dump(source).split(";\n") if not line.startswith(f'INSERT INTO "{lost}"'))
    response = node.start().post("/db/load", text)
    assert response.status == 400 and lost.partition("_")[0] in response.text, response
    assert node.one("SELECT count(*) FROM sqlite_schema") == 0


def test_shadow_tables_of_a_table_that_the_text_did_not_create_stay_protected(node):
    node.start().execute("CREATE VIRTUAL TABLE f USING fts5(a)", "INSERT INTO f VALUES('hello')")
    for start in ("", "CREATE VIRTUAL TABLE IF NOT EXISTS f USING fts5(a);", "CREATE VIRTUAL TABLE temp.f USING fts5(a); DROP TABLE temp.f;",
                  "BEGIN; DROP TABLE f; CREATE VIRTUAL TABLE f USING fts5(a); ROLLBACK;",
                  "ALTER TABLE f RENAME TO g; CREATE VIRTUAL TABLE f USING fts5(a); DROP TABLE f; ALTER TABLE g RENAME TO f;"):
        for write in 'DELETE FROM "f_data";', 'DELETE FROM "f_content";', "INSERT INTO f_content VALUES(9, 'x');":
            assert node.post("/db/load", start + write).status == 400, start + write
            assert node.query("SELECT a FROM f('hello')") == node.query("SELECT a FROM f") == [["hello"]], start + write
