"""E7: entries of a release keep its wrong results, and later entries get the corrected ones.

Each test runs every case under the latest release. So a correction that a released version enables fails here.
"""
import subprocess

import pytest
import released_results
from conftest import RQLITED, wait_until
from corrected_results import CASES, corrected_by, named_cases, stored_right, write_all
from json_connection import Connection
from released_results import CACHED, CORRUPTION
from releases import NINTH, backup_config, since
from test_old_build import CALM, SCHEMA, add, backup, check_equal, contents, lead
from test_rolling_back import return_emptied

pytestmark = pytest.mark.exhaustive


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


@pytest.mark.soak("memory")
def test_a_killed_log_and_an_incremental_backup_keep_the_wrong_results(node, make_node, previous_release, mode, directory):
    node.program = previous_release
    written = released_results.write(node, directory, *mode)
    node.program = RQLITED
    check_kept(node, make_node, directory, *written)


@pytest.mark.soak
@pytest.mark.parametrize("release", since(NINTH))
def test_the_frozen_log_and_backup_of_a_release_keep_the_wrong_results(node, make_node, release, directory):
    check_kept(node, make_node, directory, *released_results.unpack(f"{release}-wrong-results", node, directory))


def check_kept(node, make_node, directory, version, image, corruption):
    expected = contents(image)
    restored = make_node("2")
    subprocess.run([RQLITED, "restore", "-from", backup_config(directory), restored.data], check=True)
    assert contents(backup(restored.start())) == expected
    assert contents(backup(node.start())) == expected
    assert node.query(CORRUPTION) == corruption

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
    check_equal(cluster, may_repair)


@pytest.mark.soak("new")
@pytest.mark.parametrize("leader", ["old", "new"])
def test_replicas_stay_equal_through_an_upgrade_and_a_rolling_rollback(cluster, previous_release, leader):
    old = add(cluster, previous_release, *CALM)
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

    return_emptied(cluster, old.stop(), previous_release, *CALM)
    lead(cluster, old if leader == "old" else new)
    write_and_compare(cluster, new, "returned_", newest(old), may_repair=[old])
    assert stored_right(old, "upgraded_") == set(CASES)
