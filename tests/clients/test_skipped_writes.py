"""A driver retries a write that the leader has skipped, and the write is applied once."""
from contextlib import ExitStack, closing

import pytest
from activity import background
from conftest import wait_until
from connection_adapters import connector
from test_entries_that_end_nodes import Boom
from test_write_order import burst
from write_backlog import COSTLY, SMALL, Backlog


@pytest.mark.soak("go")
@pytest.mark.parametrize("client", ["rqlited", "go"])
def test_a_skipped_write_is_retried(node, directory, client):
    boom, connect = Boom(directory), connector(client, directory)
    node.start(*boom.flags)

    def attempt():
        """Nothing is skipped if a process pauses at the wrong moment."""
        node.execute("DROP TABLE IF EXISTS t")
        with ExitStack() as stack:
            db = stack.enter_context(closing(connect([node])))
            backlog = Backlog(node, boom, stack, crowd=0)
            before = backlog.status()
            with burst(node, [SMALL % "left"] * 8):
                backlog.wait("waiting", before["waiting"] + 8)
                with backlog.one_more():
                    outcome = background(lambda: db.send([SMALL % "patient"]))
                others = [backlog.add(node, COSTLY % "other") for _ in range(40)]
                for _ in range(3):
                    backlog.age()
            backlog.wait("abandoned", before["abandoned"] + 8)
            backlog.release(*others)
            assert not outcome().error
            return backlog.status()["skipped"]

    assert wait_until(attempt, "a skipped write") == 1
    assert node.query("SELECT name FROM t ORDER BY rowid") == [["other"]] * 40 + [["patient"]]
