# SPDX-License-Identifier: MIT
"""Values on their way to the server and back, as Python's sqlite3 has them [http-api#binding].

pyrqlite writes parameters into the SQL, and guesses types of results.  Here the server binds them, and gives what is stored.
"""
import datetime
import math
import re
import sqlite3

from pyrqlite import extensions
from pyrqlite.exceptions import ProgrammingError

COMMENT = re.compile(r"--[^\n]*|/\*.*?(?:\*/|$)", re.S)
QUOTED = r"""'[^']*'|"[^"]*"|`[^`]*`|\[[^]]*]"""
_WORD = r"[\w$\x80-\U0010ffff]+"  # to SQLite all beyond ASCII is a letter
_PIECE = re.compile(r"(?P<nothing>%s|[\s;\ufeff]+)|(?P<mark>\?\d*|[:@$]%s)|%s|%s|." % (COMMENT.pattern, _WORD, QUOTED, _WORD), re.S | re.A)

_converters = {"DATE": lambda b: datetime.date.fromisoformat(b.decode()),
               "TIMESTAMP": lambda b: datetime.datetime.fromisoformat(b.decode())}


def register_converter(name, convert):
    """For connect(detect_types=...): convert gets the bytes of each value in a column of that type."""
    _converters[name.upper()] = convert


def _bound(value):
    """SQL for the place of a parameter, and what is bound to it."""
    if type(value) not in (type(None), bool, int, float, str, bytes):
        adapt = extensions.adapters.get((type(value), sqlite3.PrepareProtocol))
        value = adapt(value) if adapt else value
    if isinstance(value, (bytes, bytearray, memoryview)):
        return "?", ["x'%s'" % bytes(value).hex()]
    if isinstance(value, str) and value.lstrip()[:2].lower() == "x'":  # the server would take it for a blob
        cut = value.index("'")
        return "(?||?)", [value[:cut], value[cut:]]
    if isinstance(value, float) and not math.isfinite(value):  # which JSON cannot say
        return ("?", [None]) if math.isnan(value) else ("(%s9e999+?)" % ("-" * (value < 0)), [0])
    if isinstance(value, int) and not -2 ** 63 <= value < 2 ** 63:
        raise OverflowError("Python int too large to convert to SQLite INTEGER")
    if value is None or isinstance(value, (int, float, str)):
        return "?", [value]
    raise ProgrammingError("a parameter of type %s is not supported" % type(value).__name__)


def has_several(sql):
    """Does anything stand behind a semicolon?"""
    ended = False
    for match in _PIECE.finditer(sql):
        if ended and not match["nothing"]:
            return True
        ended = ended or match[0].lstrip().startswith(";")
    return False


def split(sql: str) -> "list[str]":
    """The statements of a script, for classification only. A trigger stays in one piece."""
    if ";" not in sql:
        return [sql]
    statements, pieces = [], []
    for match in _PIECE.finditer(sql):
        piece = " " if COMMENT.match(match[0]) else match[0].replace("\ufeff", " ").replace("\0", " ")
        pieces.append(piece)
        if match["nothing"] and ";" in piece and sqlite3.complete_statement("".join(pieces)):
            statements.append("".join(pieces))
            pieces = []
    return [text for text in (*statements, "".join(pieces)) if text.strip("; \t\r\n\f")]


def statement(sql, parameters):
    """For the body of a request.  What stands behind the last word is left out, as it would hide the rows."""
    named, pieces, values, highest, last = isinstance(parameters, dict), [], [], 0, 0
    for match in _PIECE.finditer(sql):
        piece, mark = match[0], match["mark"]
        if mark:
            if named == (mark[0] == "?"):
                raise ProgrammingError("give a dict for names and a sequence for ?: " + sql[:100])
            key = mark[1:] if named else int(mark[1:] or highest + 1) - 1
            if not (key in parameters if named else 0 <= key < len(parameters or ())):
                raise ProgrammingError("no value for parameter %s: %s" % (mark, sql[:100]))
            highest = 0 if named else max(highest, key + 1)
            piece, more = _bound(parameters[key])
            values += more
        pieces.append(piece)
        last = last if match["nothing"] else len(pieces)
    if not named and len(parameters or ()) != highest:
        raise ProgrammingError("more values than parameters: " + sql[:100])
    return ["".join(pieces[:last]), *values]


def column(name, declared, by_name, by_type):
    """Its name, and what makes Python's value of one in an answer with exact and blob_array."""
    said = re.search(r"\s*\[([^]]*)]", name) if by_name else None
    convert = _converters.get(said[1].upper()) if said else None
    if by_type and not convert:
        convert = _converters.get(re.split(r"[ (]", declared.upper())[0])

    def value_of(value):
        value = bytes(value) if isinstance(value, list) else value
        if convert is None or value is None:
            return value
        return convert(value if isinstance(value, bytes) else str(value).encode("utf-8"))

    return name[:said.start()] if said else name, value_of
