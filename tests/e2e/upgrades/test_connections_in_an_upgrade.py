"""Connections while some nodes are older than the connection layer."""
import pytest
from conftest import RQLITED, wait_until
from hrana import AUTOCOMMIT, INSERT, TABLE, Stream, describe
from json_connection import Connection
from releases import FOURTH, SECOND, THIRD, released_binary
from test_old_build import CALM, add, lead

pytestmark = pytest.mark.soak


def start(cluster, release, leader, *flags):
    old = add(cluster, release, *CALM, *flags)
    new = add(cluster, RQLITED, *CALM, *flags, via=old)
    lead(cluster, old if leader == "old" else new)
    return old, new


@pytest.mark.parametrize("leader", ["old", "new"])
def test_connections_and_batons_work_throughout(cluster, leader):
    old, new = start(cluster, released_binary(THIRD), leader)
    db, s = Connection(new), Stream(new)
    db.run(TABLE, "CREATE TABLE k(a, b)", "INSERT INTO t VALUES(7, 'a') RETURNING b")
    old.execute("INSERT INTO t VALUES(500, 'b')")
    result, = db.send("SELECT last_insert_rowid()")["results"]
    assert (result["columns"], result["values"]) == (["last_insert_rowid()"], [[7]])
    assert db.error("INSERT INTO k VALUES(last_insert_rowid(), changes()); SELECT nix; DELETE FROM k") == "no such column: nix"
    assert db.run("SELECT * FROM k") == [[7, 1]]
    assert "newer version" in db.error("CREATE TEMP TABLE k(a)")
    assert Connection(new).run("CREATE TABLE same(a)", "INSERT INTO same VALUES(0)", "SELECT last_insert_rowid()") == [[1]]
    other = Connection(new)
    other.run("CREATE TABLE w(a PRIMARY KEY) WITHOUT ROWID", "INSERT INTO w VALUES(1)")
    assert "is unknown" in other.error("INSERT INTO w VALUES(last_insert_rowid())")
    assert "newer version" in other.error("BEGIN; CREATE TEMP TRIGGER g AFTER INSERT ON w BEGIN SELECT 1; END; COMMIT")
    other.send("ROLLBACK")
    other.run("CREATE TEMP TABLE c AS SELECT * FROM k; DELETE FROM k; BEGIN; INSERT INTO k SELECT * FROM c; COMMIT; DROP TABLE c")
    assert other.error("ATTACH ':memory:' AS m; CREATE TABLE m.x(a); INSERT INTO m.x SELECT nix; DELETE FROM k") == "no such column: nix"
    new.wait_rows("SELECT * FROM k", [[7, 1]])
    assert s(describe("DELETE FROM k")) == ["ok"]
    for first, second in (old, new), (new, old):
        for s.node, sql in zip([first, second] * 2, ["SAVEPOINT a", INSERT, "DELETE FROM t WHERE a = last_insert_rowid()", "RELEASE A"], strict=True):
            assert s(sql, AUTOCOMMIT) == ["ok", sql == "RELEASE A"]
    assert cluster.wait_same("SELECT t.a FROM t, k ORDER BY 1") == [[7], [500]]
    other.run("INSERT INTO t VALUES(9, 9)")
    old.program = RQLITED
    old.restart(*CALM)
    wait_until(lambda: "error" not in str(db.send("CREATE TEMP TABLE c AS SELECT last_insert_rowid()")), "version 18")
    assert db.run("SELECT * FROM c") == [[1]]
    assert "outcome is unknown" in other.retry()["error"]


@pytest.mark.parametrize("leader", ["old", "new"])
def test_settings_stay_private_beside_nodes_without_them(cluster, leader):
    old, new = start(cluster, released_binary(SECOND), leader, "-fk")
    db = Connection(new)
    db.run(TABLE, "CREATE TABLE c(a REFERENCES t)", "PRAGMA foreign_keys=ON", "BEGIN", INSERT)
    db.run("COMMIT", "INSERT INTO c VALUES(1)", "PRAGMA foreign_keys=OFF")
    assert "newer version" in db.error("INSERT INTO c VALUES(2)")
    assert "newer version" in new.post("/db/request?settings", ["PRAGMA foreign_keys=OFF", "DELETE FROM c"]).text
    assert old.execute("INSERT INTO c VALUES(2)", errors=True) == [{"error": "FOREIGN KEY constraint failed"}]


def test_a_pooled_libsql_connection_loses_no_child_rows_between_versions(cluster):
    def pooled(node, sql):
        stream = Stream(node)
        stream.headers["x-libsql-client-version"] = "libsql-remote-go-1"
        return stream.result(sql)

    old, new = start(cluster, released_binary(FOURTH), "old")
    old.execute("CREATE TABLE c(a REFERENCES t ON DELETE CASCADE)", "INSERT INTO c VALUES(1)")
    for first, second in (old, new), (new, old):
        old.execute(TABLE, INSERT)
        assert not pooled(first, "PRAGMA foreign_keys=OFF").get("replication_index")
        pooled(second, "DROP TABLE t")
        assert old.query("SELECT * FROM c") == [[1]]
