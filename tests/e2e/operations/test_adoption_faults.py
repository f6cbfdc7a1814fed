"""After a kill, a power cut or a full disk at any step, a single node's adoption or revert resumes, and rqlite's files are intact."""
import contextlib
import http.client
import itertools
import os
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

import pytest
from conftest import RQLITED, wait_until
from test_adoption import assert_refused, assert_rows, contents, revert, unpack
from volumes import volume  # noqa: F401

pytestmark = pytest.mark.soak
KILL, FULL = "signal=KILL:when=%d", "error=ENOSPC:when=%d+"
# v7's store has the name of ours; v10's has WAL files, and a database file beside it.
V7, V10 = "v7-memory-stopped", "v10-killed-merging"
# Without -fk, only its database file has the right rows.
FROM_FILE = "v8-killed-load"


@pytest.fixture(autouse=True)
def _strace():
    if not shutil.which("strace") or subprocess.run(["strace", "true"], capture_output=True, check=False).returncode:
        pytest.skip("needs strace, and the right to trace")


def begin(node, name):
    """Replaces the node's files by rqlite's. Returns their facts and contents."""
    for path in Path(node.data).glob("*"):
        shutil.rmtree(path) if path.is_dir() else path.unlink()
    facts = unpack(node, name)
    if name == FROM_FILE:
        node.flags = []
    if node.syncs:
        subprocess.run(["sync", "--file-system", node.data], check=True)
    return facts, contents(node)


def is_ready(node):
    try:
        return node.get("/readyz").status == 200
    except (OSError, http.client.HTTPException):
        return False


def meets_fault(node, call, fault, command):
    """Runs the command until it exits or serves, with a fault in a system call of its main thread. False if it never got there."""
    trace = Path(node.log_path + ".trace")
    trace.write_text("")
    node.launch(command=["strace", "-D", "-o", trace, "-e", f"trace=/^{call}", "-e", f"inject=/^{call}:{fault}", *command])
    wait_until(lambda: not node.alive() or "(INJECTED)" in trace.read_text() and "adopted rqlite" in node.log() or is_ready(node), "the end")
    status = node.process.poll()
    node.process.kill()
    node.process.wait()
    wait_until(lambda: "+++" in trace.read_text(), "strace")
    assert status in (None, 0, 1, -signal.SIGKILL), node.log()
    return status == -signal.SIGKILL or "(INJECTED)" in trace.read_text()


def assert_reverts(node, before):
    done = revert(node)
    assert done.returncode == 0, done.stderr
    assert contents(node) == before


def is_fenced(node):
    return os.path.islink(node.in_data("raft.db"))


def interrupt_adoption(node, name, call, fault, then=lambda: None):
    for step in (n * n if call == "pwrite" else n for n in itertools.count(1)):  # there are hundreds of writes
        print("step", step)
        facts, before = begin(node, name)
        met = meets_fault(node, call, fault % step, node.command(*node.flags))
        then()
        if is_fenced(node):
            data, node.data = node.data, node.data + "-copy"
            subprocess.run(["cp", "-a", "--sparse=always", data, node.data], check=True)
            assert_reverts(node, before)
            shutil.rmtree(node.data)
            node.data = data
        else:
            assert before.items() <= contents(node).items()
        assert_rows(node.start(), facts)
        assert_reverts(node.kill(), before)
        if not met:
            break
    assert step > 1


def interrupt_revert(node, name, call, fault, then=lambda: None):
    for step in itertools.count(1):
        print("step", step)
        _, before = begin(node, name)
        node.start().execute("CREATE TABLE later(v)")
        met = meets_fault(node.stop(), call, fault % step, [RQLITED, "revert", node.data])
        then()
        if not os.path.exists(node.in_data("after-adoption")):
            assert met and (is_fenced(node) or before.items() <= contents(node).items())
            assert_reverts(node, before)
        assert contents(node) == before
        data, node.data = node.data, node.in_data("after-adoption")
        assert node.start().one("SELECT count(*) FROM later") == 0
        node.kill().data = data
        if not met:
            break
    assert step > 1


@pytest.mark.parametrize("call", ["mkdir", "link", "symlink", "rename", "unlink"])
def test_a_kill_during_an_adoption(node, call):
    interrupt_adoption(node, V10, call, KILL)


@pytest.mark.parametrize("call", ["mkdir", "link", "symlink", "rename", "pwrite", "fsync"])
def test_a_full_disk_during_an_adoption(node, call):
    node.syncs = call == "fsync"
    interrupt_adoption(node, V10, call, FULL)


@pytest.mark.parametrize("call, fault", [("rename", KILL), ("pwrite", FULL), ("pwrite", FULL.rstrip("+"))], ids=["kill", "full", "briefly-full"])
def test_a_fault_does_not_change_the_source(node, call, fault):
    interrupt_adoption(node, FROM_FILE, call, fault)


@pytest.mark.parametrize("call", ["mkdir", "rename"])
def test_a_full_disk_during_a_revert(node, call):
    interrupt_revert(node, V10, call, FULL)


@pytest.mark.parametrize("name", [V7, V10])
@pytest.mark.parametrize("interrupt", [interrupt_adoption, interrupt_revert])
def test_a_power_cut_before_each_sync(node, volume, name, interrupt):  # noqa: F811
    interrupt(node, name, "fsync", KILL, volume.cut_off_and_attach)


def test_a_volume_that_is_really_full_loses_nothing(node, volume):  # noqa: F811
    def fill():
        """Takes the free space until the file is closed."""
        filler = tempfile.TemporaryFile(dir=node.data, buffering=0)
        for size in 1 << 20, 1024:
            with contextlib.suppress(OSError):
                while True:
                    os.posix_fallocate(filler.fileno(), filler.seek(0, os.SEEK_END), size)
        return filler

    facts, before = begin(node, V10)
    with fill():
        assert_refused(node, "of free disk space")
    assert_rows(node.start(), facts)
    node.stop()
    with fill():
        assert "No space left" in revert(node).stderr
    assert_reverts(node, before)
