"""Plain SQLite, the library that the node under test is linked with, and its answers as a node would give them."""
import base64
import json
import math
import os
import re
import subprocess

import pytest

from conftest import ROOT

TEXT_TYPES = ("varchar", "varying character", "nchar", "native character", "nvarchar", "clob")  # [http-api#values]


def _text(value):
    return None if value is None else bytes.fromhex(value[1:]).decode("utf-8", "replace")


def _shown(value, declared):
    if value is None:
        return None
    kind, rest = value[0], value[1:]
    if kind == "b" and not (declared in ("", "text", "json") or declared.startswith(TEXT_TYPES)):
        return base64.b64encode(bytes.fromhex(rest)).decode()
    if kind == "b" and _text(value).encode() != bytes.fromhex(rest):
        return list(bytes.fromhex(rest))
    return int(rest) if kind == "i" else float(rest) if kind == "r" else _text(value)


def _entry(answer):
    """What a node should say, of a line of plain_sqlite.c."""
    if "error" in answer:
        return {"error": _text(answer["error"])}
    if "values" not in answer:
        return {k: v for k, v in (("last_insert_id", answer["id"]), ("rows_affected", answer["n"])) if v}
    types = [(_text(d) or "").lower() for d in answer["declared"]]
    rows = []
    for row in answer["values"]:
        rows.append([_shown(v, t) for v, t in zip(row, types)])
        if len(rows) == 1:
            classes = {"i": "integer", "r": "real", "t": "text", "b": "text"}
            types = [t or (v and classes[v[0]]) or "" for v, t in zip(row, types)]
    entry = {"columns": [_text(c) for c in answer["columns"]], "types": types, "values": rows}
    return {k: v for k, v in entry.items() if v}


def same(want, got):
    """Is that a node's answer?  JSON does not tell 5.0 from 5; types do."""
    if isinstance(want, dict):
        return isinstance(got, dict) and want.keys() == got.keys() and all(same(want[k], got[k]) for k in want)
    if isinstance(want, list):
        return isinstance(got, list) and len(want) == len(got) and all(map(same, want, got))
    if isinstance(want, str) and isinstance(got, str):  # what is no UTF-8 is marked once or more
        return re.sub("\ufffd+", "\ufffd", want) == re.sub("\ufffd+", "\ufffd", got)
    if isinstance(want, float) and math.isinf(want):  # JSON has no number for it
        return got == ("Infinity" if want > 0 else "-Infinity")
    if isinstance(want, float) and isinstance(got, int):
        return want == float(got)
    return want == got and isinstance(want, bool) == isinstance(got, bool)


class PlainSQLite:
    """A database in memory; each string is run as one of /db/request."""

    def __init__(self, program):
        self.process = subprocess.Popen([program], stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def ask(self, sql):
        data = sql.encode("utf-8")
        self.process.stdin.write(b"%d %s\n" % (len(data), data))
        self.process.stdin.flush()
        line = self.process.stdout.readline()
        assert line, "plain SQLite has ended at %r" % sql
        return _entry(json.loads(line))

    def close(self):
        self.process.stdin.close()
        self.process.stdout.close()
        assert self.process.wait() == 0


@pytest.fixture(scope="session")
def plain_program(tmp_path_factory):
    path = str(tmp_path_factory.mktemp("plain") / "plain_sqlite")
    source = os.path.join(os.path.dirname(__file__), "plain_sqlite.c")
    ours = os.path.join(ROOT, "build", "sqlite", "libsqlite3.a")
    library = ["-I", os.path.dirname(ours), source, ours] if os.path.exists(ours) else [source, "-lsqlite3"]
    subprocess.run(["cc", "-std=c17", "-O1", "-pthread", "-o", path, *library, "-lm", "-ldl"], check=True)
    return path


@pytest.fixture
def plain(plain_program):
    database = PlainSQLite(plain_program)
    yield database
    database.close()
