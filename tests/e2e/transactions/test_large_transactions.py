"""Transactions that change more than fits into -tx-max-memory spill to disk."""
import contextlib
import random
import sqlite3

import pytest

from chaos import SEED
from conftest import CALM
from test_transactions import COUNT, FOR_EVER, TABLE, begin, figures

SMALL = ["-tx-max-memory", str(16 << 20)]
WIDE_ROWS = COUNT % 1500 + "INSERT INTO t SELECT i, printf('%2000d', i) FROM n"
CHECKSUM = "SELECT count(*), sum(id * length(v)), sum(id * CAST(v AS INTEGER)) FROM t"


@pytest.mark.exhaustive
@pytest.mark.parametrize("rows, flags", [(100000, ["-tx-max-memory", str(32 << 20)]), pytest.param(5000000, [], marks=pytest.mark.soak)])
def test_a_rebuild_an_update_and_an_index_commit(node, rows, flags):
    node.start(*flags).execute(TABLE, COUNT % rows + "INSERT INTO t SELECT i, printf('%%80d', i * 7919 %% %d) FROM n" % rows, timeout=1800)
    tx = begin(node, timeout=1800)
    for sql in ["CREATE TABLE new(id INTEGER PRIMARY KEY, v, n DEFAULT 0)", "INSERT INTO new(v) SELECT v FROM t", "DROP TABLE t",
                "ALTER TABLE new RENAME TO t", "UPDATE t SET n = 2", "CREATE INDEX by_v ON t(v)"]:
        tx.run(sql)
        assert figures(node)["memory"] <= figures(node)["max_memory"] / 4
    assert figures(node)["disk"] > 0
    tx.commit()
    assert node.query("SELECT count(*), max(id), sum(n) FROM t") == [[rows, rows, 2 * rows]]
    assert node.one("SELECT count(*) FROM t INDEXED BY by_v WHERE v > ''") == rows
    assert figures(node)["disk"] == 0


@pytest.mark.soak
def test_savepoints_and_failed_statements_match_sqlite_after_a_spill(cluster):
    print("SEED=%d" % SEED)
    rand = random.Random(SEED)
    cluster.start(2, *CALM, *SMALL)
    cluster.leader().write(TABLE, WIDE_ROWS)
    choices = ["UPDATE t SET v = printf('%{width}d', v + 1) WHERE id % {k}", "DELETE FROM t WHERE id % (5 * {k}) = 0",
               "INSERT INTO t(v) SELECT v FROM t LIMIT 400", "SAVEPOINT s", "ROLLBACK TO s", "RELEASE s",
               "UPDATE t SET v = printf('%{width}d', abs(-9223372036854775807 - (id > 1400)) % 9)"]
    with contextlib.closing(sqlite3.connect(":memory:", isolation_level=None)) as model:
        model.executescript(TABLE + ";" + WIDE_ROWS)
        for end in "ROLLBACK", "COMMIT":
            tx = begin(cluster.follower())
            model.execute("BEGIN")
            for template in [choices[0], "SAVEPOINT s", *rand.sample(choices, len(choices))]:
                sql = template.format(k=rand.randrange(2, 6), width=rand.randrange(1500, 5000))
                error = None
                try:
                    model.execute(sql)
                except sqlite3.Error as e:
                    error = str(e)
                assert tx.send(sql).results[0].get("error") == error, sql
                assert tx.rows(CHECKSUM) == [list(model.execute(CHECKSUM).fetchone())], sql
            assert tx.error(FOR_EVER + " CROSS JOIN t", params="&db_timeout=20ms") == "query timeout"
            assert tx.rows("PRAGMA integrity_check") == [["ok"]]
            tx.run(end)
            model.execute(end)
            for node in cluster.alive():
                node.wait_rows(CHECKSUM, [list(model.execute(CHECKSUM).fetchone())])


@pytest.mark.exhaustive
def test_a_large_parent_table_can_be_emptied_or_dropped_with_foreign_keys_on(node):
    rows = 5000000 // 16  # SMALL is a sixteenth of the default
    node.start(*SMALL, "-fk").execute(TABLE, "CREATE TABLE child(t REFERENCES t)", COUNT % rows + "INSERT INTO t SELECT i, 0 FROM n")
    for sql, end in ("DELETE FROM t WHERE id > 1", "ROLLBACK"), ("DROP TABLE t", "COMMIT"):
        tx = begin(node, sql)
        assert figures(node)["memory"] <= figures(node)["max_memory"] / 4
        tx.run(end)
    assert node.query("SELECT name FROM sqlite_schema") == [["child"]]
    assert "-tx-max-memory" in begin(node).refused(413, "transaction too large", "CREATE TABLE u AS SELECT randomblob(13000000)")


@pytest.mark.exhaustive
def test_generated_rowids_do_not_fill_the_memory(node):
    node.start(*SMALL).execute(TABLE)
    tx = begin(node)
    for batch in range(1, 5):
        assert tx.run(COUNT % 100000 + "INSERT INTO t(v) SELECT 0 FROM n")[0]["last_insert_id"] == batch * 100000
    tx.commit()
    assert node.query("SELECT count(*), max(id) FROM t") == [[400000, 400000]]


def test_past_the_disk_limit_the_error_names_the_flag_and_nothing_is_applied(node):
    node.start(*SMALL, "-tx-max-disk", str(16 << 20)).execute(TABLE, WIDE_ROWS)
    before = node.query(CHECKSUM)
    tx = begin(node, "DELETE FROM t WHERE id = 1")
    assert "-tx-max-disk" in tx.refused(413, "transaction too large", "UPDATE t SET v = printf('%24000d', 1)")
    tx.refused(409, "transaction lost")
    assert node.query(CHECKSUM) == before and figures(node)["disk"] == 0
    begin(node, "UPDATE t SET v = 1 WHERE id < 1000").commit()
