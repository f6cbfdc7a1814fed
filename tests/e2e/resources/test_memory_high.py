"""memory.high of cgroup v2, with mock files in a private mount namespace (docs/guides/sizing.md)."""
import subprocess
from pathlib import Path

import pytest


def test_memory_high_is_named_in_the_log_and_refuses_no_write(node, directory):
    Path(directory, "own").write_text("0::/\n")
    Path(directory, "groups").mkdir()
    Path(directory, "groups/memory.high").write_text(f"{1 << 20}\n")
    mocked = ["unshare", "--user", "--map-root-user", "--mount", "sh", "-c",
              'mount --bind "$0/own" /proc/$$/cgroup && mount --bind "$0/groups" /sys/fs/cgroup && exec "$@"', directory]
    if subprocess.run([*mocked, "true"], capture_output=True, check=False).returncode:
        pytest.skip("needs user and mount namespaces")
    node.start(command=[*mocked, *node.command()])
    assert "memory.high (MemoryHigh=) is 1 MiB" in node.log()
    node.execute("CREATE TABLE t AS SELECT zeroblob(2000000) AS a")
    assert node.one("SELECT length(a) FROM t") == 2000000
