"""A pytest plugin that makes SIGSTOP synchronous, as the tests of the release assume. Current tests use Node.freeze()."""
import os
import signal
import subprocess

import pytest


@pytest.fixture(autouse=True)
def synchronous_sigstop(monkeypatch):
    send_signal = subprocess.Popen.send_signal

    def send_and_wait(process, number):
        send_signal(process, number)
        if number == signal.SIGSTOP:
            os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    monkeypatch.setattr(subprocess.Popen, "send_signal", send_and_wait)
