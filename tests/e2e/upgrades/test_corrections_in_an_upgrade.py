"""E7: entries of a release keep its wrong results, and later entries get the corrected ones.

Each test runs every case under the latest release. So a correction that a released version enables fails here.
"""
import subprocess
from pathlib import Path

import pytest
from conftest import RQLITED, wait_until
from corrected_results import CASES, corrected_by, named_cases, stored_right, write_all
from json_connection import Connection
from releases import LATEST, NINTH, backup_config, released_binary
from test_old_build import CALM, SCHEMA, add, backup, check_equal, contents, lead
from test_rolling_back import return_emptied

pytestmark = pytest.mark.parametrize("commit", [pytest.param(LATEST, marks=pytest.mark.exhaustive), pytest.param(NINTH, marks=pytest.mark.soak)])
CACHED = "INSERT INTO truth VALUES(5 IS TRUE), (5 IS TRUE)"


def newest(node):
    return node.get("/status?key=store.rules").json["newest"]


def wait_version(node, version):
    wait_until(lambda: node.get("/status?key=store.rules").json["in_use"] == version, f"state machine version {version}")


def truths(version):
    """What CACHED stores."""
    return [[1], [int(version >= CASES["values_truth"].version)]]


def repair(node, prefix):
    """The steps of the release notes."""
    node.execute("REINDEX", f"INSERT INTO {prefix}secure_delete_f({prefix}secure_delete_f) VALUES('rebuild')",
                 f"DROP TABLE {prefix}largest_leaf_f")


def test_a_killed_log_and_an_incremental_backup_keep_the_wrong_results(node, make_node, commit, mode, directory):
    node.program = released_binary(commit)
    node.start(*mode, "-auto-backup", backup_config(directory)).execute("CREATE TABLE truth(a)")
    node.wait_log("has a new base")
    write_all(node, "old_")
    version = newest(node)
    assert stored_right(node, "old_") == corrected_by(version)
    last = node.post("/db/execute?raft_index", [CACHED]).json["raft_index"]
    objects = Path(directory, "store", "db.history")
    wait_until(lambda: any(int(path.name.split("-")[4]) >= last for path in objects.glob("[!.]*")), "the upload")
    expected = contents(backup(node))
    corruption = node.query("PRAGMA integrity_check(old_upsert_replace_t)")
    node.kill().program = RQLITED

    restored = make_node("2")
    subprocess.run([RQLITED, "restore", "-from", backup_config(directory), restored.data], check=True)
    assert contents(backup(restored.start())) == expected
    assert contents(backup(node.start())) == expected
    assert node.query("PRAGMA integrity_check(old_upsert_replace_t)") == corruption

    wait_version(node, newest(node))
    node.execute(CACHED)
    assert node.query("SELECT a FROM truth") == truths(version) + [[1], [1]]
    write_all(node, "new_")
    expected = contents(backup(node))
    assert contents(backup(node.kill().start())) == expected
    assert stored_right(node, "new_") == set(CASES)
    repair(node, "old_")
    assert node.one("PRAGMA integrity_check") == "ok"


def write_and_compare(cluster, node, prefix, version, may_repair=()):
    wait_version(cluster.leader(), version)
    write_all(node, prefix)
    assert stored_right(node, prefix) == corrected_by(version)
    node.execute("DELETE FROM truth", CACHED)
    # A transaction that computed by another version than its replay would conflict with itself.
    Connection(node).run("BEGIN", CACHED, *(named_cases(prefix)[name].query for name in ("aggregate_order", "end_of")),
                         "SELECT * FROM truth", "COMMIT")
    assert cluster.wait_same("SELECT a FROM truth") == truths(version) * 2
    cluster.wait_same(f"SELECT id, hex(block) FROM {prefix}secure_delete_f_data")
    if version < CASES["secure_delete"].version:
        repair(node, prefix)
    check_equal(cluster, may_repair)


@pytest.mark.parametrize("leader", ["old", "new"])
def test_replicas_stay_equal_through_an_upgrade_and_a_rolling_rollback(cluster, commit, leader):
    release = released_binary(commit)
    old = add(cluster, release, *CALM)
    new = add(cluster, RQLITED, *CALM, via=old)
    add(cluster, RQLITED, *CALM, via=old)
    lead(cluster, old if leader == "old" else new)
    new.execute(*SCHEMA, "CREATE TABLE truth(a)")
    write_and_compare(cluster, new, "mixed_", newest(old))
    assert new.query(CASES["empty_concat"].query, params="?level=none") == [[""]]

    lead(cluster, new)
    old.kill().program = RQLITED
    old.start()
    write_and_compare(cluster, new, "upgraded_", newest(new))

    return_emptied(cluster, old.stop(), release, *CALM)
    lead(cluster, old if leader == "old" else new)
    write_and_compare(cluster, new, "returned_", newest(old), may_repair=[old])
    assert stored_right(old, "upgraded_") == set(CASES)


def test_a_single_node_returns_to_the_release_after_a_snapshot(node, commit):
    write_all(node.start(), "")
    expected = contents(backup(node))
    node.kill().program = released_binary(commit)
    assert node.launch().wait_end() == 1 and "holds writes of a newer version" in node.log()
    node.program = RQLITED
    assert node.start().post("/snapshot").status in (200, 204)
    node.stop().program = released_binary(commit)
    assert contents(backup(node.start())) == expected
    assert node.one("PRAGMA integrity_check") == "ok"
