"""`rqlited restore` that a signal ends half way [point-in-time-restore#if-the-restore-fails]."""
import os
import signal
import subprocess
import threading
from pathlib import Path

import pytest
from conftest import PATIENCE, RQLITED, run, wait_until
from test_backups import (  # noqa: F401 (fixtures)
    config,
    fill,
    last_words,
    s3,
    s3_server,
    wait_backed_up,
)

# ruff: noqa: F811 (fixtures are imported)


@pytest.fixture
def backup(s3, config, make_node):
    path = config(s3, mode="incremental")
    source = make_node("source").start("-auto-backup", path)
    fill(source, "a")
    wait_backed_up(source)
    source.stop()
    return path


def interrupt(s3, backup, into, number):
    """Sends the signal while the restore waits for its base."""
    reached, released = threading.Event(), threading.Event()

    def stall(request, pass_on):
        if ".base" in request.target and "list-type" not in request.target:
            reached.set()
            released.wait(PATIENCE)
        return pass_on()

    s3.fault = stall
    process = subprocess.Popen([RQLITED, "restore", "-from", backup, into], preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))  # noqa: PLW1509
    try:
        wait_until(reached.is_set, "the download")
        process.send_signal(number)
        assert process.wait(PATIENCE) == -number
    finally:
        process.kill()
        s3.fault = None
        released.set()


@pytest.mark.exhaustive
def test_a_signal_removes_the_partial_database(s3, backup, node):
    for number in signal.SIGINT, signal.SIGTERM:
        interrupt(s3, backup, node.in_data(), number)
        assert os.listdir(node.in_data()) == []


@pytest.mark.soak
def test_a_node_refuses_the_directory_of_a_killed_restore_until_it_is_repeated(s3, backup, node):
    interrupt(s3, backup, node.in_data(), signal.SIGKILL)
    assert "repeat `rqlited restore`" in last_words(node)
    assert run("restore", "-from", backup, node.in_data())[0] == 0
    assert node.start().query("SELECT v FROM t") == [["a"]]


def test_a_node_that_has_data_only_warns_of_a_killed_restore(node):
    fill(node.start(), "a")
    Path(node.in_data("restored.sqlite.work")).mkdir()
    node.restart()
    assert node.query("SELECT v FROM t") == [["a"]] and "interrupted restore" in node.log()
