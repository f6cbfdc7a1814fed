"""--pages on a cluster that is short of memory or disk space."""
import contextlib
import os
import resource
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest
from conftest import SANITIZED, wait_until
from pages_gate import Gate
from pages_hosts import SQLITE3, empty_site, query, site  # noqa: F401 (fixtures)

MIB = 1 << 20


def rows_of(mib):
    return f"INSERT INTO t SELECT randomblob({MIB}) FROM generate_series(1, {mib})"


def stored_pages(node):
    return node.query("SELECT count(*) FROM _rqlite_pages")[0][0]


def is_full(node):
    response = node.post("/db/execute", ["UPDATE _rqlite_apps SET host = host"]).json
    return "error" in response or "error" in response["results"][0]


def wait_for_space(node):
    wait_until(lambda: not is_full(node), "the cluster to accept writes")


def allow_memory(node, mib):
    used = int(Path(f"/proc/{node.process.pid}/statm").read_text().split()[0]) * resource.getpagesize()
    resource.prlimit(node.process.pid, resource.RLIMIT_AS, (used + mib * MIB, resource.RLIM_INFINITY))


@pytest.fixture(params=["memory", "disk"])
def small(request, node, empty_site):
    """A site with the application small.db, on a node with less than 60 MiB of free space."""
    on_disk = request.param == "disk"
    if on_disk:
        os.makedirs(node.data)
        if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=80m", "tmpfs", node.data], check=False).returncode:
            pytest.skip("mounting is not allowed here")
        request.addfinalizer(lambda: subprocess.run(["umount", "-l", node.data], check=True))
    elif SANITIZED:
        pytest.skip("a sanitizer reserves memory for itself")
    empty_site.nodes, empty_site.files = [node.start(*["-on-disk"] * on_disk)], ["small.db"]
    empty_site.create()
    empty_site.files = ["app.db"]
    if not on_disk:
        allow_memory(node, 20)
        node.wait_log("is left of the memory: ")
        allow_memory(node, 150)
        node.wait_log("writes are taken again")
    return empty_site


def test_an_import_that_does_not_fit_uploads_nothing(small, node):
    host = small.host()
    host.outside(SQLITE3, "app.db", "CREATE TABLE t(v)", "PRAGMA user_version=1")
    with open(host / "app.db", "r+b") as file:  # sparse, with a page count in its header
        file.truncate(400 * MIB)
        file.seek(28)
        file.write((400 * MIB // 4096).to_bytes(4, "big"))
    assert "needs 472 MB, and the cluster has" in host.run(flags=["--import"], status=125).stderr
    assert stored_pages(node) == 2 and not is_full(node)


@pytest.mark.soak
def test_a_commit_that_fills_the_cluster_fails_and_deletes_its_pages(small, node):
    host = small.create()
    done = host.run(SQLITE3, "app.db", rows_of(70), flags=["--timeout", "5s"], status=None)
    assert "disk I/O error" in done.stderr
    assert stored_pages(node) < 10


@contextlib.contextmanager
def disk_filled(node):
    """By another program's file."""
    with tempfile.TemporaryFile(dir=node.data) as file:
        os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(node.data).free - 4 * MIB)
        wait_until(lambda: is_full(node), "the node to refuse writes")
        yield


@pytest.mark.parametrize("small", ["disk"], indirect=True)
def test_an_import_waits_while_the_cluster_is_full(small, node):
    host = small.host()
    host.outside(SQLITE3, "app.db", "CREATE TABLE t AS SELECT 5 v")
    with disk_filled(node):
        host.start().wait_log("no free space")
    assert host.connect()("SELECT v FROM t") == [(5,)]


@pytest.mark.soak
@pytest.mark.parametrize("small", ["disk"], indirect=True)
def test_a_large_commit_outlasts_a_shortage_that_begins_while_it_is_sent(small, node):
    host = small.create()
    with contextlib.closing(Gate([node])) as gate:
        host.ports = gate.ports
        db = host.start().connect()
        gate.hold_write(after=1)
        db.send(f"sql('INSERT INTO t VALUES(randomblob({3 * MIB}))')")
        wait_until(lambda: gate.is_holding, "the second step")
        with disk_filled(node):
            gate.open()
            wait_until(lambda: stored_pages(node) < 10, "the first step to be deleted")
        assert db.receive() == []
    assert small.stored("SELECT length(v) FROM t") == [3 * MIB]


@pytest.mark.soak
@pytest.mark.parametrize("small", ["disk"], indirect=True)
def test_a_large_commit_outlasts_a_shortage_that_leaves_room_for_part_of_it(small, node):
    db = small.create().start(flags=["--timeout", "20s"]).connect()
    with tempfile.TemporaryFile(dir=node.data) as file:
        os.posix_fallocate(file.fileno(), 0, 30 * MIB)
        db.send(f"sql('INSERT INTO t VALUES(randomblob({20 * MIB}))')")
        wait_until(lambda: node.log().count("writes are taken again") >= 2, "two attempts to fail")
    assert db.receive() == []
    assert small.stored("SELECT length(v) FROM t") == [20 * MIB]


def test_a_failed_import_deletes_its_pages(site, node):
    site.files = ["other.db"]
    site.create()
    node.execute("CREATE TRIGGER refuse AFTER INSERT ON _rqlite_pages WHEN new.page > 1100 BEGIN SELECT json('{'); END")
    site.files = ["app.db"]
    host = site.host()
    host.outside(SQLITE3, "app.db", "CREATE TABLE t(v)", rows_of(5))
    assert "nothing was imported" in host.run(flags=["--import"], status=125).stderr
    assert stored_pages(node) == 2


@pytest.mark.soak
def test_reset_works_on_a_full_cluster(small, node):
    small.create("CREATE TABLE t AS SELECT 5 v")
    # The rows of an upload whose launcher was killed.
    for version in range(1000, 1000000, 200):
        response = node.post("/db/execute", [
            f"WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 199) "
            f"INSERT INTO _rqlite_pages SELECT (2 << 48) + {version} + i, 9, randomblob(4096) FROM n"]).json
        if "error" in response:
            break
    assert is_full(node)
    small.operator.run(flags=["--reset", "--timeout", "5s"])
    assert query(small.operator / "app.db.reset-1", "SELECT v FROM t") == [(5,)]
    assert stored_pages(node) == 2
    wait_for_space(node)


def test_the_pages_of_an_interrupted_reset_are_deleted(site, node):
    site.files = ["other.db"]
    site.create()
    site.files = ["app.db"]
    orphans = "INSERT INTO _rqlite_pages VALUES((2 << 48) + 1, 1, 'left'), ((2 << 48) + 2, 2, 'left')"
    node.execute(orphans)
    assert "interrupted" in site.operator.run(flags=["--reset"]).stderr
    assert stored_pages(node) == 2
    node.execute(orphans)
    site.create("CREATE TABLE t AS SELECT 5 v")
    assert site.stored() == [5]


def test_reset_deletes_the_pages_of_an_upload_that_was_never_committed(site, node):
    site.files = ["other.db"]
    site.create()
    site.files = ["app.db"]
    site.create("CREATE TABLE t AS SELECT 5 v")
    node.execute("INSERT INTO _rqlite_pages VALUES((2 << 48) + 1000, 9, 'left'), ((2 << 48) + 1001, 9, 'left')")
    site.operator.run(flags=["--reset"])
    assert stored_pages(node) == 2
