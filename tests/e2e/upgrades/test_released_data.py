"""What users stored with a release opens with the same rows (fixtures: releases.py)."""
import itertools
import os
import shutil
from pathlib import Path

import pytest

import released_requests
import released_roles
import releases
import test_old_data
import version17
import version20
import version25
from conftest import run, wait_until
from followers import Stream
from releases import EIGHTH, ELEVENTH, FIFTH, FIRST, MODES, NINTH, PINNED_SQLITE, SECOND, SIXTH, THIRD, TWELFTH, files, released_binary, rows, since, unpack
from switching import wait_switched
from test_old_build import upgrade_under_writes

addresses = test_old_data.addresses


def open_fixture(node, directory, name):
    node.data = f"{directory}/1"
    return unpack(name, directory)


def warning(node):
    return node.get("/status").json.get("upgrade", {}).get("warning")


def check_survives_restarts(node):
    assert node.one("SELECT sqlite_version()") == PINNED_SQLITE
    node.execute("INSERT INTO t(v) VALUES(concat(1.0 / 3))", "UPDATE reals SET v = v / 3")
    assert node.one("SELECT v FROM t ORDER BY id DESC LIMIT 1") == "0.33333333333333332"
    expected = rows(node)
    assert rows(node.kill().start()) == expected
    assert rows(node.restart()) == expected
    assert node.one("PRAGMA integrity_check") == "ok"


@pytest.mark.soak
@pytest.mark.exhaustive("*-killed-memory", "3d325e01-*")
@pytest.mark.quick("71987386-clean-memory")
@pytest.mark.parametrize("kind", MODES)
@pytest.mark.parametrize("release, end", [(FIRST, "clean"), *itertools.product(since(SECOND), ["clean", "killed"])])
def test_a_directory_opens_unchanged(node, directory, release, kind, end):
    expected = open_fixture(node, directory, f"{release}-{kind}-{end}")
    assert rows(node.start(*MODES[kind])) == expected
    assert warning(node) is None and not os.path.exists(node.in_data("before-upgrade"))
    check_survives_restarts(node)


@pytest.mark.parametrize("name", ["memory-killed", "disk-clean"])
@pytest.mark.parametrize("release", since(THIRD))
def test_a_retry_from_before_the_upgrade_is_not_executed_again(node, directory, release, name):
    expected = open_fixture(node, directory, f"{release}-{name}")
    node.start(*MODES[name.split("-")[0]])
    latest = [(rowid, key) for rowid, key in expected["keyed"] if not key.endswith("/1")]
    assert len(latest) == 4
    for rowid, key in latest:
        assert version17.write_keyed(node, key) == [{"last_insert_id": rowid, "rows_affected": 1}]
    assert rows(node) == expected


@pytest.mark.parametrize("kind", MODES)
@pytest.mark.parametrize("release", since(SIXTH))
def test_zstandard_entries_are_replayed_after_a_kill(node, directory, release, kind):
    """The last two documents were written after the snapshot."""
    expected = open_fixture(node, directory, f"{release}-{kind}-killed")["documents"]
    assert len(expected) == 4 and version20.zstd_frames(node) >= 2
    assert rows(node.start(*MODES[kind]))["documents"] == expected


@pytest.mark.soak("6291d62c", "86b68da1", "64a59647")
@pytest.mark.parametrize("release", since(EIGHTH))
def test_a_copied_directory_with_a_page_list_opens_unchanged(node, directory, release):
    """The list names another inode, so the file is rebuilt. test_page_list.py has the upgrade in place."""
    expected = open_fixture(node, directory, f"{release}-page-list")
    assert os.path.getsize(node.in_data("db.sqlite-dirty")) > 32
    assert rows(node.start("-on-disk")) == expected and node.one("SELECT * FROM listed") == 1
    check_survives_restarts(node)


@pytest.mark.parametrize("release", since(ELEVENTH))
def test_logged_writes_keep_their_time_zone_without_the_flag(node, directory, release):
    expected = open_fixture(node, directory, f"{release}-time-zone")
    assert {local for _, _, local in expected["dates"]} == {"2026-07-02 08:30:00"}
    assert rows(node.start()) == expected
    check_survives_restarts(node)


@pytest.mark.parametrize("release", since(TWELFTH))
def test_a_limited_users_writes_and_a_subscribers_position_keep_their_meaning(node, directory, release):
    expected = open_fixture(node, directory, f"{release}-permissions")
    assert node.start().query(released_requests.COUNTS) == expected["counts"]
    assert node.one("PRAGMA secure_delete") == 1
    with Stream(node, headers={"Last-Event-ID": expected["position"]}) as stream:
        assert [stream.next().data for _ in expected["changes"]] == expected["changes"]
        node.execute("INSERT INTO app_t VALUES('upgraded')")
        assert "upgraded" in str(stream.next().data)


def test_logged_sql_keeps_its_results_and_the_same_sql_then_gives_others(node, directory):
    expected = open_fixture(node, directory, f"{TWELFTH}-memory-killed")
    assert rows(node.start()) == expected
    before, after = {name: value for _, name, value in expected["evaluated"]}, version25.evaluate(node)
    assert [name for name in before if before[name] == after[name]] == []
    assert node.one("SELECT count(*) FROM days INDEXED BY days_date WHERE date(d) = '2026-01-02'") == 2


@pytest.mark.exhaustive
def test_requests_that_version_24_changes_replay_as_they_ran(node, directory):
    expected = open_fixture(node, directory, f"{ELEVENTH}-version-23")
    node.start("-fk")
    assert {table: node.query(f"SELECT * FROM main.{table}") for table in expected} == expected


def test_a_tail_that_the_second_release_replayed_keeps_those_results(node, directory):
    expected = open_fixture(node, directory, f"{SECOND}-converted")
    assert rows(node.start()) == expected
    check_survives_restarts(node)


@pytest.mark.parametrize("kind", MODES)
def test_a_killed_first_release_is_imitated_and_kept(node, directory, kind):
    expected = open_fixture(node, directory, f"{FIRST}-{kind}-killed")
    original = files(node.data)
    found = rows(node.start(*MODES[kind]))
    assert [table for table in expected if found[table] != expected[table]] == ["sums"]  # hence the warning
    assert node.one("PRAGMA integrity_check") == "ok"
    check_survives_restarts(node)
    assert node.in_data("before-upgrade") in warning(node) and "SIGTERM" in warning(node)
    node.wait_log(warning(node))
    assert files(node.in_data("before-upgrade")) == original
    shutil.rmtree(node.in_data("before-upgrade"))
    assert warning(node.restart()) is None


def test_a_killed_evaluation_build_is_replayed_and_kept(node, directory):
    expected = open_fixture(node, directory, f"{ELEVENTH}-evaluation")
    original = files(node.data)
    assert rows(node.start()) == expected
    assert node.in_data("before-upgrade") in warning(node) and files(node.in_data("before-upgrade")) == original
    check_survives_restarts(node)


def test_a_tail_is_not_replayed_without_a_copy(node, directory):
    open_fixture(node, directory, f"{FIRST}-memory-killed")
    original = files(node.data)
    assert node.launch(command=["prlimit", "--fsize=500000", *node.command()]).wait_end() == 1
    assert "cannot keep a copy" in node.log()
    assert files(node.data) == original


@pytest.mark.soak
@pytest.mark.parametrize("kind", MODES)
def test_the_migration_in_the_warning_is_exact(node, directory, kind):
    expected = open_fixture(node, directory, f"{FIRST}-{kind}-killed")
    node.start(*MODES[kind]).stop()
    node.data = shutil.move(node.in_data("before-upgrade"), f"{directory}/again")
    current, node.program = node.program, released_binary(FIRST)
    node.start().stop()
    node.program = current
    assert rows(node.start()) == expected and warning(node) is None


def test_a_node_that_joins_gets_the_rows_of_a_killed_first_release(cluster, directory):
    first = cluster.make_node("1")
    cluster.nodes.append(first)
    open_fixture(first, directory, f"{FIRST}-memory-killed")
    expected = rows(first.start())
    joiner = cluster.add()
    releases.wait_equal_hashes(cluster)
    assert rows(joiner) == expected and not joiner.has_rebuilt()


@pytest.mark.parametrize("release", since(SECOND))
def test_an_incremental_backup_is_restored(node, directory, release):
    expected = unpack(f"{release}-backup", directory)
    status, out, err = run("restore", "-from", releases.backup_config(directory), node.data)
    assert status == 0 and "the effect hash is the cluster's" in out and " 0 entries" not in out, out + err
    assert rows(node.start()) == expected


@pytest.mark.quick("3d325e01")
@pytest.mark.parametrize("release", since(SECOND))
def test_an_incremental_backup_is_restored_at_startup(node, directory, release):
    expected = unpack(f"{release}-backup", directory)
    assert rows(node.start("-auto-restore", releases.backup_config(directory))) == expected
    check_survives_restarts(node)


@pytest.mark.soak
@pytest.mark.exhaustive("3d325e01")
@pytest.mark.parametrize("release", since(FIFTH))
def test_encrypted_backups_are_restored(make_node, directory, release):
    expected = unpack(f"{release}-encrypted", directory)
    objects = [path for path in Path(directory, "store").rglob("*") if path.is_file() and path.suffix != ".json"]
    assert len(objects) > 2 and all(path.read_bytes().startswith(b"age-encryption.org/v1\n") for path in objects)
    for kind in "full", "incremental":
        assert rows(make_node().start("-auto-restore", releases.encrypted_config(directory, kind))) == expected
    node = make_node()
    status, out, err = run("restore", "-from", releases.encrypted_config(directory, "incremental"), node.data)
    assert status == 0 and "the effect hash is the cluster's" in out and " 0 entries" not in out, out + err
    assert rows(node.start()) == expected


@pytest.mark.soak
@pytest.mark.quick("3d325e01")
@pytest.mark.parametrize("release", since(FIFTH))
def test_a_configuration_keeps_its_read_lease_holders(addresses, cluster, directory, release):
    def lease(node):
        return node.get("/status?key=store.read_lease").json

    expected = unpack(f"{release}-read-leases", directory)
    for i, flags in releases.READ_LEASES.items():
        cluster.nodes.append(releases.place(cluster.make_node(i), directory))
        cluster.nodes[-1].flags = flags
    # Without a quorum, only the stored configuration can name them.
    cluster[1].launch().wait_log("service listening on " + releases.HOSTS[0] + ":4102")
    holders = wait_until(lambda: lease(cluster[1]), "the status")["holders"]
    assert {holder["id"]: holder["period_seconds"] for holder in holders} == {"2": 2, "3": 3}
    cluster[1].kill()
    releases.start_all(cluster)
    wait_switched(*cluster.nodes)
    wait_until(lambda: lease(cluster[2])["held"] and lease(cluster[3])["held"], "read leases")
    for node in cluster.nodes:
        wait_until(lambda node=node: rows(node) == expected, "the rows on node " + node.id)
    cluster[1].write("INSERT INTO gaps VALUES('upgraded')")
    assert cluster.wait_same("SELECT count(*) FROM gaps WHERE v = 'upgraded'") != [[0]]


@pytest.mark.exhaustive
@pytest.mark.parametrize("release", since(NINTH))
def test_assigned_roles_still_override_the_flags(addresses, cluster, directory, release):
    expected = unpack(f"{release}-roles", directory)
    for i, flags in released_roles.FLAGS.items():
        cluster.nodes.append(releases.place(cluster.make_node(i), directory))
        cluster.nodes[-1].flags = flags
    releases.start_all(cluster)
    wait_switched(*cluster.nodes)
    for node in cluster.nodes[1:]:
        node.wait_log("keeps its assigned role")
        wait_until(lambda node=node: rows(node) == expected, "the rows on node " + node.id)
    cluster[2].write("INSERT INTO gaps VALUES('upgraded')")
    assert {name: member["voter"] for name, member in cluster.members(cluster.leader()).items()} == {"1": True, "2": False, "3": True}


@pytest.mark.parametrize("name, repaired", [(f"{FIRST}-lagging-cluster", []), (f"{SECOND}-diverged-cluster", ["3"])])
def test_e6_equal_hashes_mean_equal_rows_after_an_upgrade(addresses, cluster, directory, name, repaired):
    expected = unpack(name, directory)
    cluster.nodes += [releases.place(cluster.make_node(i), directory) for i in "123"]
    releases.start_all(cluster)
    releases.wait_content_check(cluster)
    for node in cluster.nodes:
        assert rows(node) == expected
    assert [node.id for node in cluster.nodes if node.has_rebuilt()] == repaired


@pytest.mark.soak
@pytest.mark.exhaustive("disk-order1-kill")
@pytest.mark.parametrize("kind, order, end", [("memory", (1, 2, 3), "stop"), ("disk", (3, 2, 1), "kill")])
def test_e7_a_rolling_upgrade_under_writes_keeps_replicas_equal(cluster, brisk, previous_release, kind, order, end):
    def write_through_each_node():
        for node in cluster.nodes:
            node.write("CREATE TABLE IF NOT EXISTS other(v TEXT)", "DELETE FROM other",
                       "INSERT INTO other VALUES(1.0 / 3), (random()), (datetime())", "ANALYZE", "VACUUM")
            node.post("/db/load?transaction", "DROP TABLE other; nonsense;")
            node.post("/db/load?db_timeout=1ns", "INSERT INTO other SELECT v FROM t;")
            node.write("INSERT INTO other VALUES('still there')")

    upgrade_under_writes(cluster, previous_release, MODES[kind], order, end, write_through_each_node)
    rules = cluster.leader().get("/status").json["store"]["rules"]
    assert rules["in_use"] == rules["newest"]
