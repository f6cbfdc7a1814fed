"""error_v2 adds SQLite's result codes to failed statements [http-api#error-codes]."""
WRITES = [("INSERT INTO t VALUES(1)", 2067), ("INSERT INTO t VALUES(NULL) RETURNING v", 1299), ("DELETE FROM missing", 1), ("SELEC", 1),
          (["INSERT INTO t VALUES(?), (?)", 2], None), (["INSERT INTO t VALUES(:v)", {":v": 2}], None)]
READS = [("SELECT * FROM missing", 1), ("SELECT abs(-9223372036854775807 - v) FROM t", 1), (["SELECT ?, ?", 1], None)]
PATHS = {"execute": WRITES, "execute?transaction&pretty": WRITES, "request?associative": WRITES + READS, "query": READS,
         "query?level=strong&associative": READS}


def test_the_flag_adds_codes_and_changes_nothing_else(cluster):
    leader, plain, follower = cluster.add(), cluster.add("-http-error-v2=false"), cluster.add()
    assert "error_v2" not in leader.post("/db/execute", ["CREATE TABLE t(v UNIQUE NOT NULL)", "INSERT INTO t VALUES(1)"]).text
    for path, statements in PATHS.items():
        for statement, code in statements:
            released, = plain.post("/db/" + path, [statement]).json["results"]
            assert "error_v2" not in released
            added = {"message": released["error"]} | ({"sqlite": {"code": code & 0xFF, "extended_code": code}} if code else {})
            for node in leader, follower:
                assert node.post("/db/" + path, [statement]).json["results"] == [released | {"error_v2": added}], (path, statement)
