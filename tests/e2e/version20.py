"""Writes for the release fixtures (releases.py) that state machine version 20 logs with Zstandard."""
from pathlib import Path

TABLES = ["documents"]
ZSTD_MAGIC = bytes.fromhex("28b52ffd")


def write(node):
    """Each text exceeds the 64 KiB from which entries are compressed, and the second spans several Zstandard blocks."""
    node.execute("CREATE TABLE IF NOT EXISTS documents(v)")
    for lines in 3000, 12_000:
        node.execute(["INSERT INTO documents VALUES(?)", "".join(f"line {n % 97} of a large document\n" for n in range(lines))])
    assert zstd_frames(node) >= 2


def zstd_frames(node):
    """The number of frames in log segments of format 2."""
    segments = (path.read_bytes() for path in Path(node.data, "wal").glob("*.seg"))
    return sum(segment.count(ZSTD_MAGIC) for segment in segments if int.from_bytes(segment[8:12], "little") == 2)
