"""Move the clocks of a process into which wrong_clock.c is preloaded."""
import os
import struct

from conftest import wait_until

HOUR = 3600
NEVER = "1000000h"  # a timeout that the jumps of a test do not reach


class Clock:
    """The clocks of the processes that start with env()."""

    def __init__(self, library, path):
        self.library, self.path = library, path
        self.advanced = 0
        with open(path, "wb") as f:
            f.write(bytes(16))

    def env(self):
        return dict(os.environ, LD_PRELOAD=self.library, WRONG_CLOCK=self.path)

    def write_offset(self, position, seconds):
        with open(self.path, "r+b") as f:
            f.seek(position)
            f.write(struct.pack("=q", seconds * 10**9))

    def ahead(self, seconds):
        """Set the error of the time of day."""
        self.write_offset(0, seconds)

    def advance(self, seconds):
        """Move the monotonic clocks forward. This expires every shorter timeout, so no other request should be running."""
        self.advanced += seconds
        self.write_offset(8, self.advanced)

    def advance_until(self, test, what, step=HOUR):
        """Return the first true value of test(), and advance after each false one.

        One jump is not enough, because a client cannot see when the node starts a timer.
        """
        return wait_until(lambda: test() or self.advance(step), what)
