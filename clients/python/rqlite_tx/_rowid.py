# SPDX-License-Identifier: MIT
"""last_insert_rowid() of a client connection. Nodes keep no session, so the client writes its value into the SQL.

rqlited links to this file, so that neither package imports the other's dependencies.
"""
from __future__ import annotations

import re

_CALL = re.compile(r"""--[^\n]*|/\*.*?(?:\*/|\Z)|'[^']*'|"[^"]*"|`[^`]*`|\[[^]]*]|\b(last_insert_rowid\s*\(\s*\))""", re.I | re.S)
_REWRITTEN = re.compile(r"\(/\*(last_insert_rowid\s*\(\s*\))\*/.*?/\*\*/\)", re.I)
_MANY_ROWS = re.compile(r"\)\s*,\s*\(|\b(?:FROM|UNION|RETURNING)\b", re.I)
_UPSERT = re.compile(r"\bDO\s+UPDATE\b", re.I)
_QUERIES = ("SELECT", "VALUES")
_INSERTS = ("INSERT", "REPLACE")


def rewrite(sql: str, verb: str, rowid: int | None, in_transaction: bool) -> str:
    """Make one statement see the rowid of the connection's last insert, if that is known."""
    if not rowid or verb not in (*_QUERIES, *_INSERTS, "UPDATE", "DELETE") or "last_insert_rowid" not in sql.lower():
        return sql
    if in_transaction or verb in _QUERIES:  # the server's value is 0 until the transaction inserts
        value = f"coalesce(nullif(last_insert_rowid(), 0), {rowid})"
    elif verb in _INSERTS and _MANY_ROWS.search(sql):  # the value may change while the statement runs
        return sql
    else:
        value = f"{rowid} + 0"
    return _CALL.sub(lambda match: f"(/*{match[1]}*/{value}/**/)" if match[1] else match[0], sql)


def after_insert(sql: str, reported: int, previous: int | None) -> int:
    """The connection's rowid. The server reports 0 for an upsert that updates before its transaction has inserted."""
    return previous if previous and not reported and _UPSERT.search(sql) else reported


def column_name(name: str) -> str:
    """The name that a result column would have without rewrite()."""
    return _REWRITTEN.sub(r"\1", name) if "/**/" in name else name
