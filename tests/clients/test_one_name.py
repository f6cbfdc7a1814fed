"""The drivers and rqlite-run keep writing through one DNS name with several addresses, and verify that name."""
import re
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import BIN, PATIENCE, wait_until
from one_name import one_name  # noqa: F401
from run_fixtures import PYTHON
from test_restarts_and_proxies import DRIVER_WRITERS, HERE, go_writer, writing  # noqa: F401


@pytest.fixture(params=["go", "python", "run"])
def writers(request, one_name, tmp_path):
    """A command without its last argument, and the names of its writers."""
    url, file = f"{one_name.address}?tls_ca={one_name.ca.cert}", tmp_path / "app.db"
    if request.param == "go":
        command = [request.getfixturevalue("go_writer"), url]
    elif request.param == "python":
        command = [sys.executable, HERE / "writer.py", "driver", url]
    else:
        command = [Path(BIN, "rqlite-run"), "--nodes", one_name.address, "--ca-cert", one_name.ca.cert, "--timeout", f"{PATIENCE}s",
                   "--db", file, "--", PYTHON, HERE / "writer.py", "sqlite", file]
    return [one_name.command(*command)], [name for name in (*DRIVER_WRITERS, "run-1", "run-2") if name.startswith(request.param)]


@pytest.mark.soak
def test_writes_continue_while_the_first_address_is_frozen(one_name, writers):
    first, _, observer = nodes = one_name.start_cluster(3)
    one_name.publish(*nodes)
    with writing(observer, *writers) as wait_for_progress:
        wait_for_progress()
        first.freeze()
        wait_for_progress()


@pytest.mark.soak("python", "run")
def test_writes_start_while_the_first_address_is_frozen(one_name, writers):
    frozen, healthy = one_name.start_cluster(1) + one_name.start_cluster(1)
    one_name.publish(frozen, healthy)
    frozen.freeze()
    with writing(healthy, *writers):
        pass


@pytest.mark.soak("python", "run")
def test_writes_continue_while_the_first_address_has_no_leader(one_name, writers):
    one_name.publish(one_name.start_without_leader(), healthy := one_name.start_cluster(1)[0])
    with writing(healthy, *writers):
        pass


@pytest.mark.soak("run", "go")
def test_writes_continue_after_all_addresses_change(one_name, writers):
    one_name.publish(*(nodes := one_name.start_cluster(2)))
    with writing(nodes[0], *writers) as wait_for_progress:
        wait_for_progress()
        for node in nodes:
            one_name.move(node)
        one_name.publish(*nodes)


@pytest.mark.soak("python", "run")
def test_writers_move_to_the_address_of_the_leader(one_name, writers):
    leader, follower = one_name.start_cluster(2)
    one_name.publish(follower, leader)

    def follower_calls():
        """Not forwarded writes: a client can learn the leader before its first write."""
        counts = re.findall(r'^rqlite_http_requests_total\{endpoint="/rqlite\.v1\..* (\d+)$', follower.get("/metrics").text, re.MULTILINE)
        return sum(map(int, counts))

    def writes_directly():
        before = follower_calls()
        wait_for_progress()
        return 0 < before == follower_calls()

    with writing(leader, *writers) as wait_for_progress:
        wait_until(writes_directly, "writes that are not forwarded")


def test_certificate_for_the_addresses_alone_is_rejected(one_name, writers):
    one_name.pair = one_name.ca.issue("addresses", sans="IP:127.0.1.16,IP:127.0.1.17")
    one_name.publish(*one_name.start_cluster(2))
    (command,), _ = writers
    done = subprocess.run([*command, "1"], input="", capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode != 0 and "certificate" in done.stderr
