"""POST /db/optimize [sql#updating-planner-statistics]."""
import json
import pathlib

from conftest import basic

# The more of its rows a sample has, the more often their values repeat.
SKEWED = ["CREATE TABLE t(v)", "CREATE INDEX i ON t(v)",
          "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000) INSERT INTO t SELECT iif(i <= 50, i, 100 + min(i, 2500) / 3) FROM n"]
STATISTICS = "SELECT stat FROM sqlite_stat1 WHERE idx = 'i'"


def test_outdated_tables_are_analyzed_and_counted(node):
    assert node.start().post("/db/optimize").json == {"tables_optimized": 0}
    node.execute(*SKEWED, "CREATE TABLE u(v UNIQUE)", "INSERT INTO u VALUES(1)", "CREATE TABLE without_index(v)")
    assert [node.post("/db/optimize").json["tables_optimized"] for _ in range(2)] == [2, 0]


def test_the_limit_applies_to_this_run_alone(node):
    node.start().execute(*SKEWED)
    found = {}
    for query in "", "?limit=1000", "?limit=10", "?limit=0":
        assert node.post("/db/optimize" + query).json == {"tables_optimized": 1}
        found[query] = node.one(STATISTICS)
        node.execute("DELETE FROM sqlite_stat1")
    assert found[""] == found["?limit=1000"] and [int(found[f"?limit={n}"].split()[1]) for n in (10, 1000, 0)] == [1, 3, 6]
    node.post("/db/optimize?limit=10")
    assert node.one("PRAGMA analysis_limit") == 0


def test_a_wrong_method_or_limit_is_refused(node):
    assert node.start().get("/db/optimize").status == 405
    for limit in "-1", "1.5", "x", "", "2147483648":
        assert node.post("/db/optimize?limit=" + limit).status == 400, limit


def test_a_follower_forwards_it_for_a_user_who_may_only_optimize(cluster, directory):
    users = pathlib.Path(directory, "users.json")
    permissions = {"admin": ["all"], "job": ["optimize"], "limited": ["optimize", "query:other"], "writer": ["query", "execute"]}
    users.write_text(json.dumps([{"username": "*", "perms": ["status", "ready"]},
                                 *({"username": name, "password": "p", "perms": perms} for name, perms in permissions.items())]))
    cluster.start(2, "-auth", str(users), "-join-as", "admin").wait_secret()
    for node in cluster.nodes:
        node.login = "admin:p"
    cluster[1].execute(*SKEWED)
    for node in cluster.nodes:
        assert node.post("/db/optimize", headers={"Authorization": basic("writer:p")}).status == 401
        for user in "job", "limited":
            assert node.post("/db/optimize", headers={"Authorization": basic(user + ":p")}).json == {"tables_optimized": 1}
            assert cluster.wait_same(STATISTICS)
            node.execute("DELETE FROM sqlite_stat1")
