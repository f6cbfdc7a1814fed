"""A disk that is cut off and comes back while the machine stays up: what had not been synced is gone."""
import fcntl
import os
import shutil
import sqlite3
import struct
import subprocess

import pytest

from conftest import SANITIZED, wait_until
from test_entries_that_end_nodes import boom  # noqa: F401 (fixture)
from test_healing import last_index, snapshot

FS_IOC_SHUTDOWN, NOLOGFLUSH = 0x8004587d, 2


class Volume:
    """A disk of its own for a node's data directory."""

    def __init__(self, node, image):
        self.node, self.image = node, image
        node.syncs = True
        os.makedirs(node.data)
        with open(image, "wb") as f:
            f.truncate(400 << 20)
        subprocess.run(["mkfs.ext4", "-q", "-F", image], check=True)

    def attach(self):
        return subprocess.run(["mount", "-o", "loop", self.image, self.node.data], capture_output=True, check=False).returncode == 0

    def detach(self):
        subprocess.run(["umount", self.node.data], check=True)
        wait_until(lambda: not subprocess.run(["losetup", "-j", self.image], capture_output=True, check=True).stdout,
                   "the end of the mount, which somebody else has, too")

    def cut_off_and_attach(self):
        at = os.open(self.node.data, os.O_RDONLY)
        fcntl.ioctl(at, FS_IOC_SHUTDOWN, struct.pack("I", NOLOGFLUSH))
        os.close(at)
        self.node.kill()
        self.detach()
        assert self.attach()


@pytest.fixture
def volume(node, directory):
    if os.geteuid() != 0 or not shutil.which("mkfs.ext4"):
        pytest.skip("needs root and mkfs.ext4")
    made = Volume(node, os.path.join(directory, "image"))
    if not made.attach():
        pytest.skip("mounting is not allowed here")
    yield made
    subprocess.run(["umount", "-l", node.data], check=True)


@pytest.mark.skipif(SANITIZED, reason="a sanitizer reports the crash")
def test_a1_what_was_acknowledged_is_never_left_out(node, boom, volume):  # noqa: F811
    node.start(*boom.flags)
    node.execute("CREATE TABLE t(x)")
    index = last_index(node) + 1
    node.execute("INSERT INTO t VALUES(boom('fault'))")
    volume.cut_off_and_attach()
    boom.arm()
    for _ in range(3):  # it crashes twice; then it says so and ends, as it has nobody to wait for
        status = node.launch().wait_end()
    assert status == 1 and "could not apply entry %d: it has crashed this process twice" % index in node.log()
    os.unlink(boom.armed)
    os.unlink(node.in_data("applied"))  # have it tried anew
    node.start()
    assert node.query("SELECT x FROM t") == [["fault"]]


@pytest.mark.exhaustive
def test_a_file_that_may_have_lost_rows_is_made_anew(node, volume):
    node.start("-on-disk")
    node.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, n INTEGER, filler BLOB)",
                 "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c WHERE i < 20000)"
                 " INSERT INTO t SELECT i, 0, zeroblob(1500) FROM c")
    snapshot(node)
    subprocess.run(["sync", "-f", node.data], check=True)
    for row in range(77, 20000, 4000):
        node.execute(["UPDATE t SET n = 1 WHERE id = ?", row])
    snapshot(node)
    volume.cut_off_and_attach()
    node.start()
    assert "full restore needed" in node.log()
    db = sqlite3.connect("file:%s?mode=ro" % node.in_data("db.sqlite"), uri=True)
    assert db.execute("SELECT sum(n) FROM t").fetchall() == [(5,)]
    db.close()
