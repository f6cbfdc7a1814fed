"""Makes a test's corruption a read error: each sector that it changes fails with EIO, until a node rewrites it."""
import builtins
import io
import os
import struct
from pathlib import Path

import pytest
from conftest import Node

SECTOR = 512


class BadSectors:
    """The lists that faulty_disk.c reads, one for each inode."""

    def __init__(self, directory):
        self.directory, self.good, self.bad, self.count = directory, {}, {}, 0

    def note(self, inode, before, after):
        good, bad = self.good.setdefault(inode, {}), self.bad.setdefault(inode, {})
        for at in range(0, len(after), SECTOR):
            old, new = before[at:at + SECTOR], after[at:at + SECTOR]
            if old.startswith(new):  # unchanged, or only truncated
                continue
            if bad.get(at) != old:
                good[at] = old
            bad[at] = new
            self.count += 1
            if new == good[at]:  # the test has undone its change
                del bad[at]
        draft = self.directory / "draft"
        draft.write_bytes(b"".join(struct.pack(f"=QQ{SECTOR}s", at, len(data), data) for at, data in bad.items()))
        draft.rename(self.directory / str(inode))


class Overwritten(io.FileIO):
    """An existing file that a test writes to. The changes become bad sectors when it is closed."""

    def __init__(self, path, mode, sectors):
        self.before, self.sectors = Path(path).read_bytes(), sectors
        super().__init__(path, mode)

    def close(self):
        if not self.closed:
            self.seek(0)
            self.sectors.note(os.fstat(self.fileno()).st_ino, self.before, self.readall())
        super().close()


@pytest.fixture
def bad_sectors(library, directory, tmp_path, monkeypatch):
    """Applies to the existing files of the test's nodes that it opens with "r+b" or "wb"."""
    sectors, real_open = BadSectors(tmp_path), builtins.open

    def open_file(path, mode="r", *args, **more):
        if mode in ("r+b", "wb") and str(path).startswith(directory) and "/data/" in str(path) and os.path.isfile(path):
            return Overwritten(path, "r+" if mode == "r+b" else "w+", sectors)
        return real_open(path, mode, *args, **more)

    monkeypatch.setenv("BAD_SECTORS", str(tmp_path))
    monkeypatch.setattr(Node, "environment", dict(os.environ, LD_PRELOAD=library))
    monkeypatch.setattr(builtins, "open", open_file)
    monkeypatch.setattr(io, "open", open_file)
    yield sectors
    assert sectors.count, "the test has made no bad sector"
