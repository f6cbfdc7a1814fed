"""E7: entries of a release keep its wrong results, and later entries get the corrected ones."""
import subprocess

import pytest
import released_results
from conftest import RQLITED
from corrected_results import CASES, stored_right, write_all
from released_results import CACHED, CORRUPTION
from releases import NINTH, backup_config, since
from test_old_build import backup, contents


def truths(version):
    """What CACHED stores."""
    return [[1], [int(version >= CASES["values_truth"].version)]]


def repair(node, prefix):
    """The steps of the release notes."""
    node.execute("REINDEX", f"INSERT INTO {prefix}secure_delete_f({prefix}secure_delete_f) VALUES('rebuild')",
                 f"DROP TABLE {prefix}largest_leaf_f")


@pytest.mark.soak
@pytest.mark.exhaustive("64a59647")
@pytest.mark.parametrize("release", since(NINTH))
def test_the_frozen_log_and_backup_of_a_release_keep_the_wrong_results(node, make_node, release, directory):
    version, image, corruption = released_results.unpack(f"{release}-wrong-results", node, directory)
    expected = contents(image)
    restored = make_node("2")
    subprocess.run([RQLITED, "restore", "-from", backup_config(directory), restored.data], check=True)
    assert contents(backup(restored.start())) == expected
    assert contents(backup(node.start())) == expected
    assert node.query(CORRUPTION) == corruption

    node.execute(CACHED)
    assert node.query("SELECT a FROM truth") == truths(version) + [[1], [1]]
    write_all(node, "new_")
    expected = contents(backup(node))
    assert contents(backup(node.kill().start())) == expected
    assert stored_right(node, "new_") == set(CASES)
    repair(node, "old_")
    assert node.one("PRAGMA integrity_check") == "ok"
