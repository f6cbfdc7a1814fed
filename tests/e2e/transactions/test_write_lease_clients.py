"""BEGIN IMMEDIATE takes the write lease when the shell or the C client sends it."""
import pytest
from test_librqlite import transact, tree  # noqa: F401
from test_shell import fake, terminal  # noqa: F401
from test_shell_transactions import NONE, OPEN, ready, say
from test_write_lease import held, lease


def test_the_shell_takes_the_lease_and_reports_the_busy_error(node, terminal):  # noqa: F811
    node.start("-tx-busy-timeout", "1s")
    node.address = ["-p", node.http]
    t = ready(terminal(node))
    say(t, "BEGIN EXCLUSIVE;", OPEN)
    assert lease(node)["held"] == 1
    say(t, "COMMIT;", NONE)
    with held(node):
        t.send("BEGIN IMMEDIATE;\r")
        t.expect("database is locked")


@pytest.mark.soak
def test_the_c_client_takes_the_lease_and_reports_the_busy_error(node, transact):  # noqa: F811
    tell = transact(node.start("-tx-busy-timeout", "5m"), timeout_ms=10000)  # waits for half its own timeout
    assert tell("write BEGIN IMMEDIATE") == "success" and lease(node)["held"] == 1
    assert tell("commit") == "success" and lease(node)["held"] == 0
    with held(node):
        assert "database is locked" in tell("write BEGIN IMMEDIATE")
