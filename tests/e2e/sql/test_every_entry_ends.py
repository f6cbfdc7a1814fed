"""Whatever a client writes, it ends, in the same way on every node, and costs nobody else anything."""
import concurrent.futures
import os

import pytest

from conftest import VARIANT, run, wait_until
from test_entries_that_end_nodes import Boom

ENDLESS = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c) SELECT "
TOO_LONG = {"error": "execute timeout: more steps than -db-max-write-time allows"}


def state(node):
    return [node.get("/status?key=store." + key).json for key in ("fsm_index", "effect_hash")]


def all_equal(cluster):
    """Every node has applied the same, with the same effects."""
    seen = [state(node) for node in cluster.nodes]
    return len({str(s) for s in seen}) == 1 and seen[0]


@pytest.mark.soak
def test_a1_an_endless_write_ends_on_every_node_and_is_not_repeated(cluster):
    cluster.start(3, "-db-max-write-time", "3s")
    leader = cluster[1]
    leader.execute("CREATE TABLE t(x)", "CREATE VIRTUAL TABLE ft USING fts5(x)", "INSERT INTO t VALUES('kept')")
    got = leader.post("/db/execute", ["INSERT INTO t " + ENDLESS + "i FROM c", "INSERT INTO t VALUES(2)"]).results
    assert got == [TOO_LONG, TOO_LONG]
    index = leader.get("/status?key=store.raft.last_log_index").json
    for node in cluster.nodes:
        node.execute("INSERT INTO t VALUES('after')")
    wait_until(lambda: all_equal(cluster), "equal nodes")
    for node in cluster.nodes:  # what took so long is behind a snapshot, so a start does not do it again
        wait_until(lambda n=node: n.get("/status?key=store.raft.last_snapshot_index").json >= index, "a snapshot")
    cluster.kill()
    for node in cluster.nodes:
        node.launch()
    for node in cluster.nodes:
        node.wait_ready()
        assert node.query("SELECT x, count(*) FROM t GROUP BY x ORDER BY x") == [["after", 3], ["kept", 1]]


def test_a_write_that_holds_up_all_others_is_told_of(node, directory):
    boom = Boom(directory)
    node.start(*boom.flags)
    boom.arm()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        write = pool.submit(node.post, "/db/execute", ["SELECT 1", "SELECT boom('held')", "SELECT 3"], timeout=300)
        try:
            told = wait_until(lambda: node.get("/status").json["store"].get("applying"), "the write to be told of")
            lag = next(float(line.split()[1]) for line in node.get("/metrics").text.splitlines()
                       if line.startswith("rqlite_raft_apply_lag_seconds "))
            reads = node.get("/readyz"), node.get("/readyz?sync&timeout=100ms"), node.query("SELECT 1", params="?level=none")
        finally:
            boom.disarm()
        assert lag >= 4 and told["what"] == "a write of 3 statements, at number 2: SELECT boom(?)", (lag, told)
        node.wait_log("all writes wait for entry %d, which has been running for" % told["index"])
        assert [r.status for r in reads[:2]] == [200, 503] and "[+]sync " in reads[1].text and reads[2] == [[1]], reads
        assert "[+]store ok: all writes wait for entry %d, which has been" % told["index"] in reads[0].text, reads[0].text
        write.result()
    node.wait_log("entry %d has ended after " % told["index"])


@pytest.mark.soak
@pytest.mark.exhaustive("INSERT INTO t WITH RECURSIVE c(i) AS*")
@pytest.mark.parametrize("sql", [
    "INSERT INTO ft " + ENDLESS + "'word' || i FROM c",
    "INSERT INTO t " + ENDLESS + "count(*) FROM c",
    "UPDATE t SET x = (" + ENDLESS + "max(i) FROM c)",
    "INSERT INTO loop VALUES(1)",
    "CREATE TABLE u AS " + ENDLESS + "i FROM c",
    "BEGIN; INSERT INTO t VALUES(2); INSERT INTO t " + ENDLESS + "i FROM c; COMMIT",
])
def test_a1_every_kind_of_endless_write_ends(node, sql):
    node.start("-db-max-write-time", "200ms")
    node.execute("CREATE TABLE t(x)", "INSERT INTO t VALUES(1)", "CREATE VIRTUAL TABLE ft USING fts5(x)",
                 "CREATE TABLE loop(x)",
                 "CREATE TRIGGER again AFTER INSERT ON loop BEGIN "
                 "DELETE FROM loop; INSERT INTO t " + ENDLESS + "i FROM c; END")
    for params in ("", "?transaction", "?db_timeout=1h"):  # a client may only ask for less
        if "BEGIN" in sql and "transaction" in params:
            continue
        assert node.post("/db/execute" + params, [sql]).results[-1] == TOO_LONG, (sql, params)
    assert node.post("/db/execute?db_timeout=10ms", [sql]).results[-1] == {"error": "execute timeout"}
    assert node.query("SELECT x FROM t") == [[1]]
    assert node.one("SELECT count(*) FROM ft") == 0
    node.execute("INSERT INTO t VALUES(3)")


@pytest.mark.exhaustive
def test_e4_used_up_rowids_are_the_statements_fault(cluster):
    cluster.start(3)
    cluster[1].execute("CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, x UNIQUE)", "INSERT INTO t(x) VALUES(1)")
    got = cluster[1].post("/db/execute", ["INSERT OR IGNORE INTO t(id,x) VALUES(9223372036854775807,1),(NULL,2)"]).results
    assert got == [{"error": "database or disk is full"}]
    cluster[1].execute("CREATE TABLE u(x)", "INSERT INTO u VALUES(1)")
    wait_until(lambda: all_equal(cluster), "equal nodes")
    for node in cluster.nodes:
        node.kill()
        node.launch()
    for node in cluster.nodes:
        assert node.wait_ready().one("SELECT count(*) FROM u") == 1


@pytest.mark.skipif(os.environ.get("VARIANT", "release") != "release", reason="sanitizers want all addresses")
@pytest.mark.parametrize("nodes", [1, pytest.param(3, marks=pytest.mark.soak)])
@pytest.mark.soak
def test_a1_no_entry_fills_the_memory_of_its_nodes(cluster, nodes):
    for _ in range(nodes):
        node = cluster.add("-raft-snap-int", "100ms", launch=True)
        node.kill()
        node.launch(command=["prlimit", "--as=1500000000", *node.command(*node.flags)]).wait_ready()
    cluster.wait_voters(nodes)
    leader = cluster.leader()
    leader.execute("CREATE TABLE t(x)")
    for sql in ("INSERT INTO t " + ENDLESS + "randomblob(1000000) FROM c",
                "INSERT INTO t " + ENDLESS + "count(*) FROM (SELECT DISTINCT randomblob(1000) FROM c)"):
        error = leader.post("/db/execute", [sql]).results[0]["error"]
        assert "one write may add" in error, error
    leader.execute("INSERT INTO t VALUES('after')")
    wait_until(lambda: all_equal(cluster), "equal nodes")
    assert all(node.alive() for node in cluster.nodes)
    assert leader.query("SELECT x FROM t") == [["after"]]


def doubling(levels):
    """A short text that is 2 ** levels queries once SQLite has put each name's meaning in its place."""
    parts = ["c0(x) AS (SELECT 1)"] + ["c%d(x) AS (SELECT a.x FROM c%d a, c%d b)" % (i, i - 1, i - 1)
                                       for i in range(1, levels + 1)]
    return "WITH %s SELECT x FROM c%d" % (", ".join(parts), levels)


@pytest.mark.soak
def test_a1_what_is_endless_to_prepare_is_refused(running):
    """No step of the virtual machine is run then."""
    chain = "WITH c0(x) AS (SELECT 1)" + "".join(", c%d(x) AS (SELECT x FROM c%d)" % (i, i - 1) for i in range(1, 20000))
    running.execute("CREATE TABLE t(a)", "CREATE VIEW v0 AS SELECT a FROM t",
                    *["CREATE VIEW v%d AS SELECT x.a FROM v%d x, v%d y" % (i, i - 1, i - 1) for i in range(1, 30)])
    for sql in (doubling(30), chain + " SELECT x FROM c19999", "SELECT a FROM v29"):
        for answer in (running.post("/db/execute", ["INSERT INTO t " + sql]), running.post("/db/query", [sql])):
            assert "error" in answer.results[0], answer
    assert running.execute("INSERT INTO t " + doubling(3))[0]["rows_affected"] == 1
    running.kill().start()
    assert running.one("SELECT count(*) FROM t") == 1


@pytest.mark.soak
def test_a1_a_condition_on_very_many_values_does_not_take_their_square(node):
    sql = "SELECT * FROM (VALUES" + ",".join("((SELECT %d))" % i for i in range(200000)) + ") WHERE column1 = 3"
    for path in "/db/execute", "/db/query":
        assert node.start().post(path + "?db_timeout=1s", [sql]).results
        node.kill()


@pytest.mark.exhaustive
def test_a1_functions_that_go_through_large_values_are_counted(node):
    node.start("-db-max-write-time", "300ms")
    node.execute("CREATE TABLE t(a)")
    sql = ("INSERT INTO t WITH RECURSIVE b(s) AS MATERIALIZED (SELECT replace(hex(zeroblob(15000000)), '0', 'a')),"
           "c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 50000000)"
           "SELECT sum(instr((SELECT s FROM b), 'b' || i)) FROM c")
    assert node.post("/db/execute", [sql]).results[0] == TOO_LONG


def test_statements_of_a_script_are_looked_at_one_by_one(node):
    """What is said of one statement is said of its own text, not of all that follows."""
    node.start().execute("CREATE TABLE t(a)")
    script = "".join(";WITH c%d AS (SELECT %d) INSERT INTO t SELECT * FROM c%d;\n" % (i, i, i) for i in range(3000))
    assert node.post("/db/load", script, headers={"Content-Type": "text/plain"}).status == 200
    assert node.one("SELECT count(DISTINCT a) FROM t") == 3000


@pytest.mark.soak("disk")
def test_a1_a_node_stops_in_the_middle_of_an_entry(node, directory, mode):
    boom = Boom(directory)
    boom.arm()
    node.start("-db-max-write-time", "100h", *boom.flags, *mode)
    node.execute("CREATE TABLE t(x)", "INSERT INTO t VALUES(1)")
    client = node.connect()
    client.request("POST", "/db/execute", '''["INSERT INTO t %sboom('nap') FROM c"]''' % ENDLESS)
    index = wait_until(lambda: node.get("/status?key=store").json["raft"]["last_log_index"] > 3 and
                       node.get("/status?key=store.sqlite3.conn_pool_stats.rw.in_use").json == 1 and
                       node.get("/status?key=store.raft.last_log_index").json, "an endless entry")
    client.close()
    node.stop()
    status, out, err = run("-skip-entry", str(index), node.data)
    assert status == 0, out + err
    node.start()
    assert node.query("SELECT x FROM t") == [[1]]


@pytest.mark.parametrize("nodes", [1, pytest.param(3, marks=pytest.mark.soak)])
@pytest.mark.soak
def test_a1_statements_that_are_nested_without_end_are_refused_by_every_node(cluster, nodes):
    """While SQLite prepares them it calls itself for each level, until the stack ends, and the process with it."""
    cluster.start(nodes)
    levels, triggers = 300, 1100
    chains = ["CREATE TABLE v0(a)", "CREATE TABLE t(a)", "INSERT INTO v0 VALUES(1)"]
    for i in range(1, levels):
        chains.append(f"CREATE VIEW v{i} AS SELECT a{'+1' * (900 if i < 20 else 1)} AS a FROM v{i - 1}")
    for i in range(1, triggers):
        chains += [f"CREATE TABLE t{i}(a)",
                   f"CREATE TRIGGER r{i} AFTER INSERT ON t{i} BEGIN INSERT INTO t{i + 1} VALUES(1); END"]
    chains.append(f"CREATE TABLE t{triggers}(a)")
    cluster[1].execute("; ".join(chains))
    columns = ", ".join(f"c{i} AS (c{i - 1}{'+1' * 900})" for i in range(1, 200))
    for sql in (f"INSERT INTO t SELECT * FROM v{levels - 1}", "INSERT INTO t SELECT * FROM v19",
                f"CREATE TABLE g(c0, {columns})", "INSERT INTO t1 VALUES(1)"):
        assert "error" in cluster[1].post("/db/execute", [sql]).results[0], sql[:100]
    for node in cluster.nodes:
        assert "too complex" in node.post("/db/query?level=none", ["SELECT * FROM v19"]).results[0]["error"]
    cluster[1].execute("INSERT INTO t VALUES(2)")
    wait_until(lambda: all_equal(cluster), "equal nodes")
    for node in cluster.nodes:
        node.restart()
    for node in cluster.nodes:
        node.wait_ready()
        assert node.query("SELECT a FROM t") == [[2]]
    wait_until(lambda: all_equal(cluster), "equal nodes")


def noted(n):
    return "PRAGMA writable_schema=ON;" + "".join(
        f"INSERT INTO sqlite_schema VALUES('table','f{i}','f{i}',0,'CREATE VIRTUAL TABLE f{i} USING nope(a)');\n"
        for i in range(n))


@pytest.mark.exhaustive
@pytest.mark.parametrize("script", [
    lambda: noted(60000),
    lambda: noted(20000) + "INSERT INTO t VALUES(1);" * 20000,
], ids=["tables", "rows past them"])
@pytest.mark.skipif(VARIANT == "tsan", reason="TSan slows these steps beyond what the watchdog allows")
def test_a1_what_is_noted_of_a_script_counts(node, script):
    node.start("-db-max-write-time", "200ms").execute("CREATE TABLE t(a)")
    assert "more steps than -db-max-write-time" in node.post("/db/load", script(), headers={"Content-Type": "text/plain"}).text
    assert node.query("SELECT name FROM sqlite_schema WHERE name > 'f0'") == [["t"]]
    assert "this process restarts" not in node.log()


@pytest.mark.exhaustive
def test_a_check_that_runs_out_of_time_has_found_no_damage(node):
    node.start().execute("CREATE VIRTUAL TABLE f USING fts4(a)", *["INSERT INTO f VALUES(replace(hex(randomblob(300)), 'A', ' '))"] * 30)
    for us in range(50, 4000, 25):
        for path, sql in ("request", "PRAGMA integrity_check(f)"), ("execute", "INSERT INTO f(f) VALUES('integrity-check')"):
            assert "malformed" not in node.post("/db/%s?db_timeout=%dus" % (path, us), [sql]).text
