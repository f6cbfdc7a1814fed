"""Writes and files for the release fixtures (releases.py) that came with state machine version 21."""
from pathlib import Path

from conftest import wait_until
from large_data import NUMBERS, ready_to_checkpoint

TABLES = ["sampled", "sqlite_stat1"]
REMOVED = "retired"


def write(node):
    """The optimize samples a table that has planner statistics. A removal is recorded even for an ID that is no member."""
    node.execute("CREATE TABLE IF NOT EXISTS sampled(v)", "CREATE INDEX IF NOT EXISTS sampled_v ON sampled(v)",
                 "INSERT INTO sampled VALUES(0)", "ANALYZE sampled", f"INSERT INTO sampled SELECT 1 FROM ({NUMBERS % 2000})")
    node.execute("PRAGMA optimize(0x10002)")
    assert node.ask("DELETE", "/remove", {"id": REMOVED}).status == 200
    assert Path(node.in_data("removed-nodes")).exists()


def crash_in_a_snapshot(node, sql="UPDATE t SET n = 1 WHERE rowid % 100 = 0"):
    """Leaves the files as a kill does after the checkpoint of that write, and before the snapshot's commit."""
    database, store = Path(node.in_data("db.sqlite")), Path(node.in_data("snapshots"))
    ready_to_checkpoint(node.restart()).execute(sql)
    changed_ns = database.stat().st_mtime_ns
    (store / "manifest").rename(store / "saved")
    (store / "manifest").mkdir()  # which the commit cannot replace
    wait_until(lambda: node.post("/snapshot").status == 500 and database.stat().st_mtime_ns != changed_ns, "the checkpoint")
    node.kill()
    (store / "manifest").rmdir()
    (store / "saved").rename(store / "manifest")
