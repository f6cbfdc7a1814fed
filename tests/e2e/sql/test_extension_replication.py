"""Extensions that write while they load, register functions, or read the clock and random numbers."""
import subprocess
import time

import pytest

import toolbox
from activity import background
from test_changes import snapshot, told
from test_transactions import COUNT, Tx

SOURCE = """
#include <sqlite3ext.h>
#include <sys/time.h>
#include <time.h>
SQLITE_EXTENSION_INIT1
static void seconds(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    struct timespec s = {0};
    struct timeval v = {0};
    sqlite3_vfs *vfs = sqlite3_vfs_find(0);
    sqlite3_int64 ms;
    switch (sqlite3_value_int(argv[0])) {
    case 1: clock_gettime(CLOCK_REALTIME, &s); break;
    case 2: timespec_get(&s, TIME_UTC); break;
    case 3: gettimeofday(&v, 0); break;
    case 4: vfs->xCurrentTimeInt64(vfs, &ms); v.tv_usec = (ms - 210866760000000) * 1000; break;
    case 5: for (time_t start = time(0); time(&s.tv_sec) == start;) continue;
    }
    sqlite3_result_double(c, s.tv_sec + s.tv_nsec / 1e9 + v.tv_sec + v.tv_usec / 1e6);
}
int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api)
{
    SQLITE_EXTENSION_INIT2(api);
    int rc = sqlite3_exec(db, "%s", 0, 0, error);
    return rc ? rc : sqlite3_create_function(db, "seconds", 1, SQLITE_UTF8, 0, seconds, 0, 0);
}
"""
NOTES = "CREATE TABLE IF NOT EXISTS notes(a)"


def build(directory, setup="", options=()):
    path = directory + "/sample.so"
    subprocess.run(["cc", "-shared", "-fPIC", *options, "-o", path, "-x", "c", "-"], input=SOURCE % setup, text=True, check=True)
    return "-extensions-path", path


@pytest.fixture(scope="module")
def sqlean():
    return "-extensions-path", toolbox.sqlean()


@pytest.mark.parametrize("setup", [
    NOTES,
    f"BEGIN; {NOTES}; CREATE INDEX i ON notes(a); INSERT INTO notes VALUES(9); SELECT * FROM notes; PRAGMA user_version=3; COMMIT",
    f"CREATE VIRTUAL TABLE f USING fts5(a); {NOTES}; DELETE FROM notes; SELECT * FROM json_each('[1]')",
], ids=["table", "transaction", "virtual"])
def test_an_entry_point_that_writes_loads_and_changes_nothing(node, directory, mode, setup):
    node.start(*mode, *build(directory, setup))
    assert node.query("SELECT count(*), seconds(1) > 0 FROM sqlite_schema") == [[0, 1]]
    assert [e["after"] for e in told(node, NOTES, "INSERT INTO notes VALUES(1)")] == [{"a": 1}]
    snapshot(node)
    tx = Tx(node.restart())
    tx.run("BEGIN", "INSERT INTO notes SELECT value FROM json_each('[2]')")
    tx.commit()
    assert node.kill().start().query("SELECT a FROM notes") == [[1], [2]]
    assert node.one("PRAGMA user_version") == 0


@pytest.mark.soak
def test_a_transaction_and_the_writer_load_an_extension_without_deadlock(node, directory):
    node.start("-on-disk", *build(directory, COUNT % 300000 + "SELECT count(*) FROM n; SELECT * FROM sqlite_schema"))
    node.execute(NOTES)
    reads = background(lambda: [Tx(node).run("BEGIN", "SELECT count(*) FROM notes")[1]["values"] for _ in range(4)])
    for _ in range(4):
        node.execute("CREATE TEMP TABLE reopens_the_writer(a); DELETE FROM reopens_the_writer")
    assert reads() == [[[0]]] * 4


@pytest.mark.parametrize("options", [["-Wl,-z,lazy"], ["-fno-plt", "-Wl,-z,relro,-z,now"]], ids=["lazy", "relro"])
def test_every_wall_clock_is_the_same_on_replay(node, directory, options):
    node.start(*build(directory, options=options)).execute("CREATE TABLE t(a)")
    before = time.time()
    rows = node.execute(COUNT % 5 + "INSERT INTO t SELECT seconds(i) FROM n RETURNING a")[0]["values"]
    assert len(rows) == 5 and all(before - 1 < value < time.time() + 2 for value, in rows)
    assert node.one("SELECT seconds(5)") > before  # a read waits for the real clock's next second
    assert node.kill().start().query("SELECT a FROM t") == rows


@pytest.mark.soak
def test_acknowledged_keys_are_on_every_node(cluster, sqlean):
    leader = cluster.start(3, *sqlean).leader()
    insert = "INSERT INTO t(n) VALUES(1), (2) RETURNING *"
    leader.execute("CREATE TABLE t(id DEFAULT (uuid7()) UNIQUE, at DEFAULT (hex(time_now())), n)")
    results = [result for _ in range(5) for result in leader.execute(insert, insert)]
    tx = Tx(leader)
    results += tx.run("BEGIN", "SELECT uuid7()", insert)[2:] + tx.run(insert, insert)
    tx.commit()
    cluster.follower().kill().start()
    assert cluster.wait_same("SELECT * FROM t") == [row for result in results for row in result["values"]]


@pytest.mark.exhaustive
def test_random_keys_of_one_statement_differ(node, sqlean):
    node.start(*sqlean).execute("CREATE TABLE t AS " + COUNT % 100 + "SELECT uuid4() a, uuid4() b FROM n")
    assert node.one("SELECT count(*) FROM (SELECT a FROM t UNION SELECT b FROM t)") == 200


@pytest.mark.exhaustive
def test_sqlean_defines_functions_on_all_connections(node, mode, sqlean):
    def assert_undefined():
        for route in "/db/execute", "/db/query":
            assert node.post(route, ["SELECT twice(1)"]).results == [{"error": "no such function: twice"}]

    define = "SELECT define('twice', '?1 * 2')"
    assert node.start(*mode, *sqlean).one("SELECT text_upper('ä')") == "Ä"
    for route in "/db/execute", "/db/query":
        assert "error" in node.post(route, [define]).results[0]  # its table is missing
    assert_undefined()
    node.execute("CREATE TABLE sqlean_define(name text primary key, type text, body text)", "CREATE TABLE t(a)")
    node.execute(define)
    node.execute("SELECT define_free()", "INSERT INTO t VALUES(twice(2))")
    assert node.one("SELECT twice(a) FROM t") == 8
    assert node.kill().start().one("SELECT twice(a) FROM t") == 8
    assert node.restart().one("SELECT twice(a) FROM t") == 8
    backup = node.get("/db/backup").body
    for removal in "SELECT undefine('twice')", "DROP TABLE sqlean_define":
        node.execute(removal)
        assert_undefined()
        assert node.post("/db/load", backup, headers={"Content-Type": "application/octet-stream"}).results == []
        assert node.one("SELECT twice(a) FROM t") == 8
