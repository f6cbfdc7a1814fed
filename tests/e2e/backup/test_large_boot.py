"""A single node stages a large load beside its log, and writes only the upload and the database."""
import concurrent.futures
import contextlib
import glob
import json
import os
import pathlib
import sqlite3
import subprocess

import pytest

from conftest import wait_until
from followers import Stream
from large_data import NUMBERS, io_bytes, snapshot
from test_disk_faults import disk, library  # noqa: F401 (fixtures)
from test_history import Backup
from test_loaded_files import make_file
from volumes import volume  # noqa: F401 (a fixture)

ROWS = 9000
FILL = ("CREATE TABLE t(a, b, pad); WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT %d)"
        "INSERT INTO t SELECT i, -i, zeroblob(990) FROM n; CREATE INDEX i ON t(a)" % ROWS)
WRONG_INDEX = "PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql='CREATE INDEX i ON t(b)' WHERE name='i'"


def large_file(directory, *statements, **options):
    data = pathlib.Path(make_file(os.path.join(directory, "file"), FILL, *statements, **options)).read_bytes()
    assert len(data) > 8 << 20
    return data


@pytest.mark.parametrize("sql, page_size", [("", 4096), (WRONG_INDEX, 4096), ("", 1024)],
                         ids=["unchanged", "reindexed", "converted"])
def test_the_validated_file_becomes_the_database(running, directory, sql, page_size):
    assert running.post("/boot", large_file(directory, sql, page_size=page_size)).status == 200
    running.kill().start()
    assert running.one("SELECT count(*) FROM t WHERE b < 0") == ROWS
    assert running.one("PRAGMA integrity_check") == "ok"


@pytest.mark.parametrize("crash", [False, True])
def test_a_rejected_file_changes_nothing_and_blocks_nothing(running, directory, crash):
    running.execute("CREATE TABLE kept(a)")
    good = large_file(directory)
    response = running.post("/boot", good[:-4096] + b"\xff" * 4096)
    assert response.status == 400 and "invalid SQLite data" in response.text
    if crash:
        running.kill().start()
    assert running.query("SELECT name FROM sqlite_schema") == [["kept"]]
    assert running.post("/snapshot").status == 200
    assert running.post("/boot", good).status == 200
    assert running.one("SELECT count(*) FROM t") == ROWS


def boot(node, data, path="/boot"):
    response = node.post(path, data)
    assert response.status == 200 and "error" not in response.text, response
    wait_until(lambda: not os.path.exists(node.in_data("staged.sqlite")), "the snapshot of the load")
    return node


def check_written(node, before, most):
    written = io_bytes(node)["wchar"] - before
    log = [path.read_bytes() for path in pathlib.Path(node.in_data("wal")).iterdir()]  # mostly zeros, written in advance
    assert written < most + sum(map(len, log)) and b"SQLite format" not in b"".join(log)


@pytest.mark.parametrize("path", ["/boot", "/db/load"])
def test_a_load_writes_the_upload_and_the_database(node, directory, path):
    data = large_file(directory)
    before = io_bytes(node.start("-on-disk", "-disk-check-int", "0"))["wchar"]
    boot(node, data, path)
    assert sum(os.path.getsize(name) for name in glob.glob(node.in_data("snapshots", "*.delta"))) < len(data) / 100
    check_written(node, before, 2.3 * len(data))
    assert "stored on disk" in node.log() and "load in progress" not in node.log()
    assert node.kill().start().one("SELECT count(*) FROM t") == ROWS and "full restore" not in node.log()


@pytest.mark.parametrize("restart", [False, True])
def test_a_node_that_joins_gets_the_file_and_keeps_it_through_a_kill(cluster, directory, restart):
    leader = boot(cluster.add(), large_file(directory))
    if restart:  # the load's entry is still in the first segment
        leader.kill().start()
    joined = cluster.add("-on-disk")
    assert cluster.wait_same("SELECT count(*) FROM t") == [[ROWS]] and "staged.sqlite" not in joined.log()
    wait_until(lambda: os.path.exists(joined.in_data("db.sqlite-dirty")), "the file's marker")
    joined.kill().start().wait_rows("SELECT count(*) FROM t", [[ROWS]])
    assert "full restore" not in joined.log()


def commit_index(node):
    return int(node.get("/status").json["store"]["raft"]["commit_index"])


def operations(node):
    return [item["operation"] for item in node.get("/status").json["store"].get("progress", [])]


@pytest.mark.exhaustive
@pytest.mark.soak("power-*", "kill-manifest", "kill-snapshot", "kill-unsynced")
@pytest.mark.parametrize("step", ["unsynced", "applying", "snapshot", "manifest"])
@pytest.mark.parametrize("crash", ["kill", pytest.param("power", marks=pytest.mark.soak)])
def test_a_crash_at_each_step_leaves_the_old_data_or_the_new(request, node, directory, disk, step, crash):  # noqa: F811
    device = request.getfixturevalue("volume") if crash == "power" else None
    node.start("-on-disk", env=disk.env()).execute("CREATE TABLE old(a)")
    snapshot(node)
    committed = commit_index(node)
    fault, has_reached = {
        "unsynced": (("sync", "HANG", "/staged.sqlite"), lambda: operations(node) == ["storing the loaded file"]),
        "applying": (("write", "HANG", "/db.sqlite"), lambda: commit_index(node) > committed),
        "snapshot": (("sync", "HANG", "/snapshots/base-"), lambda: len(glob.glob(node.in_data("snapshots", "base-*.sqlite"))) == 2),
        "manifest": (("sync", "HANG", "/snapshots/manifest"), lambda: len(glob.glob(node.in_data("snapshots", "manifest*"))) == 2),
    }[step]
    disk.fail(*fault, node.in_data("staged.sqlite"))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(node.post, "/boot", large_file(directory))
        try:
            wait_until(has_reached, step)
            if device:
                device.cut_off_and_attach()
        finally:
            node.process.kill()
            node.process.wait()
    assert node.start().query("SELECT name FROM sqlite_schema WHERE type = 'table'") == [["old" if step == "unsynced" else "t"]]
    wait_until(lambda: not os.path.exists(node.in_data("staged.sqlite")), "the staged file to go")
    assert node.kill().start().one("PRAGMA integrity_check") == "ok"
    assert step == "unsynced" or node.one("SELECT count(*) FROM t") == ROWS


@pytest.mark.exhaustive
def test_a_join_waits_for_the_snapshot_of_a_load(cluster, directory, disk):  # noqa: F811
    leader = cluster.make_node("1").start(env=disk.env())
    cluster.nodes.append(leader)
    disk.fail("sync", "HANG", "/snapshots/base-")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        booting = pool.submit(boot, leader, large_file(directory))
        try:
            wait_until(lambda: glob.glob(leader.in_data("snapshots", "base-*")), "the snapshot")
            joining = cluster.add(launch=True)
            joining.wait_log("join")
            assert len(leader.get("/status").json["store"]["nodes"]) == 1
        finally:
            disk.heal()
        booting.result()
    joining.wait_ready()
    assert cluster.wait_same("SELECT count(*) FROM t") == [[ROWS]] and "staged.sqlite" not in joining.log()


@pytest.mark.parametrize("is_reading", [False, True])
def test_another_program_reads_through_a_load(node, directory, is_reading):
    node.start("-on-disk").execute("CREATE TABLE t(a)", "INSERT INTO t VALUES(1)")
    with contextlib.closing(sqlite3.connect(f"file:{node.in_data('db.sqlite')}?mode=ro", uri=True, isolation_level=None)) as db:
        if is_reading:
            db.execute("BEGIN")
        assert db.execute("SELECT count(*) FROM t").fetchall() == [(1,)]
        boot(node, large_file(directory))
        if is_reading:
            assert db.execute("SELECT count(*) FROM t").fetchall() == [(1,)]
            db.execute("COMMIT")
        assert db.execute("SELECT count(*) FROM t").fetchall() == [(ROWS,)]
    assert node.kill().start().one("SELECT count(*) FROM t") == ROWS


@pytest.fixture
def own_disk(node):
    os.makedirs(node.data)
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4g", "tmpfs", node.data], capture_output=True, check=False).returncode:
        pytest.skip("mounting is not allowed here")
    yield
    subprocess.run(["umount", "-l", node.data], check=True)


def test_free_space_is_measured_again_after_a_snapshot(node, own_disk):
    """The snapshot of a load deletes the previous database's. Here the disk grows instead."""
    node.start().execute("CREATE TABLE t(a)")
    subprocess.run(["mount", "-o", "remount,size=8g", node.data], check=True)
    snapshot(node)
    node.execute("INSERT INTO t VALUES(1)")
    assert float(node.get("/metrics").text.split("\nrqlite_disk_free_bytes ")[1].split()[0]) > 7 << 30


@pytest.mark.soak
def test_three_times_the_data_allow_a_restore_a_table_rebuild_and_a_vacuum(node, directory, own_disk):
    data = large_file(directory, "INSERT INTO t SELECT * FROM t; INSERT INTO t SELECT * FROM t; INSERT INTO t SELECT * FROM t")

    def leave_free(times):
        snapshot(node)
        node.post("/reap")
        node.stop()
        disk_now = os.statvfs(node.data)
        size = (disk_now.f_blocks - disk_now.f_bfree) * disk_now.f_frsize + int(times * len(data))
        subprocess.run(["mount", "-o", f"remount,size={size}", node.data], check=True)
        node.start()

    boot(node.start("-on-disk"), data)
    leave_free(1.8)
    response = node.post("/boot", data)
    assert response.status != 200 and "disk full" in response.text, response
    leave_free(3)
    boot(node, data)
    node.execute("CREATE TABLE u(a, b, pad)", "INSERT INTO u SELECT * FROM t", "DROP TABLE t", "ALTER TABLE u RENAME TO t",
                 "CREATE INDEX i ON t(a)", params="?transaction")
    snapshot(node)
    assert node.kill().start().one("SELECT count(*) FROM t") == 8 * ROWS
    leave_free(3)
    node.execute("VACUUM")
    snapshot(node)


@pytest.mark.soak
def test_an_index_is_rebuilt_although_its_keys_exceed_the_temporary_files_of_a_read(node, directory):
    """A read may have 256 MiB of them here."""
    path = make_file(os.path.join(directory, "file"), "CREATE TABLE t(k COLLATE NOCASE)",
                     f"INSERT INTO t SELECT hex(randomblob(450)) FROM ({NUMBERS % 330000})", "CREATE INDEX i ON t(k)")
    boot(node.start("-on-disk", "-db-max-read-memory", str(16 << 20)), pathlib.Path(path).read_bytes())
    assert node.one("SELECT count(*) FROM t") == 330000


@pytest.mark.exhaustive
def test_a_backup_chain_and_a_change_stream_see_the_load(node, directory):
    backup = Backup(directory)
    node.start(*backup.flags).execute("CREATE TABLE t(k, v)", "INSERT INTO t VALUES(1, 'old')")
    wait_until(lambda: backup.try_restore()[1] == {1: "old"}, "the first upload")
    with Stream(node, "") as stream:
        boot(node, large_file(directory, "ALTER TABLE t RENAME TO pad; CREATE TABLE t AS SELECT 2 AS k, 'loaded' AS v"))
        assert stream.next().event == "load"
    node.execute("INSERT INTO t VALUES(3, 'later')")
    wait_until(lambda: backup.try_restore()[1] == {2: "loaded", 3: "later"}, "an upload after the load")


@pytest.mark.exhaustive
def test_an_automatic_restore_is_staged(node, directory):
    data, config = large_file(directory), pathlib.Path(directory, "restore.json")
    config.write_text(json.dumps({"version": 1, "type": "file", "sub": {"dir": directory, "name": "file"}}), encoding="utf-8")
    before = io_bytes(node.launch("-on-disk", "-auto-restore", str(config)))["wchar"]
    node.wait_ready()
    wait_until(lambda: not os.path.exists(node.in_data("staged.sqlite")), "the snapshot of the load")
    check_written(node, before, 3.3 * len(data))  # the download keeps its name, so it is copied
    assert node.kill().start().one("SELECT count(*) FROM t") == ROWS and pathlib.Path(directory, "file").read_bytes() == data


@pytest.mark.soak
def test_concurrent_loads_do_not_interrupt_each_other(node, directory):
    large = large_file(directory)
    small = pathlib.Path(make_file(os.path.join(directory, "small"), FILL.replace("990", "700"))).read_bytes()
    assert len(small) < 8 << 20
    node.start()
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        responses = list(pool.map(lambda data: node.post("/db/load", data).text, [large, small, large] * 4))
    assert set(responses) == {'{"results":[]}'}
    assert node.kill().start().one("SELECT count(*) FROM t") == ROWS


def test_a_snapshot_request_succeeds_after_a_load_or_a_backup_has_taken_one(node, directory):
    boot(node.start(), large_file(directory), "/db/load")
    assert [node.post("/snapshot").status for _ in range(2)] == [200, 204]
    for _ in range(5):
        node.execute("INSERT INTO t(a) VALUES(0)")
    assert node.get("/db/backup").status == 200
    assert [node.post("/snapshot?trailing_logs=1").status for _ in range(2)] == [200, 204]
    assert node.get("/debug/vars").json["store"]["num_user_snapshots"] == 4
