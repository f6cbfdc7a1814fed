"""Without -time-zone, 'localtime' has the zone that the hosts of all voters share [time-zone]."""
import os
import subprocess
from pathlib import Path

import pytest
from conftest import PATIENCE, RQLITED, wait_until
from json_connection import Connection
from releases import backup_config
from rqlite_files import V10, command, write_file, write_log
from zones import IN_BERLIN, IN_NEW_YORK, IN_TOKYO, IN_UTC, LOCAL, TABLE, with_zone

BERLIN, NEW_YORK, TOKYO = "Europe/Berlin", "America/New_York", "Asia/Tokyo"
INSERT = "INSERT INTO t(v) VALUES(1)"
ROWS = "SELECT local FROM t ORDER BY rowid"


def on_host(node, zone):
    node.environment = with_zone(zone)
    return node


def join(cluster, zone, *flags, program=RQLITED):
    node = on_host(cluster.make_node(str(len(cluster.nodes) + 1)), zone)
    node.program = program
    cluster.nodes.append(node)
    return node.start(*flags, *(["-join", f"127.0.0.1:{cluster[1].raft}"] if node is not cluster[1] else []))


def start(cluster, *zones, program=RQLITED):
    for zone in zones:
        join(cluster, zone, program=program)
    cluster.wait_voters(len(zones))
    return cluster


def lead(cluster, node):
    wait_until(lambda: cluster.leader() is node or not node.post("/leader?wait", {"id": node.id}), f"node {node.id} to lead")
    return node


def insert_under_each_leader(cluster):
    for node in cluster.nodes:
        lead(cluster, node).write(INSERT)


def wait_local(cluster, local):
    for node in cluster.alive():
        node.wait_rows(f"SELECT {LOCAL}", [[local]])


@pytest.mark.parametrize("zone, local, name", [
    (BERLIN, IN_BERLIN, "CET+0100/CEST+0200"), (":/usr/share/zoneinfo/Asia/Tokyo", IN_TOKYO, "JST+0900/JST+0900"),
    ("EST5EDT,M3.2.0,M11.1.0", IN_NEW_YORK, "EST-0500/EDT-0400"), ("<+09>-9", IN_TOKYO, "+09+0900/+09+0900"),
    ("", IN_UTC, "UTC"), ("Africa/Abidjan", IN_UTC, "UTC")])
def test_one_node_has_its_hosts_zone(node, zone, local, name):
    assert on_host(node, zone).start().one(f"SELECT {LOCAL}") == local
    node.execute(TABLE, INSERT)
    assert Connection(node).run("BEGIN", f"{INSERT} RETURNING local") == [[local]]
    assert "warning" not in node.post("/db/load", f"CREATE VIEW v AS SELECT {LOCAL}; {INSERT};").json
    assert node.query(ROWS) == [[local]] * 2
    assert node.get("/status?key=store.db_conf.time_zone").json == name


@pytest.mark.exhaustive
def test_a_hosts_leap_seconds_count_once(node):
    if not Path("/usr/share/zoneinfo/right/UTC").exists():
        pytest.skip("needs the zones with leap seconds")
    assert on_host(node, "right/UTC").start().one("SELECT datetime(1782907200, 'unixepoch', 'localtime')") == "2026-07-01 11:59:33"


def test_the_flag_for_utc_overrides_the_hosts_zone(node):
    on_host(node, BERLIN).start("-time-zone=UTC").execute(TABLE, INSERT)
    assert node.query(f"SELECT local, {LOCAL} FROM t") == [[IN_UTC] * 2]


def test_voters_in_neighbouring_zones_share_them(cluster):
    start(cluster, BERLIN, "Europe/Amsterdam", "CET-1CEST,M3.5.0,M10.5.0/3")[1].write(TABLE)
    insert_under_each_leader(cluster)
    assert cluster.wait_same(f"SELECT local, {LOCAL} FROM t") == [[IN_BERLIN] * 2] * 3


@pytest.mark.exhaustive
def test_a_table_of_the_same_name_is_replaced_only_once_all_voters_have_it(cluster):
    april = "time('2024-04-10 12:00', 'localtime')"
    start(cluster, "Europe/Athens", "Africa/Cairo", "Africa/Cairo")[1].write(f"CREATE TABLE t(v, local DEFAULT ({april}))")
    insert_under_each_leader(cluster)
    assert cluster.wait_same(f"SELECT local, {april} FROM t") == [["15:00:00"] * 2] * 3
    on_host(cluster[1], "Africa/Cairo").restart()
    cluster[1].wait_rows(f"SELECT {april}", [["14:00:00"]])


@pytest.mark.parametrize("has_data", [True, False])
def test_a_read_replica_has_the_voters_zone_without_a_clients_write(cluster, has_data):
    voter = join(cluster, BERLIN)
    if has_data:
        voter.execute(TABLE)
    join(cluster, NEW_YORK, "-raft-non-voter")
    wait_local(cluster, IN_BERLIN)
    on_host(voter, TOKYO).restart()
    wait_local(cluster, IN_TOKYO)
    assert (voter.get("/status?key=store.db_applied_index").json > 0) == has_data


@pytest.mark.exhaustive
def test_voters_in_different_zones_use_utc_under_each_leader(cluster):
    start(cluster, BERLIN, "UTC", TOKYO)[1].write(TABLE)
    insert_under_each_leader(cluster)
    assert cluster.wait_same(f"SELECT local, {LOCAL} FROM t") == [[IN_UTC] * 2] * 3
    cluster[1].wait_log("'localtime' stays in UTC, because the voters' time zones differ")


def test_the_stored_zone_stays_when_voters_in_other_zones_join(cluster):
    join(cluster, BERLIN).execute(TABLE)
    join(cluster, "UTC")
    join(cluster, TOKYO)
    cluster.wait_voters(3)
    insert_under_each_leader(cluster)
    assert cluster.wait_same(f"SELECT local, {LOCAL} FROM t") == [[IN_BERLIN] * 2] * 3
    assert Connection(cluster[3]).run("BEGIN", f"{INSERT} RETURNING local") == [[IN_BERLIN]]


@pytest.mark.exhaustive
def test_a_rolling_restart_in_another_zone_switches_after_the_last_voter(cluster):
    start(cluster, BERLIN, BERLIN, BERLIN)[1].write(TABLE)
    for node in cluster.nodes[:2]:
        lead(cluster, on_host(node, TOKYO).restart()).write(INSERT)
    db = Connection(cluster[2])
    assert db.run("BEGIN", f"{INSERT} RETURNING local") == [[IN_BERLIN]]
    db.run("ROLLBACK")
    on_host(cluster[3], TOKYO).restart()
    wait_local(cluster, IN_TOKYO)
    assert db.run("BEGIN", f"{INSERT} RETURNING local") == [[IN_TOKYO]]
    db.run("COMMIT")
    insert_under_each_leader(cluster)
    assert cluster.wait_same(ROWS) == [[IN_BERLIN]] * 2 + [[IN_TOKYO]] * 4


@pytest.mark.exhaustive
def test_a_voter_that_has_not_been_reached_keeps_the_stored_zone(cluster):
    start(cluster, BERLIN, BERLIN, BERLIN)[1].write(TABLE)
    cluster.kill()
    for node in cluster.nodes[:2]:
        on_host(node, TOKYO).launch()
    cluster[1].wait_ready().write(INSERT)
    assert cluster[1].query(f"SELECT local, {LOCAL} FROM t") == [[IN_BERLIN] * 2]


def test_a_killed_log_replays_to_the_same_rows_in_another_zone(node):
    on_host(node, BERLIN).start().execute(TABLE, INSERT)
    node.execute(INSERT)
    for zone in ("UTC", TOKYO):
        on_host(node.kill(), zone).start().execute(INSERT)
    assert node.query(ROWS) == [[IN_BERLIN], [IN_BERLIN], [IN_UTC], [IN_TOKYO]]


@pytest.mark.exhaustive
def test_the_zone_does_not_keep_an_empty_node_from_restoring(node, make_node, directory):
    node.start("-auto-backup", backup_config(directory)).execute(TABLE, INSERT)
    node.wait_log("has a new base")
    node.stop()
    restored = on_host(make_node("2"), BERLIN).start().restart("-auto-restore", backup_config(directory))
    restored.execute(INSERT)
    assert restored.query(ROWS) == [[IN_UTC], [IN_BERLIN]]


def test_an_adoption_keeps_the_hosts_zone_without_a_warning(node):
    write_log(node, V10, command(TABLE), command(INSERT))
    write_file(node, TABLE, f"INSERT INTO t VALUES(1, '{IN_BERLIN}')")
    status = on_host(node, BERLIN).start("-adopt-from=log").get("/status").json["adoption"]
    assert (status["verdict"], status["warnings"]) == ("equal", [])
    node.execute(INSERT)
    assert node.query(ROWS) == [[IN_BERLIN]] * 2
    assert "storing the time zone" not in node.log()  # the first snapshot has it


# --- the previous release -------------------------------------------------------------------


# --- invalid zones --------------------------------------------------------------------------

def refusal(node, environment, *flags):
    done = subprocess.run(node.command(*flags), env=environment, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 1 and not os.path.exists(node.data)
    return done.stderr


@pytest.mark.quick
@pytest.mark.parametrize("source", ["flag", "name", "path"])
def test_a_truncated_zone_file_is_refused_by_name(node, directory, source):
    file = Path(directory, "zones", BERLIN)
    file.parent.mkdir(parents=True)
    file.write_bytes(Path("/usr/share/zoneinfo", BERLIN).read_bytes()[:1024])
    environment = with_zone({"flag": "UTC", "name": BERLIN, "path": f":{file}"}[source], TZDIR=f"{directory}/zones")
    assert f"{file}: it is truncated" in refusal(node, environment, *([f"-time-zone={BERLIN}"] if source == "flag" else []))


@pytest.mark.parametrize("zone", [BERLIN, "Berlin", "CET-1CEST,M3"])
def test_a_host_zone_without_a_file_is_refused_unless_it_is_utc(node, directory, zone):
    assert f'unknown time zone "{zone}"' in refusal(node, with_zone(zone, TZDIR=directory))
    assert node.start(env=with_zone("Etc/UTC", TZDIR=directory)).one(f"SELECT {LOCAL}") == IN_UTC
    assert node.stop().start("-time-zone=UTC", env=with_zone(zone, TZDIR=directory)).one(f"SELECT {LOCAL}") == IN_UTC
