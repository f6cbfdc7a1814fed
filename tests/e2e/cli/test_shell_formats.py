"""Files as people save them, and the output commands of sqlite3."""

import threading

import test_shell
from conftest import PATIENCE
from test_shell import commands, results, shell

server, fake, terminal = test_shell.server, test_shell.fake, test_shell.terminal

TEA = [[1, "tea", 2]]


def run_import(server, path, content, options="", table="t"):
    path.write_bytes(content if isinstance(content, bytes) else content.encode())
    server.execute("DROP TABLE IF EXISTS t", "DROP TABLE IF EXISTS new",
                   "CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT, unit_price REAL DEFAULT 2)")
    return commands(server, f".import {path} {table} {options}")


def test_import_gives_the_result_of_the_clean_file(server, tmp_path):
    clean = "id,name,unit_price\r\n1,tea,2\r\n"
    for content in (clean, clean.encode("utf-16"), ("\ufeff" + clean).encode("utf-16-be"), "\n" + clean,
                    "sep=;\nname;id\ntea;1\n", "Unit Price,NAME,Id\n2,tea,1\n", "id,name\n,tea\n",
                    "name|id\ntea|1\n", "name,id,,\ntea,1,,\n"):
        for options in "", "--skip 1":
            out = run_import(server, tmp_path / "f", content, options)
            assert server.query("SELECT * FROM t") == TEA and "Warning" not in out, (content, options, out)
    for content, options in [("name\ntea\n\n", "--skip 1"), ("Prices\n" + clean, "--skip 1"), ("Name\n1,tea,2\n", "--skip 1"),
                             ("sep=;\n1;tea;2\n", "--skip 1"), ("name,id,x\n1,tea,2\n", "--skip 1 --positional")]:
        out = run_import(server, tmp_path / "f", content, options)
        assert server.query("SELECT * FROM t") == TEA, (content, out)


def test_import_refusal_names_the_cause(server, tmp_path):
    for content, options, cause in [
        ("name,id,cost\n1,2,3\n", "--skip 1", "order differs"), ("name,cost\ntea,2\n", "--skip 1", '"cost"'),
        ("name,id,\ntea,1,x\n", "", "header does not name"), ("1,tea,2".encode("utf-16-le"), "", "UTF-16"),
        (b"PK\3\4", "", "spreadsheet"), ("sep=;\na;b;c\n1;tea;2\n", "", "--skip 2"),
        ("2024,,\nid,name,unit_price\n1,tea,2\n", "", "line 2 has the column names"),
        ("id,name\nx,tea\n2,rye\n", "", 'column "id"'), ("id\tname\tunit_price\tnote\n1\ttea\t2\tx\n", "", 'column "note"'),
    ]:
        out = run_import(server, tmp_path / "f", content, options)
        assert cause in out and server.query("SELECT * FROM t") == [], (content, out)


def test_import_reads_numbers_that_are_not_ambiguous(server, tmp_path):
    server.execute("CREATE TABLE u(price DECIMAL(9,3), n INT8, at POINT, every INTERVAL)")
    (tmp_path / "f").write_text('1.125;12.000;1 2;1 day\n;0.000;;\n')
    assert shell(*server.address, f".import {tmp_path}/f u").stderr == ""
    assert server.query("SELECT * FROM u") == [[1.125, 12, "1 2", "1 day"], [None, 0, "", ""]]


def test_import_stores_text_in_a_numeric_column_if_told(server, tmp_path):
    server.execute("CREATE TABLE u(day NUMERIC, ok INTEGER, code INT, n BIG INT, note TEXT, w REAL)")
    (tmp_path / "f").write_text('2024-01-02,true,A-1,"NA","1,2",1.250\n')
    assert shell(*server.address, ".nullvalue NA", f".import --as-is --skip 0 {tmp_path}/f u").stderr == ""
    assert server.query("SELECT * FROM u") == [["2024-01-02", "true", "A-1", None, "1,2", 1.25]]
    (tmp_path / "f").write_text("n,code\n$4,1\n")
    assert 'numeric column "n"' in shell(*server.address, f".import {tmp_path}/f u").stderr
    assert shell(*server.address, f".import --as-is {tmp_path}/f u").stderr == ""
    assert server.query("SELECT code FROM u WHERE n = '$4'") == [[1]]


NOT_DATA = [
    ("Prices,\nname,n\ntea,1\n", "--skip 1"), ("Prices,,\n,,\na,b,c\n1,2,3\n", "--skip 1"), ("a,b\nx,1\ny,2.5\nTotal,3.5\n", "line 4 is the total"),
    ("a,b\nx,1\ny,2\nSumme:,3\n", "line 4 is the total"), ("a,b\nx,1\ny,2\n,3\n", "line 4 is the total"),
    ("a,b,c\nx,x,1\ny,y,2\n,Total,3\n", "line 4 is the total")]


def test_import_refuses_rows_that_are_not_data_unless_told(server, tmp_path):
    for content, cause in NOT_DATA:
        out = run_import(server, tmp_path / "f", content, table="new")
        assert cause in out and server.query("SELECT * FROM pragma_table_info('new')") == [], (content, out)
        out = run_import(server, tmp_path / "f", content, "--as-is", table="new")
        assert server.one("SELECT count(*) FROM new") == content.count("\n") - 1, (content, out)


def test_import_keeps_rows_that_only_resemble_those(server, tmp_path):
    for content, rows in [
        ("a,b\nShell,1\nTotal,7\n", [["Shell", "1"], ["Total", "7"]]), (",a\n0,x\n", [["0", "x"]]), ('a,b\n"",""\n', [["", ""]]),
        ("a,b\n1, x\n2,y\n", [["1", " x"], ["2", "y"]]), ("a,b,\n1,x,\n", [["1", "x"]]), ("a,b,\n1,x,\n2,y,z\n", [["1", "x", ""], ["2", "y", "z"]]),
        ("a,,c\nx,y,z\n", [["x", "y", "z"]]), ("a,b\nx,5\nTotal,5\n", [["x", "5"], ["Total", "5"]]),
        ("a,b\n,x\n1,y\n2,z\n", [["", "x"], ["1", "y"], ["2", "z"]]),
    ]:
        out = run_import(server, tmp_path / "f", content, table="new")
        assert server.query("SELECT * FROM new") == rows, (content, out)


def test_import_warns_of_a_doubtful_header(server, tmp_path):
    for content, warning in ("Prices\nname;n\ntea;1\n", "only one column"), ("tea,1\nrye,2\n", "no header"):
        out = run_import(server, tmp_path / "f", content, table="new")
        assert warning in out.partition("Warning: ")[2], (content, out)


def test_import_shows_progress_on_a_terminal(fake, terminal, tmp_path):
    seen = threading.Event()

    def stall(_request):
        seen.wait(PATIENCE)
        return results({}, {}, {"rows_affected": 1})

    columns = "/db/query?level=weak&q=SELECT%20name%2C%20upper%28type%29%2C%20hidden%2C%20%22notnull%22%20FROM%20pragma_table_xinfo%28%27t%27%29%20WHERE%20hidden%3C%3E1"
    (tmp_path / "f").write_text("a,b\n1,2\n")
    t = terminal(fake({("GET", columns): results({}), ("POST", "/db/execute?transaction"): stall}), f".import {tmp_path}/f t")
    t.expect("sent, waiting for the node")
    seen.set()
    t.expect("1 row imported")


def test_read_handles_carriage_returns(server, tmp_path):
    server.execute("CREATE TABLE t(a)")
    for content, values in [
        (b"-- it's\r.print it's\rINSERT INTO t -- x\rVALUES('a\rb');\r", ["a\rb"]),
        (b"-- x\r\nINSERT INTO t VALUES('a\r\nb');\n", ["a\r\nb"]),
        (b"SELECT 1;\r\nINSERT INTO t VALUES('a\r\nb'),('c\nd');\r\n", ["a\r\nb", "c\nd"]),
        (b"SELECT 1;\n-- x\rINSERT INTO t VALUES(1);\n", []),
    ]:
        (tmp_path / "f").write_bytes(content)
        out = commands(server, "DELETE FROM t;", f".read {tmp_path}/f")
        assert server.query("SELECT a FROM t") == [[value] for value in values], out
        assert ("carriage return" in out) == (not values)


def test_read_accepts_a_pipe(server):
    assert shell(*server.address, "-list", ".read /dev/stdin", stdin="SELECT 6*7;").stdout == "42\n"


def test_everyday_sqlite3_commands_and_options(server):
    query = "select 1 a, 'x;y' b;"
    for setup, expected in [
        (".mode tabs", "1\tx;y\n"), (".separator ;", "1;x;y\n"), (".mode csv\n.sep ;", 'a;b\n1;"x;y"\n'),
        ('.separator "\\t" !', "1\tx;y!"), (".separator ;\n.m list\n.timeout 5", "1|x;y\n"), (".mode quote", "1,'x;y'\n"),
        (".mode list\n.echo on", query + "\n1|x;y\n"), ('.print "a  b"  c;\n.q', "a  b c;\n"), (".output off", ""),
        (".databases\n.ex", f"main: http://127.0.0.1:{server.http} r/w\n"),
    ]:
        assert commands(server, setup, query) == expected, setup
    assert shell(*server.address, "-csv", "-noheader", query).stdout == "1,x;y\n"
    assert shell(*server.address, "-header", "-separator", ":", "-nullvalue", "?", "select 1 a, null b").stdout == "a:b\n1:?\n"


def test_import_uses_the_output_separator(server, tmp_path):
    for n, setup in enumerate([".mode tabs", ".mode csv\n.separator :"]):
        commands(server, setup, ".headers on", ".once f", "select 'x,y' a, 'z' b;", f".import f t{n}", cwd=tmp_path)
        assert server.query(f"SELECT a, b FROM t{n}") == [["x,y", "z"]]


def test_spreadsheet_mode_writes_no_formulas(server, tmp_path):
    query = "SELECT '=1+1' AS [@a], -1 b, '-1' c, 'é;=1' d, NULL e;"
    rows = "'@a,b,c,d,e\n'=1+1,-1,'-1,\"é;=1\",\n"
    assert commands(server, ".mode spreadsheet", query, ".once f", query, query, cwd=tmp_path) == "\ufeff" + rows * 2
    assert (tmp_path / "f").read_text(encoding="utf-8") == "\ufeff" + rows


def test_an_empty_row_is_no_blank_line(server):
    for setup, query, row in [(".mode spreadsheet", "NULL", '""'), (".mode csv", "''", '""'), (".mode csv\n.nullvalue ''", "NULL", '""'),
                              (".mode csv", "'', ''", ',""'), (".mode csv", "1, ''", "1,")]:
        assert commands(server, setup, f"SELECT {query};").splitlines()[1:] == [row], (setup, query)


def test_blob_output_warns_and_the_script_continues(server, tmp_path):
    for mode in "list", "csv":
        done = shell(*server.address, f".mode {mode}", "SELECT x'00ff'", f"CREATE TABLE {mode}(a)")
        assert done.returncode == 0 and "AP8=" in done.stdout and "base64" in done.stderr
    out = commands(server, ".mode list", ".once f", "SELECT x'00ff';", ".import f list", cwd=tmp_path)
    assert "nothing was imported: blobs" in out


def test_import_takes_doubled_carriage_returns(server, tmp_path):
    run_import(server, tmp_path / "f", 'a,b\r\r\n1,tea\r\r\n2,"rye\r"\r\r\n', table="new")
    assert server.query("SELECT b FROM new") == [["tea"], ["rye\r"]]


def test_file_option_converts_utf16(server, tmp_path):
    def run(content):
        (tmp_path / "f").write_bytes(content)
        return shell(*server.address, "-f", tmp_path / "f")

    text = "DROP TABLE IF EXISTS t;\r\n" + "-- padding\r\n" * 1000 + "CREATE TABLE t AS SELECT 'é%s';\r\n"
    for encoding in "utf-16-le", "utf-16-be":
        content = ("\ufeff" + text % encoding).encode(encoding)
        assert run(content).returncode == 0
        for broken, cause in (content[:-1], "half a character"), (content[2:], "byte-order mark"):
            done = run(broken)
            assert done.returncode == 1 and cause in done.stderr
        assert server.one("SELECT * FROM t") == "é" + encoding
