"""Limits on the memory or CPU time of a benchmark's nodes."""
import contextlib
import itertools
import os
from pathlib import Path

NUMBERS = itertools.count(1)


def wrapper(stack: contextlib.ExitStack, controller: str, v1: dict[str, int], v2: dict[str, int]) -> list[str]:
    """A prefix that runs a command in a new cgroup, with the settings for the mounted version. Raises OSError if none can be created."""
    lines = (line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines())
    own = next((path for _, controllers, path in lines if controller in controllers.split(",")), None)
    group = Path(f"/sys/fs/cgroup/{controller}{own}" if own else "/sys/fs/cgroup", f"rqlited-bench-{os.getpid()}-{next(NUMBERS)}")
    group.mkdir()
    stack.callback(group.rmdir)
    for name, value in (v1 if own else v2).items():
        with open(group / name, "r+", encoding="ascii") as file:  # fails in an ordinary directory
            file.write(str(value))
    return ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(group / "cgroup.procs")]
