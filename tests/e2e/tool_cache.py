"""Third-party programs for the tests, installed once in the user's cache.

As a command: `PINS | tool_cache.py LINK COMMAND`. The shell command fills the directory $OUT, and LINK then points to it.
"""
import fcntl
import hashlib
import os
import platform
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

# An entry is used only in the month of its installation, so unpinned dependencies stay recent and old entries can go.
KEPT_SECONDS = 62 * 24 * 3600


def cache_directory() -> Path:
    """Return the user's cache, or build/tools if that is not writable."""
    default = Path(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "rqlited")
    directory = Path(os.environ.get("RQLITED_CACHE") or default, "tools").absolute()
    with suppress(OSError):
        directory.mkdir(parents=True, exist_ok=True)
    if not os.access(directory, os.W_OK):
        directory = Path(__file__).resolve().parents[2] / "build/tools"
        directory.mkdir(parents=True, exist_ok=True)
    return directory


def remove_expired(directory: Path) -> None:
    for path in directory.iterdir():
        with suppress(OSError):
            if path.lstat().st_mtime < time.time() - KEPT_SECONDS:
                shutil.rmtree(path) if path.is_dir() else path.unlink()


def install(name: str, pins: object, fill: Callable[[str], object]) -> str:
    """Return the directory that fill(directory) has filled for these pins, now or in an earlier run.

    Each attempt gets a new directory, which a link publishes when it is complete. So a process that survives an
    interrupted attempt cannot write into the next one. Nothing is renamed, because virtual environments record their path.
    """
    key = repr((pins, platform.machine(), platform.libc_ver(), time.strftime("%Y-%m")))
    entry = cache_directory() / f"{name}-{hashlib.sha256(key.encode()).hexdigest()[:16]}"
    entry.mkdir(exist_ok=True)
    complete = entry / "complete"
    with open(entry / "lock", "a", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not complete.exists():
            complete.unlink(missing_ok=True)
            for abandoned in entry.glob("files-*"):
                shutil.rmtree(abandoned, ignore_errors=True)
            remove_expired(entry.parent)
            files = Path(tempfile.mkdtemp(prefix="files-", dir=entry))
            files.chmod(0o755)
            fill(str(files))
            complete.symlink_to(files.name)
    return str(complete.resolve())


def main(link: Path, command: str) -> int:
    def fill(directory: str) -> None:
        subprocess.run(["bash", "-ec", command], env=dict(os.environ, OUT=directory), check=True)

    try:
        directory = install(link.name, (command, sys.stdin.buffer.read()), fill)
    except subprocess.CalledProcessError as error:
        return error.returncode
    if link.resolve() != Path(directory):
        subprocess.run(["rm", "-rf", link], check=True)
        link.parent.mkdir(parents=True, exist_ok=True)
        link.symlink_to(directory)
    return 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]), sys.argv[2]))
