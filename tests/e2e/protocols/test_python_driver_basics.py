"""The Python driver, with the two small packages that it needs. tests/clients/test_python_*.py covers it in depth."""
import os
import shutil
import subprocess

import pytest
from conftest import PATIENCE, ROOT

PROGRAM = """
import sys
import rqlited
db = rqlited.connect(sys.argv[1])
db.execute("CREATE TABLE t(v UNIQUE)")
with db:
    db.executemany("INSERT INTO t VALUES(?)", [(1,), ("two",)])
try:
    with db:
        db.execute("INSERT INTO t VALUES(3)")
        db.execute("INSERT INTO t VALUES(1)")
except rqlited.IntegrityError:
    print(db.execute("SELECT v FROM t ORDER BY rowid").fetchall())
db.close()
"""


def unavailable(reason):
    (pytest.fail if os.environ.get("REQUIRE_TOOLS") else pytest.skip)(reason)


def test_the_python_driver_commits_and_rolls_back(node):
    if not shutil.which("python3.15"):
        unavailable("the Python driver requires Python 3.15, and python3.15 is not in PATH")
    packages = f"{ROOT}/build/python-driver"
    done = subprocess.run(["make", "-s", "-C", ROOT, "build/python-driver/installed"], env=os.environ | {"MAKEFLAGS": ""},
                          capture_output=True, text=True, check=False)
    if done.returncode:
        unavailable(f"cannot install hpack and protobuf from PyPI: {done.stderr[-300:]}")
    output = subprocess.check_output(["python3.15", "-c", PROGRAM, f"127.0.0.1:{node.start().http}"], text=True, timeout=PATIENCE,
                                     env=os.environ | {"PYTHONPATH": f"{ROOT}/clients/python:{packages}"})
    assert output == "[(1,), ('two',)]\n"
    assert node.query("SELECT v FROM t ORDER BY rowid") == [[1], ["two"]]
