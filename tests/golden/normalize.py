"""Replaces the parts of a response that may vary, and summarises binary responses."""
import base64
import datetime
import decimal
import gzip
import hashlib
import json
import os
import re
import sqlite3
import tempfile
import time
import zlib

from exact_json import Num, compact
from processes import CaseError

MAX_ROWS = 40        # rows of a table shown in a database summary; longer tables are hashed


class Differs(Exception):
    """The value is not of the kind that a rule asks for."""


class Mark(str):
    """A placeholder that a rule put in the place of a value."""


def _number(value):
    if not isinstance(value, Num):
        raise Differs
    return value


def _string(value):
    if not isinstance(value, str) or isinstance(value, Num):
        raise Differs
    return value


_RFC3339 = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)"
_DURATION = r"-?(\d+(\.\d+)?(ns|us|\u00b5s|\u03bcs|ms|s|m|h))+"
_PATTERNS = {
    "rfc3339": _RFC3339,
    "duration": _DURATION,
    "datetime": r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d",
    "date": r"\d{4}-\d\d-\d\d",
    "clock": r"\d\d:\d\d:\d\d",
}


def _near_now(value, seconds):
    now = time.time()
    if isinstance(value, Num):
        v = float(value)
        if 2400000 < v < 2600000:           # a Julian day
            return abs((v - 2440587.5) * 86400 - now) <= seconds
        if v > 1e14:                        # nanoseconds
            v /= 1e9
        elif v > 1e11:                      # milliseconds
            v /= 1e3
        return abs(v - now) <= seconds
    text = _string(value)
    text = text.replace("Z", "+00:00")
    if re.fullmatch(r"\d+(\.\d+)?", text):
        return _near_now(Num(text), seconds)
    try:
        when = datetime.datetime.fromisoformat(re.sub(r"(\.\d{6})\d+", r"\1", text))
    except ValueError:
        return False
    if when.tzinfo is None:
        when = when.replace(tzinfo=datetime.timezone.utc)
    return abs(when.timestamp() - now) <= seconds


def apply_rule(rule, value, memory):
    """The placeholder for value under rule; raises Differs when value is not of that kind."""
    name, _, arg = rule.partition(":")
    if name == "any":
        return "<any>"
    if name == "number":
        _number(value)
        return "<number>"
    if name == "int":
        if not re.fullmatch(r"-?\d+", _number(value)):
            raise Differs
        return "<int>"
    if name == "positive":
        if float(_number(value)) <= 0:
            raise Differs
        return "<positive>"
    if name == "string":
        _string(value)
        return "<string>"
    if name == "text":
        if not _string(value).strip():
            raise Differs
        return "<text>"
    if name == "bool":
        if not isinstance(value, bool):
            raise Differs
        return "<bool>"
    if name in _PATTERNS:
        if not re.fullmatch(_PATTERNS[name], _string(value)):
            raise Differs
        return "<%s>" % name
    if name == "re":
        if not re.fullmatch(arg, _string(value), re.S):
            raise Differs
        return "<match>"
    if name == "base64":
        try:
            raw = base64.b64decode(_string(value), validate=True)
        except ValueError:
            raise Differs from None
        return "<base64 of %d bytes>" % len(raw)
    if name == "now":
        if not _near_now(value, float(arg or 300)):
            raise Differs
        return "<now>"
    if name == "sort":
        if not isinstance(value, list):
            raise Differs
        return sorted(value, key=compact)
    if name == "count":
        if not isinstance(value, (list, dict)):
            raise Differs
        return "<%d items>" % len(value)
    if name == "keys":
        if not isinstance(value, dict):
            raise Differs
        return "<keys: %s>" % ", ".join(sorted(value))
    if name == "rising":
        # Sequence numbers are too long for a float.
        key, now = "rising:" + arg, decimal.Decimal(_number(value))
        last, memory[key] = memory.get(key), now
        return "<rising>" if last is None or now > last else "<not rising>"
    if name == "same":
        key, now = "same:" + arg, compact(value)
        if memory.setdefault(key, now) == now:
            return "<same %s>" % arg
        return "<other than %s>" % arg
    raise CaseError("unknown rule %r" % rule)


def _walk(node, parts, visit):
    """Call visit(container, key) for each place that the path names."""
    head, rest = parts[0], parts[1:]
    if isinstance(node, dict):
        keys = [k for k in node if head == "*" or k == head]
    elif isinstance(node, list):
        if head == "*":
            keys = range(len(node))
        else:
            keys = [int(head)] if head.isdigit() and int(head) < len(node) else []
    else:
        keys = []
    for k in list(keys):
        if rest:
            _walk(node[k], rest, visit)
        else:
            visit(node, k)


def split_path(path):
    # A key that itself holds dots is written with them doubled.
    return [p.replace("\0", ".") for p in path.replace("..", "\0").split(".")]


def apply_rules(doc, rules, memory):
    box = [doc]
    for path, rule in rules.items():
        parts = ["0"] + (split_path(path) if path else [])

        def visit(container, key, rule=rule):
            if rule == "drop":
                if isinstance(container, dict):
                    del container[key]
                return
            value = container[key]
            if isinstance(value, Mark):
                return                       # an earlier rule was here
            try:
                result = apply_rule(rule, value, memory)
            except Differs:
                result = "<not %s: %s>" % (rule, compact(value)[:200])
            container[key] = Mark(result) if isinstance(result, str) else result
        _walk(box, parts, visit)
    return box[0]


def lookup(doc, path):
    found = []
    _walk([doc], ["0"] + (split_path(path) if path else []), lambda c, k: found.append(c[k]))
    return found


def summarise_database(data, workdir):
    if data[:16] != b"SQLite format 3\0":
        return {"not a database": base64.b64encode(data[:24]).decode()}
    out = {"journal": {1: "delete", 2: "wal"}.get(data[18], "unknown")}
    fd, path = tempfile.mkstemp(suffix=".db", dir=workdir)
    try:
        with os.fdopen(fd, "wb") as f:
            f.write(data)
        con = sqlite3.connect(path)
        con.text_factory = lambda b: b.decode("utf-8", "replace")
        try:
            for pragma in ("integrity_check", "encoding", "page_size", "user_version", "application_id"):
                out[pragma] = con.execute("PRAGMA " + pragma).fetchone()[0]
            schema = con.execute("SELECT type, name, tbl_name, sql FROM sqlite_master "
                                 "WHERE name NOT LIKE 'sqlite_%' ORDER BY type, name").fetchall()
            out["schema"] = [list(r) for r in schema]
            tables = {}
            for kind, name, _, sql in schema:
                if kind != "table" or "VIRTUAL TABLE" in (sql or "").upper():
                    continue
                quoted = '"' + name.replace('"', '""') + '"'
                cols = [r[1] for r in con.execute("PRAGMA table_info(%s)" % quoted)]
                exprs = ", ".join('quote("%s")' % c.replace('"', '""') for c in cols)
                rows = [", ".join(r) for r in con.execute("SELECT %s FROM %s" % (exprs, quoted))]
                if len(rows) > MAX_ROWS or sum(map(len, rows)) > 8000:
                    digest = hashlib.sha256("\n".join(rows).encode("utf-8", "replace")).hexdigest()
                    rows = ["%d rows, sha256 %s" % (len(rows), digest)]
                tables[name] = rows
            out["rows"] = tables
        finally:
            con.close()
    except sqlite3.Error as e:
        out["error"] = str(e)
    finally:
        for suffix in ("", "-wal", "-shm", "-journal"):
            if os.path.exists(path + suffix):
                os.unlink(path + suffix)
    return json.loads(json.dumps(out), parse_int=Num, parse_float=Num)


def gunzip(data):
    try:
        return gzip.decompress(data), None
    except (OSError, EOFError, zlib.error) as e:
        return None, "not gzip: %s" % e
