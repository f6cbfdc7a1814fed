"""The processes that a test starts do not inherit the signals that the test run ignores or blocks."""
import re
import subprocess
import sys

from conftest import E2E

SCRIPT = """
import os, signal, subprocess, conftest
os.kill(os.getpid(), signal.SIGHUP)
subprocess.run(["cat", "/proc/self/status"])
"""


def test_a_child_has_default_signals_under_nohup():
    status = subprocess.check_output(["env", "--default-signal", "--ignore-signal=HUP,INT,QUIT", "--block-signal=TERM", sys.executable, "-c", SCRIPT],
                                     cwd=E2E, text=True)
    standard_signals = 0x7fffffff
    assert [int(mask, 16) & standard_signals for mask in re.findall(r"Sig(?:Ign|Blk):\s+(\w+)", status)] == [0, 0]
