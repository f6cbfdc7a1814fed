"""Routine work on a database costs in proportion to the change, in bytes that the process reads and writes."""
import os
from pathlib import Path

import pytest
from conftest import wait_until
from large_data import NUMBERS, io_bytes, snapshot

ROWS = 12_000
# The key's definition, and its values for row i. Some are spread unevenly.
KEYS = {
    "rowid": ("k INTEGER PRIMARY KEY, v)", "i"),
    "sparse": ("k INTEGER PRIMARY KEY, v)", "i * i * i - iif(i % 100, 0, 4000000000000000000)"),
    "hex": ("k PRIMARY KEY, v) WITHOUT ROWID", "lower(hex(randomblob(16)))"),
    "nocase": ("k TEXT COLLATE NOCASE PRIMARY KEY DESC, v) WITHOUT ROWID", "iif(i % 2, 'User', 'uSER') || hex(randomblob(8))"),
    "mixed": ("k PRIMARY KEY, v) WITHOUT ROWID", "CASE i % 3 WHEN 0 THEN i / 7.0 WHEN 1 THEN 'ü' || i ELSE randomblob(9) END"),
    "numeric": ("k UUID PRIMARY KEY, v) WITHOUT ROWID", "hex(randomblob(4)) || '-A' || hex(randomblob(8))"),
    "dates": ("k DATETIME PRIMARY KEY, v) WITHOUT ROWID", "datetime(1500000000 + i * 20000, 'unixepoch')"),
    "hidden": ("k INTEGER PRIMARY KEY, v, _rowid_)", "i"),
    "prefix": ("k PRIMARY KEY, v) WITHOUT ROWID", "printf('%.260c', 'a') || hex(randomblob(8))"),
    "composite": ("k, v, tenant DEFAULT (abs(random()) % 3), PRIMARY KEY(tenant, k)) WITHOUT ROWID", "i"),
}
SAMPLED = "PRAGMA optimize=0x40000002"
STATISTICS = "SELECT max(CAST(stat AS INTEGER)) FROM sqlite_stat1"


def insert(node, key, first, last, value):
    node.execute(f"INSERT INTO t(k, v) SELECT {KEYS[key][1]}, {value} FROM (SELECT i + {first - 1} AS i FROM ({NUMBERS % (last - first + 1)}))")


@pytest.mark.soak
@pytest.mark.quick("hex")
@pytest.mark.parametrize("key", KEYS)
def test_an_optimize_with_nothing_to_do_reads_a_small_part(node, key):
    node.start("-on-disk", "-disk-check-int", "0").execute("CREATE TABLE t(" + KEYS[key][0])
    insert(node, key, 1, ROWS, "zeroblob(600)" if key == "prefix" else "zeroblob(900)")
    node.execute("ANALYZE")
    snapshot(node)

    def bytes_read():
        before = io_bytes(node.restart())["rchar"]
        node.execute("PRAGMA optimize" if key in ("rowid", "hidden") else SAMPLED)
        return io_bytes(node)["rchar"] - before

    # The sample is random, and with uneven keys a few runs in a hundred take the larger one.
    assert any(bytes_read() < os.path.getsize(node.in_data("db.sqlite")) / 4 for _ in range(5))
    assert node.one(STATISTICS) == ROWS


@pytest.mark.parametrize("key", KEYS)
@pytest.mark.parametrize("optimize", ["PRAGMA optimize", SAMPLED], ids=["plain", "sampled"])
def test_an_optimize_notices_a_tenfold_change_and_no_smaller_one(node, key, optimize):
    node.start().execute("CREATE TABLE t(" + KEYS[key][0])
    insert(node, key, 1, 1100, "i")
    node.execute("ANALYZE")
    for first, last, expected in (1101, 10_999, 1100), (11_000, 20_000, 20_000):
        insert(node, key, first, last, "i")
        node.execute(optimize)
        assert node.one(STATISTICS) == expected
    for rows, expected in (2100, 20_000), (1000, 1000):
        node.execute(f"DELETE FROM t WHERE v > {rows}", optimize)
        assert node.one(STATISTICS) == expected


def test_an_optimize_notices_dense_keys_appended_to_sparse_ones(node):
    tables = [f"t{i}" for i in range(4)]
    node.start()
    for table in tables:
        node.execute(f"CREATE TABLE {table}(k INTEGER PRIMARY KEY, v)", f"INSERT INTO {table} SELECT i << 40, i FROM ({NUMBERS % 3000})", "ANALYZE")
    node.execute(*(f"INSERT INTO {table}(v) SELECT i FROM ({NUMBERS % 37_000})" for table in tables), SAMPLED)
    assert node.query("SELECT stat FROM sqlite_stat1") == [["40000"]] * len(tables)


TENANTS = pytest.mark.parametrize("table, row", ids=["composite", "rowid"], argvalues=[
    ("(a, k, PRIMARY KEY(a, k)) WITHOUT ROWID", "{}, i"), ("(a INTEGER PRIMARY KEY, k)", "({} << 32) + i, i")])


@TENANTS
def test_an_optimize_notices_the_growth_of_one_tenant(node, table, row):
    node.start().execute("CREATE TABLE t" + table, f"INSERT INTO t SELECT {row.format('i % 1000 * 2')} FROM ({NUMBERS % 3000})", "ANALYZE")
    node.execute(f"INSERT INTO t SELECT {row.format(601)} FROM ({NUMBERS % 27_000})", "PRAGMA optimize")
    assert node.one(STATISTICS) == 30_000


@TENANTS
def test_the_automatic_optimize_counts_where_its_sample_missed_a_tenant(node, table, row):
    node.start().execute("CREATE TABLE t" + table, f"INSERT INTO t SELECT {row.format('i % 1000 * 2')} FROM ({NUMBERS % 3000})", "ANALYZE")
    node.execute(f"INSERT INTO t SELECT {row.format(601)} FROM ({NUMBERS % 57_000})")
    node.restart("-auto-optimize-int", "1s").execute("CREATE TABLE other(v)")
    wait_until(lambda: node.one(STATISTICS) == 60_000, "new statistics")


@pytest.mark.exhaustive
def test_the_automatic_optimize_samples_a_table_without_rowids(node):
    flags = "-on-disk", "-disk-check-int", "0"
    node.start(*flags).execute("CREATE TABLE t(k INTEGER PRIMARY KEY, v) WITHOUT ROWID")
    insert(node, "rowid", 1, ROWS, "zeroblob(900)")
    node.execute("ANALYZE")
    snapshot(node)
    at_startup = io_bytes(node.restart())["rchar"]
    node.restart(*flags, "-auto-optimize-int", "1s").execute("CREATE TABLE other(v)")
    wait_until(lambda: node.get("/debug/vars").json["store"]["num_auto_optimizes"], "an automatic optimize")
    assert io_bytes(node)["rchar"] - at_startup < os.path.getsize(node.in_data("db.sqlite")) / 2


def test_sampling_many_tables_fits_a_short_timeout(node):
    node.start().execute(*(f"CREATE TABLE t{i} AS {NUMBERS % 1500}" for i in range(60)), "ANALYZE")
    result, = node.post("/db/execute?db_timeout=1ms", ["PRAGMA optimize"]).json["results"]
    assert "error" not in result


def test_a_restart_reserves_no_space_for_a_whole_snapshot(node, mode):
    node.start(*mode).execute("CREATE TABLE t(v)", f"INSERT INTO t SELECT zeroblob(1000000) FROM ({NUMBERS % 90})")
    snapshot(node)
    node.restart().execute("INSERT INTO t VALUES(1)")
    reserve = Path(node.in_data("reserve"))
    assert wait_until(lambda: reserve.exists() and reserve.stat().st_size, "the reserve") < 90_000_000


def test_the_disk_check_continues_after_a_restart(node):
    def checked():
        return node.get("/status").json["store"]["disk_check"]

    node.start().execute("CREATE TABLE t(v)", f"INSERT INTO t SELECT zeroblob(1000000) FROM ({NUMBERS % 30})")
    snapshot(node)
    node.restart()
    wait_until(lambda: checked()["bytes"] > 3 << 20, "some progress")
    node.stop()
    pages_done = int(Path(node.in_data("disk-check")).read_text()[8:16], 16)
    base, = Path(node.in_data("snapshots")).glob("base-*.sqlite")
    with open(base, "r+b") as file:
        node.start("-disk-check-int", "0").stop()
        node.start("-disk-check-int", "24h")
        for page in pages_done - 1, pages_done + 1000:
            os.pwrite(file.fileno(), b"corrupt", (page - 1) * 4096 + 100)
    assert f"page {pages_done + 1000} " in node.wait_log("disk corruption detected in")
