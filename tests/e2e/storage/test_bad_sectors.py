"""The tests of corruption once more, with a read error (EIO) in place of the changed bytes."""
import importlib
import re
import types

import pytest
from bad_sectors import bad_sectors  # noqa: F401 (a fixture)
from conftest import BRISK, BRISK_FILES, Node
from test_disk_faults import disk, library  # noqa: F401 (fixtures)
from tiers import TIERS

# For each file, patterns for the start of its tests' names. All run in the soak tier, except those in IN_CI.
TESTS = {
    "test_only_copy": ["a_sole_voter_", "a_start_that_a_reader", "without_space_for_both", "a_member_keeps", "a_load_whose_staged"],
    "test_routine_checkpoints": ["a_corrupt_snapshot_leaves"],
    "test_rotten_disks": ["a2_changed_bytes", "a2_a_node_alone_heals", "a3_a_snapshot_that_rots", "a3_a_log_that_rots", "a2_a_database_that_rots",
                          "a3_a_node_alone_needs_no_snapshot", "a3_a_lone_voter", "e7_a_log_is_not_applied"],
    "test_healing": ["a2_flipped_pages", "a2_a_damaged_snapshot", "a1_who_alone_was_told"],
    "test_damage_stays_where_it_is": ["a3_what_a_snapshot_covers", "a3_a_single_node_says", "a3_a_start_that_is_refused", "a3_a_database_file_that_has_more",
                                      "a3_what_one_member_has_lost", "a3_a_cluster_of_two", "a3_what_the_leaders_log"],
    "test_logs_are_pieced_together": ["a3_"],
    "test_small_files": ["a_damaged_small_file"],
    "test_snapshots": ["what_others_do_to_the_file", "a_snapshot_that_has_gone_bad"],
    "test_streamed_backup": ["a_corrupt_snapshot"],
    "test_read_leases": ["a_read_that_meets_corruption"],
    "test_cluster": ["a3_a_recovery_does_without", "a_recovery_may_be_done_again$"],
    "test_changes": ["damage_in_the_newest_file", "a_bad_file_costs"],
}
# The cases that change bytes, where a test also removes or truncates files: a parameter, and the positions of its values.
CASES = {
    "test_a_damaged_small_file_is_written_anew": ("name", [0, 2, 3, 4, 5, 6]),  # test_only_copy.py has the secret
    "test_a3_a_node_alone_needs_no_snapshot_while_its_log_has_everything": ("harm", [0]),
    "test_a3_a_start_that_is_refused_leaves_everything_as_it_was": ("damage, snapshot, told, says", [2]),
    "test_a3_a_database_file_that_has_more_than_the_log_is_kept": ("lost", [0]),
    "test_what_others_do_to_the_file_while_the_node_is_down_does_no_harm": ("harm", [5]),
    "test_a_recovery_may_be_done_again": ("slip", [2]),
    "test_a_bad_file_costs_the_older_changes_and_leaves_no_gap": ("harm", [0]),
}
IN_CI = "test_a_sole_voter_with_a_corrupt", "test_a_snapshot_that_has_gone_bad"


def padded(statement):
    """A read error costs a block of the log. The tests corrupt the entry with a certain 'row-N', so each gets blocks of its own."""
    comment = f"/*{'-' * 4096}*/"
    return statement.replace("'row-", comment + "'row-") + comment if isinstance(statement, str) and "'row-" in statement else statement


@pytest.fixture(autouse=True)
def read_errors(request, bad_sectors, monkeypatch):  # noqa: F811
    if request.function.source in BRISK_FILES:
        monkeypatch.setattr(Node, "timeouts", BRISK)
    execute = Node.execute
    monkeypatch.setattr(Node, "execute", lambda node, *statements, **more: execute(node, *map(padded, statements), **more))


def narrowed(mark, test):
    parameter, positions = CASES.get(test.__name__, (None, []))
    if mark.name != "parametrize" or mark.args[0] != parameter:
        return mark
    return pytest.mark.parametrize(parameter, [mark.args[1][i] for i in positions]).mark


def variant(test, source):
    copy = types.FunctionType(test.__code__, test.__globals__, test.__name__)
    tier = pytest.mark.exhaustive if test.__name__.startswith(IN_CI) else pytest.mark.soak
    copy.pytestmark = [narrowed(mark, test) for mark in getattr(test, "pytestmark", []) if mark.name not in TIERS] + [tier.mark]
    copy.source = source
    return copy


for file, starts in TESTS.items():
    for start in starts:
        found = {name: test for name, test in vars(importlib.import_module(file)).items() if re.match("test_" + start, name)}
        assert found, f"{file} has no test {start}"
        globals().update({name: variant(test, file) for name, test in found.items()})
