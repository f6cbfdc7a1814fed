"""Owners, standbys and leases of rqlite-run --pages."""
import ctypes
import os
import signal
import struct
import subprocess

import pytest
from conftest import LIBC, PATIENCE, freeze_process, wait_until
from pages_hosts import SHORT_LEASE, SQLITE3, Failed, Stopped, empty_site, query, site  # noqa: F401 (fixtures)


def test_sigterm_hands_over_to_a_warm_standby_without_waiting_for_the_lease(site, node):
    owner = site.create().start(flags=["--lease", "1h"])
    db = owner.connect("PRAGMA journal_mode=WAL")
    standby = site.host().start()
    db("INSERT INTO t VALUES(1), (zeroblob(100000))")
    expected = (site.export() / "app.db").read_bytes()
    wait_until(lambda: (standby / "app.db-standby").exists() and (standby / "app.db-standby").read_bytes() == expected, "a warm standby")
    assert not (standby / "app.db").exists() and not standby.try_worker()
    node.execute("DELETE FROM _rqlite_pages")  # so that it cannot download them again
    assert owner.stop() == 0
    assert standby.connect()("SELECT length(v) FROM t") == [(1,), (100000,)]


def test_a_former_owner_downloads_only_newer_pages(site, node):
    first = site.create("CREATE TABLE t(v)", "CREATE TABLE old AS SELECT randomblob(100000) v")
    site.host().run(SQLITE3, "app.db", "INSERT INTO t VALUES(1)")
    node.execute("DELETE FROM _rqlite_pages WHERE page > 2")
    done = first.run(SQLITE3, "app.db", "SELECT v FROM t; PRAGMA integrity_check")
    assert (done.stdout, done.stderr) == ("1\nok\n", "")
    assert "does not match its checksum" in site.host().run("true", status=125).stderr


@pytest.mark.parametrize("mode", ["WAL", "DELETE"])
def test_a_host_reuses_its_file_after_a_crash_in_a_transaction(site, node, mode):
    host = site.create().start()
    db = host.connect(f"PRAGMA journal_mode={mode}", "INSERT INTO t VALUES(1)", "PRAGMA cache_size=2", "BEGIN", "INSERT INTO t VALUES(zeroblob(99999))")
    host.crash()
    wait_until(lambda: not os.path.exists(f"/proc/{db.pid}/fd/0"), "the worker's end")
    node.execute("UPDATE _rqlite_apps SET lease_ms = 0", "DELETE FROM _rqlite_pages")
    done = host.run(SQLITE3, "app.db", "SELECT v FROM t")
    assert (done.stdout, done.stderr) == ("1\n", "")


def test_a_paused_owner_is_deposed_and_becomes_a_standby(site):
    owner = site.create().start(flags=SHORT_LEASE)
    db = owner.connect("INSERT INTO t VALUES(1)")
    db.evaluate("os.setsid()")
    standby = site.host().start()
    freeze_process(owner.process.pid)
    standby.connect("INSERT INTO t VALUES(2)")
    db.send("sql('INSERT INTO t VALUES(3)')")
    owner.process.send_signal(signal.SIGCONT)
    with pytest.raises(Stopped):
        db.receive()
    owner.wait_log("stopped the program, and standing by")
    standby.stop()
    assert owner.connect()("SELECT v FROM t") == [(1,), (2,)]


def test_the_program_stops_while_the_cluster_is_unavailable(site, node):
    host = site.create().start(flags=SHORT_LEASE)
    db = host.connect("INSERT INTO t VALUES(1)")
    node.kill()
    with pytest.raises(Stopped):
        db("INSERT INTO t VALUES(2)")
    host.wait_log(f"renewed in time: 127.0.0.1:{node.http}")
    node.start()
    assert host.connect()("SELECT v FROM t") == [(1,)]
    assert "set-aside" not in host.log()


def test_the_program_survives_a_frozen_leader(brisk, cluster, empty_site):
    empty_site.nodes = cluster.start(3).nodes
    host = empty_site.create().start()
    db = host.connect("INSERT INTO t VALUES(1)")
    frozen = cluster.leader()
    frozen.freeze()
    db("INSERT INTO t VALUES(2)")
    frozen.wake()
    assert empty_site.stored() == [1, 2] and host.log() == ""


def test_the_whole_program_ends_with_a_killed_launcher(site):
    host = site.create().start()
    db = host.connect()
    db.evaluate("os.setsid()")
    host.process.kill()
    with pytest.raises(Stopped):
        db.receive()


def test_workers_that_outlive_the_launcher_and_its_guard_cannot_commit(site, node):
    host = site.create().start()
    db = host.connect("PRAGMA journal_mode=WAL", "INSERT INTO t VALUES(1)")
    freeze_process(host.process.pid)
    os.kill(int(db.evaluate("open(f'/proc/{os.getppid()}/stat').read().split()[3]")), signal.SIGKILL)
    host.process.kill()
    host.process.wait()
    node.execute("UPDATE _rqlite_apps SET lease_ms = 0")
    with pytest.raises(Failed, match="I/O error"):
        db("INSERT INTO t VALUES(2)")
    assert host.run(SQLITE3, "app.db", "INSERT INTO t VALUES(3) RETURNING v").stdout == "3\n"
    assert site.stored() == [1, 3]


@pytest.mark.parametrize("is_before_import", [False, True])
def test_an_owner_whose_cluster_was_restored_stops_and_keeps_its_file(site, node, is_before_import):
    node.execute("CREATE TABLE other(v)")
    backup = node.get("/db/backup").body
    owner = site.create().start()
    db = owner.connect("INSERT INTO t VALUES(1)")
    backup = backup if is_before_import else node.get("/db/backup").body
    db("INSERT INTO t VALUES(2)")
    assert node.post("/db/load", backup, headers={"Content-Type": "application/octet-stream"}).status == 200
    with pytest.raises(Stopped):
        db("INSERT INTO t VALUES(3)")
    assert owner.process.wait(PATIENCE) == 125 and "restored to an earlier state" in owner.log()
    assert owner.outside(SQLITE3, "app.db", "SELECT v FROM t").stdout == "1\n2\n"
    if is_before_import:
        assert "add --import" in owner.run("true", status=125).stderr
        return
    site.host().run(SQLITE3, "app.db", *["INSERT INTO t VALUES(4)"] * 3)
    assert owner.run(SQLITE3, "app.db", "SELECT sum(v) FROM t").stdout == "13\n"
    assert query(owner / "app.db.set-aside-1", "SELECT v FROM t") == [(1,), (2,)]


@pytest.mark.exhaustive
def test_a_standby_waits_for_the_owner_that_a_restore_has_hidden(site, node):
    owner = site.create()
    backup = node.get("/db/backup").body
    owner.start(flags=["--lease", "1h"]).connect("INSERT INTO t VALUES(1)")
    standby = site.host().start()
    wait_until(lambda: (standby / "app.db-rqlite").exists() and any((standby / "app.db-rqlite").read_bytes()[19:]), "a warm standby")
    assert node.post("/db/load", backup, headers={"Content-Type": "application/octet-stream"}).status == 200
    standby.wait_log("it has commits that the cluster lacks")
    wait_until(lambda: (standby / "app.db").exists() or (standby / "app.db-standby").exists(), "a new copy")
    assert [site.stored() for _ in range(5)] == [[]] * 5
    assert node.one("SELECT lease_ms FROM _rqlite_apps") == 0


def test_a_second_launcher_on_the_same_file_waits(site):
    host = site.create().start()
    db, first = host.connect(), host.process
    host.start(SQLITE3, "app.db", "INSERT INTO t VALUES(2)").wait_log("waiting for another rqlite-run")
    db("INSERT INTO t VALUES(1)")
    first.terminate()
    assert host.process.wait(PATIENCE) == 0 and site.stored() == [1, 2]


def test_exit_status_and_signals_pass_through(site):
    host = site.create()
    host.run("sh", "-c", "exit 7", status=7)
    host.run("sh", "-c", "kill -USR1 $$", status=-signal.SIGUSR1)
    host.run("./missing", status=127)
    host.start("sh", "-c", "trap 'exit 9' HUP; echo; while sleep 0.05; do :; done", stdout=subprocess.PIPE)
    with host.process.stdout:
        host.process.stdout.readline()
    standby = site.host().start()
    standby.wait_log("standing by")
    standby.process.send_signal(signal.SIGUSR1)
    standby.process.send_signal(signal.SIGHUP)
    assert standby.stop() == -signal.SIGTERM
    host.process.send_signal(signal.SIGHUP)
    assert host.process.wait(PATIENCE) == 9


def test_a_daemon_is_served_until_it_ends(site):
    host = site.create().start("sh", "-c", f"setsid /usr/bin/python3 {site.server} &")
    host.wait_log("waiting for the processes that it started")
    db = host.connect("INSERT INTO t VALUES(1)")
    db.close()
    assert host.stop() == 0 and site.stored() == [1]


def test_descendants_end_with_a_command_that_fails(site):
    done = site.create().run("sh", "-c", "setsid sleep 600 & echo $!; exit 3", status=3)
    assert not os.path.exists(f"/proc/{int(done.stdout)}")


def test_children_that_the_launcher_inherits_are_left_alone(site):
    host = site.create()
    for status in 0, 3:
        command = host.command(["sh", "-c", f"sleep 0.1 & echo logged; exit {status}"], [])
        assert host.outside("bash", "-c", 'exec "$@" > >(sort)', "bash", *command, status=status).stdout == "logged\n"


def test_an_unsupported_sandbox_is_reported_before_the_program_starts(site):
    def forbid(number):
        steps = [(0x20, 0, 0, 0), (0x15, 0, 1, number), (0x06, 0, 0, 0x50001), (0x06, 0, 0, 0x7fff0000)]
        code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
        LIBC.prctl(38, *map(ctypes.c_ulong, (1, 0, 0, 0)))
        LIBC.prctl(22, ctypes.c_ulong(2), struct.pack("HP", len(steps), ctypes.addressof(code)))

    host = site.create()
    seccomp = {"x86_64": 317, "aarch64": 277}[os.uname().machine]
    assert "allow the seccomp system call" in host.run("touch", "started", status=125, preexec_fn=lambda: forbid(seccomp)).stderr
    assert "an outer rqlite-run" in host.run(*host.command(["touch", "started"], []), status=125).stderr
    assert not (host / "started").exists()
