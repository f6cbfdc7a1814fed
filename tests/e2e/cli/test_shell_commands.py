# The commands that users of sqlite3 know: .import, .headers, .nullvalue, .width, .once, arguments of .schema and others.
import contextlib
import sqlite3

import pytest

from test_shell import RQLITE, commands, each, fake, results, server, shell, terminal  # noqa: F401

pytestmark = pytest.mark.skipif(not RQLITE, reason="rqlite is not built")


def test_commands_take_arguments_and_semicolons(server):
    server.execute("CREATE TABLE people(a)", "CREATE TABLE my_pets(a UNIQUE)", "CREATE TABLE myxpets(a)",
                   "CREATE INDEX i ON people(a)")
    out = commands(server, ".mode csv;", ".headers off", ".tables;", ".tables peo%", ".tables MY_PETS", ".schema people;",
                   ".indexes people", ".schema it's", ".help mode", ".help .help;")
    assert out.splitlines() == [
        "my_pets", "myxpets", "people", "people", "my_pets", "CREATE TABLE people(a)", "CREATE INDEX i ON people(a)",
        "CREATE INDEX i ON people(a)",
        ".mode [box|column|csv|html|insert|json|line|list|markdown|table|tabs|quote|spreadsheet] "
        "Show or set output mode of query results; insert takes a table name",
        ".help [COMMAND]                               Show this message, or what COMMAND does"]


def test_null_and_its_name_are_told_apart(server):
    query = "SELECT NULL AS a, 'NULL' AS b, '' AS c"
    assert commands(server, ".mode csv", query) == 'a,b,c\nNULL,"NULL",\n'
    assert commands(server, ".mode csv", ".nullvalue ''", query) == 'a,b,c\n,"NULL",""\n'
    assert "| -" in commands(server, ".nullvalue -", query)


def test_once_is_for_one_command(server, tmp_path):
    out = commands(server, ".mode csv", ".headers off", f".once '{tmp_path}/a b'", "SELECT 1;", "SELECT 2;",
                   f".once {tmp_path}/c", f".once {tmp_path}/d", ".tables", "SELECT 3;", ".once")
    assert out == "2\n3\nERR! please specify an output file\n"
    assert (tmp_path / "a b").read_text() == "1\n"
    assert (tmp_path / "c").read_text() == (tmp_path / "d").read_text() == ""


def test_widths_are_the_least(server):
    assert commands(server, ".width 3 -4", "SELECT 1 AS a, 2 AS b, 'long' AS c") == (
        "+-----+------+------+\n| a   |    b | c    |\n" + "+-----+------+------+\n| 1   |    2 | long |\n"
        + "+-----+------+------+\n")


def test_columns_of_one_name_are_all_shown(server):
    assert commands(server, ".mode json", "SELECT 1 AS a, 2 AS a, 3 AS a") == (
        '[\n  {\n    "a": 1,\n    "a:1": 2,\n    "a:2": 3\n  }\n]\n')
    assert commands(server, ".mode json", 'SELECT 1 AS a, 2 AS a, 3 AS a, 4 AS "a:1", 5 AS "a:1"') == (
        '[\n  {\n    "a": 1,\n    "a:2": 2,\n    "a:3": 3,\n    "a:1": 4,\n    "a:1:1": 5\n  }\n]\n')


def test_import_takes_all_rows_or_none(server, tmp_path):
    (tmp_path / "a.csv").write_text('\ufeffid,"na""me",x\r\n1,"a, b",NULL\r\n2,"zwei\nZeilen","NULL"\r\n3,,ü\r\n', newline="")
    out = commands(server, f".import {tmp_path}/a.csv t")
    assert out == "3 rows imported\n"
    assert server.query('SELECT id, "na""me", x FROM t') == [["1", "a, b", None], ["2", "zwei\nZeilen", "NULL"], ["3", "", "ü"]]
    server.execute("CREATE TABLE n(a INTEGER PRIMARY KEY, b)")
    (tmp_path / "b.csv").write_text("1,one\n2,two\n\n")  # many programs end a file with an empty line
    (tmp_path / "short.csv").write_text("3,three\n4\n")
    (tmp_path / "twice.csv").write_text("5,five\n1,again\n")
    out = each(server, f".import --csv {tmp_path}/b.csv n", f".import {tmp_path}/short.csv n",
                   f".import '{tmp_path}/twice.csv' \"n\"", ".import nosuch n", ".import")
    assert out == (
        "2 rows imported\nERR! nothing was imported: line 2 has 1 values, the table 2 columns\n"
        "ERR! nothing was imported: row 2: UNIQUE constraint failed: n.a\n"
        "ERR! open nosuch: no such file or directory\nERR! please specify a file in CSV and a table\n")
    assert server.query("SELECT a, b, typeof(a) FROM n") == [[1, "one", "integer"], [2, "two", "integer"]]


@pytest.mark.parametrize("text, line", [
    ('1,2\n1,"open\n2,y\n', 2), ('1,"two\nlines"\n"open\n2,y\n', 3), ('"a,b\n1,2\n', 1), ('1,2\n1,"', 2),
    ('1,2\n1,"5" pipe"\n', 2), ('1,2\n1,"say "hi" to me"\n', 2),
    ('1,2\n2,"C:\\d \\""\n3,"x"\n4,"y"\n', 2), ('"a"b,"c"\n1,2\n', 1), ('1,"a"\rb\n', 1)])
def test_a_quote_that_is_not_doubled_changes_no_text_and_swallows_no_rows(server, tmp_path, text, line):
    server.execute("CREATE TABLE n(a, b)")
    (tmp_path / "a.csv").write_text(text)
    for table in ("n", "new"):
        assert commands(server, f".import {tmp_path}/a.csv {table}") == (
            f"ERR! nothing was imported: line {line} begins a value in quotes that ends at no comma or line: "
            "a quote within it must be doubled; if a backslash escapes it, use --escapes\n")
    assert server.query("SELECT count(*) FROM n, sqlite_master") == [[0]]


def test_infinity_can_be_written_back(server, tmp_path):
    server.execute("CREATE TABLE n(a REAL, b REAL)", "INSERT INTO n VALUES (9e999, -9e999)")
    assert commands(server, ".mode csv", f".once {tmp_path}/n.csv", "SELECT * FROM n", ".mode json", "SELECT a FROM n",
                    ".headers off", f".import {tmp_path}/n.csv m") == '[\n  {\n    "a": 9e999\n  }\n]\n1 row imported\n'
    server.execute("INSERT INTO n SELECT * FROM m")
    assert server.query("SELECT count(*) FROM n WHERE a = 9e999 AND b = -9e999") == [[2]]


def test_read_takes_a_dump_with_infinite_numbers(server, tmp_path):
    """As sqlite3 3.53 writes them."""
    (tmp_path / "in.sql").write_text("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE n(a, b);\n"
                                     "INSERT INTO n VALUES(Inf,'Inf');\nINSERT INTO n VALUES('x',-Inf);\nCOMMIT;\n")
    assert "rror" not in commands(server, f".read {tmp_path}/in.sql")
    assert server.query("SELECT sum(a = 9e999), sum(b = -9e999), sum(b = 'Inf') FROM n") == [[1, 1, 1]]


@pytest.mark.parametrize("mode, second", [("WAL", "live.db-wal"), ("DELETE", "live.db-journal")])
def test_a_database_in_use_is_not_taken_for_a_whole_one(server, tmp_path, mode, second):
    server.execute("CREATE TABLE old(a)")
    with contextlib.closing(sqlite3.connect(tmp_path / "live.db", isolation_level=None)) as db:
        db.execute(f"PRAGMA journal_mode={mode}")
        if mode == "DELETE":
            db.execute("CREATE TABLE t(a)")
            db.executescript("PRAGMA cache_size=1; BEGIN; CREATE TABLE new(a); INSERT INTO new SELECT zeroblob(99999) FROM pragma_function_list")
        else:
            db.execute("CREATE TABLE new(a)")
        (tmp_path / "link.db").symlink_to("live.db")
        out = each(server, f".restore {tmp_path}/live.db", f".boot {tmp_path}/link.db")
        assert out.count(f"the rest is in {tmp_path}/{second}: make a whole copy with sqlite3 ") == 2, out
    assert server.query("SELECT name FROM sqlite_master") == [["old"]]
    assert "successfully" in commands(server, f".restore {tmp_path}/live.db")


def test_neither_a_dash_nor_a_command_is_taken_for_a_file(server, tmp_path):
    for name in ("-", "|gzip -c > x.gz", "--bom x"):
        out = each(server, f".dump '{name}'", f".backup {name}", f".output {name}", f".once {name}", f".sysdump {name}", cwd=tmp_path)
        assert out == f"ERR! only a file can be written to, and {name} is none: one of that name is ./{name}\n" * 5
    assert list(tmp_path.iterdir()) == []


@pytest.mark.exhaustive
def test_further_words_make_no_file(server, tmp_path):
    for words in ("x -- y", "x.db extra", "main x y", "'x y' z", "x; SELECT 1", "'x"):
        names = (".backup", ".output", ".once", ".sysdump")
        out = each(server, *(f"{name} {words}" for name in names), cwd=tmp_path)
        assert out.count("and no more: a name with spaces needs quotes") == len(names), out
    assert not each(server, ".once off", cwd=tmp_path)
    server.execute("CREATE TABLE t(a)")
    done = shell("-q", *server.address, stdin=".backup x.db -- first\nDROP TABLE t;\n", cwd=tmp_path)
    assert (done.returncode, server.query("SELECT name FROM sqlite_master")) == (1, [["t"]])
    assert list(tmp_path.iterdir()) == []


def test_stderr_is_no_file(server, tmp_path):
    server.execute("CREATE TABLE t(a)")
    done = shell("-q", *server.address, ".mode list", ".output stderr", "SELECT 1", ".output", "SELECT 2", ".once stderr", "SELECT 3",
                 "SELECT 4", ".dump stderr", cwd=tmp_path)
    assert (done.returncode, done.stdout, done.stderr[:4]) == (0, "2\n4\n", "1\n3\n") and "CREATE TABLE t" in done.stderr
    assert list(tmp_path.iterdir()) == []


def test_import_knows_the_names_of_other_tables_however_they_are_quoted(server, tmp_path):
    server.execute('CREATE TABLE v("it\'s", "a""b")', "CREATE TABLE w(`c``d`)", "CREATE TABLE z(x,y,z)")
    for first, said in ('it\'s,"a""b",c`d', "--skip 1"), ("it's,a,c`d", "1 row imported"), ("it's,,%s" % ("w" * 2000), "1 row imported"):
        (tmp_path / "f").write_text(first + "\n")
        assert said in each(server, ".import --csv f z", cwd=tmp_path)


def test_files_and_tables_are_named_as_in_the_sqlite3_shell(server, tmp_path):
    server.execute('CREATE TABLE "my table"(a)', "CREATE TABLE t(a)")
    commands(server, ".backup main b.db", ".backup main 'b c.db'", ".backup 'd e.db' ;", ".dump x.sql 'my table'", '.dump "y z.sql" "my table", "t"',
             ".dump 'all of it.sql'", cwd=tmp_path)
    assert sorted(path.name for path in tmp_path.iterdir()) == ["all of it.sql", "b c.db", "b.db", "d e.db", "x.sql", "y z.sql"]
    assert [(tmp_path / name).read_text().count("CREATE TABLE") for name in ("x.sql", "y z.sql", "all of it.sql")] == [1, 2, 2]
    assert "successfully" in commands(server, ".restore main b.db", cwd=tmp_path)


def test_a_file_that_replaces_everything_is_asked_about(server, terminal, tmp_path):
    server.execute("CREATE TABLE old(a)")
    with contextlib.closing(sqlite3.connect(tmp_path / "new.db")) as db:
        db.execute("CREATE TABLE new(a)")
    t = terminal(server)
    for command in (".restore", ".boot"):
        t.command(f"{command} {tmp_path}/new.db\r")
        t.expect(r"all that is in it now is lost\. Go on\? \[y/N\] ")
        t.send("\r")
    t.command(".tables\r")
    t.expect("old")
    t.command(f".restore {tmp_path}/new.db\r")
    t.expect(r"\[y/N\] ")
    t.send("y\r")
    t.expect("Database restored successfully")
    assert server.query("SELECT name FROM sqlite_master") == [["new"]]
    t.command("exit\r")
    assert t.end() == 0


def test_an_empty_file_makes_no_table(server, tmp_path):
    (tmp_path / "empty.csv").write_text("")
    done = shell("-q", *server.address, f".import {tmp_path}/empty.csv t")
    assert done.returncode == 1 and "the file is empty" in done.stderr
    assert server.query("SELECT name FROM sqlite_schema") == []


def test_import_takes_a_value_full_of_quotes(server, tmp_path):
    (tmp_path / "a.csv").write_text("a,b\n" + "it's" * 1100000 + ",1\n")
    assert commands(server, f".import {tmp_path}/a.csv t") == "1 row imported\n"
    assert server.query("SELECT length(a), replace(a, 'it''s', ''), typeof(a) FROM t") == [[4400000, "", "text"]]


def test_an_import_takes_little_more_than_its_file(fake, tmp_path):
    """The server keeps the request in memory."""
    (tmp_path / "a.csv").write_text("a,b,c,d,e,f,g,h,i,j\n" + "10,20,30,40,50,60,70,80,90,100\n" * 20000)
    server = fake({("GET", "/db/query?level=weak&q=SELECT%20name%2C%20upper%28type%29%2C%20hidden%2C%20%22notnull%22%20FROM%20pragma_table_xinfo%28%27t%27%29%20WHERE%20hidden%3C%3E1"):
                   results({"columns": ["name"], "types": ["text"]}),
                   ("POST", "/db/execute?transaction"): (413, "request body too large")})
    assert commands(server, f".import {tmp_path}/a.csv t") == (
        "ERR! nothing was imported: the file is too large for one request: import it in parts, or load a SQLite file with "
        ".restore\n")
    assert len(server.last().body) < 2 * (tmp_path / "a.csv").stat().st_size


def test_import_reads_a_pipe(server):
    done = shell("-q", *server.address, ".import /dev/stdin t", stdin="first,b\n1,2\n")
    assert done.stdout == "1 row imported\n"
    assert server.query("SELECT first, b FROM t") == [["1", "2"]]


@pytest.mark.parametrize("header, names", [
    ("a,b,A", "a_1 b A_3"), ("a,,", "a ?_2 ?_3"), ("a,", "a ?"), ("a,a,a_2,a_02", "a_001 a_002 a_2 a_02")])
def test_repeated_names_of_columns_get_numbers(server, tmp_path, header, names):
    """As the sqlite3 shell gives them."""
    (tmp_path / "a.csv").write_text(f"{header}\nx{header}\n")
    assert commands(server, f".import {tmp_path}/a.csv t").startswith("1 row imported")
    assert server.query("SELECT group_concat(name, ' ') FROM pragma_table_info('t')") == [[names]]


def test_an_import_that_fails_at_the_header_says_how_to_skip_it(server, tmp_path):
    server.execute("CREATE TABLE t(a INTEGER PRIMARY KEY, b)")
    (tmp_path / "t.csv").write_text("x,y\n1,2\n3,4\n")
    out = commands(server, f".import {tmp_path}/t.csv t")
    assert "line 1 " in out and "say .import --skip 1" in out
    assert commands(server, f".import --skip 1 {tmp_path}/t.csv t") == "2 rows imported\n"


def test_import_skips_records(server, tmp_path):
    (tmp_path / "a.csv").write_bytes(b'"made\nby",\xff\na,b\n1,2\n')
    assert commands(server, f".import --csv --skip 1 {tmp_path}/a.csv t", f".import -skip 2 -csv {tmp_path}/a.csv t",
                    f".import --skip 9 {tmp_path}/a.csv t") == "1 row imported\n1 row imported\n0 rows imported\n"
    assert server.query("SELECT a, b FROM t") == [["1", "2"]] * 2
    for option in ("--ascii", "--skip", "--skip x"):
        assert commands(server, f".import {option} {tmp_path}/a.csv t").startswith("ERR! --"), option


def test_bail_is_a_command_of_scripts(server, tmp_path):
    (tmp_path / "s.sql").write_text("-- mine\n.bail on\nCREATE TABLE b(a);\nSELECT nosuch;\nDROP TABLE b;\n")
    assert "take .read" in commands(server, f".restore {tmp_path}/s.sql")
    commands(server, f".read {tmp_path}/s.sql")
    assert server.query("SELECT * FROM b") == []


@pytest.mark.parametrize("text, how", [
    ("a;b\r\n1,5;x, y\r\n2;\"p;q\"\r\n", "; semicolons stand between the values"),
    ("a\tb\n1,5\tx, y\n2\tp;q\n", "; tabs stand between the values"),
    ("sep=|\na|b\n1,5|x, y\n2|p;q\n", ""),
    (' a , b \n"1,5","x, y"\n\n   \n2,p;q\n\n\n', "")])
def test_import_finds_out_what_stands_between_the_values(server, tmp_path, text, how):
    (tmp_path / "rows.csv").write_text(text, newline="")
    assert commands(server, f".import {tmp_path}/rows.csv t") == f"2 rows imported{how}\n"
    assert commands(server, f".import --skip 0 {tmp_path}/rows.csv t") == f"3 rows imported{how}\n"  # the names are one
    assert server.query("SELECT a, b FROM t WHERE trim(a)<>'a'") == [["1,5", "x, y"], ["2", "p;q"]] * 2


@pytest.mark.parametrize("option, text, rows", [
    ("--skip 1 ", "name;price\napple;1,50\n", [["apple", "1,50"]]),
    ("--skip 2 ", "sep=;\nname;price\napple;1,50\n", [["apple", "1,50"]]),
    ("", "apple;1,50\n\npear;2\n", [["apple", "1,50"], ["pear", "2"]]),
    ("", "apple;1,50\n\npear,2\n", [["apple;1", "50"], ["pear", "2"]]),
    ("", "apple\t1,50\npear;x\t2\n", [["apple", "1,50"], ["pear;x", "2"]]),
    ("--colsep ';' ", "apple;1,50\n", [["apple", "1,50"]]),
    ("--colsep , ", "apple;1,50\n", [["apple;1", "50"]]),
    ("--colsep \\t ", "a,b\t1\n", [["a,b", "1"]]),
    ("", "apple;1,50\npear;2,25\n", "semicolons: say which, as in .import --colsep ';' FILE TABLE"),
    ("--skip 1 ", "a;b,c\napple;1,50\n", "semicolons: say which"), ("", "apple\t1,50\n", "tabs: say which")])
def test_import_cuts_no_number_at_its_decimal_comma(server, tmp_path, option, text, rows):
    """Where two signs give as many values as there are columns, other lines tell which is meant, or nothing is done."""
    server.execute("CREATE TABLE t(a TEXT, b TEXT)")
    (tmp_path / "rows.csv").write_text(text)
    out = commands(server, f".import {option}{tmp_path}/rows.csv t")
    refused = isinstance(rows, str)
    assert ("nothing was imported: " in out and rows in out) if refused else "imported" in out, out
    assert server.query("SELECT a, b FROM t") == ([] if refused else rows)


@pytest.mark.parametrize("option", ["", "--skip 2 "])
def test_import_reads_lines_that_end_in_cr_alone(server, tmp_path, option):
    (tmp_path / "mac.csv").write_bytes(b'made by\r"an\nold"\r' * (option != "") + b'a,b\r1,2\r"x\r","y\n"\r\r3,4')
    assert commands(server, f".import {option}{tmp_path}/mac.csv mac") == "3 rows imported\n"
    assert server.query("SELECT a, b FROM mac") == [["1", "2"], ["x\r", "y\n"], ["3", "4"]]


def test_import_reads_cr_lines_to_which_a_newline_was_added(server, tmp_path):
    for i, end in enumerate((b"\n", b"\r\n", b"\n\n")):
        (tmp_path / "mac.csv").write_bytes(b"name,n\rtea,1\rrice,2" + end)
        for _ in "new table", "existing table":
            assert commands(server, f".import {tmp_path}/mac.csv t{i}").startswith("2 rows imported")
        assert server.query(f"SELECT name, n FROM t{i}") == [["tea", "1"], ["rice", "2"]] * 2
    (tmp_path / "mac.csv").write_bytes(b"name\rtea\rrice\n")
    assert commands(server, f".import {tmp_path}/mac.csv one") == "2 rows imported\n"
    assert server.query("SELECT name FROM one") == [["tea"], ["rice"]]


def test_import_keeps_a_cr_in_the_only_row_of_a_file(server, tmp_path):
    server.execute("CREATE TABLE t(a, b)")
    (tmp_path / "a.csv").write_bytes(b"x,y\rz\n")
    commands(server, f".import {tmp_path}/a.csv t")
    assert server.query("SELECT * FROM t") == [["x", "y\rz"]]


def test_promote_and_demote_change_a_role(cluster):
    node = cluster.start(2).leader()
    node.address = "-p", node.http
    for command, voters in (".demote 2", 1), (".promote 2", 2):
        assert commands(node, command) == ""
        cluster.wait_voters(voters)
    assert "node not found in cluster" in commands(node, ".promote 9")
    assert commands(node, ".demote") == "ERR! please specify a node ID\n"
    assert "ERR!" in commands(node, ".dem 2")
    assert commands(node, ".pr still print") == "still print\n"


def test_what_csv_shows_can_be_imported(server, tmp_path):
    server.execute("CREATE TABLE t(a, b)",
                   "INSERT INTO t VALUES(1, NULL), ('NULL', ''), ('a,\"b\"', ' c'), ('d\r\ne', 'f\n')")
    commands(server, ".mode csv", f".once {tmp_path}/t.csv", "SELECT * FROM t", f".import {tmp_path}/t.csv u")
    rows = "SELECT CAST(a AS TEXT), CAST(b AS TEXT) FROM "
    assert server.query(rows + "t") == server.query(rows + "u")


def test_import_keeps_text_that_looks_like_a_blob(server, tmp_path):
    cells = ["x'41'", "X''", "  x'4142' ", "x'4", "x'zz'", "\tX'c3bc' ", "x'ü'", "x", "NULL,"]
    (tmp_path / "a.csv").write_text("a\n" + "".join(f'"{cell}"\n' for cell in cells))
    assert commands(server, f".import {tmp_path}/a.csv t") == f"{len(cells)} rows imported\n"
    server.execute("CREATE TABLE u(a)")
    assert "imported" in commands(server, f".import --skip 0 {tmp_path}/a.csv u")
    for table, header in ("t", []), ("u", ["a"]):
        assert server.query(f"SELECT a, typeof(a) FROM {table}") == [[cell, "text"] for cell in header + cells]


def test_import_sends_many_rows_by_one_statement(server, tmp_path):
    """As text in SQL, which has to arrive byte by byte."""
    cells = ["it's", "'),('", "),(", "a\0b", "\\", '""', "<&>\u2028", "x'41'", "?1", "007", "1e3", "--"]
    rows = [(i, cells[i % len(cells)]) for i in range(1, 20001)]

    def write(name, rows):
        (tmp_path / name).write_text("".join(f'{i},"{cell}"\n' for i, cell in rows), newline="")
        return f".import {tmp_path}/{name} t"

    server.execute("CREATE TABLE t(a INTEGER PRIMARY KEY, b TEXT, c GENERATED ALWAYS AS (a + 1))")
    assert commands(server, write("bad.csv", rows + [(7, "again")] + [(i, "x") for i in range(30000, 40000)])) == (
        "ERR! nothing was imported: row 20001: UNIQUE constraint failed: t.a\n")
    assert server.query("SELECT count(*) FROM t") == [[0]]
    assert commands(server, write("good.csv", rows)) == "20000 rows imported\n"
    assert server.query("SELECT a, hex(b), c, typeof(b) FROM t") == [
        [i, cell.replace('""', '"').encode().hex().upper(), i + 1, "text"] for i, cell in rows]


def test_rows_of_an_import_may_refer_to_later_ones(node, tmp_path):
    """Whichever statements they are sent in."""
    node.start("-fk")
    node.address = ("-p", node.http)
    node.execute("CREATE TABLE t(a INTEGER PRIMARY KEY, next INTEGER UNIQUE REFERENCES t)")
    rows = [f"{i},{i + 1}\n" for i in range(1, 20000)]
    (tmp_path / "bad.csv").write_text("".join(rows))
    (tmp_path / "good.csv").write_text("".join(rows) + "20000,1\n")
    assert commands(node, f".import {tmp_path}/bad.csv t") == "ERR! nothing was imported: FOREIGN KEY constraint failed\n"
    assert node.query("SELECT count(*) FROM t") == [[0]]
    assert commands(node, f".import {tmp_path}/good.csv t") == "20000 rows imported\n"
    assert node.execute("INSERT INTO t VALUES(0, 70000)", errors=True) == [{"error": "FOREIGN KEY constraint failed"}]


def test_import_keeps_what_stands_in_quotes(server, tmp_path):
    """Also where it looks like half the end of a line."""
    (tmp_path / "a.csv").write_bytes(b'a,b\n1,"x\r"\n2,"x\r"\r\n3,x\r\n4,"\r"')
    assert commands(server, f".import {tmp_path}/a.csv t") == "4 rows imported\n"
    assert server.query("SELECT hex(b) FROM t ORDER BY a") == [["780D"], ["780D"], ["78"], ["0D"]]


def test_what_is_not_utf8_is_refused(server, tmp_path):
    server.execute("CREATE TABLE t(a)")
    (tmp_path / "a.sql").write_bytes("""-- Größe
INSERT INTO t VALUES('ü');
/* für */ INSERT INTO t VALUES('one');
INSERT INTO t VALUES('two');""".encode("latin-1"))
    refused = ("ERR! not run, as it is not UTF-8: INSERT INTO t VALUES(' ...: convert it with iconv; load a dump of sqlite3 with "
               ".restore, which keeps its bytes\n")
    refused_all = refused + "ERR! not run, nor what follows it, as it may need what failed: /* f\n"
    assert commands(server, f".read {tmp_path}/a.sql") == refused_all
    done = shell("-q", *server.address, "-f", tmp_path / "a.sql")
    assert (done.returncode, done.stdout, done.stderr) == (1, "", refused_all)
    assert server.query("SELECT a FROM t") == []

    (tmp_path / "b.sql").write_bytes(
        "BEGIN; -- für\nINSERT INTO t VALUES(1);\nINSERT INTO t VALUES('ü');\nCOMMIT;".encode("latin-1"))
    out = commands(server, f".read {tmp_path}/b.sql")
    assert out.startswith(refused) and "nothing of the transaction was done" in out
    assert server.query("SELECT count(*) FROM t") == [[0]]

    for name, text in ("c", "1\n2\nü\n4"), ("d", "ü"):
        (tmp_path / name).write_bytes(text.encode("latin-1"))
        assert commands(server, f".import {tmp_path}/{name} {name}") == (
            f"ERR! nothing was imported: line {3 if name == 'c' else 1} is not UTF-8; for the plain CSV of Excel in Western Europe or America, "
            f"run: iconv -f WINDOWS-1252 -t UTF-8 '{tmp_path}/{name}' >utf8.csv\n")
    assert server.query("SELECT name FROM sqlite_master") == [["t"]]

    assert "not UTF-8: byte 6, in line 1, is 0xf6" in commands(server, f".restore {tmp_path}/a.sql")
    (tmp_path / "a.sql").write_bytes(b"PRAGMA foreign_keys=OFF;\n" + (tmp_path / "a.sql").read_bytes())
    assert "successfully" in commands(server, f".restore {tmp_path}/a.sql")
    assert server.query("SELECT hex(a) FROM t WHERE rowid = 1") == [["FC"]]


@pytest.mark.parametrize("end", ["", ";", " -- x", "; -- x", " /* x", "; /* x", "; /* x */", ";\n\n"])
def test_restore_takes_what_a_load_takes(server, tmp_path, end):
    (tmp_path / "a.sql").write_text("CREATE TABLE t(a); INSERT INTO t VALUES(1)" + end)
    assert commands(server, f".restore {tmp_path}/a.sql").endswith("Database restored successfully.\n")
    assert server.query("SELECT a FROM t") == [[1]]
    (tmp_path / "b.sql").write_text("/* x")
    assert "holds neither" in commands(server, f".restore {tmp_path}/b.sql")


def test_dates_and_booleans_are_shown_as_stored(server):
    server.execute("CREATE TABLE t(a DATE, b BOOLEAN, c DATETIME, d TIMESTAMP)",
                   "INSERT INTO t VALUES('31/12/2024', 2, 1700000000, '2024-01-02'), (1.0, -1, 9e18, '')")
    assert commands(server, ".mode csv", "SELECT * FROM t") == (
        "a,b,c,d\n31/12/2024,2,1700000000,2024-01-02\n1,-1,9000000000000000000,\n")


def test_only_what_writes_rows_tells_of_them(server):
    out = commands(server, "CREATE TABLE t(a);", "INSERT INTO t VALUES(1),(2);", "CREATE TABLE u(a);", ".changes on",
                   "DROP TABLE u;", "DELETE FROM t;")
    assert out == "0 row affected\n2 rows affected\n0 row affected\n0 row affected\n2 rows affected\nlast insert ID: 2\n"


def test_tab_completes_names(server, terminal):
    server.execute("CREATE TABLE people(id, surname)", "CREATE TABLE pets(id)", "INSERT INTO people VALUES(7, 'x')")
    t = terminal(server)
    t.command("SELECT id FROM peo\t")
    t.expect("ple")  # only what is new is drawn
    t.send(" WHERE sur\t")
    t.expect("name")
    t.send("='x'\r")
    t.expect(r"\| 7")
    t.command("SELECT 8 FROM pe\t")
    t.expect("people  pets")
    t.expect(r"\d> SELECT 8 FROM pe")
    t.send("\x15.schema pet\t")
    t.expect(r"\.schema pet.*s")
    t.send("\r")
    t.expect(r"CREATE TABLE pets\(id\)")
    t.command("exit\r")
    assert t.end() == 0


def test_a_pasted_tab_stays_one(server, terminal):
    server.execute("CREATE TABLE people(a)")
    t = terminal(server)
    t.command("\x1b[200~INSERT INTO people VALUES('peo\tx');\x1b[201~")
    t.expect(r"x'\);")
    t.send("\r")
    t.expect("1 row affected")
    t.command("INSERT INTO people VALUES('peo\ty');\r")  # by a terminal that does not mark what is pasted
    t.expect("1 row affected")
    assert server.query("SELECT a FROM people") == [["peo\tx"], ["peo\ty"]]
    t.command("exit\r")
    assert t.end() == 0


def test_values_show_their_type(server):
    query = "SELECT 1.0 AS r, 1 AS i, x'00ff41' AS b, 1e300 AS big"
    assert shell(*server.address, ".mode csv", query).stdout == "r,i,b,big\n1.0,1,AP9B,1e+300\n"
    assert commands(server, ".mode line", ".blobarray on", query) == "  r = 1.0\n  i = 1\n  b = [0 255 65]\nbig = 1e+300\n"


def test_a_database_is_no_script(server, tmp_path):
    """Whatever looks like SQL in its rows would be run."""
    with contextlib.closing(sqlite3.connect(tmp_path / "notes.db")) as c:
        c.executescript("CREATE TABLE notes(a); INSERT INTO notes VALUES('How to:\nDELETE FROM people;\nThat is all;')")
    server.execute("CREATE TABLE people(a)", "INSERT INTO people VALUES(1)")
    for args, stdin in ([], f".read {tmp_path}/notes.db\n"), (["-f", tmp_path / "notes.db"], ""), ([], (tmp_path / "notes.db").read_text("latin-1")):
        done = shell("-q", *server.address, *args, stdin=stdin)
        assert "the file is a SQLite database, no script: take .restore" in done.stdout + done.stderr, done
        assert done.returncode == 1
        assert server.query("SELECT * FROM people") == [[1]]


def test_options_of_schema_are_no_names_of_tables(server):
    server.execute("CREATE TABLE t(a INTEGER PRIMARY KEY AUTOINCREMENT)", "CREATE TABLE u(a)")
    assert "sqlite_sequence" in commands(server, ".schema")
    for line in ".schema --nosys", ".schema -nosys":
        out = commands(server, line)
        assert "CREATE TABLE t" in out and "CREATE TABLE u" in out and "sqlite_sequence" not in out
        assert "CREATE TABLE t" not in commands(server, line + " u")
    done = shell("-q", *server.address, ".schema --bogus")
    assert done.returncode == 1 and "unknown option --bogus" in done.stderr


def test_a_word_too_many_is_an_error(server, tmp_path):
    (tmp_path / "d.csv").write_text("1,2\n")
    server.execute("CREATE TABLE t(a, b)", 'CREATE TABLE "my table"(a, b)')
    for line in f".import {tmp_path}/d.csv my table", ".tables t my", ".indexes t x", ".schema t x":
        done = shell("-q", *server.address, stdin=line + "\nDELETE FROM t;\n")
        assert done.returncode == 1 and done.stderr.startswith("ERR! ") and "one word too many" in done.stderr
    assert "my table" in commands(server, '.tables "my table";')
    assert commands(server, f'.import {tmp_path}/d.csv "my table"') == "1 row imported\n"
