"""The switch to the next SQLite as a service manager sees it, and in a container's first process, which has no default signal handlers."""
import contextlib
import os
import signal
import socket
import subprocess
from pathlib import Path

import pytest
import releases
from conftest import wait_until
from releases import PINNED_SQLITE, TWELFTH, rows

pytestmark = pytest.mark.exhaustive
CONTAINER = ["unshare", "--map-root-user", "--pid", "--fork", "--kill-child", "--mount-proc"]


def launch(node, directory):
    """Returns the release's rows, and the process's ID outside of its namespace."""
    if subprocess.run([*CONTAINER, "true"], capture_output=True, check=False).returncode:
        pytest.skip("no namespaces here")
    expected = releases.unpack(f"{TWELFTH}-disk-killed", directory)
    node.data = f"{directory}/1"
    pid = node.launch(command=[*CONTAINER, *node.command("-on-disk")]).process.pid
    return expected, int(wait_until(Path(f"/proc/{pid}/task/{pid}/children").read_text, "the first process"))


def test_process_one_switches_keeps_its_name_and_still_handles_signals(node, directory):
    expected, pid = launch(node, directory)
    assert node.wait_ready().one("SELECT sqlite_version()") == PINNED_SQLITE and rows(node) == expected
    status = Path(f"/proc/{pid}/status").read_text()
    assert f"NSpid:\t{pid}\t1\n" in status and status.startswith("Name:\trqlited\n")
    assert Path(f"/proc/{pid}/task/{pid}/children").read_text() == ""
    os.kill(pid, signal.SIGTERM)
    assert node.wait_end() == 0


@pytest.mark.parametrize("line", ["switching to SQLite", "store closed"])
def test_sigterm_during_the_switch_is_not_lost(node, directory, line):
    expected, pid = launch(node, directory)
    wait_until(lambda: line in node.log(), line, pause=0.001)
    os.kill(pid, signal.SIGTERM)
    assert node.wait_end() == 0
    assert rows(node.start("-on-disk")) == expected


def test_the_service_manager_gets_no_stopping_notice_before_the_real_stop(node, directory):
    def notices():
        lines = []
        with contextlib.suppress(BlockingIOError):
            while True:
                lines += manager.recv(1000, socket.MSG_DONTWAIT).decode().splitlines()
        return lines

    releases.unpack(f"{TWELFTH}-memory-killed", directory)
    node.data = f"{directory}/1"
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(f"{directory}/notify")
        assert node.start(env=os.environ | {"NOTIFY_SOCKET": f"{directory}/notify"}).one("SELECT sqlite_version()") == PINNED_SQLITE
        seen = []
        wait_until(lambda: seen.extend(notices()) or "READY=1" in seen, "the notice of readiness")
        assert "STOPPING=1" not in seen
        node.stop()
        assert "STOPPING=1" in notices()
