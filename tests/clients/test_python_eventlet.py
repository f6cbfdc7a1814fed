"""The blocking Python client in a process that eventlet has patched."""
import subprocess
import sys

import pytest
from conftest import PATIENCE
from driver_fixtures import hosts, start_secure

PROGRAM = """
import eventlet; eventlet.monkey_patch()
import sys, rqlited

def count(value):
    db = rqlited.connect(sys.argv[1])
    eventlet.sleep(0.01)  # an idle connection is checked without a wait
    size, = db.execute("SELECT length(?)", [bytes(value)]).fetchone()
    db.close()
    return size

print(*eventlet.GreenPool().imap(count, [1, 2, 5_000_000]))
"""


@pytest.mark.soak("False")
@pytest.mark.parametrize("tls", [False, True])
def test_green_threads_get_their_rows(node, directory, tls):
    url = "all:p%40ss@" + start_secure(node, directory) if tls else hosts(node.start())
    done = subprocess.run([sys.executable, "-W", "ignore", "-c", PROGRAM, url], capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert (done.stdout, done.stderr) == ("1 2 5000000\n", "")
