"""Large ordinary input works, and input over a limit gets an error that names it."""
import gzip
import json
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

import test_grpc_wire as grpc
from conftest import RQLITE, SANITIZED, wait_until
from test_big import LONG, peak

MIB = 1 << 20
ROWS = 1100  # of 16 KB: more than is loaded as one log entry
MEASURES_MEMORY = pytest.mark.skipif(SANITIZED, reason="sanitizers use memory and address space of their own")


def large_script(table="t"):
    return f"CREATE TABLE {table}(a);\n" + f"INSERT INTO {table} VALUES('{'x' * 16000}\n');\n" * ROWS


def load(node, body, params=""):
    response = node.post("/db/load" + params, body, timeout=LONG)
    assert response.status == 200 and "error" not in response.text, response


def start_limited(node, mib):
    return node.launch(command=["prlimit", f"--as={mib * MIB}", *node.command()]).wait_ready()


@pytest.mark.soak
def test_large_compressed_dump_loads_through_a_follower_and_survives_a_crash(cluster):
    cluster.start(3)
    follower = cluster.follower()
    follower.execute("CREATE TABLE kept(a)", "CREATE VIRTUAL TABLE f USING fts5(a)", "INSERT INTO f VALUES('word')")
    load(follower, large_script().encode())
    dump = follower.get("/db/backup?fmt=sql&tables=t,f&compress").body
    follower.execute("DROP TABLE t", "DROP TABLE f", "INSERT INTO kept VALUES(7)")
    load(follower, dump)
    follower.kill().launch().wait_ready()
    assert cluster.wait_same("SELECT count(*), (SELECT a FROM kept), (SELECT a FROM f('word')) FROM t") == [[ROWS, 7, "word"]]


@pytest.mark.exhaustive
def test_failed_large_load_changes_nothing(running):
    running.execute("CREATE TABLE kept AS SELECT 1 a")
    script = ("DROP TABLE kept;" + large_script()).encode()
    compressed = gzip.compress(script, 1)
    for params, body, error in [("", b"BEGIN;" + script, "not committed"),
                                ("?transaction", script + b"oops;", f"line {2 * ROWS + 2}, oops"),
                                ("", script + b"\0", "is NUL"),
                                ("", compressed[:-4], "invalid gzip data"),
                                ("", compressed + b"more", "invalid gzip data")]:
        assert error in running.post("/db/load" + params, body, timeout=LONG).text
        assert running.query("SELECT name, a FROM sqlite_schema, kept") == [["kept", 1]]


def test_concurrent_large_loads_in_either_encoding(node):
    node.start()
    scripts = [large_script("t").encode(), large_script("u").replace("\n", "\r\n").encode("utf-16")]
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda script: load(node, script), scripts))
    assert node.one("SELECT count(*) FROM t JOIN u ON t.rowid = u.rowid AND t.a = u.a") == ROWS


@MEASURES_MEMORY
@pytest.mark.soak
def test_dump_of_a_gigabyte_loads_in_bounded_memory(node):
    node.start("-on-disk")
    rows = gzip.compress(f"INSERT INTO t VALUES(X'{'ab' * 5000}');\n".encode() * 1000)
    load(node, gzip.compress(b"BEGIN; CREATE TABLE t(a);") + rows * 105 + gzip.compress(b"COMMIT;"))
    assert node.one("SELECT count(*) FROM t") == 105000
    assert peak(node) < 400 * MIB


@pytest.mark.parametrize("params", ["", "&fmt=sql"])
def test_shell_restores_compressed_backups(node, tmp_path, params):
    node.start().execute("CREATE TABLE t AS SELECT 42 a")
    (tmp_path / "backup.gz").write_bytes(node.get("/db/backup?compress" + params).body)
    node.execute("DROP TABLE t")
    subprocess.run([RQLITE, f"{node.host}:{node.http}", f".restore {tmp_path}/backup.gz"], check=True, timeout=LONG)
    assert node.one("SELECT a FROM t") == 42


def test_load_limit_counts_decompressed_bytes(node):
    response = node.start("-http-max-load-bytes=100000").post("/db/load", gzip.compress(b"SELECT 1;\n" * 20000))
    assert response.status == 413 and "-http-max-load-bytes" in response.text


def test_nofk_applies_to_one_load(node):
    node.start("-fk").execute("CREATE TABLE t(id INTEGER PRIMARY KEY, parent REFERENCES t)")
    load(node, b"INSERT INTO t VALUES(1, 9);", "?nofk")
    assert "FOREIGN KEY" in node.post("/db/load", b"INSERT INTO t VALUES(2, 9);").text


@pytest.mark.soak
@MEASURES_MEMORY
def test_node_with_little_address_space_writes_and_names_its_limits(node):
    start_limited(node, 512)
    node.execute("CREATE TABLE t(a)")
    for head, item, count, tail, status, limit in [
            (b'[["SELECT ?","', b"x", 100_000_000, b'"]]', 413, "memory limit"),
            (b'["a"', b',"a"', 5_000_000, b"]", 413, "memory limit"),
            (b'[["SELECT ?"', b",1", 11_000_000, b"]]", 413, "10,000,000"),
            (b"", b"[", 1000, b"", 400, "nesting")]:
        response = node.post("/db/execute", head + item * count + tail, timeout=LONG)
        assert response.status == status and limit in response.text, response
        node.write("INSERT INTO t VALUES(1)")
    assert node.one("SELECT count(*) FROM t") == 4


@pytest.mark.soak
@MEASURES_MEMORY
def test_concurrent_reads_leave_address_space_for_writes(node):
    start_limited(node, 512).execute("CREATE TABLE t(a)")

    def read():
        """None if the node shed the read, which it does when others have waited for 2 seconds."""
        sql = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT 200000) SELECT count(*) FROM n"
        result, = node.post("/db/query", [sql]).results
        return None if result.get("error", "").startswith("interrupted: all reader threads are busy") else result

    def read_and_write(_):
        result = wait_until(read, "a read that is not shed")
        assert result.get("values") == [[200000]], result
        node.execute("INSERT INTO t VALUES(1)")

    with ThreadPoolExecutor(32) as pool:
        list(pool.map(read_and_write, range(48)))
    assert node.one("SELECT count(*) FROM t") == 48


@MEASURES_MEMORY
@pytest.mark.parametrize("path", ["execute", "query", "request"])
def test_million_parameters_take_under_64_mib(node, path):
    node.start().execute("CREATE TABLE t(a)")
    before = peak(node)
    sql = b"SELECT ?" if path == "query" else b"INSERT INTO t VALUES(?)"
    assert node.post("/db/" + path, b'[["' + sql + b'"' + b",1" * 1_000_000 + b"]]").status == 200
    assert peak(node) - before < 64 * MIB


@pytest.mark.exhaustive
def test_many_parameters_keep_their_values(cluster):
    cluster.start(2)
    values = [[i, str(i), i + 0.5, None][i % 4] for i in range(20000)]
    body = [["SELECT ?", "first"], ["VALUES" + ",".join(["(?)"] * len(values)), *values], ["", 1], ["SELECT ?", "x" * 500],
            ["SELECT :b, hex(:a)", {"a": [1, 2], "b": 3}], ["SELECT ?", "y" * 500], ["SELECT 4"]]
    expected = [[["first"]], [[v] for v in values], [["x" * 500]], [[3, "0102"]], [["y" * 500]], [[4]]]
    write = ["CREATE TABLE IF NOT EXISTS t(a)"]
    for node in cluster.nodes:
        for path, statements in [("query", body), ("request", body + write),
                                 ("request?tx=new", ["BEGIN", *body, *write, "COMMIT"])]:
            results = node.post("/db/" + path, json.dumps(statements).encode()).results
            assert [r["values"] for r in results if "values" in r] == expected
    cluster[0].execute(["INSERT INTO t " + body[1][0], *values])
    assert cluster.wait_same("SELECT a FROM t") == expected[1]


def test_harmless_input_is_accepted(node):
    node.start().post("/db/execute", b"CREATE TABLE t(a)", headers={"Content-Type": "Text/Plain; charset=UTF-8"})
    for path in ("execute", "query", "request", "request?settings="):
        prefix = "PRAGMA " if "settings" in path else "SELECT 1; PRAGMA "
        for pragma in ("query_only=0", "main.query_only = 'OFF'", "query_only(false)", "writable_schema=RESET"):
            assert "error" not in node.post("/db/" + path, [prefix + pragma]).text
        assert ("query_only=1" if "settings" in path else "disallowed") in node.post("/db/" + path, [prefix + "query_only=01"]).text
    assert "error" in node.post("/db/query", ["PRAGMA query_only(0)", "INSERT INTO t VALUES(1)"]).results[1]
    assert node.one("SELECT count(*) FROM t") == 0


@pytest.mark.exhaustive
def test_grpc_loads_large_compressed_sql(node):
    data = gzip.compress(large_script().encode())
    assert grpc.status(node.start(), grpc.LOAD, grpc.frame(grpc.field(1, data))) == 0
    assert node.one("SELECT count(*) FROM t") == ROWS
