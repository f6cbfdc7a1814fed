"""Fault tests rely on a frozen node doing nothing, and on a woken node continuing."""
import os


def test_freeze_returns_only_after_all_threads_have_stopped(node):
    node.start()
    for _ in range(50):
        node.freeze()
        # The kernel reports a stop to the parent once the last thread has stopped.
        assert os.waitid(os.P_PID, node.process.pid, os.WSTOPPED | os.WNOHANG)
        node.wake()
        assert node.one("SELECT 1") == 1
