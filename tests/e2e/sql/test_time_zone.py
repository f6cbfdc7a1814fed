"""-time-zone gives 'localtime' the same zone on every node and in every replay [time-zone]."""
import os
import shutil
import sqlite3
import subprocess
import time
import zoneinfo
from contextlib import closing
from pathlib import Path

import pytest
from conftest import PATIENCE, RQLITED, run, wait_until
from json_connection import Connection
from releases import backup_config
from rqlite_files import V10, command, write_file, write_log
from test_entries_that_end_nodes import Boom
from test_healing import last_index
from zones import IN_NEW_YORK, IN_TOKYO, IN_UTC, LOCAL, TABLE, with_zone

TOKYO = "-time-zone=Asia/Tokyo"
SAMPLE = ["Europe/Berlin", "America/St_Johns", "Australia/Lord_Howe", "Africa/Casablanca", "Asia/Gaza", "Pacific/Apia", "Africa/Monrovia",
          "Europe/Dublin", "Etc/GMT+12"]
# A zone's results for each time, in both directions.
AROUND = "SELECT datetime(value, 'unixepoch', 'localtime'), datetime(value, 'unixepoch', 'utc') FROM json_each(?)"


def times_of_interest():
    """The times around each transition of this process's zone, also in years that SQLite maps to others."""
    def offset(second):
        return time.localtime(second).tm_gmtoff

    step, times = 6 * 3600, [-2**35, -1, 0, 2147385599, 2147385601, 2**31, 4118000000, 2**37]
    for start in range(0, 2**31, 28 * step):
        for low in range(start, start + 28 * step, step) if offset(start) != offset(start + 28 * step) else ():
            high = low + step
            if offset(low) == offset(high):
                continue
            while high - low > 1:
                middle = (low + high) // 2
                low, high = (middle, high) if offset(middle) == offset(low) else (low, middle)
            times += [high + shift + second for shift in (0, offset(low), offset(high), 1461 * 86400 * 20) for second in (-1, 0, 1800)]
    return str(times)


@pytest.fixture
def host_zone(monkeypatch):
    """Sets this process's zone, which plain SQLite uses."""
    def use(name):
        monkeypatch.setenv("TZ", name)
        time.tzset()

    yield use
    monkeypatch.undo()
    time.tzset()


@pytest.mark.parametrize("zones", [SAMPLE[:1], SAMPLE[1:], pytest.param(None, marks=pytest.mark.soak)], ids=["one", "sample", "all"])
def test_times_around_each_transition_equal_plain_sqlites(node, host_zone, zones):
    for zone in zones or sorted(zoneinfo.available_timezones()):
        host_zone(zone)
        times = times_of_interest()
        with closing(sqlite3.connect(":memory:")) as plain:
            expected = [list(row) for row in plain.execute(AROUND, [times])]
        node.start(f"-time-zone={zone}", env=with_zone("Pacific/Chatham"))
        assert node.query(AROUND, times) == expected, zone
        node.execute("DROP TABLE IF EXISTS t", [f"CREATE TABLE t AS {AROUND}", times])
        assert node.query("SELECT * FROM t") == expected, zone
        node.stop()


def test_defaults_triggers_transactions_and_loads_use_the_zone(node, mode):
    node.start(*mode, TOKYO).execute(TABLE, "CREATE TABLE log(at)", f"CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO log VALUES({LOCAL}); END")
    node.execute(f"INSERT INTO t(v) VALUES({LOCAL})")
    db = Connection(node)
    assert db.run("BEGIN", f"INSERT INTO t(v) VALUES({LOCAL}) RETURNING v") == [[IN_TOKYO]]
    db.run("COMMIT")
    assert "warning" not in node.post("/db/load", f"INSERT INTO t(v) VALUES({LOCAL});").json
    assert node.post("/db/load", node.get("/db/backup").body).status == 200
    node.execute(f"INSERT INTO t(v) VALUES({LOCAL})")
    assert node.query("SELECT v, local FROM t") == [[IN_TOKYO] * 2] * 4 and node.query("SELECT * FROM log") == [[IN_TOKYO]] * 4
    assert node.one(f"SELECT datetime('{IN_TOKYO}', 'utc')") == IN_UTC
    assert node.get("/status").json["store"]["db_conf"]["time_zone"] == "Asia/Tokyo"


@pytest.mark.quick
@pytest.mark.parametrize("takes_snapshot", [False, True])
def test_logged_writes_keep_their_zone_after_a_restart_with_another(node, takes_snapshot):
    node.start(TOKYO).execute(TABLE, "INSERT INTO t(v) VALUES(1)")
    if takes_snapshot:
        assert node.post("/snapshot").status == 200
    node.execute("INSERT INTO t(v) VALUES(2)")
    for flag, local in [("-time-zone=UTC", IN_UTC), ("-time-zone=America/New_York", IN_NEW_YORK), (TOKYO, IN_TOKYO)]:
        assert node.kill().start(flag).one(f"SELECT {LOCAL}") == local
        node.execute("INSERT INTO t(v) VALUES(3)")
        assert "changes from Asia/Tokyo to UTC" in node.log()
    assert node.kill().start("-time-zone=UTC").query("SELECT local FROM t") == [[IN_TOKYO], [IN_TOKYO], [IN_UTC], [IN_NEW_YORK], [IN_TOKYO]]


def test_nodes_with_different_zone_files_stay_equal(cluster, directory):
    def add(zone, *flags):
        """Its file of Tokyo has that zone's rules."""
        files = Path(directory, f"zones-{len(cluster.nodes)}")
        (files / "Asia").mkdir(parents=True)
        shutil.copy(f"/usr/share/zoneinfo/{zone}", files / "Asia/Tokyo")
        node = cluster.make_node(str(len(cluster.nodes) + 1))
        join = ["-join", f"127.0.0.1:{cluster[1].raft}"] if cluster.nodes else []
        cluster.nodes.append(node.start(TOKYO, *flags, *join, env=with_zone(f"EST{len(cluster.nodes)}", TZDIR=str(files))))
        return node

    first = add("Asia/Tokyo")
    first.execute(TABLE, "INSERT INTO t(v) VALUES(1)")
    assert first.post("/snapshot?trailing_logs=1").status == 200
    first.execute("INSERT INTO t(v) VALUES(2)")
    second = add("America/New_York")
    add("UTC")
    cluster.wait_voters(3)
    assert second.get("/debug/vars?key=store").json["store"]["num_restores"] == 1
    assert cluster.wait_same(f"SELECT local, {LOCAL} FROM t") == [[IN_TOKYO] * 2] * 2
    wait_until(lambda: first.post("/leader?wait", {"id": "2"}) and cluster.leader() is second, "the second node to lead")
    first.write("INSERT INTO t(v) VALUES(3)")
    assert cluster.wait_same(f"SELECT local, {LOCAL} FROM t") == [[IN_TOKYO, IN_NEW_YORK]] * 2 + [[IN_NEW_YORK] * 2]


@pytest.mark.exhaustive
def test_writes_keep_their_zone_if_the_entry_with_its_table_is_skipped(node, directory):
    boom = Boom(directory)
    index = last_index(node.start(TOKYO, *boom.flags)) + 1
    boom.arm()
    with closing(node.connect()) as first, closing(node.connect()) as second:
        first.request("POST", "/db/execute", """["CREATE TABLE held AS SELECT boom('held')"]""")
        wait_until(lambda: last_index(node) == index and node.get("/status?key=store.sqlite3.conn_pool_stats.rw.in_use").json, "the first write")
        second.request("POST", "/db/execute", f'["CREATE TABLE IF NOT EXISTS t AS SELECT {LOCAL} AS local"]')
        # After a pause, the leader holds it back instead of logging it.
        wait_until(lambda: node.get("/status?key=store.raft.commit_index").json > index or "write backlog" in node.log(), "the second write")
        node.kill()
    assert run("-skip-entry", str(index), node.data)[0] == 0
    node.start().execute(f"CREATE TABLE IF NOT EXISTS t AS SELECT {LOCAL} AS local", f"INSERT INTO t VALUES({LOCAL})")
    assert node.query("SELECT DISTINCT local FROM t") == [[IN_TOKYO]]


def test_a_point_in_time_restore_needs_no_flag(node, make_node, directory):
    node.start(TOKYO, "-auto-backup", backup_config(directory)).execute(TABLE)
    node.wait_log("has a new base")
    moment, last = (node.post("/db/execute?raft_index", [f"INSERT INTO t(v) VALUES({i})"]).json["raft_index"] for i in (1, 2))
    wait_until(lambda: int(node.get("/status").json["auto_backups"]["last_index"]) >= last, "the upload")
    restored = make_node("2")
    subprocess.run([RQLITED, "restore", "-from", backup_config(directory), "-until", str(moment), restored.data], check=True)
    assert restored.start().query("SELECT * FROM t") == [[1, IN_TOKYO]]


@pytest.mark.quick
@pytest.mark.parametrize("name", ["Asia/Tokio", "Asia", "../zoneinfo/UTC", "JST-9", "zone.tab"])
def test_an_unknown_zone_is_refused_by_name(node, name):
    status, _, error = run(f"-time-zone={name}", node.data)
    assert status == 1 and f'unknown time zone "{name}"' in error and not os.path.exists(node.data)


def assert_refused(member, joiner, flag, *names):
    joiner.launch(flag, "-join", f"127.0.0.1:{member.raft}", "-join-attempts=1")
    assert joiner.wait_end(PATIENCE) == 1 and all(f"-time-zone={name}" in joiner.log() for name in names), joiner.log()
    assert list(member.get("/nodes?nonvoters").json) == [member.id]


@pytest.mark.parametrize("other", ["UTC", "Europe/Berlin"])
def test_a_node_with_another_zone_is_refused(node, make_node, other):
    assert_refused(node.start(TOKYO), make_node("2"), f"-time-zone={other}", "Asia/Tokyo", other)


def test_an_adoption_replays_rqlites_log_in_the_zone(node):
    write_log(node, V10, command(TABLE), command("INSERT INTO t(v) VALUES(1)"))
    write_file(node, TABLE, f"INSERT INTO t VALUES(1, '{IN_TOKYO}')")
    status = node.start(TOKYO, "-adopt-from=log", env=with_zone("Asia/Tokyo")).get("/status").json["adoption"]
    assert (status["verdict"], status["warnings"]) == ("equal", [])
    node.execute("INSERT INTO t(v) VALUES(2)")
    assert node.query("SELECT local FROM t") == [[IN_TOKYO]] * 2
