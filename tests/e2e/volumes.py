"""A loop device for a node's data directory, whose power can be cut."""
import fcntl
import os
import shutil
import struct
import subprocess

import pytest
from conftest import wait_until

FS_IOC_SHUTDOWN, NOLOGFLUSH = 0x8004587d, 2
MEBIBYTES = 400


class Volume:
    """A disk of its own for a node's data directory."""

    def __init__(self, node, image, mebibytes=MEBIBYTES):
        self.node, self.image = node, image
        node.syncs = True
        os.makedirs(node.data)
        with open(image, "wb") as f:
            f.truncate(mebibytes << 20)
        subprocess.run(["mkfs.ext4", "-q", "-F", image], check=True)

    def attach(self):
        return subprocess.run(["mount", "-o", "loop", self.image, self.node.data], capture_output=True, check=False).returncode == 0

    def detach(self):
        subprocess.run(["umount", self.node.data], check=True)
        # Another test's new mount namespace may have a copy of the mount. Removing the mount point detaches that too.
        os.rmdir(self.node.data)
        os.mkdir(self.node.data)
        wait_until(lambda: not subprocess.run(["losetup", "-j", self.image], capture_output=True, check=True).stdout,
                   "the end of the mount, which somebody else has, too")

    def cut_off_and_attach(self):
        at = os.open(self.node.data, os.O_RDONLY)
        fcntl.ioctl(at, FS_IOC_SHUTDOWN, struct.pack("I", NOLOGFLUSH))
        os.close(at)
        self.node.process.kill()  # unless the failed disk has ended it
        self.node.process.wait()
        self.detach()
        assert self.attach()


@pytest.fixture
def volume(node, directory, request):
    """An indirect parameter sets its size in MiB."""
    if os.geteuid() != 0 or not shutil.which("mkfs.ext4"):
        pytest.skip("needs root and mkfs.ext4")
    made = Volume(node, os.path.join(directory, "image"), getattr(request, "param", MEBIBYTES))
    if not made.attach():
        pytest.skip("mounting is not allowed here")
    yield made
    subprocess.run(["umount", "-l", node.data], check=True)
