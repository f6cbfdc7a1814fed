"""A node of the previous release has no row locks, so it must refuse BEGIN LOCKING."""
import pytest

from json_connection import Connection
from test_old_build import NEW, add
from test_transactions import Tx

pytestmark = pytest.mark.exhaustive
INSERT = "INSERT INTO t VALUES(1)"


def test_an_older_leader_runs_nothing_of_it(previous_release, cluster):
    old = add(cluster, previous_release)
    new = add(cluster, NEW, via=old)
    old.execute("CREATE TABLE t(a)")
    assert "syntax error" in Connection(old).error("BEGIN LOCKING", INSERT, "COMMIT")
    connection = Connection(new)
    connection.run("BEGIN LOCKING")
    for _ in range(2):
        assert "does not support BEGIN LOCKING" in connection.error(INSERT)
    assert "does not support BEGIN LOCKING" in Connection(new).error("BEGIN LOCKING", INSERT, "COMMIT")
    Tx(new).refused(501, "the leader's release does not support BEGIN LOCKING", "BEGIN LOCKING", INSERT, "COMMIT")
    assert old.one("SELECT count(*) FROM t") == 0


def test_an_older_follower_continues_one_but_begins_none(previous_release, cluster):
    new = add(cluster, NEW)
    old = add(cluster, previous_release, via=new)
    new.execute("CREATE TABLE t(a)")
    connection = Connection(new)
    connection.run("BEGIN LOCKING")
    refused = old.post("/db/request?connection=" + connection.info["state"], [INSERT])
    assert refused.status == 400 and "nothing was executed" in refused.text
    connection.run(INSERT)
    connection.node = old
    connection.run(INSERT, "COMMIT")
    assert cluster.wait_same("SELECT * FROM t") and new.one("SELECT count(*) FROM t") == 2
