"""The optional parts of the build (deploy/build/system.mk). A test that needs one that was left out is skipped, except in CI."""
import atexit
import functools
import os
import shutil
import tempfile
from pathlib import Path

import pytest
from conftest import BIN


def require(path: Path, part: str) -> None:
    if not path.exists() and not os.environ.get("REQUIRE_TOOLS"):
        pytest.skip(f"this build leaves out {part}; `make` says why")


@functools.cache
def forwarder() -> Path:
    """An rqlite-run that can forward statements. It is a copy if LD_PRELOAD cannot name the build's directory."""
    launcher, libraries = Path(BIN, "rqlite-run"), Path(BIN).resolve().parent / "lib/rqlite-run"
    require(libraries / "preload.so.0", "statement forwarding")
    if not set(" :") & set(str(libraries)):
        return launcher
    copy = Path(tempfile.mkdtemp(prefix="rqlite-run-"))
    atexit.register(shutil.rmtree, copy)
    shutil.copytree(libraries, copy / "lib/rqlite-run", symlinks=True)
    (copy / "bin").mkdir()
    return Path(shutil.copy(launcher, copy / "bin"))
