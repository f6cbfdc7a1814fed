"""Transactions reuse their private connections, which stay small and keep no state of virtual tables."""
import contextlib
import random
import sqlite3

import pytest

from chaos import SEED
from conftest import wait_until
from test_transactions import COUNT, TABLE, begin, figures

MODULES = {"fts5": ("fts5(v)", "'w' || new.v", "f MATCH 'w1'", "f_data"), "fts4": ("fts4(v)", "'w' || new.v", "f MATCH 'w1'", "f_segdir"),
           "rtree": ("rtree(id, a, b)", "new.id, new.v, 9", "a < 2", "f_node")}


@pytest.mark.soak("rtree", "fts4")
@pytest.mark.parametrize("module", MODULES)
def test_savepoints_and_rollbacks_match_sqlite_on_warm_and_restarted_nodes(cluster, module):
    print(f"SEED={SEED}")
    rand = random.Random(SEED)
    definition, values, condition, shadow = MODULES[module]
    schema = [TABLE, f"CREATE VIRTUAL TABLE f USING {definition}",
              f"CREATE TRIGGER fill AFTER INSERT ON t BEGIN INSERT INTO f VALUES ({values}); END"]
    search = f"SELECT rowid FROM f WHERE {condition} ORDER BY 1"
    leader = cluster.start(3).leader()
    leader.execute(*schema)
    choices = ["INSERT INTO t(v) VALUES (1)", "INSERT INTO t(v) VALUES (1), (2)", "SAVEPOINT s", "RELEASE s", search] * 3
    choices += ["ROLLBACK TO s", "DELETE FROM f WHERE rowid % 3 = 0"]
    with contextlib.closing(sqlite3.connect(":memory:", isolation_level=None)) as model:
        model.executescript(";".join(schema))
        for turn in range(60):
            if turn == 30:
                cluster.follower().restart()
            tx = begin(leader)
            model.execute("BEGIN")
            for sql in "SAVEPOINT s", *rand.sample(choices, 6), rand.choice(["COMMIT", "COMMIT", "ROLLBACK"]):
                try:
                    expected = [list(row) for row in model.execute(sql)]
                except sqlite3.OperationalError:  # no such savepoint
                    continue
                assert tx.rows(sql) == expected, sql
        assert leader.query(search) == [list(row) for row in model.execute(search)]
    cluster.wait_same(f"SELECT * FROM {shadow}")
    assert leader.one("PRAGMA integrity_check") == "ok"


def test_a_write_in_a_savepoint_keeps_the_connection(node):
    node.start().execute("CREATE VIRTUAL TABLE f USING fts5(v)")
    begin(node, "SAVEPOINT s", "INSERT INTO f VALUES ('word')", "RELEASE s").run("ROLLBACK")
    assert figures(node)["memory"] > 0
    assert begin(node).rows("SELECT * FROM f('word')") == []


@pytest.mark.exhaustive
def test_idle_connections_last_for_a_minute(node, clock):
    def sweep():  # only a sweep ends an idle transaction
        begin(node, "SELECT 1")
        clock.advance(2)
        wait_until(lambda: figures(node)["open"] == 0, "a sweep")

    node.start("-tx-idle-timeout", "2s").execute(TABLE)
    for tx in [begin(node, "SELECT * FROM t") for _ in range(12)]:
        tx.send("ROLLBACK")
    kept = figures(node)["memory"]
    for _ in range(4):
        sweep()
    assert figures(node)["memory"] > kept * 0.8
    wait_until(lambda: sweep() or figures(node)["memory"] < kept / 4, "the connections to close")


def test_a_commit_that_runs_twice_counts_a_failed_statement_once(node):
    node.start().execute(TABLE, "INSERT INTO t VALUES (1, 1)", "CREATE VIRTUAL TABLE f USING fts5(v)")
    tx = begin(node, "INSERT INTO f VALUES ('word')", "SAVEPOINT s")
    assert "UNIQUE constraint failed" in tx.send("INSERT INTO t VALUES (1, 2)").text
    tx.run("ROLLBACK TO s")
    tx.commit()
    assert node.get("/debug/vars").json["db"]["execution_errors"] == 1


def test_256_transactions_stay_open_after_a_join(node):
    node.start().execute(TABLE, COUNT % 300 + "INSERT INTO t SELECT i, zeroblob(3000) FROM n")
    join = COUNT % 1200 + "SELECT sum(length(v)) FROM n CROSS JOIN t ON id = 1 + i * 7 % 300"
    transactions = [begin(node, join) for _ in range(256)]
    assert figures(node)["open"] == 256 and figures(node)["memory"] < figures(node)["max_memory"] / 2
    assert transactions[0].rows(join) == [[1200 * 3000]]
