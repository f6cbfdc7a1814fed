"""The cluster's values of foreign_keys and secure_delete."""
import os

import pytest
from conftest import wait_until
from json_connection import Connection

OFF, SECURE = "PRAGMA foreign_keys=OFF", "PRAGMA secure_delete"


def shown_keys(node):
    store = node.get("/status").json["store"]
    on = store["db_conf"]["fk_constraints"]
    assert store["sqlite3"]["fk_constraints"] == ("enabled" if on else "disabled")
    return on


def backup_keeps_deleted_rows(node, source=None):
    secret = os.urandom(8).hex()
    node.execute("CREATE TABLE IF NOT EXISTS t(a)", ["INSERT INTO t VALUES(?), (?)", secret, secret * 1000])
    node.execute("DELETE FROM t")
    source = source or node
    source.query("SELECT 1", params="?level=strong")
    wait_until(lambda: source.get("/readyz?sync").status == 200, "the replica to catch up")
    return secret.encode() in source.get("/db/backup?noleader").body


def test_a_restart_with_the_flag_turns_foreign_keys_on_again(node):
    node.start("-fk")
    for end in node.stop, node.kill:
        node.execute(OFF)
        assert (node.one("PRAGMA foreign_keys"), shown_keys(node)) == (0, False)
        end()
        node.start()
        wait_until(lambda: node.one("PRAGMA foreign_keys") == 1, "foreign keys")
        assert shown_keys(node)


def test_status_shows_foreign_keys_that_a_client_has_turned_on(node):
    assert not shown_keys(node.start())
    node.execute("PRAGMA foreign_keys=ON")
    assert shown_keys(node.restart())


@pytest.mark.exhaustive
def test_only_a_leader_that_has_started_since_turns_them_on(cluster):
    old = cluster.start(3, "-fk").leader()
    for node in cluster.nodes:
        node.wait_ready()
    old.execute(OFF)
    old.stop()
    cluster.leader().write("CREATE TABLE t(a)")
    assert cluster.wait_same("PRAGMA foreign_keys") == [[0]]
    old.start()
    wait_until(lambda: old.post("/leader?wait", {"id": old.id}).status == 200, "a transfer")
    for node in cluster.nodes:
        node.wait_rows("PRAGMA foreign_keys", [[1]])


def test_secure_delete_keeps_deleted_rows_out_of_backups(node):
    assert backup_keeps_deleted_rows(node.start())
    node.execute(SECURE + "=ON")
    assert not backup_keeps_deleted_rows(node)
    assert not backup_keeps_deleted_rows(node.kill().start())
    assert node.post("/snapshot").status == 200
    assert not backup_keeps_deleted_rows(node.restart())
    node.execute(SECURE + "=FAST")
    assert node.restart().one(SECURE) == 2
    node.execute(SECURE + "=OFF")
    assert backup_keeps_deleted_rows(node)


def test_a_load_leaves_only_the_protective_settings_on(node):
    node.start().execute(SECURE + "=ON", "PRAGMA foreign_keys=ON", "PRAGMA analysis_limit=7", "CREATE TABLE other(a)")
    assert node.post("/db/load", node.get("/db/backup").body).results == []
    for _ in range(2):
        assert [node.one("PRAGMA " + name) for name in ("secure_delete", "foreign_keys", "analysis_limit")] == [1, 1, 0]
        assert not backup_keeps_deleted_rows(node)
        node.kill().start()


def test_a_read_request_cannot_pretend_to_set_secure_delete(node):
    node.start()
    for value in "ON", "FAST":
        assert "send it to /db/execute" in node.post("/db/query", [f"{SECURE}={value}"]).json["results"][0]["error"]
    assert node.one(SECURE + "=OFF") == 0
    assert "error" not in node.post("/db/request", [SECURE + "=ON"]).text
    assert node.one(SECURE) == node.one(SECURE + "=ON") == 1


def test_a_connection_can_only_make_secure_delete_stricter(node):
    db = Connection(node.start())
    for value, expected in ("fast", 2), ("0", 2), ("1", 1), ("FAST", 1), ("OFF", 1):
        assert len(db.run(f"{SECURE}={value}")) == 1
        assert node.one(SECURE) == expected, value
    node.execute(SECURE + "=OFF", params="?settings")
    assert not backup_keeps_deleted_rows(node)
    db.run("BEGIN", SECURE + "=ON", "INSERT INTO t VALUES(1)")
    db.run(SECURE + "=FAST", "DELETE FROM t")
    db.run("COMMIT")
    assert node.one(SECURE) == 1
    node.execute(SECURE + "=OFF")
    assert "outside the transaction" in db.error("BEGIN", SECURE + "=ON")


@pytest.mark.exhaustive
def test_secure_delete_reaches_every_node(cluster):
    leader, follower = cluster.start(3).leader(), cluster.follower()
    wait_until(lambda: leader.execute(SECURE + "=ON") and leader.one(SECURE) == 1, "the setting")
    assert not backup_keeps_deleted_rows(leader, follower)
