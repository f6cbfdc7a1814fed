"""JSON that keeps number literals and key order."""
import json
import re


class Num(str):
    """A JSON number, kept as it was written."""


def _no_constant(text):
    raise ValueError("not JSON: " + text)


def _pairs(pairs):
    out = {}
    for key, value in pairs:
        if key in out:
            raise ValueError("duplicate key " + key)
        out[key] = value
    return out


def jloads(text):
    return json.loads(text, parse_float=Num, parse_int=Num, parse_constant=_no_constant,
                      object_pairs_hook=_pairs)


def jstr(text):
    try:
        text.encode("utf-8")
    except UnicodeEncodeError:
        return json.dumps(text)
    # Line separators stay readable in diffs and editors when escaped.
    out = json.dumps(text, ensure_ascii=False)
    return re.sub("[\x7f-\x9f\u2028\u2029\ufeff]", lambda m: "\\u%04x" % ord(m.group()), out)


def compact(value, sort=False):
    if value is None:
        return "null"
    if value is True:
        return "true"
    if value is False:
        return "false"
    if isinstance(value, Num):
        return str.__str__(value)
    if isinstance(value, str):
        return jstr(value)
    if isinstance(value, (int, float)):
        return json.dumps(value)
    if isinstance(value, (list, tuple)):
        return "[" + ", ".join(compact(v, sort) for v in value) + "]"
    keys = sorted(value) if sort else value
    return "{" + ", ".join(jstr(k) + ": " + compact(value[k], sort) for k in keys) + "}"


def wire(value):
    """Serialise a request body: no spaces, so that the bytes do not depend on this tool's layout."""
    if isinstance(value, (list, tuple)):
        return "[" + ",".join(wire(v) for v in value) + "]"
    if isinstance(value, dict):
        return "{" + ",".join(jstr(k) + ":" + wire(v) for k, v in value.items()) + "}"
    return compact(value)


def pretty(value, indent=0, width=110, sort=False):
    """Readable layout: whatever fits on a line stays on one line."""
    flat = compact(value, sort)
    if len(flat) + indent <= width or not isinstance(value, (dict, list, tuple)) or not value:
        return flat
    pad = " " * (indent + 2)
    if isinstance(value, dict):
        keys = sorted(value) if sort else value
        body = [pad + jstr(k) + ": " + pretty(value[k], indent + 2, width, sort) for k in keys]
        return "{\n" + ",\n".join(body) + "\n" + " " * indent + "}"
    body = [pad + pretty(v, indent + 2, width, sort) for v in value]
    return "[\n" + ",\n".join(body) + "\n" + " " * indent + "]"
