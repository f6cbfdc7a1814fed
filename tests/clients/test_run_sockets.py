"""The sockets that rqlite-run opens in an application."""
from run_fixtures import PYTHON, app, launcher  # noqa: F401

DAEMON = """
import os, sqlite3
os.closerange(0, 3)
db = sqlite3.connect("app.db")
assert db.execute("SELECT count(*) FROM sqlite_master").fetchall() == [(0,)]
os._exit(sum(os.path.islink(path) and os.readlink(path).startswith("socket:") for path in map("/proc/self/fd/{}".format, range(3))))
"""


def test_sockets_avoid_closed_standard_descriptors(app):
    app.run(PYTHON, "-c", DAEMON)
