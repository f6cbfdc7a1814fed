"""In the frozen program, a rise of the state machine version rebuilds only the indexes that it affects, and waits until they fit."""
import os
import re

import pytest
import releases
from conftest import wait_until
from released_indexes import AFFECTED, DATE_LOOKUPS, LARGE_ROWS, NEW, load_backup, unpack
from releases import NINTH, TENTH
from switching import wait_switched
from test_full_disks import small_disk  # noqa: F401 (fixture)
from zones import IN_BERLIN, IN_UTC, LOCAL, with_zone

pytestmark = pytest.mark.exhaustive


def rules(node):
    return node.get("/status?key=store.rules").json


def rebuilt(node):
    return {name for names in re.findall(r"depend on the state machine version: (.*)", node.log()) for name in names.split(", ")}


def wait_risen(node):
    wait_switched(node)
    node.execute("CREATE TABLE IF NOT EXISTS risen(a)")


@pytest.mark.parametrize("end", ["kill", "stop"])
def test_only_indexes_with_an_addition_are_rebuilt(node, directory, end):
    unpack(TENTH, end, node, directory).start().wait_rows(DATE_LOOKUPS, NEW)
    assert wait_until(lambda: rebuilt(node), "the report") == {*AFFECTED, "sqlite_autoindex_t_1"}
    assert node.one("SELECT * FROM nulls") == 2 and node.one("PRAGMA integrity_check") == "ok"
    assert node.kill().start().query(DATE_LOOKUPS) == NEW
    wait_risen(node)
    assert not rebuilt(node)


def test_words_and_constraints_that_resemble_a_corrected_function_cause_no_rebuild(node, directory):
    wait_risen(unpack(NINTH, "similar", node, directory).start())
    assert rebuilt(node) == {"trimmed"}


def test_a_loaded_backup_of_v1_6_0_finds_its_rows(node, directory):
    releases.unpack(f"{TENTH}-indexes-stop", directory)
    assert load_backup(node.start(), directory).status == 200
    assert node.query(DATE_LOOKUPS) == NEW


def leave_free(node, size):
    """Returns the file that takes the rest of the disk."""
    disk, path = os.statvfs(node.data), node.in_data("filler")
    with open(path, "wb") as filler:
        os.posix_fallocate(filler.fileno(), 0, disk.f_bavail * disk.f_frsize - size)
    return path


@pytest.mark.soak("drop-large-rolled-back", "free-large")
@pytest.mark.parametrize("remedy, name", [("free", "large"), ("drop", "large-rolled-back"), ("none needed", "large-right")])
def test_writes_continue_while_a_rebuild_does_not_fit(node, directory, small_disk, remedy, name):  # noqa: F811 (fixture)
    node.data = f"{directory}/1"
    filler = leave_free(unpack(TENTH, name, small_disk(node), directory), 18 << 20)
    node.start("-on-disk")
    if remedy != "none needed":
        wait_until(lambda: "on node 1, or drop these indexes and recreate them afterwards: large." in rules(node).get("action", ""), "the advice")
        node.kill().start().execute("INSERT INTO t VALUES('a', '2027-02-10', 'end of month')")
        assert (rules(node)["in_use"], rules(node)["held_back_by"]) == (22, "index rebuild")
        assert node.one("SELECT count(*) FROM t INDEXED BY large WHERE date(created, shift) IS NULL") == LARGE_ROWS + 1
        os.unlink(filler) if remedy == "free" else node.execute("DROP INDEX large")
    wait_risen(node)
    assert rebuilt(node) == ({"large"} if remedy == "free" else set())
    assert "held_back_by" not in rules(node) and node.one("PRAGMA integrity_check") == "ok"


@pytest.mark.parametrize("flags", [["-time-zone=Europe/Berlin"], []], ids=["flag", "host"])
def test_a_time_zone_waits_for_a_rebuild_that_does_not_fit(node, directory, small_disk, flags):  # noqa: F811 (fixture)
    node.data, node.environment = f"{directory}/1", with_zone("Europe/Berlin")
    filler = leave_free(unpack(TENTH, "large", small_disk(node), directory), 18 << 20)
    node.start("-on-disk", *flags).execute(f"CREATE TABLE zoned AS SELECT {LOCAL}")
    node.wait_log("'localtime' in writes is UTC instead of")
    node.kill().start().execute(f"INSERT INTO zoned VALUES({LOCAL})")
    assert (rules(node)["in_use"], rules(node)["held_back_by"]) == (22, "index rebuild") and not rebuilt(node)
    zones = node.get("/status?key=store.db_conf").json
    assert zones.get("time_zone_of_writes", zones["time_zone"]) == "UTC"
    os.unlink(filler)
    wait_risen(node)
    node.execute(f"INSERT INTO zoned VALUES({LOCAL})")
    assert node.query("SELECT * FROM zoned") == [[IN_UTC], [IN_UTC], [IN_BERLIN]]


def test_the_first_write_has_the_named_zone_if_the_rebuild_fits(node, directory):
    unpack(TENTH, "large", node, directory).start("-on-disk", "-time-zone=Europe/Berlin").execute(f"CREATE TABLE zoned AS SELECT {LOCAL}")
    assert node.one("SELECT * FROM zoned") == IN_BERLIN
