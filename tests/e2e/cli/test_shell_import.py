""".import of files as other programs and the shell itself write them. The column's type decides."""
import pytest
import test_shell
from test_shell import commands, shell

server = test_shell.server

HEADER = "name,qty,price\n"
PEN = ["pen", 3, 1.5]


@pytest.fixture
def load(server, tmp_path):
    """Imports into a new, empty table. Returns its rows, or the error."""
    def run(content, *setup, columns="name TEXT, qty INTEGER, price REAL", options=""):
        (tmp_path / "f").write_text(content, encoding="utf-8", newline="")
        server.execute("DROP TABLE IF EXISTS t", *[f"CREATE TABLE t({columns})"] * bool(columns))
        done = shell(*server.address, *setup, f".import {options} {tmp_path}/f t")
        if done.returncode == 0:
            assert done.stderr == "", content
            return server.query("SELECT * FROM t")
        assert "nothing was imported" in done.stderr and (not columns or server.query("SELECT * FROM t") == []), content
        return done.stderr
    return run


def test_lines_and_fields_that_are_no_data_are_skipped(load):
    for content in (HEADER + "pen,3,1.5\n,,\n,,", ",,\n" + HEADER + ",,\r\npen,3,1.5\n", ",name,qty,price\n0,pen,3,1.5\n",
                    '"","price","name","qty"\n"1",1.5,"pen",3\n', "qty, name, price\n3, pen, 1.5\n", '"qty", "name", "price"\n3, "pen", 1.5\n',
                    "pen, 3, 1.5\n", HEADER * 2 + "pen,3,1.5\n" + HEADER, f"\ufeff{HEADER}pen,3,1.5\n\ufeff{HEADER}"):
        assert load(content) == [PEN], content
    assert load("a, b\nAnn, Rome\n,\na, b\nBob,  Oslo\n", columns=None) == [["Ann", "Rome"], ["Bob", " Oslo"]]
    assert load(",name\n7,pen\n", columns="id INTEGER PRIMARY KEY, name") == [[7, "pen"]]
    assert "line 5 has text" in load(HEADER + ",,\n" + HEADER + "pen,3,1.5\npen,x,1\n")


def test_numbers_are_read_in_the_notation_of_their_file(load):
    for content, rows in [
        ("name;qty;price\r\npen;3;1,5\r\n", [PEN]), (HEADER + "pen,3.000,1.500\n", [PEN]), ("pen\t3\t1,5\n", [PEN]),
        (HEADER + "a,1,1.250\nb,1,0\nc,1,3.125\n", [["a", 1, 1.25], ["b", 1, 0], ["c", 1, 3.125]]),
        ("a;1.500;1.234,5\nb;-2;1,125\n", [["a", 1500, 1234.5], ["b", -2, 1.125]]), ("a;1;1.125\nb;1;2.5\n", [["a", 1, 1.125], ["b", 1, 2.5]]),
        ('a,"1,500","1,234.5"\n', [["a", 1500, 1234.5]]), ("a;\u22121\u202f500;1,5E+03\n", [["a", -1500, 1500]]),
        ('a,"1,500",2\nb,4,"2,250"\n', [["a", 1500, 2], ["b", 4, 2250]]), ('a,1,"1,500"\nb,1,"2,5"\n', [["a", 1, 1.5], ["b", 1, 2.5]]),
        ("a,9223372036854775807, -.5e1\n", [["a", 2**63 - 1, -5]]),
    ]:
        assert load(content) == rows, content
    for content in "a;1;1.500\n", "a\t1\t1,500\n", "a\t1.500\t2\n", "a;1.500;1.5\nb;1;2,5\n":
        assert "line 1 has a number like 1" in load(content), content
    for text in "$4", "3 kg", "1.2.3", "1e", "12 34", "-", "0x10", "1\0":
        assert 'line 2 has text for the numeric column "price"' in load(f"{HEADER}pen,3,{text}\n"), text


def test_words_for_missing_values_and_booleans(load):
    words = "NA", "NaN", "null", "\\N", '""', "#N/A"
    assert load(HEADER + "".join(f"pen,{word},{word}\n" for word in words)) == [["pen", None, None]] * len(words)
    assert load("true,true,FALSE\nt,t,f\nWAHR,WAHR,FALSCH\n", columns="a TEXT, b INT, c BOOLEAN") == [[a, 1, 0] for a in ("true", "t", "WAHR")]


def test_text_stays_text_unless_the_file_shows_how_it_writes_null(load):
    assert load(HEADER + 'NA,1,1\nnull,1,1\n"NULL",1,1\n"\\N",1,1\n') == [[name, 1, 1] for name in ("NA", "null", "NULL", "\\N")]
    assert load('"name","qty","price"\nNA,1,1\nNULL,1,1\n"NA",1,1\n') == [[name, 1, 1] for name in (None, None, "NA")]
    assert load("\\N\t1\t1\n") == [[None, 1, 1]]
    assert load(HEADER + "NULL,1,1\npen,NULL,1\n") == [[None, 1, 1], ["pen", None, 1]]
    assert load('a,b\nx,""\ny,\n', columns="a TEXT NOT NULL, b TEXT NOT NULL") == [["x", ""], ["y", ""]]
    ambiguous = HEADER + "NULL,1,1\n"
    assert "line 2 has NULL without quotes" in load(ambiguous)
    assert load(ambiguous, ".nullvalue '\\N'") == [["NULL", 1, 1]]
    assert load(ambiguous, ".nullvalue NULL") == load(ambiguous, ".mode csv") == [[None, 1, 1]]
    assert load('"[0.5,0.25]",2024-01-02\n', columns="v FLOAT32(2), day DATE") == [["[0.5,0.25]", "2024-01-02T00:00:00Z"]]


def test_only_a_row_of_sums_is_a_total(load):
    for rest, line in [("pen,6,1.5\nink,10,9.25\nAll items,16,10.75\n,,\n", 4), ("pen,1,1\nink,2,2\nTotal,3,\n", 4),
                       ("pen,1,1\nink,2,2\nSubtotal,3,3\ncap,1,1\nGrand total,4,4\n", 6), ("pen,3,1.5\nink,14,2.5\nTotal,17,2\n", 4),
                       ("a,1,0.33\nb,1,0.33\nc,1,0.33\n,3,1.00\n", 5)]:
        assert f"line {line} is the total" in load(HEADER + rest), rest
    for rest in ("Shell,1,61.2\nBP,0,33.9\nTotal,1,58.4\nEni,1,14\n", "a,1,1.5\nb,2,3\nc,3,4.5\n", "a,1,\nb,1,\nc,2,\n",
                 "pen,6,1.5\nink,10,9.25\ncap,16,10.75\nnib,1,1\n", "Shell,1,\nBP,2,\nTotal,3,\nEni,4,\n",
                 "Ann,7,\nBob,9,\nSummer,16,\nDan,40,\n", "Ann,1,\nBob,1,\nSumit,2,\n"):
        assert len(load(HEADER + rest)) == rest.count("\n"), rest
    for label in "Total", "All items":
        assert "line 3 is the total" in load(f"13,pen\n14,ink\n27,{label}\n", columns="qty INTEGER, name TEXT")
    assert len(load("1,pen,6\n2,ink,10\n3,cap,16\n", columns="id INTEGER, name TEXT, qty INTEGER")) == 3
    assert load("id,a,b\n1,1,5\n2,2,7\n,3,9\n", columns="id INTEGER PRIMARY KEY, a, b")[-1] == [3, "3", "9"]
    assert len(load("manager,name,room\n,Ann,Penthouse\nAnn,Bob,12\nAnn,Cy,14\n", columns=None)) == 3


def test_comments_and_titles_before_the_header_are_named(load):
    content = "# Export\n# Shop\n" + HEADER + "pen,3,1.5\n"
    assert "comments; use .import --skip 2" in load(content, columns=None)
    assert "use .import --skip 2" in load("Report,of,2024 sales\n" + HEADER + "pen,3,1.5\n")
    assert load(content, columns=None, options="--skip 2") == [["pen", "3", "1.5"]]


@pytest.mark.parametrize("mode", ["csv", "csv\n.headers off", "csv\n.separator ;", "spreadsheet", "tabs", "list\n.headers on"])
def test_each_export_of_the_shell_imports(server, tmp_path, mode):
    columns = "(name TEXT, twice AS (2 * qty), qty INTEGER, price REAL, ok BOOLEAN)"
    server.execute("CREATE TABLE t" + columns, "CREATE TABLE u" + columns, "CREATE TABLE v" + columns,
                   "INSERT INTO t VALUES ('', NULL, NULL, NULL), ('NA', 1, 1.125, 1), ('=1+1', -2, 9e999, 0), (' x', 1000, 0.5, 1)")
    if mode.startswith("csv"):
        server.execute("INSERT INTO t VALUES (NULL, 1, 1, 1), ('\\N', 1, 1, 1)")
    out = commands(server, f".mode {mode}", ".once f", "SELECT * FROM t;", ".import f u", cwd=tmp_path)
    rows = "SELECT quote(name), twice, qty, quote(price), quote(ok) FROM "
    assert server.query(rows + "u") == server.query(rows + "t"), out
    if mode == "csv":
        commands(server, ".mode csv", ".once f", "SELECT 'a' a, 'b' b;", ".import f w", cwd=tmp_path)
        assert server.query("SELECT * FROM w") == [["a", "b"]]
        # in another run, which does not know the mode
        server.execute("DELETE FROM t WHERE qty IS NULL")
        commands(server, ".mode csv", ".once f", "SELECT * FROM t;", cwd=tmp_path)
        out = commands(server, ".import f v", cwd=tmp_path)
        assert server.query(rows + "v") == server.query(rows + "t"), out


# The same rows, as pandas 3.0, R 4, PostgreSQL 18 and MySQL wrote them.
ROWS = [[1, "pen", 3, 1.5, 1, "2024-01-02", "plain"], [2, 'Müller, "Ink"', None, 1234.125, 0, None, "two\nlines"],
        [3, "NA", 1500, None, None, "2024-03-04", None], [4, "C:\\new", -2, 1e-7, 1, "2024-05-06", "a\tb; c"],
        [5, "cap", 100000, 0.125, 0, "2024-07-08", ""]]
WRITTEN = {
    "to_csv() of a read_csv()":
        'Unnamed: 0,id,name,qty,price,ok,day,note\n0,1,pen,3.0,1.5,True,2024-01-02,plain\n1,2,"Müller, ""Ink""",,1234.125,False,,"two\n'
        'lines"\n2,3,NA,1500.0,,,2024-03-04,\n'
        '3,4,C:\\new,-2.0,1e-07,True,2024-05-06,a\tb; c\n4,5,cap,100000.0,0.125,False,2024-07-08,\n',
    "write.csv2()":
        '"";"id";"name";"qty";"price";"ok";"day";"note"\n"1";1;"pen";3;1,5;TRUE;2024-01-02;"plain"\n"2";2;"Müller, ""Ink""";NA;1234,125;FALSE;NA;"two\n'
        'lines"\n"3";3;"NA";1500;NA;NA;2024-03-04;NA\n'
        '"4";4;"C:\\new";-2;1e-07;TRUE;2024-05-06;"a\tb; c"\n"5";5;"cap";1e+05;0,125;FALSE;2024-07-08;""\n',
    "write.table()":
        '"id"\t"name"\t"qty"\t"price"\t"ok"\t"day"\t"note"\n"1"\t1\t"pen"\t3\t1.5\tTRUE\t2024-01-02\t"plain"\n"2"\t2\t"Müller, ""Ink"""\tNA\t1234.125\tFALSE\tNA\t"two\n'
        'lines"\n"3"\t3\t"NA"\t1500\tNA\tNA\t2024-03-04\tNA\n'
        '"4"\t4\t"C:\\new"\t-2\t1e-07\tTRUE\t2024-05-06\t"a\tb; c"\n"5"\t5\t"cap"\t1e+05\t0.125\tFALSE\t2024-07-08\t""\n',
    "COPY (FORMAT csv)":
        'id,name,qty,price,ok,day,note\n1,pen,3,1.5,t,2024-01-02,plain\n2,"Müller, ""Ink""",,1234.125,f,,"two\n'
        'lines"\n3,NA,1500,,,2024-03-04,\n'
        '4,C:\\new,-2,1e-07,t,2024-05-06,a\tb; c\n5,cap,100000,0.125,f,2024-07-08,""\n',
    "COPY":
        '1\tpen\t3\t1.5\tt\t2024-01-02\tplain\n2\tMüller, "Ink"\t\\N\t1234.125\tf\t\\N\ttwo\\nlines\n3\tNA\t1500\t\\N\t\\N\t2024-03-04\t\\N\n'
        '4\tC:\\\\new\t-2\t1e-07\tt\t2024-05-06\ta\\tb; c\n5\tcap\t100000\t0.125\tf\t2024-07-08\t\n'
        '',
    "OUTFILE":
        '1\tpen\t3\t1.5\t1\t2024-01-02\tplain\n2\tMüller, "Ink"\t\\N\t1234.125\t0\t\\N\ttwo\\\nlines\n'
        '3\tNA\t1500\t\\N\t\\N\t2024-03-04\t\\N\n4\tC:\\\\new\t-2\t0.0000001\t1\t2024-05-06\ta\\\tb; c\n'
        '5\tcap\t100000\t0.125\t0\t2024-07-08\t\n',
    "OUTFILE with commas":
        '1,"pen",3,1.5,1,"2024-01-02","plain"\n2,"Müller, \\"Ink\\"",\\N,1234.125,0,\\N,"two\\\nlines"\n'
        '3,"NA",1500,\\N,\\N,"2024-03-04",\\N\n4,"C:\\\\new",-2,0.0000001,1,"2024-05-06","a\tb; c"\n'
        '5,"cap",100000,0.125,0,"2024-07-08",""\n',
}


def test_files_of_other_programs_import_unchanged(load, server):
    for writer, content in WRITTEN.items():
        assert len(load(content, columns="id INT, name TEXT, qty INT, price REAL, ok BOOLEAN, day DATE, note TEXT")) == 5, writer
        stored = server.query("SELECT id, name, qty, price, +ok, +day, note FROM t")
        if writer.startswith("to_csv"):  # pandas writes None like empty text
            assert stored[2].pop() == ""
            stored[2].append(None)
        assert stored == ROWS, writer


def test_a_backslash_is_text_unless_the_file_shows_escapes(load):
    for content in "C:\\new,\\N,1\n", "C:\\new\t1\t1\r\n", "C:\\new\t1\t1\nD:\\data\t\\N\t1\n":
        assert load(content)[0][0] == "C:\\new", content
    assert load('"Ink"\t\\N\t1\n\\\\N\t1\t1\n') == [['"Ink"', None, 1], ["\\N", 1, 1]]
    assert load('"a \\"b\\" c",1,1\n') == [['a "b" c', 1, 1]]
    either = "C:\\new\t1\t1\n"
    assert "may be escapes" in load(either)
    assert load(either, options="--escapes") == [["C:\new", 1, 1]]
    assert load(either, options="--no-escapes") == [["C:\\new", 1, 1]]
    for separator in ",\t":
        assert load('"pen"|3|1.5\n"disk 5\\""|4|2\n"5\\", big"|1|1\n'.replace("|", separator)) == [PEN, ['disk 5"', 4, 2], ['5", big', 1, 1]]
    assert load('"a\\"",b",1,1\n"C:\\",1,1\n') == [['a\\",b', 1, 1], ["C:\\", 1, 1]]


def test_mode_tabs_does_not_change_how_a_file_is_read(load):
    assert load("name\tqty\tprice\nNULL\tNULL\t1\n", ".mode tabs") == [[None, None, 1]]
    assert "has NULL without quotes" in load("NULL\t1\t1\n", ".mode tabs")
    assert "may be escapes" in load("a\\nb\t1\t1\nx\\\\y\t2\t2\n", ".mode tabs")
    assert load("a\\nb\t\\N\t1\n", ".mode tabs") == [["a\nb", None, 1]]
    assert "may be escapes" in load("a\\nb\t\\N\t1\n", ".mode tabs", ".nullvalue '\\N'")  # the shell writes that too


@pytest.mark.parametrize("mode", ["tabs", "list"])
def test_backslashes_in_a_plain_export_stay_text(server, tmp_path, mode):
    for n, (names, same_run) in enumerate([(["\\N", "a\\\\b", "C:\\new"], False), (["NULL", "C:\\new"], True)]):
        server.execute(f"CREATE TABLE t{n}(name TEXT, qty INT)")
        export = f".mode {mode}", ".once f", " UNION ALL ".join(f"SELECT '{name}', 1" for name in names) + ";"
        commands(server, *export, cwd=tmp_path)
        out = commands(server, *(export if same_run else export[:1]), f".import f t{n}", cwd=tmp_path)
        assert server.query(f"SELECT name FROM t{n}") == [[name] for name in names], out
