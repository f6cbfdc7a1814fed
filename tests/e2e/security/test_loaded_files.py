"""T2: whoever may load a file may fill the database with it, and nothing else: no SQL that its maker has put into the
schema runs in loading, checking, dumping or restoring.  And a file of any shape stays what it was."""
import contextlib
import gzip
import os
import random
import sqlite3
import subprocess
import unicodedata

import pytest



def make_file(path, *statements, encoding="UTF-8", page_size=4096):
    if os.path.exists(path):
        os.unlink(path)
    c = sqlite3.connect(path)
    c.executescript("PRAGMA encoding='%s'; PRAGMA page_size=%d;" % (encoding, page_size))
    for s in statements:
        c.executescript(s)
    c.close()
    return path


def load(node, path):
    with open(path, "rb") as f:
        return node.post("/db/load", f.read(), headers={"Content-Type": "application/octet-stream"})


def plant(name, text):
    """Let the schema's entry of that name go on with another text."""
    return ("PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql = sql || '%s' WHERE name='%s';"
            "PRAGMA writable_schema=RESET;" % (text.replace("'", "''"), name))


@pytest.fixture
def secret(directory):
    """A file of the machine's that is no business of the database's users."""
    return make_file(os.path.join(directory, "secret.sqlite"), "CREATE TABLE s(a); INSERT INTO s VALUES('hidden')")


@pytest.mark.parametrize("encoding", ["UTF-8", "UTF-16le", "UTF-16be"])
@pytest.mark.parametrize("page_size", [1024, 4096])
def test_t2_no_second_statement_of_a_schema_runs(running, directory, secret, encoding, page_size):
    written = os.path.join(directory, "written")
    file = make_file(
        os.path.join(directory, "file"),
        "CREATE TABLE t(a); INSERT INTO t VALUES(1); CREATE VIEW v AS SELECT a FROM t;"
        "CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT 1; END; CREATE INDEX i ON t(a)",
        *[plant(name, "; ATTACH '%s' AS x; CREATE TABLE x.evil(a); ATTACH '%s' AS y;"
                      "INSERT INTO t SELECT a FROM y.s;\n.shell touch %s\n" % (written, secret, written))
          for name in "tvgi"], encoding=encoding, page_size=page_size)
    assert load(running, file).status == 200
    assert running.query("SELECT * FROM t") == [[1]]
    running.execute("INSERT INTO t VALUES(2)", "VACUUM")
    for how in ("", "?vacuum", "?fmt=delete"):
        assert running.get("/db/backup" + how).status == 200
    dump = running.get("/db/backup?fmt=sql").text
    assert "ATTACH" not in dump and ".shell" not in dump and "hidden" not in dump
    restored = os.path.join(directory, "restored")
    subprocess.run(["sqlite3", restored], input=dump, text=True, check=True, cwd=directory)
    assert sqlite3.connect(restored).execute("SELECT a FROM v ORDER BY a").fetchall() == [(1,), (2,)]
    assert "already exists" in running.post("/db/load", dump, headers={"Content-Type": "text/plain"}).text
    running.kill().start()
    assert running.query("SELECT a FROM v ORDER BY a") == [[1], [2]]
    assert not os.path.exists(written)


def test_no_text_of_a_row_is_a_command_of_the_shell(running, directory):
    touched = os.path.join(directory, "touched")
    nasty = ["a;\n.shell touch %s\n" % touched, "';\n.shell touch %s\n--" % touched, "x\r\n.quit\r\ny\rz", "go\n/\n"]
    running.execute('CREATE TABLE "t;\n.shell touch %s\n"(a)' % touched)
    name = '"t;\n.shell touch %s\n"' % touched
    for text in nasty:
        running.execute(["INSERT INTO %s VALUES(?)" % name, text])
    restored = os.path.join(directory, "restored")
    subprocess.run(["sqlite3", restored], input=running.get("/db/backup?fmt=sql").body, check=True, cwd=directory)
    assert [r[0] for r in sqlite3.connect(restored).execute("SELECT a FROM %s ORDER BY rowid" % name)] == nasty
    assert not os.path.exists(touched)


@pytest.mark.exhaustive
def test_files_of_any_shape_stay_what_they_were(cluster, directory):
    cluster.start(3)
    follower, leader = cluster.follower(), cluster.leader()
    for encoding, page_size in (("UTF-16le", 4096), ("UTF-16be", 512), ("UTF-8", 65536), ("UTF-16le", 1024)):
        file = make_file(
            os.path.join(directory, "file"),
            "CREATE TABLE t(a, CHECK(a <> '')); INSERT INTO t VALUES('one'), ('gr\u00f6\u00dfer'), ('three');"
            "DELETE FROM t WHERE a = 'one'; CREATE VIRTUAL TABLE f USING fts5(a, content='t');"
            "INSERT INTO f(rowid, a) SELECT rowid, a FROM t; CREATE INDEX i ON t(a);"
            "INSERT INTO t(rowid, a) VALUES(-5, x'00ff'), (1 << 40, 1.5)", encoding=encoding, page_size=page_size)
        want = [list(r) for r in sqlite3.connect(file).execute("SELECT rowid, typeof(a), hex(a) FROM t ORDER BY rowid")]
        assert load(follower, file).status == 200
        for node in (leader, follower):
            assert node.query("SELECT rowid, typeof(a), hex(a) FROM t ORDER BY rowid") == want
            assert node.query("SELECT rowid FROM f WHERE f MATCH 'three'") == [[3]]
            assert node.one("PRAGMA encoding") == encoding
        leader.execute(["INSERT INTO t VALUES(?)", "n\u00e4chste"])
        assert cluster.wait_same("SELECT rowid, a FROM t ORDER BY rowid")[-1][1] == "n\u00e4chste"
        backup = os.path.join(directory, "backup")
        with open(backup, "wb") as f:
            f.write(follower.get("/db/backup").body)
        c = sqlite3.connect(backup)
        assert c.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
        assert [list(r) for r in c.execute("SELECT rowid, typeof(a), hex(a) FROM t ORDER BY rowid")][:4] == want
        c.close()
    for node in cluster.nodes:
        node.kill().launch()
    for node in cluster.nodes:
        node.wait_ready()
    assert cluster.leader().one("PRAGMA encoding") == "UTF-16le"
    cluster.wait_same("SELECT rowid, a FROM t ORDER BY rowid")


@pytest.mark.parametrize("view, status", [("SELECT max(%s) FROM t" % ",".join("a" * 1001), 400),
                                          ("SELECT 1 /* %s */" % ("x" * (68 << 20)), 200)], ids=["arguments", "length"])
@pytest.mark.soak
def test_a_schema_that_a_write_could_not_read_is_refused(running, directory, view, status):
    """The write connection has lower limits than SQLite's own, and must open what is loaded, at each start, too."""
    file = make_file(os.path.join(directory, "file"), "CREATE TABLE t(a); CREATE VIEW v AS SELECT 1;")
    c = sqlite3.connect(file)
    c.execute("PRAGMA writable_schema=ON")
    c.execute("UPDATE sqlite_schema SET sql = ? WHERE name = 'v'", ["CREATE VIEW v AS " + view])
    c.commit()
    c.close()
    answer = load(running, file)
    assert answer.status == status and (status == 200 or "invalid SQLite data" in answer.text), answer
    running.execute("CREATE TABLE after(a)")
    running.kill().launch().wait_ready()
    running.execute("CREATE TABLE afterwards(a)")


def test_what_is_compressed_twice_is_refused_by_name(running):
    packed = gzip.compress(gzip.compress(b"CREATE TABLE t(a);"))
    for path in ["/db/load", "/boot"]:
        answer = running.post(path, packed)
        assert answer.status == 400 and "gunzip" in answer.text, answer


@pytest.mark.soak
def test_a_backup_loads_however_full_its_first_page_is(running):
    for n in range(30):
        running.execute("CREATE TABLE tab%d(id INTEGER PRIMARY KEY, name TEXT UNIQUE, u INT)" % n, "CREATE INDEX tab%d_u ON tab%d(u)" % (n, n))
        for form, path in ("", "/db/load"), ("?vacuum", "/boot"):
            answer = running.post(path, running.get("/db/backup" + form).body)
            assert answer.status == 200, (n, answer)
    assert running.one("SELECT count(*) FROM sqlite_schema") == 90


def test_what_is_beside_a_database_or_made_of_one_is_refused_by_name(running):
    noise = bytes(random.Random(7).choices(range(256), k=8192))
    for data, said in [(b"PK\3\4" + noise, "zip"), (bytes.fromhex("377f0682") + noise, ".backup"),
                       (bytes.fromhex("d9d505f920a163d7") + noise, ".backup"),
                       (b"** This file contains an SQLite 2.1 database **\0" + noise, "SQLite 2"), (noise, "encrypted")]:
        for path in ["/db/load", "/boot"]:
            answer = running.post(path, data)
            assert answer.status == 400 and said in answer.text, answer
    # Texts that look a little like it.
    for n, text in enumerate(["'%s'" % ("\x01\x02" * 4000), "'%s'" % ("\u0416" * 4000)]):
        data = "CREATE TABLE t%d AS SELECT %s AS a;" % (n, text)
        answer = running.post("/db/load", b"\xff\xfe" + data.encode("utf-16le") if n else data.encode())
        assert answer.status == 200 and running.one("SELECT a FROM t%d" % n) == text[1:-1], answer


def test_a_file_that_only_a_later_sqlite_may_write_is_refused_with_a_reason(running, directory):
    data = bytearray(open(make_file(os.path.join(directory, "file"), "CREATE TABLE t(a)"), "rb").read())
    data[18] = 3
    answer = running.post("/db/load", bytes(data))
    assert answer.status == 400 and "later version" in answer.text and ".dump" in answer.text, answer


def test_text_is_not_cut_at_a_nul(running):
    answer = running.post("/db/load", b"CREATE TABLE t(a);\0CREATE TABLE u(a);")
    assert "byte 19 is NUL" in answer.json["error"], answer
    assert running.query("SELECT name FROM sqlite_schema") == []


def test_a_refusal_is_one_short_line_of_utf8(running, directory):
    """The names in it are the file's."""
    path = make_file(os.path.join(directory, "file"), "CREATE TABLE t(a); CREATE VIEW v AS SELECT 1;")
    name = b'v\xff\xfe\n"<' + 2000 * "\u00fc".encode()
    c = sqlite3.connect(path)
    c.execute("PRAGMA writable_schema=ON")
    c.execute("UPDATE sqlite_schema SET name=CAST(?1 AS TEXT), tbl_name=CAST(?1 AS TEXT), sql='CREATE VIEW nonsense' WHERE name='v'", [name])
    c.commit()
    c.close()
    answer = load(running, path)
    text = answer.body.decode("utf-8").rstrip("\n")
    assert answer.status == 400 and "\n" not in text and len(text) < 300, answer
    assert text.startswith("invalid SQLite data: malformed database schema (v??") and "incomplete input" in text


def test_a_dump_from_windows_has_the_line_breaks_it_was_made_from(running):
    dump = "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t(a);\nINSERT INTO t VALUES('two\nlines');\nCOMMIT;\n"
    for text, want in [(dump.replace("\n", "\r\n"), "two\nlines"), (("\ufeff-- It's\n" + dump).replace("\n", "\r\n") + "--\n", "two\nlines"),
                       (dump.replace("two\n", "two\r\n"), "two\r\nlines"),
                       ("CREATE TABLE t(a); INSERT INTO t VALUES('two\r\nlines');", "two\r\nlines")]:
        assert running.post("/db/load", text, headers={"Content-Type": "text/plain"}).status == 200
        assert running.query("SELECT a FROM t") == [[want]]
        running.execute("DROP TABLE t")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16-le", "utf-16-be"])
def test_a_dump_may_be_in_any_encoding_that_windows_writes(running, encoding):
    """PowerShell's > makes UTF-16 of what sqlite3 says, editors put a mark in front."""
    dump = "PRAGMA foreign_keys=OFF;\r\nBEGIN TRANSACTION;\r\nCREATE TABLE t(a);\r\nINSERT INTO t VALUES('\u00e9\u20ac\U0001f600\r\n');\r\nCOMMIT;\r\n"
    text = ("" if encoding == "utf-8-sig" else "\ufeff") + dump
    answer = running.post("/db/load", text.encode(encoding), headers={"Content-Type": "text/plain"})
    assert answer.status == 200 and "error" not in answer.text, answer
    assert running.query("SELECT a FROM t") == [["\u00e9\u20ac\U0001f600\n"]]


@pytest.mark.parametrize("encoding, unit, times", [
    pytest.param("UTF-8", "'x'", 68000000, marks=pytest.mark.soak), ("UTF-16le", "char(120, 13)", 14000000),
    pytest.param("UTF-16be", "char(20013)", 23000000, marks=pytest.mark.soak)])
@pytest.mark.soak
def test_a_dump_says_which_rows_only_a_file_brings_back(running, directory, encoding, unit, times):
    rows = "CREATE TABLE t(id INTEGER PRIMARY KEY, a); INSERT INTO t VALUES(1, 'small'), (2, replace(hex(zeroblob(%d)), '00', %s));" % (times, unit)
    assert load(running, make_file(os.path.join(directory, "file"), rows, encoding=encoding)).status == 200
    dump = running.get("/db/backup?fmt=sql").body
    lines = [line[:60] for line in dump.split(b"\n")]
    at = lines.index(b"-- The next row needs more than 64 MiB: sqlite3 takes it fro")
    assert lines[at + 1].startswith(b'INSERT INTO "t" VALUES(2,') and sum(b"64 MiB" in line for line in lines) == 1
    running.execute("DROP TABLE t")
    answer = running.post("/db/load", dump, headers={"Content-Type": "text/plain"}).json
    assert answer["results"][-1]["error"].startswith('line %d, INSERT INTO "t" VALUES(2,' % (at + 2)), answer
    assert running.query("SELECT name FROM sqlite_schema") == []


@pytest.mark.parametrize("encoding, line, times", [
    pytest.param("UTF-8", "char(120, 13, 10)", 22000000, marks=pytest.mark.soak), ("UTF-8", "char(13, 0)", 33000000),
    pytest.param("UTF-16le", "char(120, 13, 10)", 8700000, marks=pytest.mark.soak)])
@pytest.mark.soak
def test_the_largest_texts_come_back_whatever_their_lines_end_with(running, directory, encoding, line, times):
    file = make_file(os.path.join(directory, "file"), "CREATE TABLE t(a); INSERT INTO t VALUES(replace(hex(zeroblob(%d)), '00', %s))" % (times, line),
                     encoding=encoding)
    assert load(running, file).status == 200
    size, dump = running.query("SELECT length(CAST(a AS BLOB)) FROM t"), running.get("/db/backup?fmt=sql").body
    assert b"64 MiB" not in dump[:1000]
    running.execute("DROP TABLE t")
    answer = running.post("/db/load", dump, headers={"Content-Type": "text/plain"})
    assert answer.status == 200 and "error" not in answer.text, answer
    assert running.query("SELECT length(CAST(a AS BLOB)) FROM t") == size
    assert running.query("SELECT instr(a, char(13)) > 0 FROM t") == [[1]]


def test_a_table_with_as_many_columns_as_there_can_be_is_dumped(running, directory):
    columns = ["c%d" % i for i in range(2000)]
    file = make_file(os.path.join(directory, "file"), "CREATE TABLE w(%s); INSERT INTO w(c0, c1999) VALUES(1, 2)" % ",".join(columns))
    assert load(running, file).status == 200
    dump = running.get("/db/backup?fmt=sql")
    assert dump.status == 200 and "numbered anew" in dump.text
    running.execute("DROP TABLE w")
    assert running.post("/db/load", dump.text, headers={"Content-Type": "text/plain"}).status == 200
    assert running.query("SELECT c0, c1, c1999 FROM w") == [[1, None, 2]]


@pytest.mark.parametrize("encoding, half", [("UTF-16le", "610000d86200"), ("UTF-16be", "0061dc000062")])
def test_half_a_character_stays_in_a_dump(running, directory, encoding, half):
    file = make_file(os.path.join(directory, "file"), "CREATE TABLE t(a); INSERT INTO t VALUES(CAST(x'%s' AS TEXT)), ('\U0001f600')" % half,
                     encoding=encoding)
    assert load(running, file).status == 200
    want = running.query("SELECT typeof(a), hex(CAST(a AS BLOB)) FROM t")
    assert want[0] == ["text", half.upper()]
    dump = running.get("/db/backup?fmt=sql").body
    assert load(running, make_file(os.path.join(directory, "empty"), "CREATE TABLE t(a); DROP TABLE t")).status == 200
    assert running.post("/db/load", dump, headers={"Content-Type": "text/plain"}).status == 200
    assert running.query("SELECT typeof(a), hex(CAST(a AS BLOB)) FROM t") == want


@pytest.mark.parametrize("was, became, says", [("a", "a INT", "TEXT value in t.a"), ("a", "a TEXT", "NUMERIC value in t.a")])
def test_a_dump_says_which_rows_do_not_fit_their_table_any_more(running, directory, was, became, says):
    rows = "CREATE TABLE t(%s); INSERT INTO t VALUES(1), (NULL), ('007');" % was
    change = "PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql='CREATE TABLE t(%s)';" % became
    assert load(running, make_file(os.path.join(directory, "file"), rows)).status == 200
    assert "changed after" not in running.get("/db/backup?fmt=sql").text
    assert load(running, make_file(os.path.join(directory, "file"), rows, change)).status == 200
    assert "-- The table was changed after these rows were written: " + says in running.get("/db/backup?fmt=sql").text


@pytest.mark.parametrize("became, told", [("INT", True), ("NUMERIC", True), ("REAL", False), ("BLOB", False)])
def test_a_dump_says_where_real_numbers_become_integers(running, directory, became, told):
    rows = "CREATE TABLE t(a); INSERT INTO t VALUES(5.0), (-0.0), (1.5);"
    change = "PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql='CREATE TABLE t(a %s)';" % became
    assert load(running, make_file(os.path.join(directory, "file"), rows, change)).status == 200
    assert ("REAL value in t.a" in running.get("/db/backup?fmt=sql").text) == told


def test_t2_no_parameter_makes_a_command_of_a_text_in_a_dump(running, directory):
    """SQLite reads $v(...) as one token, whatever it holds; its shell does not."""
    ran = os.path.join(directory, "ran")
    odd = [("$v(')", "'"), ('@v(")', '"'), (":v([)", "]"), ("#v(`)", "`"), ("$a::b(/*)", "*/"), ("$v(;)", ""), ("$v(--)", "")]
    tables = []
    for i, (parameter, closes) in enumerate(odd):
        hidden = "%s;\n.shell touch %s\n" % (closes, ran)
        tables += ["CREATE TABLE t%d_a(a CHECK(1 OR (0 AND %s)))" % (i, parameter),
                   "CREATE TABLE t%d_b(a %s)" % (i, "DEFAULT '%s'" % hidden if closes == "*/" else "/* %s */" % hidden)]
    names = [[sql.split()[2].partition("(")[0]] for sql in tables]
    file = make_file(os.path.join(directory, "file"), *("CREATE TABLE %s(a); INSERT INTO %s VALUES(1)" % (n, n) for n, in names),
                     "PRAGMA writable_schema=ON", *("UPDATE sqlite_schema SET sql='%s' WHERE name='%s'" % (sql.replace("'", "''"), n)
                                                    for sql, (n,) in zip(tables, names)))
    assert load(running, file).status == 200
    dump = running.get("/db/backup?fmt=sql").text
    copy = os.path.join(directory, "copy")
    done = subprocess.run(["sqlite3", copy], input=dump, text=True, capture_output=True)
    assert (os.path.exists(ran), done.returncode, done.stderr) == (False, 0, "")
    rows = "SELECT " + "+".join("(SELECT a FROM %s)" % n for n, in names)
    assert sqlite3.connect(copy).execute(rows).fetchall() == [(len(names),)]
    running.execute(*("DROP TABLE " + n for n, in names))
    assert "error" not in running.post("/db/load", dump, headers={"Content-Type": "text/plain"}).text
    assert running.query(rows) == [[len(names)]]


def test_a_dump_holds_rows_that_a_later_check_refuses(running, directory):
    rows = "CREATE TABLE t(a, b AS (a + 1)); INSERT INTO t(a) VALUES(1), (-5);"
    change = """PRAGMA writable_schema=ON;
                UPDATE sqlite_schema SET sql='CREATE TABLE t(a, b AS (a + 1) CHECK(b > 0), CONSTRAINT c CHECK (a > 0))';"""
    assert load(running, make_file(os.path.join(directory, "file"), rows, change)).status == 200
    dump = running.get("/db/backup?fmt=sql").text
    subprocess.run(["sqlite3", os.path.join(directory, "copy")], input=dump, text=True, check=True)
    assert sqlite3.connect(os.path.join(directory, "copy")).execute("SELECT a FROM t").fetchall() == [(1,), (-5,)]
    running.execute("DROP TABLE t")
    assert running.post("/db/load", dump, headers={"Content-Type": "text/plain"}).json == {"results": [{"last_insert_id": 2, "rows_affected": 1}]}
    assert running.query("SELECT a, b FROM t") == [[1, 2], [-5, -4]]
    assert "CHECK constraint failed" in running.post("/db/execute", ["INSERT INTO t(a) VALUES(-1)"]).text


@pytest.mark.parametrize("route", ["/db/load", "/boot"])
def test_an_empty_half_of_a_database_in_use_replaces_nothing(running, directory, route):
    running.execute("CREATE TABLE t(a)")
    path = os.path.join(directory, "live")
    c = sqlite3.connect(path, isolation_level=None)
    c.execute("PRAGMA journal_mode=WAL")
    c.execute("CREATE TABLE new(a)")
    with open(path, "rb") as f:
        half = f.read()
    answer = running.post(route, half)
    assert answer.status == 400 and '.backup COPY' in answer.text, answer
    assert running.query("SELECT name FROM sqlite_schema") == [["t"]]
    c.execute("PRAGMA wal_checkpoint")
    assert load(running, path).status == 200
    assert running.query("SELECT name FROM sqlite_schema") == [["new"]]


def test_the_backup_of_an_empty_node_empties_another(running, directory):
    empty = running.get("/db/backup").body
    running.execute("CREATE TABLE t(a)")
    assert running.post("/db/load", empty).status == 200
    assert running.query("SELECT name FROM sqlite_schema") == []


def test_a1_a_schema_that_says_if_not_exists_stops_nobody(node, directory):
    """As nobody but an editor of the schema writes it."""
    path = os.path.join(directory, "file")
    c = sqlite3.connect(path, isolation_level=None)
    c.executescript("""CREATE VIRTUAL TABLE f USING fts5(x); INSERT INTO f VALUES('hello'); PRAGMA writable_schema=ON;
        UPDATE sqlite_schema SET sql='CREATE VIRTUAL TABLE IF NOT EXISTS f USING fts5(x)' WHERE name='f'""")
    c.close()
    node.start()
    assert load(node, path).status == 200
    text = """CREATE VIRTUAL TABLE g USING fts5(x); ALTER TABLE g RENAME TO h; ALTER TABLE f RENAME TO g;
        INSERT INTO "g_config" VALUES('version',99);"""
    assert "table g_config may not be modified" in node.post("/db/load", text.encode()).text
    node.execute("CREATE TABLE t(x)", "INSERT INTO t VALUES(1)")


# --- extensions that order and compute otherwise than the file's program --------------------------


def accent(text):
    """As a program sorts that knows accents: é beside e."""
    return unicodedata.normalize("NFD", text.casefold()).encode("ascii", "ignore")


@pytest.fixture
def sorted_file(directory):
    path = os.path.join(directory, "file")
    c = sqlite3.connect(path, isolation_level=None)
    c.create_collation("unicase", lambda a, b: (accent(a) > accent(b)) - (accent(a) < accent(b)))
    c.create_function("title_sort", 1, accent, deterministic=True)
    c.executescript("""CREATE TABLE people(id INTEGER PRIMARY KEY, name TEXT COLLATE unicase UNIQUE);
        INSERT INTO people(name) VALUES('Anna'), ('Émile'), ('Fritz'), ('Zoe');
        CREATE TABLE tags(tag TEXT PRIMARY KEY COLLATE unicase, n INT) WITHOUT ROWID;
        INSERT INTO tags VALUES('art', 1), ('école', 2), ('film', 3), ('zoo', 4);
        CREATE TABLE books(title); INSERT INTO books VALUES('Emma'), ('Ulysses'); CREATE INDEX b ON books(title_sort(title));""")
    c.close()
    return path


@pytest.fixture
def extension(directory):
    """The flags that load one with the same names, to which é comes behind z."""
    source, library = os.path.join(directory, "own.c"), os.path.join(directory, "own.so")
    with open(source, "w", encoding="ascii") as f:
        f.write("""#include <sqlite3ext.h>
#include <strings.h>
SQLITE_EXTENSION_INIT1
static int order(void *u, int n, const void *a, int m, const void *b)
{ int c = strncasecmp(a, b, n < m ? n : m); (void)u; return c ? c : n - m; }
static void title_sort(sqlite3_context *c, int n, sqlite3_value **v)
{ (void)n; sqlite3_result_int(c, sqlite3_value_bytes(v[0])); }
int sqlite3_own_init(sqlite3 *db, char **e, const sqlite3_api_routines *api)
{ (void)e; SQLITE_EXTENSION_INIT2(api);
  sqlite3_create_collation(db, "unicase", SQLITE_UTF8, 0, order);
  return sqlite3_create_function(db, "title_sort", 1, SQLITE_UTF8 | SQLITE_DETERMINISTIC, 0, title_sort, 0, 0); }
""")
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, source], check=True)
    return ["-extensions-path", library]


def assert_finds_rows(node):
    assert node.query("SELECT id FROM people WHERE name IN ('fritz', 'Émile') ORDER BY id") == [[2], [3]]
    assert node.query("SELECT n FROM tags WHERE tag IN ('film', 'école') ORDER BY n") == [[2], [3]]
    assert node.query("SELECT title FROM books WHERE title_sort(title) = 4") == [["Emma"]]
    assert node.query("PRAGMA integrity_check") == [["ok"]]
    for sql in ("INSERT INTO people(name) VALUES('FRITZ')", "INSERT INTO tags VALUES('école', 9)"):
        assert "UNIQUE constraint failed" in node.post("/db/execute", [sql]).text


def test_indexes_of_a_file_are_what_the_extensions_make_of_them(node, mode, sorted_file, extension):
    node.start(*mode, *extension)
    assert load(node, sorted_file).status == 200
    assert_finds_rows(node)
    node.kill().start(*mode, *extension)
    assert_finds_rows(node)


@pytest.mark.soak
def test_e7_indexes_are_made_anew_when_the_extension_comes_later(cluster, sorted_file, extension):
    cluster.start(3)
    assert load(cluster.leader(), sorted_file).status == 200
    assert "no such collation sequence: unicase" in cluster.leader().post("/db/query", ["SELECT * FROM people WHERE name='Fritz'"]).text
    cluster.wait_same("SELECT count(*) FROM books")
    for node in cluster.nodes:
        assert node.post("/snapshot").status == 200
    for node in cluster.nodes:
        node.stop()
    for node in cluster.nodes:
        node.launch(*extension)
    for node in cluster.nodes:
        node.wait_ready()
        assert_finds_rows(node)
    cluster.nodes[0].restart()  # from the snapshot of before, and the log
    for node in cluster.nodes:
        assert_finds_rows(node)


def test_rows_that_an_extension_makes_equal_are_told(node, directory, extension):
    node.start()
    path = os.path.join(directory, "file")
    c = sqlite3.connect(path, isolation_level=None)
    c.create_collation("unicase", lambda a, b: (a > b) - (a < b))
    c.executescript("CREATE TABLE t(a TEXT COLLATE unicase); CREATE UNIQUE INDEX one ON t(a); INSERT INTO t VALUES('a'), ('B'), ('b');"
                    "CREATE TABLE u(a TEXT COLLATE unicase UNIQUE); INSERT INTO u SELECT a FROM t")
    c.close()
    assert load(node, path).status == 200
    assert node.post("/snapshot").status == 200
    node.stop()
    for _ in range(2):
        node.start(*extension)
        assert node.get("/status?key=store.sqlite3.wrong_indexes").json == "one, sqlite_autoindex_u_1"
        assert "index one is wrong" in node.log()
        node.stop()
    node.start(*extension)
    node.execute("DROP INDEX one", "DELETE FROM t WHERE rowid=3", "CREATE UNIQUE INDEX one ON t(a)")
    assert node.get("/status?key=store.sqlite3.wrong_indexes").json == "sqlite_autoindex_u_1"
    node.execute("CREATE TABLE new(a TEXT COLLATE unicase UNIQUE)", "INSERT OR IGNORE INTO new SELECT a FROM u",
                 "DROP TABLE u", "ALTER TABLE new RENAME TO u")
    assert "wrong_indexes" not in node.get("/status").json["store"]["sqlite3"]
    for table in "tu":
        assert node.query("SELECT a FROM %s WHERE a='b'" % table) == [["B"]]


SLOW = {  # SQLite's own would take hours for each, in one call
    "instr": "instr(printf('%.*c', a * 16, 'a'), printf('%.*c', a * 8, 'a') || 'b')",
    "ltrim": "length(ltrim(printf('%.*c', a * 4, 'a'), printf('%.*c', a * 4, 'b') || 'a'))",
}


@pytest.mark.parametrize("function", SLOW)
@pytest.mark.parametrize("where", ["ALTER TABLE t ADD COLUMN b INT AS (%s)", "CREATE INDEX i ON t(%s)"])
def test_a8_what_a_write_has_computed_takes_no_longer_in_a_dump_or_a_load(node, where, function):
    node.start().execute("CREATE TABLE t(a)", "INSERT INTO t VALUES(1000000)", where % SLOW[function])
    assert node.get("/db/backup?fmt=sql").status == 200
    assert node.post("/db/load", node.get("/db/backup").body).status == 200


def test_a_unique_index_that_was_made_with_case_sensitive_like_comes_back(node):
    node.start().execute("CREATE TABLE p(a)", "INSERT INTO p VALUES('a'), ('A')", "PRAGMA case_sensitive_like=1",
                         "CREATE UNIQUE INDEX i ON p(lower(a)) WHERE a LIKE 'a'")
    assert node.post("/db/load", node.get("/db/backup").body).status == 200
    node.execute("PRAGMA case_sensitive_like=1")
    assert node.query("SELECT a FROM p INDEXED BY i WHERE a LIKE 'a'") == [["a"]]


@pytest.mark.soak
def test_a1_a_search_index_of_very_many_levels_ends_no_node(node, directory):
    """SQLite has a call of a function for each."""
    file = make_file(os.path.join(directory, "file"), "CREATE VIRTUAL TABLE f USING fts5(a)", "INSERT INTO f(f, rank) VALUES('pgsz', 64)",
                     "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 300) INSERT INTO f SELECT 'a' FROM c")
    db, levels = sqlite3.connect(file), 400000
    (segment, page), = db.execute("SELECT segid, pgno >> 1 FROM f_idx WHERE pgno & 1").fetchall()
    db.executemany("REPLACE INTO f_data VALUES(?, ?)",
                   (((segment << 37) + (1 << 36) + (i << 31) + page, bytes([i < levels - 1, page, 1, 0])) for i in range(levels)))
    db.commit()
    db.close()
    assert load(node.start(), file).status == 200
    assert "error" in node.post("/db/query", ["SELECT count(*) FROM f('a') WHERE rowid >= 200"]).results[0]


def search_index(seed, options="", page=64, rows=60):
    rand = random.Random(seed)
    c = sqlite3.connect(":memory:", isolation_level=None)
    c.executescript("CREATE VIRTUAL TABLE b USING fts5(x, prefix=2%s); INSERT INTO b(b, rank) VALUES('pgsz', %d)" % (options, page))
    for i in range(rows):
        words = (rand.choice(["aa", "ab", "abc", "b", "cc%d" % i, "d" * rand.randrange(1, 50)]) for _ in range(rand.choice([1, 20, 200])))
        c.execute("INSERT INTO b(rowid, x) VALUES(?, ?)", (i * rand.choice([1, 1000003]) * 64 + i, " ".join(words)))
    return c, rand


def load_from(node, c, directory):
    path = os.path.join(directory, "index.db")
    with contextlib.closing(sqlite3.connect(path)) as copy:
        c.backup(copy)
    with open(path, "rb") as f:
        return node.post("/db/load", f.read())


SECURE = "INSERT INTO b(b, rank) VALUES('secure-delete', 1)"


def needs_secure_delete(node):
    if node.query("SELECT CAST(0.1 + 0.2 AS TEXT)") == [["0.3"]]:
        pytest.skip("built with the system's SQLite")


@pytest.mark.parametrize("detail", ["full", "column", "none"])
def test_rows_are_cut_out_of_a_sound_search_index(node, directory, detail):
    needs_secure_delete(node.start())
    for seed in range(int(os.environ.get("INDEXES", 3))):
        c, rand = search_index(seed, ", detail=" + detail, [32, 64, 1000][seed % 3])
        load_from(node, c, directory)
        node.execute("DELETE FROM b WHERE rowid % 11 = 0", SECURE, "UPDATE b SET x = 'aa e' WHERE rowid % 5 = 1",
                     *("DELETE FROM b WHERE rowid %% 7 = %d" % i for i in rand.sample(range(7), 7)),
                     "INSERT INTO b(b) VALUES('integrity-check')")


def test_nothing_is_written_beyond_a_page_of_a_damaged_one(node, directory):
    """The list of terms at the end of each page steps backwards, so that SQLite would write a longer one."""
    needs_secure_delete(node.start())
    c, _ = search_index(1, page=1000)
    for number, page in c.execute("SELECT id, block FROM b_data WHERE id > 10").fetchall():
        if int.from_bytes(page[2:4], "big") < len(page):
            c.execute("UPDATE b_data SET block = ? WHERE id = ?", (page + b"\x87\xff\xff\xff\x7f" * 200, number))
    assert load_from(node, c, directory).status == 200
    answer = node.post("/db/execute", [SECURE, "DELETE FROM b"])
    assert "corrupt" in answer.text or "malformed" in answer.text, answer
    node.restart()


def test_nor_is_a_term_moved_whose_length_is_beyond_the_page(node, directory):
    needs_secure_delete(node.start())
    c = sqlite3.connect(":memory:", isolation_level=None)
    c.executescript("CREATE VIRTUAL TABLE b USING fts5(x); INSERT INTO b(rowid, x) VALUES(1, 'a'), (2, 'bbbbbbbbbbbbbbbb')")
    (number, page), = c.execute("SELECT id, block FROM b_data WHERE id > 10")
    damaged = page.replace(b"\x10" + b"b" * 8, b"\xff" * 9)  # 2 ** 64 - 1
    assert damaged != page
    c.execute("UPDATE b_data SET block = ? WHERE id = ?", (damaged, number))
    assert load_from(node, c, directory).status == 200
    answer = node.post("/db/execute", [SECURE, "DELETE FROM b WHERE rowid = 1"])
    assert "corrupt" in answer.text or "malformed" in answer.text, answer
    node.restart()


@pytest.mark.parametrize("option, text, status", [
    ("transaction", "BEGIN; ROLLBACK /* back to start */; CREATE TABLE t(a);", 200),
    ("transaction", "BEGIN; SAVEPOINT s; ROLLBACK\nTO s; CREATE TABLE t(a); COMMIT;", 200),
    ("transaction", "PRAGMA user_version=5; BEGIN; CREATE TABLE t(a); COMMIT;", 200),
    ("nofk", "PRAGMA foreign_keys=OFF; PRAGMA main.foreign_keys=ON; CREATE TABLE t(a);", 200),
    ("nofk", "PRAGMA main.foreign_keys='off'; CREATE TABLE t(a);", 200)])
def test_an_option_of_a_load_goes_by_the_words_of_its_text(node, option, text, status):
    assert node.start().post("/db/load?" + option, text.encode()).status == status
    assert node.one("SELECT count(*) FROM t") == 0
