"""What a newcomer sees of rqlite-run."""
import os
import pty
import re
import select
import socket
import subprocess

import pytest
from conftest import BIN, PATIENCE

LAUNCHER = os.path.join(BIN, "rqlite-run")


def test_the_help_has_examples_and_groups_the_options_by_mode():
    _, _, examples, *groups = subprocess.check_output([LAUNCHER, "--help"], text=True).split("\n\n")
    title_of = {flag: group.splitlines()[0] for group in groups for flag in re.findall(r"^  (--\S+)", group, re.MULTILINE)}
    assert examples.count("  rqlite-run ") == 3
    assert set(re.findall(r"--[a-z-]+", examples)) <= set(title_of)
    assert title_of["--replica"].startswith("Statement forwarding")
    assert title_of["--exclude"] == title_of["--dir"] != title_of["--lease"] == title_of["--health"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("listens", [False, True])
def test_a_terminal_shows_why_the_launcher_waits(listens):
    ours, theirs = pty.openpty()
    with socket.socket() as node, open(ours) as terminal, open(theirs, "w") as stderr:
        node.bind(("127.0.0.1", 0))
        if listens:
            node.listen()
        launcher = subprocess.Popen([LAUNCHER, "--nodes", f"127.0.0.1:{node.getsockname()[1]}", "--timeout", "1h", "--status"], stderr=stderr)
        try:
            assert select.select([terminal], [], [], PATIENCE)[0]
            line = terminal.readline()
            assert "still trying to reach the cluster" in line and (listens or "refused" in line)
            assert launcher.poll() is None
        finally:
            launcher.kill()
            launcher.wait()
