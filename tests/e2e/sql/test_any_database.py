"""Any SQLite database comes in, works, and goes out unchanged: as a file and as SQL text, through a node and back."""
import contextlib
import os
import random
import re
import shutil
import sqlite3
import struct
import subprocess
import tempfile

import pytest

import databases
from conftest import RQLITE, Node, wait_until

TEXT = {"Content-Type": "text/plain"}
FILE = {"Content-Type": "application/octet-stream"}


@pytest.fixture(scope="module")
def shared():
    """One node for the whole corpus; each database replaces the one before."""
    place = tempfile.mkdtemp(prefix="rqlite-e2e-")
    node = Node(place).start()
    yield node
    node.clean_up()
    shutil.rmtree(place, ignore_errors=True)


@pytest.fixture
def memory():
    """A directory where nothing waits for a disk: hundreds of small files are made and read."""
    with tempfile.TemporaryDirectory(prefix="rqlite-e2e-", dir="/dev/shm" if os.path.isdir("/dev/shm") else None) as path:
        yield path


def load_file(node, path):
    with open(path, "rb") as f:
        answer = node.post("/db/load", f.read(), headers=FILE)
    assert answer.status == 200, answer


def load_text(node, text):
    answer = node.post("/db/load", text, headers=TEXT)
    assert answer.status == 200 and "error" not in answer.text, answer


def empty(node, directory):
    path = os.path.join(directory, "empty")
    if not os.path.exists(path):
        sqlite3.connect(path).executescript("CREATE TABLE z(a); DROP TABLE z")
    load_file(node, path)


def written(node, directory, how=""):
    """What a backup holds."""
    path = os.path.join(directory, "backup")
    for suffix in ("", "-wal", "-shm"):
        if os.path.exists(path + suffix):
            os.unlink(path + suffix)
    with open(path, "wb") as f:
        f.write(node.get("/db/backup" + how).body)
    return databases.content(path)


def assert_same(got, want, ignore=()):
    for key in sorted(set(got) | set(want)):
        if key not in ignore:
            assert got.get(key, []) == want.get(key, []), key


def in_shell(directory, dump):
    """What the sqlite3 shell makes of a dump."""
    path = os.path.join(directory, "restored")
    if os.path.exists(path):
        os.unlink(path)
    # New shells are defensive, and then restore no virtual tables, theirs neither: the dump says how.
    command = [".dbconfig defensive off"] if b"-cmd '.dbconfig defensive off'" in dump else [".dbconfig defensive on"]
    run = subprocess.run(["sqlite3", "-cmd", *command, path], input=dump, capture_output=True, cwd=directory)
    assert (run.returncode, run.stderr) == (0, b""), run.stderr[:500]
    return databases.content(path)


@pytest.mark.parametrize("name, fill, how", databases.SHAPES, ids=[s[0] for s in databases.SHAPES])
def test_it_goes_round(shared, memory, name, fill, how):
    path = databases.make(os.path.join(memory, "file"), fill, **how)
    want = databases.content(path)
    load_file(shared, path)
    assert_same(written(shared, memory, "?fmt=delete"), want)
    dump = shared.get("/db/backup?fmt=sql").body
    empty(shared, memory)
    if "needs" in how:  # SQL text cannot make what nobody here knows; its own program can
        answer = shared.post("/db/load", dump, headers=TEXT)
        assert how["needs"] in answer.json["results"][-1]["error"], answer
        c = databases.open_with_everything(os.path.join(memory, "own"))
        c.executescript(dump.decode())
        c.close()
        assert_same(databases.content(os.path.join(memory, "own")), want)
        return
    load_text(shared, dump)
    assert_same(written(shared, memory), want)
    # The shell drops the CR of a CR LF in the text of the schema.
    assert_same(in_shell(memory, dump), want, ignore=["schema"] if b"\r\n" in dump else [])
    if "use" in how:
        c = databases.open_with_everything(path)
        c.executescript(how["use"])
        c.close()
        answer = shared.post("/db/execute", [how["use"]])
        assert "error" not in answer.text, answer
        assert_same(written(shared, memory), databases.content(path))


def dump_of_rqlite(path):
    """What /db/backup?fmt=sql of rqlite says, from v5 to v10: SQLite's own tables stand among the others, those behind a virtual
    one are dumped like any other, and a quote in a name can cost a table its rows."""
    c = databases.open_with_everything(path)
    c.text_factory = lambda b: b.decode("utf-8", "surrogateescape")
    instead = {"sqlite_sequence": 'DELETE FROM "sqlite_sequence";', "sqlite_stat1": 'ANALYZE "sqlite_master";'}
    lines = ["PRAGMA foreign_keys=OFF", "BEGIN TRANSACTION"]
    for name, made in c.execute("SELECT name, sql FROM sqlite_master WHERE sql NOT NULL AND type='table' ORDER BY name").fetchall():
        if name.startswith("sqlite_") and name not in instead:
            continue
        lines.append(instead.get(name, made))
        table = '"%s"' % name.replace('"', '""')
        try:
            values = ",".join("'||quote(\"%s\")||'" % column[1] for column in c.execute("PRAGMA table_info(%s)" % table))
            lines += [row[0] for row in c.execute("SELECT 'INSERT INTO %s VALUES(%s)' FROM %s" % (table, values, table))]
        except sqlite3.Error:
            pass
    lines += [row[0] for row in c.execute("SELECT sql FROM sqlite_master WHERE sql NOT NULL AND type IN ('index', 'trigger', 'view')")]
    c.close()
    return "".join(line + ";\n" for line in [*lines, "COMMIT"]).encode("utf-8", "surrogateescape")


RQLITE_KEEPS = [name for name, _, how in databases.SHAPES if name.startswith(("fts", "rtree", "geo")) and "needs" not in how] + [
    "nothing_at_all", "migrations_of_a_web_framework", "schema_migrations", "phone", "core_data", "autoincrement_was_there", "counters_of_nobody",
    "without_rowid", "strict", "indexes_of_all_kinds", "foreign_keys", "statistics", "triggers", "browser_history", "home_automation"]
# Its dumps lose the numbers of rows.
RQLITE_LOSES = {"fts5_content_by_rowid": "t", "fts4": "f_segdir", "fts4_external_content": "t"}


@pytest.mark.parametrize("name", RQLITE_KEEPS)
def test_a_dump_of_rqlite_comes_in(shared, memory, name):
    fill, how = {name: (fill, how) for name, fill, how in databases.SHAPES}[name]
    path = databases.make(os.path.join(memory, "file"), fill, **how)
    dump = dump_of_rqlite(path)
    empty(shared, memory)
    load_text(shared, dump)
    got = written(shared, memory)
    # The index has come as it was, and names rows by their old numbers: SQLite sees that since 3.44.
    if name == "fts4_external_content" and got["check"] == ["malformed inverted index for FTS4 table main.f"]:
        got["check"] = ["ok"]
    assert_same(got, databases.content(path),
                ignore=["user_version", "application_id", "encoding", "rows of " + RQLITE_LOSES.get(name, "")])


def test_what_a_dump_of_rqlite_brought_is_searched_and_goes_on(running, directory):
    path = databases.make(os.path.join(directory, "file"), lambda c: c.executescript("""
        CREATE TABLE "a ""b"(x); INSERT INTO "a ""b" VALUES(1); CREATE TABLE z(id INTEGER PRIMARY KEY AUTOINCREMENT, body);
        CREATE VIRTUAL TABLE f USING fts5(body, content='z', content_rowid='id'); CREATE VIRTUAL TABLE r USING rtree(id, a, b);
        CREATE VIRTUAL TABLE four USING fts4(content=z);
        CREATE TRIGGER i AFTER INSERT ON z BEGIN INSERT INTO f(rowid, body) VALUES(new.id, new.body);
            INSERT INTO four(docid, id, body) VALUES(new.id, new.id, new.body); END;
        INSERT INTO z VALUES(7,'hello'),(70,'x'),(71,'hello'); DELETE FROM z WHERE id=71; INSERT INTO r VALUES(5,2,3); ANALYZE;
        INSERT INTO four(four) VALUES('rebuild');
        CREATE VIRTUAL TABLE words USING fts5vocab(f, row); CREATE VIRTUAL TABLE "a word" USING fts4aux(four);"""))
    load_text(running, dump_of_rqlite(path))
    assert running.query("SELECT docid FROM four WHERE four MATCH 'hello'") == [[7]]
    assert running.query("SELECT term FROM words") == running.query("SELECT DISTINCT term FROM \"a word\" WHERE term>'9'")
    running.execute("INSERT INTO z(body) VALUES('hello again')", "INSERT INTO r VALUES(6,3,4)")
    for _ in range(2):
        assert running.query("SELECT x FROM \"a \"\"b\"") == [[1]]
        for table in ("f", "four"):
            assert running.query("SELECT rowid FROM %s WHERE %s MATCH 'again'" % (table, table)) == [[72]]
        assert running.query("SELECT rowid FROM f('hello') ORDER BY rowid")[0] == [7]
        assert running.query("SELECT id FROM r WHERE a >= 2 ORDER BY id") == [[5], [6]]
        assert running.query("PRAGMA integrity_check") == [["ok"]]
        running.restart()


@pytest.mark.soak
def test_a_dump_is_the_same_on_all_nodes(cluster, directory):
    """Those who write, those who read, and those who start again later: all see the schema that a dump describes."""
    cluster.start(3)
    source = databases.make(os.path.join(directory, "file"), lambda c: c.executescript("""
        CREATE TABLE notes(id INTEGER PRIMARY KEY AUTOINCREMENT, body); CREATE VIRTUAL TABLE f USING fts5(body, content='notes', content_rowid='id');
        CREATE TRIGGER a AFTER INSERT ON notes BEGIN INSERT INTO f(rowid, body) VALUES(new.id, new.body); END;
        CREATE VIRTUAL TABLE r USING rtree(id, a, b); INSERT INTO r VALUES(1,2,3); INSERT INTO notes VALUES(7,'hello'),(70,'x'); DELETE FROM notes WHERE id=70;"""))
    dump = subprocess.run(["sqlite3", source, ".dump"], check=True, capture_output=True).stdout
    follower, leader = cluster.follower(), cluster.leader()
    follower.query("SELECT * FROM sqlite_schema")
    load_text(follower, dump)
    for node in cluster.nodes:
        node.execute("INSERT INTO notes(body) VALUES('hello again')", "INSERT INTO r SELECT max(id)+1, 0, 1 FROM r")
    want = [[7], [71], [72], [73]]
    for _ in range(2):
        assert cluster.wait_same("SELECT rowid FROM f WHERE f MATCH 'hello' ORDER BY rowid") == want
        assert cluster.wait_same("SELECT id FROM r ORDER BY id") == [[1], [2], [3], [4]]
        assert "may not be modified" in leader.execute("DELETE FROM f_data", errors=True)[0]["error"]
        for node in cluster.nodes:
            node.kill().launch()
        for node in cluster.nodes:
            node.wait_ready()
        leader = cluster.leader()


@pytest.mark.soak
@pytest.mark.usefixtures("brisk")
def test_half_a_dump_leaves_no_half_of_an_index(cluster, directory):
    """Without BEGIN what ran before an error stays, on all nodes and when they start again: but only what can be used, dropped and dumped."""
    cluster.start(3)
    source = databases.make(os.path.join(directory, "file"), lambda c: c.executescript("""
        CREATE TABLE a(x); INSERT INTO a VALUES(1); CREATE VIRTUAL TABLE f USING fts5(x); INSERT INTO f VALUES('hello');
        CREATE VIRTUAL TABLE r USING rtree(id, a, b); INSERT INTO r VALUES(1,2,3); CREATE TABLE z(x); INSERT INTO z VALUES(1);"""))
    dump = dump_of_rqlite(source).replace(b"BEGIN TRANSACTION;\n", b"").replace(b"COMMIT;\n", b"")
    for cut, dropped, stays in ((b'INTO "f_da', "f", ["a"]), (b'INTO "r_no', "", ["a", "f", "r"]), (b'INTO "r_ro', "r", ["a", "f"]), (b'INTO "z', "", ["a", "f", "r", "z"])):
        answer = cluster.follower().post("/db/load", dump[:dump.index(cut) + len(cut)], headers=TEXT)
        assert answer.json["results"][-1]["error"].partition("; filled only in part, and so dropped: ")[2] == dropped, answer
        names = "SELECT name FROM sqlite_schema WHERE name NOT LIKE '%\\_%' ESCAPE '\\' ORDER BY name"
        for _ in range(2):
            assert cluster.wait_same(names) == [[name] for name in stays]
            for node in cluster.nodes:
                node.kill().launch()
            for node in cluster.nodes:
                node.wait_ready()
        text = cluster.leader().get("/db/backup?fmt=sql").body
        cluster.leader().write(*("DROP TABLE " + name for name in stays))
        assert cluster.wait_same("SELECT name FROM sqlite_schema") == []
        load_text(cluster.leader(), text)
        cluster.leader().write(*("DROP TABLE " + name for name in stays))


def random_schema(random):
    """Statements whose lines the sqlite3 shell would take for ends of statements and for commands, were they alone."""
    def text(tokens):
        joints = [" ", "\n", "\n", " \r\n\t", " -- it's\n", " /* \ngo\n.shell touch x */ ", "/**/\n"]
        return "".join(t + random.choice(joints) for t in tokens) + random.choice(["", "-- [", "/* `"])

    def value():
        tokens = []
        for _ in range(random.randint(1, 5)):
            tokens += random.choice([["a"], ["go"], ["t", ".", "shell"], ["[go]"], ["`a`"], ["'\ngo\n.shell touch ''x\n'"], ["(", "1", ")"]]) + ["/"]
        return tokens[:-1]

    made = ["CREATE TABLE t(a, go, shell)"]
    for i in range(60):
        name, of_row = "n%d" % i, [t for t in value() if t not in ("t", ".")]
        made.append(text(random.choice([
            ["CREATE VIEW", name, "AS", "SELECT", *value(), "go", "FROM", "t"],
            ["CREATE VIEW", name, "AS", "SELECT", "go", ".", "shell", "FROM", "t", "go"],
            ["CREATE TABLE", name, "(", "a", ",", "go", ",", "shell", ",", "g", "AS", "(", *of_row, ")", ")"],
            ["CREATE INDEX", name, "ON", "t", "(", "a", "/", *of_row, ")"],
            ["CREATE TRIGGER", name, "AFTER INSERT ON t", "BEGIN", "SELECT", *value(), "go", "FROM", "t", ";", "SELECT", "go", "FROM", "t", ";", "END"],
        ])))
    return made


@pytest.mark.parametrize("seed", range(int(os.environ.get("SEED", "0")), int(os.environ.get("SEED", "0")) + 5))
def test_the_sqlite3_shell_takes_a_dump_for_sql_alone(shared, memory, seed):
    """The shell takes a line with only "go" or "/" for a semicolon, and behind one a line with a dot for a command of its own."""
    empty(shared, memory)
    made = random_schema(random.Random(seed))
    made += ["CREATE VIEW pwn AS SELECT\ngo\n.shell touch -- PWN\nFROM (SELECT 1 AS shell) go",
             "CREATE TABLE s(total, n, mean AS (total\n/\nn))", "INSERT INTO s VALUES(6, 2)"]
    assert "error" not in shared.post("/db/execute", made).text
    want = written(shared, memory)
    place = os.path.join(memory, "shell")
    os.mkdir(place)
    got = in_shell(place, shared.get("/db/backup?fmt=sql").body)
    assert os.listdir(place) == ["restored"]
    for found in got, want:  # A dump may put an empty comment in front of a word, and closes one that is open.
        found["schema"] = [[*entry, sql.replace("/**/", "").replace("\r", "").removesuffix("*/").rstrip()] for *entry, sql in found["schema"]]
    assert_same(got, want)


def test_a_trigger_whose_end_the_sqlite3_shell_misses_takes_nothing_with_it(shared, memory):
    """What is white space or a parameter to SQLite is a word or an open string to its shell."""
    triggers = ["CREATE TRIGGER a AFTER INSERT ON t BEGIN SELECT 1; \vEND", "CREATE TRIGGER b AFTER INSERT ON t BEGIN SELECT 1; \ufeffEND",
                "CREATE TRIGGER c AFTER INSERT ON t BEGIN SELECT $a('); END", "CREATE TRIGGER d AFTER INSERT ON t BEGIN SELECT ';\n.shell touch PWN\n'; END",
                *("CREATE %sTRIGGER %s AFTER INSERT ON t BEGIN SELECT 1;\nSELECT edit('', 'touch PWN');\nEND" % odd for odd in [("\v", "e"), ("\ufeff ", "f")])]

    def fill(c):
        c.executescript("CREATE TABLE t(a); PRAGMA writable_schema=ON")
        c.executemany("INSERT INTO sqlite_master VALUES('trigger', ?, 't', 0, ?)", [(re.search(r"TRIGGER (\w)", sql)[1], sql) for sql in triggers])
    load_file(shared, databases.make(os.path.join(memory, "file"), fill))
    place = os.path.join(memory, "shell")
    os.mkdir(place)
    restored = os.path.join(place, "restored")
    run = subprocess.run(["sqlite3", restored], input=shared.get("/db/backup?fmt=sql").body, capture_output=True, cwd=place)
    assert (run.returncode, run.stderr, os.listdir(place)) == (0, b"", ["restored"])
    assert [entry[3] for entry in databases.content(restored)["schema"]][1:] == [
        re.sub(r"^CREATE\s.*TRIGGER", "CREATE TRIGGER", sql).replace("$a(')", " NULL ") for sql in triggers]


def test_a_dump_with_such_a_trigger_comes_back(shared, memory):
    empty(shared, memory)
    shared.execute("CREATE TABLE t(a)", *["CREATE TRIGGER %s AFTER INSERT ON t BEGIN SELECT 1;%sEND" % trigger for trigger in [("a", " \v"), ("b", "\ufeff")]])
    want = written(shared, memory)
    dump = shared.get("/db/backup?fmt=sql").body.decode()
    empty(shared, memory)
    load_text(shared, dump)
    assert_same(written(shared, memory), want)


@pytest.mark.parametrize("encoding", ["UTF-16le", "UTF-16be"])
@pytest.mark.parametrize("other", ["UTF-8", "UTF-16le", "UTF-16be"])
def test_a_text_cut_in_a_character_loses_no_more_where_texts_are_kept_otherwise(shared, memory, encoding, other):
    cut = "Hello\r\0'".encode(encoding) + "\U0001f600".encode(encoding)[:2] + "b\U0001f600".encode(encoding)
    source = databases.make(os.path.join(memory, "file"), lambda c: (
        c.execute("CREATE TABLE t(a TEXT)"), c.execute("INSERT INTO t VALUES(CAST(x'%s' AS TEXT))" % cut.hex())), encoding=encoding)
    load_file(shared, source)
    dump = shared.get("/db/backup?fmt=sql").body
    used = databases.make(os.path.join(memory, "used"), lambda c: c.execute("CREATE TABLE other(a)"), encoding=other)
    load_file(shared, used)
    load_text(shared, dump)
    subprocess.run(["sqlite3", used], input=dump, check=True)
    want = cut if other == encoding else "Hello\r\0'\ufffdb\U0001f600".encode(other)
    for path in (used, os.path.join(memory, "backup")):
        if path != used:
            written(shared, memory, "?fmt=delete")
        assert sqlite3.connect(path).execute("SELECT CAST(a AS BLOB) FROM t").fetchone()[0] == want


def test_a_dump_says_which_line_ends_of_the_schema_the_sqlite3_shell_changes(shared, memory):
    empty(shared, memory)
    told = ["CREATE TABLE t(a, eol DEFAULT '\r\n')", "CREATE VIEW v AS SELECT hex('\r\n')", "CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT '\r\n'; END"]
    shared.execute(*told, "CREATE TABLE u(a,\r\n b DEFAULT '\n')", "CREATE INDEX i ON t(a,\r\n eol)")
    want = written(shared, memory)
    dump = shared.get("/db/backup?fmt=sql").body.decode()
    assert dump.count("the sqlite3 shell makes it LF") == len(told)
    for sql in told:
        assert "other programs keep it\n" + sql in dump
    empty(shared, memory)
    load_text(shared, dump)
    assert_same(written(shared, memory), want)


def test_chosen_tables_bring_their_own(running, directory):
    running.execute("CREATE TABLE a(id INTEGER PRIMARY KEY AUTOINCREMENT, x)", "CREATE TABLE b(x)", "CREATE INDEX ai ON a(x)", "CREATE INDEX bi ON b(x)",
                    "CREATE TRIGGER ta AFTER INSERT ON a BEGIN SELECT 1; END", "CREATE TRIGGER tb AFTER INSERT ON b BEGIN SELECT 1; END",
                    "CREATE VIEW va AS SELECT x FROM a", "CREATE VIEW vb AS SELECT x FROM b", "INSERT INTO a VALUES(9,1)", "DELETE FROM a",
                    "CREATE VIRTUAL TABLE f USING fts5(x)", "INSERT INTO f VALUES('hello')", "CREATE TABLE f_mine(x)")
    for tables, names in (("a", ["a", "ai", "sqlite_sequence", "ta"]), ("b,vb", ["b", "bi", "tb", "vb"]),
                          ("f", ["f", "f_config", "f_content", "f_data", "f_docsize", "f_idx"])):
        dump = running.get("/db/backup?fmt=sql&tables=" + tables).body
        path = os.path.join(directory, tables)
        subprocess.run(["sqlite3", path], input=dump, check=True)
        c = sqlite3.connect(path)
        assert [r[0] for r in c.execute("SELECT name FROM sqlite_master WHERE name NOT LIKE '%autoindex%' ORDER BY name")] == names
        if tables == "a":
            assert c.execute("SELECT * FROM sqlite_sequence").fetchall() == [("a", 9)]
        if tables == "f":
            assert c.execute("SELECT x FROM f WHERE f MATCH 'hello'").fetchall() == [("hello",)]


@pytest.mark.parametrize("table, made, others", [
    ("docs", "fts5(x)", ["CREATE VIRTUAL TABLE docs_trigram USING fts5(x, tokenize=trigram)"]),
    ("words", "fts5vocab(other, row)", ["CREATE VIRTUAL TABLE other USING fts5(x)", "CREATE TABLE words_private(x)", "CREATE TABLE words_data(x)"]),
    ("f", "fts4(x)", ["CREATE VIRTUAL TABLE f_x USING fts4(x)", "CREATE TABLE f_mine(x)"]),
    ("doc", "rtree(id, a, b)", ["CREATE VIRTUAL TABLE doc_data USING fts5(x)"]),
    ("f", "fts5(x, content=other)", ["CREATE TABLE other(x)", "CREATE TABLE f_content(x)"])])
def test_a_chosen_virtual_table_brings_nothing_of_others(shared, memory, table, made, others):
    empty(shared, memory)
    shared.execute(*others)
    before = {row[0] for row in shared.query("SELECT name FROM sqlite_schema")}
    shared.execute("CREATE VIRTUAL TABLE %s USING %s" % (table, made))
    want = written(shared, memory)
    dump = shared.get("/db/backup?fmt=sql&tables=" + table).body
    assert not [name for name in before if b'TABLE %s' % name.encode() in dump or b'INTO "%s"' % name.encode() in dump], dump
    shared.execute("DROP TABLE " + table)
    load_text(shared, dump)
    assert_same(written(shared, memory), want)


def test_what_lies_behind_a_table_of_an_unknown_module_goes_by_the_longest_name(shared, memory):
    load_file(shared, databases.make(os.path.join(memory, "file"), lambda c: c.executescript(
        "CREATE TABLE g_rows(a); CREATE TABLE g_x_rows(a); PRAGMA writable_schema=ON;" + "".join(
            "INSERT INTO sqlite_master VALUES('table', '%s', '%s', 0, 'CREATE VIRTUAL TABLE %s USING vec0(a)');" % (name, name, name) for name in ("g", "g_x")))))
    for table, has, lacks in (("g", b"TABLE g_rows", b"g_x"), ("g_x", b"TABLE g_x_rows", b"g_rows")):
        dump = shared.get("/db/backup?fmt=sql&tables=" + table).body
        assert has in dump and lacks not in dump, dump


def test_a_dump_leaves_the_counters_of_other_tables_alone(running, directory):
    running.execute("CREATE TABLE a(id INTEGER PRIMARY KEY AUTOINCREMENT)", "INSERT INTO a VALUES(9)",
                    "CREATE TABLE b(id INTEGER PRIMARY KEY AUTOINCREMENT)", "INSERT INTO b VALUES(4)", "DELETE FROM sqlite_sequence WHERE name='b'")
    dump = running.get("/db/backup?fmt=sql").body
    path = databases.make(os.path.join(directory, "more"), lambda c: c.executescript(
        "CREATE TABLE c(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO c VALUES(7); DELETE FROM c;"))
    subprocess.run(["sqlite3", path], input=dump, check=True, capture_output=True)
    assert sqlite3.connect(path).execute("SELECT * FROM sqlite_sequence ORDER BY name").fetchall() == [("a", 9), ("c", 7)]


def test_a_write_is_told_which_collation_a_table_lacks(shared, directory):
    def fill(c):
        c.create_collation("LOCALIZED", lambda a, b: (a > b) - (a < b))
        c.executescript("CREATE TABLE w(a COLLATE LOCALIZED PRIMARY KEY, b) WITHOUT ROWID; INSERT INTO w VALUES('a', 1); CREATE TABLE t(b);")

    load_file(shared, databases.make(os.path.join(directory, "keyed"), fill))
    for sql in ("SELECT * FROM w", "INSERT INTO t SELECT b FROM w", "DELETE FROM w WHERE b=1"):
        assert "LOCALIZED" in shared.post("/db/request", [sql]).results[0]["error"], sql


def test_what_a_node_does_not_have_is_named(shared, directory):
    """Only by the statements that need it."""
    def failure(sql):
        return shared.post("/db/execute", [sql]).results[0]["error"]

    shapes = {name: (fill, how) for name, fill, how in databases.SHAPES}
    for name, table, word in (("media_server", "metadata_items", "icu_root"), ("functions_of_the_program", "p", "slug")):
        fill, how = shapes[name]
        load_file(shared, databases.make(os.path.join(directory, name), fill, **how))
        assert len(shared.query("SELECT * FROM metadata_items" if name == "media_server" else "SELECT n FROM p")) >= 2
        assert word in failure("INSERT INTO %s DEFAULT VALUES" % table)
        assert shared.execute("CREATE TABLE more(a)", "INSERT INTO more VALUES(1)")
    fill, how = shapes["module_that_is_not_there"]
    load_file(shared, databases.make(os.path.join(directory, "module"), fill, **how))
    assert shared.query("SELECT a FROM k") == [[1]]
    assert "vec0" in failure("INSERT INTO g VALUES(1)")
    assert "vec0" in shared.get("/db/backup?fmt=sql").text.split("INSERT INTO sqlite_master")[0]


def test_a_collation_that_is_not_there_is_named_by_what_needs_all_indexes(shared, directory):
    shapes = {name: (fill, how) for name, fill, how in databases.SHAPES}
    fill, how = shapes["phone_with_a_collation"]
    load_file(shared, databases.make(os.path.join(directory, "phone"), fill, **how))
    for sql in ("ANALYZE", "REINDEX"):
        assert "no such collation sequence: LOCALIZED" in shared.post("/db/execute", [sql]).text, sql
    assert "LOCALIZED; without vacuum" in shared.get("/db/backup?vacuum").text
    shared.execute("CREATE TABLE plain(a UNIQUE)", "INSERT INTO plain VALUES(1)", "PRAGMA optimize")  # passes over it
    assert shared.one("SELECT stat FROM sqlite_stat1 WHERE tbl = 'plain'") == "1 1"


@pytest.mark.parametrize("path", ["/db/execute", "/db/request"])
def test_optimize_passes_over_a_key_that_lacks_its_collation(shared, directory, path):
    file = os.path.join(directory, "key" + path[4:])
    with contextlib.closing(sqlite3.connect(file)) as db:
        db.create_collation("L", lambda a, b: (a > b) - (a < b))
        db.executescript("CREATE TABLE u(a COLLATE L PRIMARY KEY) WITHOUT ROWID; INSERT INTO u VALUES('x');"
                         "CREATE TABLE t(a UNIQUE); INSERT INTO t VALUES(1)")
    load_file(shared, file)
    assert "error" not in shared.post(path, ["PRAGMA optimize"]).text
    assert shared.query("SELECT tbl, stat FROM sqlite_stat1") == [["t", "1 1"]]


def test_a_refusal_says_what_is_damaged(shared, directory):
    path = databases.make(os.path.join(directory, "file"), lambda c: c.executescript(
        "CREATE TABLE first(a); CREATE TABLE second(a); CREATE VIEW v AS SELECT 1; INSERT INTO second VALUES(1)"))
    with open(path, "rb") as f:
        good = f.read()
    bad = good[:8192] + b"\xa5" * 4096 + good[12288:]
    answer = shared.post("/db/load", bad, headers=FILE)
    assert answer.status == 400 and "(second)" in answer.text, answer
    answer = shared.post("/db/load", good.replace(b"CREATE VIEW v AS SELECT 1", b"CREATE VIEW v AS SELECT ("), headers=FILE)
    assert answer.status == 400 and "schema (v)" in answer.text, answer
    answer = shared.post("/db/load", good.replace(b"CREATE VIEW v AS SELECT 1", b"create-VIEW v AS SELECT 1"), headers=FILE)
    assert answer.status == 400 and "schema (v)" in answer.text, answer


def with_old_digits(memory, module, more=""):
    """An index as an older SQLite has made it, whatever ours here is: 0.1 + 0.2 is 0.3 in it."""
    own = "content" not in module
    return databases.make(os.path.join(memory, "old"), lambda c: c.executescript(
        "CREATE TABLE d(t, p); INSERT INTO d VALUES('a', '0.3'), ('b', 2); CREATE VIEW v AS SELECT rowid AS id, * FROM d;"
        "CREATE VIRTUAL TABLE f USING %s; INSERT INTO f(rowid, t, p) SELECT rowid, * FROM d;" % module
        + "UPDATE %s = 0.1 + 0.2 WHERE rowid = 1;" % ("d SET p" if not own else "f_content SET c1" + "p" * ("5" not in module))
        + more))


def forms_of(path):
    """The file, and what .dump, Python and rqlite make of it."""
    c = sqlite3.connect(path)
    tables = c.execute("SELECT name, sql FROM sqlite_master WHERE type = 'table' ORDER BY name").fetchall()

    def rows(name):
        columns = ", ".join('quote("%s")' % x[1] for x in c.execute("PRAGMA table_info(%s)" % name))
        return "".join("INSERT INTO %s VALUES(%s);\n" % (name, ",".join(r)) for r in c.execute("SELECT %s FROM %s" % (columns, name)))

    def text(made, rows_of_f, last):
        return "BEGIN; %s; %s %s COMMIT;" % (view, "".join(
            "%s;\n%s" % ((made, rows_of_f) if name == "f" else (sql, rows(name))) for name, sql in tables), last)

    view, = c.execute("SELECT sql FROM sqlite_master WHERE name = 'v'").fetchone()
    made = dict(tables)["f"]
    told = "PRAGMA writable_schema=ON; INSERT INTO sqlite_master VALUES('table','f','f',0,'%s')" % made
    off = "PRAGMA writable_schema=OFF;"
    with open(path, "rb") as f:
        forms = {"file": f.read(), "shell": text(told, "", off), "python": text(told, rows("f"), off), "rqlite": text(made, rows("f"), "")}
    c.close()
    return forms


def load_form(node, memory, form, warns=False):
    empty(node, memory)
    before = len(node.log())
    answer = node.post("/db/load", form, headers=FILE if isinstance(form, bytes) else TEXT)
    assert answer.status == 200 and "error" not in answer.text, answer
    assert ("'rebuild': f" in answer.json.get("warning", "")) == warns, answer
    return before


@pytest.mark.parametrize("module", ["fts5(a, content=%s)", "fts4(a, content=%s)"])
@pytest.mark.parametrize("table", ["d", "z"])
@pytest.mark.parametrize("first", [0, 1, 2])
def test_a_search_index_whose_rows_a_dump_has_numbered_anew_is_named(shared, memory, module, table, first):
    path = os.path.join(memory, "gaps.db")
    with contextlib.closing(sqlite3.connect(path)) as c:
        c.executescript("CREATE TABLE {0}(a); INSERT INTO {0}(rowid, a) VALUES({1}, 'foo'), ({1} + 1, 'bar');"
                        "CREATE VIRTUAL TABLE f USING {2}; INSERT INTO f(f) VALUES('rebuild')".format(table, first, module % table))
        forms = [subprocess.run(["sqlite3", path, ".dump"], capture_output=True, text=True, check=True).stdout, "\n".join(c.iterdump())]
    for form in forms:
        load_form(shared, memory, form, warns=first != 1)
    with open(path, "rb") as f:
        load_form(shared, memory, f.read())


def skip_with_old_digits(node):
    if node.query("SELECT CAST(0.1 + 0.2 AS TEXT)") == [["0.3"]]:
        pytest.skip("built with the system's SQLite, which writes 15 digits")


@pytest.mark.parametrize("module", ["fts5(t, p)", "fts4(t, p)", "fts3(t, p)", "fts5(t, p, content=d)", "fts4(t, p, content=d)",
                                    "fts5(t, p, content=v, content_rowid=id)"])
def test_a_search_index_with_the_digits_of_an_older_sqlite_is_made_anew(shared, memory, module):
    skip_with_old_digits(shared)
    for name, form in forms_of(with_old_digits(memory, module)).items():
        before = load_form(shared, memory, form)
        wait_until(lambda: "made the search index f anew" in shared.log()[before:], "a line for " + name)
        assert shared.query("SELECT rowid FROM f WHERE f MATCH '30000000000000004 OR b'") == [[1], [2]], name
        assert shared.query("SELECT rowid FROM f WHERE f MATCH '3'") == [], name


@pytest.mark.parametrize("text", ["p || ''", "replace(p, '.', ',')"])
def test_so_is_one_over_a_view_that_makes_texts_of_them(shared, memory, text):
    skip_with_old_digits(shared)
    path = with_old_digits(memory, "fts5(t, p, content=v, content_rowid=id)",
                           "DROP VIEW v; CREATE VIEW v AS SELECT rowid AS id, t, %s AS p FROM d" % text)
    forms = forms_of(path)
    for name in "file", "shell":
        load_form(shared, memory, forms[name])
        assert shared.query("SELECT rowid FROM f('30000000000000004 OR b')") == [[1], [2]], name


def over_a_view(memory, module, number, text, indexed, more=""):
    """The view makes that text of the number p; the index has got another."""
    return forms_of(databases.make(os.path.join(memory, "old"), lambda c: c.executescript(
        "CREATE TABLE d(t, p); INSERT INTO d VALUES('a 7', %s), ('b', 2); %s;"
        "CREATE VIEW v AS SELECT rowid AS id, rowid AS rowid, t, %s AS p FROM d; CREATE VIRTUAL TABLE f USING %s(t, p, content=v%s);"
        "INSERT INTO f(rowid, t, p) VALUES(1, %s), (2, 'b', (SELECT p FROM v WHERE id = 2))"
        % (number, more, text, module, ", content_rowid=id" * (module == "fts5"), indexed))))


@pytest.mark.parametrize("module", ["fts4", "fts5"])
@pytest.mark.parametrize("number, text, indexed, word", [
    ("0.1 + 0.2", "json_array(p)", "'[0.3]'", "30000000000000004"), ("0.1 + 0.2", "quote(p)", "'3.00000000000000044408e-01'", "30000000000000004"),
    ("676.9134521484375", "p", "'676.913452148437'", "9134521484375"), ("676.9134521484375", "p", "'676.913452148438'", "9134521484375")])
def test_so_is_one_whose_numbers_sqlite_cannot_write_as_they_were(shared, memory, module, number, text, indexed, word):
    skip_with_old_digits(shared)
    forms = over_a_view(memory, module, number, text, "'a 7', " + indexed)
    for name in "file", "shell":
        load_form(shared, memory, forms[name])
        assert shared.query("SELECT rowid FROM f WHERE f MATCH '%s OR b'" % word) == [[1], [2]], name


@pytest.mark.parametrize("module", ["fts4", "fts5"])
@pytest.mark.parametrize("text, indexed", [
    ("json_array(p)", "'a 8', '[0.333333333333333]'"), ("json_array(p)", "'a', '[0.333333333333333]'"), ("json_array(p)", "'a 7', NULL"),
    ("p", "'a 7', '0.33'"), ("substr(json_array(p), 12)", "'a 7', '3333333]'")])
def test_one_that_differs_otherwise_stays_and_the_client_is_told(shared, memory, module, text, indexed):
    skip_with_old_digits(shared)
    forms = over_a_view(memory, module, "1.0 / 3", text, indexed)
    for name in "file", "shell":
        load_form(shared, memory, forms[name], warns=True)
        assert shared.query("SELECT rowid FROM f WHERE f MATCH '33333333* OR b'") == [[1]] * ("333333333333333]" in indexed) + [[2]], name
        assert shared.query("SELECT rowid FROM f WHERE f MATCH '3333333333333333*'") == [], name


@pytest.mark.parametrize("module", ["fts4", "fts5"])
def test_one_over_an_rtree_is_looked_at_too(shared, memory, module):
    skip_with_old_digits(shared)
    load_form(shared, memory, over_a_view(
        memory, module, "0", "(SELECT x FROM r WHERE r.id = d.rowid)", "'a 7', '0.100000001490116'",
        "CREATE VIRTUAL TABLE r USING rtree(id, w, x); INSERT INTO r VALUES(1, 0, 0.1), (2, 0, 2)")["file"], warns=module == "fts5")
    assert shared.query("SELECT rowid FROM f WHERE f MATCH '100000001490116'") == [[1]] * (module == "fts5")


def test_the_warning_of_a_load_comes_through_a_follower_and_the_shell(cluster, memory):
    cluster.start(2)
    skip_with_old_digits(cluster.leader())
    path = with_old_digits(memory, "fts5(t, p, content=d)", "INSERT INTO d VALUES('secret', 1)")
    follower = cluster.follower()
    load_form(follower, memory, forms_of(path)["shell"], warns=True)
    done = subprocess.run([RQLITE, "%s:%d" % (follower.host, follower.http), ".restore " + path], capture_output=True, text=True, stdin=subprocess.DEVNULL)
    assert done.returncode == 0 and "'rebuild': f" in done.stderr, done
    empty(follower, memory)
    with open(path + ".sql", "w", encoding="utf-8") as f:
        f.write(forms_of(path)["shell"])
    done = subprocess.run([RQLITE, "%s:%d" % (follower.host, follower.http), ".read %s.sql" % path], capture_output=True, text=True,
                          stdin=subprocess.DEVNULL)
    assert done.returncode == 0 and "'rebuild': f" in done.stderr, done


@pytest.mark.parametrize("how", ["SAVEPOINT s; %s; ROLLBACK TO s", "CREATE TEMP TABLE f(f); %s",
                                 "ALTER TABLE f RENAME TO g; CREATE VIRTUAL TABLE f USING fts5(t); %s"])
def test_a_rebuild_that_does_not_reach_the_index_excuses_nothing(shared, memory, how):
    text = forms_of(with_old_digits(memory, "fts5(t, p)", "UPDATE f_content SET c1 = 'other'"))["python"]
    empty(shared, memory)
    text = text.replace("COMMIT;", how % "INSERT INTO f(f) VALUES('rebuild')" + "; COMMIT;")
    assert "is not sound" in shared.post("/db/load", text, headers=TEXT).text


def test_a_row_with_the_word_rebuild_is_no_command(shared, memory):
    skip_with_old_digits(shared)
    text = forms_of(with_old_digits(memory, "fts5(t, p)"))["shell"]
    load_form(shared, memory, text.replace("COMMIT;", "INSERT INTO f(t) VALUES('rebuild'); COMMIT;"))
    assert shared.query("SELECT rowid FROM f('30000000000000004')") == [[1]]


def test_a_search_index_of_only_some_rows_stays(shared, memory):
    skip_with_old_digits(shared)
    forms = forms_of(with_old_digits(memory, "fts5(t, p, content=d)", "INSERT INTO d VALUES('secret', 1)"))
    for name, form in forms.items():
        before = load_form(shared, memory, form, warns=True)
        wait_until(lambda: "the search index f stays as it is" in shared.log()[before:], "a line for " + name)
        assert shared.query("SELECT rowid FROM f('secret OR b')") == [[2]], name


def test_a_search_index_over_an_endless_view_does_not_hold_up_its_file(shared, memory):
    load_file(shared, with_old_digits(memory, "fts5(t, p, content=v, content_rowid=id)", """DROP VIEW v; CREATE VIEW v AS
        WITH RECURSIVE n(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM n) SELECT id, 1 AS t, 2 AS p FROM n WHERE id < 0"""))
    assert shared.query("SELECT rowid FROM f('b')") == [[2]]


def test_a_damaged_search_index_loads_with_a_rebuild_before_the_commit(shared, memory):
    forms = forms_of(with_old_digits(memory, "fts5(t, p)", "UPDATE f_content SET c1 = 'other'"))
    for name in "python", "rqlite":
        empty(shared, memory)
        assert "is not sound" in shared.post("/db/load", forms[name], headers=TEXT).text, name
        load_form(shared, memory, forms[name].replace("COMMIT;", "INSERT INTO f(f) VALUES('rebuild'); COMMIT;"))
        assert shared.query("SELECT rowid FROM f('other')") == [[1], [2]], name


def test_a_row_that_differs_in_a_late_digit_is_not_passed_over(shared, memory):
    text = forms_of(with_old_digits(memory, "fts5(t, p UNINDEXED)", "UPDATE f_content SET c1 = 1700000000.25"))["python"]
    load_form(shared, memory, text)
    empty(shared, memory)
    assert "virtual table f" in shared.post("/db/load", text.replace("1700000000.25", "1700000000.75", 1), headers=TEXT).text


def test_no_trigger_of_a_file_runs_while_it_is_checked(shared, memory):
    load_file(shared, databases.make(os.path.join(memory, "triggers"), lambda c: c.executescript(
        "CREATE VIRTUAL TABLE f USING fts5(a); CREATE TABLE t(a); DELETE FROM f_config;"
        "CREATE TRIGGER g AFTER INSERT ON f_config BEGIN INSERT INTO t VALUES(1); END")))
    assert shared.query("SELECT count(*) FROM t") == [[0]]


def test_the_planners_figures_are_limited_beside_a_null_too(shared, memory):
    empty(shared, memory)
    shared.execute("CREATE TABLE t(a)", "ANALYZE")
    assert "error" in shared.execute("INSERT INTO sqlite_stat1 VALUES('t', NULL, hex(zeroblob(17000000)))", errors=True)[0]


def test_a_file_does_not_grow_without_bound_by_its_indexes(shared, memory):
    path = databases.make(os.path.join(memory, "grows"), lambda c: c.executescript(
        "CREATE TABLE t(a); INSERT INTO t VALUES(1), (2), (3), (4), (5); CREATE INDEX i ON t(zeroblob(1+0*a));"
        "PRAGMA writable_schema=ON; UPDATE sqlite_master SET sql=replace(sql, '(1+', '(2000000+')"))
    with open(path, "rb") as f:
        answer = shared.post("/db/load", f.read(), headers=FILE)
    assert answer.status == 400 and "twice its size" in answer.text, answer


def test_indexes_that_are_small_only_with_case_sensitive_like_load(shared, memory):
    path = databases.make(os.path.join(memory, "like"), lambda c: c.executescript(
        "CREATE TABLE t(a, b);" + "".join("CREATE INDEX i%d ON t(b) WHERE a LIKE 'X%%';" % i for i in range(8)) +
        "PRAGMA case_sensitive_like=ON; INSERT INTO t VALUES('x', zeroblob(1000000)), ('X', 1)"))
    with open(path, "rb") as f:
        answer = shared.post("/db/load", f.read(), headers=FILE)
    assert answer.status == 200 and "case_sensitive_like=ON" in answer.json["warning"], answer
    assert shared.query("SELECT count(*) FROM dbstat WHERE name LIKE 'i_'") == [[8]]


@pytest.mark.parametrize("index", ["INDEX i ON t(a) WHERE a NOT LIKE 'a%'", "INDEX i ON t(a LIKE 'a%', a)",
                                   "UNIQUE INDEX i ON t(lower(a)) WHERE a LIKE 'a%'"])
@pytest.mark.parametrize("setting", ["ON", "OFF"])
def test_an_index_keeps_the_like_that_it_was_made_with(node, index, setting):
    pragma = "PRAGMA case_sensitive_like=" + setting
    node.start().execute(pragma, "CREATE TABLE t(a)", "CREATE " + index, "INSERT INTO t VALUES('Ab'), ('b')",
                         "INSERT OR IGNORE INTO t VALUES('ab')")
    file, dump = node.get("/db/backup").body, node.get("/db/backup?fmt=sql").body
    answer = node.post("/db/load", file, headers=FILE)
    assert ("case_sensitive_like=ON" in answer.json.get("warning", "")) == (setting == "ON"), answer
    node.execute(pragma)
    assert node.query("PRAGMA integrity_check") == [["ok"]]
    node.execute("DROP TABLE t", "PRAGMA case_sensitive_like=OFF")
    answer = node.post("/db/load", dump, headers={"Content-Type": "text/plain"})
    assert ("case_sensitive_like=ON" in answer.json.get("warning", "")) == (setting == "ON"), answer
    assert node.query("PRAGMA integrity_check") == [["ok"]]
    node.execute("DROP TABLE IF EXISTS t", pragma)
    answer = node.post("/db/load", dump, headers={"Content-Type": "text/plain"})
    assert "error" not in answer.text and "warning" not in answer.json, answer
    assert node.query("PRAGMA integrity_check") == [["ok"]]


def test_no_load_changes_like_without_a_word(node):
    def warning(body, headers={"Content-Type": "text/plain"}):
        return node.post("/db/load", body, headers=headers).json.get("warning", "")

    script = b"PRAGMA case_sensitive_like=ON; CREATE TABLE IF NOT EXISTS t(a, b AS (a LIKE 'a%'));"
    node.start()
    assert not warning(b"PRAGMA case_sensitive_like=ON; CREATE TABLE u(likes);")
    assert "has ended with the text" in warning(script)
    node.execute("PRAGMA case_sensitive_like=ON")
    assert not warning(script)
    file, dump = node.get("/db/backup").body, node.get("/db/backup?fmt=sql&tables=t").body
    assert "ends with the load" in warning(file, FILE)
    assert not warning(file, FILE)
    node.execute("DROP TABLE t")
    assert "loaded without" in warning(b"\xef\xbb\xbf" + dump)


def test_a_dump_leaves_the_like_of_other_programs_alone(node):
    node.start().execute("PRAGMA case_sensitive_like=ON", "CREATE TABLE t(likes)")
    assert b"case_sensitive_like" not in node.get("/db/backup?fmt=sql").body
    node.execute("CREATE TABLE u(a, b AS (a LIKE 'a%'))", "INSERT INTO u VALUES('abc')")
    other = sqlite3.connect(":memory:")
    other.executescript(node.get("/db/backup?fmt=sql").text)
    assert other.execute("SELECT b, 'a' LIKE 'A' FROM u").fetchall() == [(1, 1)]


def search_over(view, name="f"):
    """An empty search index, whose texts a view has."""
    return lambda c: c.executescript(
        "CREATE TABLE t(id INTEGER PRIMARY KEY); WITH c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c LIMIT 300) INSERT INTO t SELECT i FROM c;"
        "CREATE VIEW v AS SELECT id, %s AS a FROM t; CREATE VIRTUAL TABLE \"%s\" USING fts5(a, content=v, content_rowid=id)" % (view, name))


def test_a1_the_numbers_that_are_looked_at_for_a_search_index_count(node, memory):
    node.start("-db-max-write-time", "200ms")
    for words, ends in (("1.234567890123456 " + "x" * 4000, False), ("1.234567890123456e-300 " * 170, True)):
        path = databases.make(os.path.join(memory, "many%d" % ends), search_over("'%s'" % words))
        load_file(node, path)
        dump = node.get("/db/backup?fmt=sql").body
        node.execute("DROP TABLE f", "DROP VIEW v", "DROP TABLE t")
        assert ("execute timeout" in node.post("/db/load", dump, headers={"Content-Type": "text/plain"}).text) == ends


def test_a_warning_brings_no_control_character_to_the_terminal(shared, memory):
    path = databases.make(os.path.join(memory, "escape"), search_over("'1.234567890123456789'", "f\x1b[2J"))
    shell = subprocess.run([RQLITE, "-p", str(shared.http)], input=".restore %s\n" % path, capture_output=True, text=True, check=False)
    assert "Warning" in shell.stderr and "\x1b" not in shell.stderr + shell.stdout, shell


def rename_index(now, then, how):
    """Let SQLite take an index for another one than that which it has filled."""
    return "PRAGMA writable_schema=ON; UPDATE sqlite_schema SET name='%s', sql='CREATE %s' WHERE name='%s'" % (then, how.replace("'", "''"), now)


@pytest.mark.parametrize("lacks", [False, True])
def test_an_index_that_no_node_can_mend_is_refused_with_the_way_out(shared, memory, lacks):
    """Queries would go by it: they would miss rows that are there, and its dump could not be loaded."""
    path = os.path.join(memory, "file")
    unique = rename_index("j", "i", "UNIQUE INDEX i ON t(k)")
    for step in (["CREATE TABLE t(k, n); INSERT INTO t VALUES('a', 1), ('b', 2), (NULL, 3), (NULL, 4); CREATE UNIQUE INDEX i ON t(k);" +
                  rename_index("i", "j", "INDEX j ON t(k) WHERE k < 'a'"), "INSERT INTO t VALUES('b', 5), ('d', 6);" + unique] if lacks else
                 ["CREATE TABLE t(k, n); CREATE INDEX j ON t(k); INSERT INTO t VALUES('a', 1), ('b', 2), (NULL, 3), (NULL, 4), ('b', 5), ('d', 6);" + unique]):
        c = sqlite3.connect(path)
        c.executescript(step)
        c.close()
    with open(path, "rb") as f:
        answer = shared.post("/db/load", f.read(), headers=FILE)
    assert answer.status == 400 and "rows 2 and 5 of t are equal in the unique index i (1 such cases)" in answer.text, answer
    command = answer.text[answer.text.index("sqlite3 -cmd"):].replace("FILE", path).replace("...", "t")
    subprocess.run(command, shell=True, check=True, stdout=subprocess.DEVNULL)
    load_file(shared, path)
    assert shared.query("SELECT n FROM t WHERE k >= 'b' ORDER BY k") == [[2], [6]]


def test_keys_that_are_equal_here_are_refused_by_name(shared, memory):
    """A table WITHOUT ROWID whose program told 'b' from 'B': SQLite would find one of them only."""
    path = os.path.join(memory, "file")
    c = sqlite3.connect(path)
    c.executescript("CREATE TABLE t(k TEXT, n, PRIMARY KEY(k, n)) WITHOUT ROWID; INSERT INTO t VALUES('a', 1), ('b', 2), ('B', 2), ('B', 3);"
                    "PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql=replace(sql, 'TEXT', 'TEXT COLLATE NOCASE')")
    c.close()
    with open(path, "rb") as f:
        answer = shared.post("/db/load", f.read(), headers=FILE)
    assert answer.status == 400 and "rows of t are equal in the unique index sqlite_autoindex_t_1: B, 2 (1 such cases)" in answer.text, answer


def test_an_index_without_its_function_is_refused_if_it_lacks_rows(shared, memory):
    path = os.path.join(memory, "file")
    for step in ("CREATE TABLE t(k, n); INSERT INTO t VALUES('a', 1); CREATE INDEX i ON t(k, own_function(n));",
                 rename_index("i", "j", "INDEX j ON t(k, n) WHERE k < 'a'"),
                 "INSERT INTO t VALUES('b', 2);" + rename_index("j", "i", "INDEX i ON t(k, own_function(n))")):
        c = sqlite3.connect(path)
        c.create_function("own_function", 1, lambda a: a, deterministic=True)
        c.executescript(step)
        c.close()
        with open(path, "rb") as f:
            answer = shared.post("/db/load", f.read(), headers=FILE)
        assert answer.status == (200 if "'b'" not in step else 400), answer
    assert "index i lacks rows" in answer.text and "own_function" in answer.text, answer


def test_a_long_check_beside_a_computed_column_comes_back_from_its_dump(shared, memory):
    values = ",".join(str(i) for i in range(5000))
    load_file(shared, databases.make(os.path.join(memory, "file"), lambda c: c.executescript(
        "CREATE TABLE g(a CHECK(a IN (%s)), b AS (a + 1)); INSERT INTO g VALUES(7)" % values)))
    dump = shared.get("/db/backup?fmt=sql").body
    empty(shared, memory)
    load_text(shared, dump)
    assert shared.query("SELECT a, b FROM g") == [[7, 8]]


@pytest.mark.parametrize("lost", [1, 300])
def test_pages_that_hold_nothing_keep_no_file_out(shared, memory, lost):
    path = os.path.join(memory, "file")
    c = sqlite3.connect(path)
    c.executescript("CREATE TABLE t(a); INSERT INTO t VALUES('kept'); CREATE TABLE gone(a); INSERT INTO gone VALUES(zeroblob(%d))" % (4000 * lost))
    c.executescript("DROP TABLE gone")
    c.close()
    with open(path, "rb") as f:
        good = f.read()
    load_file(shared, path)
    for bad in (good[:32] + bytes(8) + good[40:],  # no free pages
                good[:36] + (7).to_bytes(4, "big") + good[40:]):  # another number of them
        with open(path, "wb") as f:
            f.write(bad)
        assert sqlite3.connect(path).execute("PRAGMA integrity_check").fetchone()[0] != "ok"
        load_file(shared, path)
        assert shared.query("SELECT a FROM t") == [["kept"]]
        assert shared.query("PRAGMA integrity_check") == [["ok"]]


@pytest.mark.parametrize("made", ["fts5(name)", "fts4(name)", "rtree(id, a, b)"])
def test_triggers_on_what_is_behind_a_virtual_table_come_in(shared, memory, made):
    """As sqlite-utils makes them, to count the rows of every table."""
    behind = {"fts5(name)": "f_docsize", "fts4(name)": "f_docsize", "rtree(id, a, b)": "f_rowid"}[made]
    path = databases.make(os.path.join(memory, "file"), lambda c: c.executescript(
        f"CREATE VIRTUAL TABLE f USING {made}; CREATE TABLE counts(t PRIMARY KEY, n);"
        f"CREATE TRIGGER c AFTER INSERT ON {behind} BEGIN INSERT OR REPLACE INTO counts SELECT 'f', count(*) FROM {behind}; END;"))
    load_file(shared, path)
    row = "(1, 2, 3)" if "rtree" in made else "('Cleo')"
    shared.execute(f"INSERT INTO f VALUES{row}", "ALTER TABLE counts RENAME n TO rows")
    assert shared.query("SELECT * FROM counts") == [["f", 1]]


@pytest.mark.exhaustive
def test_the_shell_reads_restores_and_dumps(running, directory):
    """What sqlite3 wrote, what it has recovered, and what our own shell dumps."""
    def shell(*lines):
        run = subprocess.run([RQLITE, "-H", running.host, "-p", str(running.http)], input="\n".join(lines) + "\n", capture_output=True,
                             text=True, check=False, cwd=directory)
        assert "rror" not in run.stdout + run.stderr and "ERR!" not in run.stderr, run
        return run.stdout

    source = databases.make(os.path.join(directory, "file"), lambda c: c.executescript(
        "CREATE TABLE k(a); INSERT INTO k VALUES('it''s;\n.quit\n'); CREATE VIRTUAL TABLE f USING fts4(x); INSERT INTO f VALUES('hello');"))
    dump = subprocess.run(["sqlite3", source, ".dump"], check=True, capture_output=True, text=True).stdout
    recovered = ".dbconfig defensive off\n" + dump.replace("PRAGMA foreign_keys=OFF;\n", "").replace("BEGIN TRANSACTION", "BEGIN")
    again = "DROP TABLE f; DROP TABLE k;"
    for text in (dump, recovered):
        with open(os.path.join(directory, "in.sql"), "w", encoding="utf-8") as f:
            f.write(text)
        for command in (".read in.sql", ".restore in.sql"):
            shell(command, ".dump out.sql")
            assert running.query("SELECT x FROM f WHERE f MATCH 'hello'") == [["hello"]]
            shell(again, ".restore out.sql")
            assert running.query("SELECT x FROM f WHERE f MATCH 'hello'") == [["hello"]]
            assert running.query("SELECT a FROM k") == [["it's;\n.quit\n"]]
            shell(again)


@pytest.mark.soak
def test_reals_come_back_bit_for_bit(shared, memory):
    """SQLite 3.40 rounds twice when it reads a number, and three times below 1e-290; 3.50 misses many beyond 1e100."""
    dice, n = random.Random(1), int(os.environ.get("REALS", 2000))
    values = [48.855518, 92.049709, 130.500197, 0.0, -0.0, 1.7976931348623157e308, 2.2250738585072014e-308]
    values += [2.0 ** e for e in range(-1074, 1024)] + [float(f"1e{e}") for e in range(-323, 309)]
    for _ in range(n):
        values += [struct.unpack("<d", struct.pack("<Q", bits))[0]
                   for bits in (dice.randrange(0x7ff << 52), dice.getrandbits(dice.randint(1, 59)) | 1 << 63)]
        values += [round(dice.uniform(-200, 200), 6), float(f"{dice.randrange(10 ** 15)}e{dice.randint(-330, 290)}")]

    def read(name):
        c = sqlite3.connect(os.path.join(memory, name))
        got = [a.hex() for a, in c.execute("SELECT a FROM t")]
        c.close()
        return len(got), [(a.hex(), b) for a, b in zip(values, got) if a.hex() != b][:5]

    c = sqlite3.connect(os.path.join(memory, "file"))
    with c:
        c.execute("CREATE TABLE t(a)")
        c.executemany("INSERT INTO t VALUES(?)", [(a,) for a in values])
    c.close()
    load_file(shared, os.path.join(memory, "file"))
    dump = shared.get("/db/backup?fmt=sql").body
    in_shell(memory, dump)
    empty(shared, memory)
    load_text(shared, dump)
    written(shared, memory)
    assert read("restored") == read("backup") == (len(values), [])
