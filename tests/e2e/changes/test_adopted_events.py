"""An adoption delivers the change events that rqlite had queued [migrate-from-rqlite]."""
import json
import os
import shutil
import struct
import zlib

import pytest

from conftest import wait_until
from rqlite_files import command, write_bolt, write_log
from test_cdc import configured, endpoint, write  # noqa: F401 (endpoint is a fixture)

BODIES = {index: json.dumps({"node_id": "old", "payload": [{"index": index, "events": [{"op": "INSERT", "table": "t"}]}]}).encode()
          for index in (3, 4)}


@pytest.fixture
def stopped(node):
    """rqlite's directory. Its last entry changed no row."""
    write_log(node, "wsnapshots", command("CREATE TABLE t(a)"), command("INSERT INTO t VALUES(1)"), command("INSERT INTO t VALUES(2)"),
              command("DELETE FROM t WHERE a = 0"))
    queue(node, {index: zlib.compress(body)[2:-4] for index, body in BODIES.items()})
    return node


def queue(node, values):
    os.makedirs(node.in_data("cdc"), exist_ok=True)
    write_bolt(node.in_data("cdc/fifo.db"), {b"fifo_queue": [(struct.pack(">Q", index), value) for index, value in values.items()]})


def operations(endpoint, node):  # noqa: F811
    """All that arrive up to a new insert."""
    endpoint.wait_index(write(node, "INSERT INTO t VALUES(3)"))
    return ["GAP" if "gap" in group else group["events"][0]["op"] for group in endpoint.groups()]


def waiting(node):
    return node.get("/status").json["cdc"]["fifo"]["has_next"]


def test_queued_events_arrive_first_and_once(stopped, directory, endpoint):  # noqa: F811
    flags = configured(directory, endpoint.url)
    assert operations(endpoint, stopped.start(*flags)) == ["INSERT"] * 3
    assert endpoint.bodies[:2] == list(BODIES.values())
    wait_until(lambda: not waiting(stopped), "the end of the queue")
    index = write(stopped, "INSERT INTO t VALUES(4)")  # the next entry is a mark; until then, a restart repeats events
    wait_until(lambda: stopped.get("/status").json["store"]["raft"]["applied_index"] > index, "the mark")
    assert operations(endpoint, stopped.stop().start(*flags)) == ["INSERT"] * 5
    assert sum(body in BODIES.values() for body in endpoint.bodies) == 2


@pytest.mark.quick
@pytest.mark.parametrize("kept", [True, False])
def test_an_outage_and_a_restart_lose_nothing_without_a_gap(kept, stopped, directory, endpoint):  # noqa: F811
    flags = configured(directory, endpoint.url)
    endpoint.answer = lambda path: 500 if endpoint.bodies else 200
    stopped.start(*flags)
    wait_until(lambda: len(endpoint.asked) > 5, "some retries")
    assert waiting(stopped)
    stopped.kill()
    if not kept:
        shutil.rmtree(stopped.in_data("before-adoption"))
    endpoint.says(200)
    assert operations(endpoint, stopped.start(*flags)) == ["INSERT", "INSERT" if kept else "GAP", "INSERT"]


def test_a_corrupt_queue_becomes_a_gap(stopped, directory, endpoint):  # noqa: F811
    queue(stopped, {3: b"\xff" * 20})
    assert operations(endpoint, stopped.start(*configured(directory, endpoint.url))) == ["GAP", "INSERT"]
    assert "cannot read rqlite's undelivered events" in stopped.log()
