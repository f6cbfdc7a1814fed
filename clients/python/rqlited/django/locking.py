# SPDX-License-Identifier: MIT
"""The transaction mode LOCKING: decides which statements run in a transaction with row locks.

An atomic() block begins on the server with its first write or select_for_update(). Earlier reads run outside it, as at
READ COMMITTED: inside it, any change to their rows would make the block fail, and Django never retries.
"""
from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple

import rqlited

from .. import _sql

MODE = "LOCKING"
_BEGIN = "BEGIN LOCKING"


def is_selected(settings: dict[str, Any]) -> bool:
    return str(settings.get("OPTIONS", {}).get("transaction_mode")).upper() == MODE


def name_remedy(error: rqlited.TransactionConflict) -> None:
    text = str(error)
    if text.startswith("transaction conflict") and "select_for_update" not in text:
        error.args = (f'{text}. To avoid this, read rows with select_for_update(), and give all their writers "transaction_mode": "{MODE}"',)


class _Savepoint(NamedTuple):
    name: str
    #: It precedes all that the server knows of the transaction, so it is never sent. To return to it is to begin again.
    is_early: bool


class RowLocking:
    """Runs the statements of one connection."""

    def __init__(self, connection: rqlited.Connection) -> None:
        self._connection, self._remote = connection, connection._remote
        self._savepoints: list[_Savepoint] = []

    def run(self, sql: str, execute: Callable[[str], object]) -> None:
        """`execute` may be called twice, or with an empty statement, which only resets its cursor."""
        statement, remote = _sql.scan(sql), self._remote
        locks = statement.dml or statement.is_for_update
        if not remote.in_transaction:
            self._savepoints.clear()
            if self._connection.isolation_level is not None and (locks or statement.verb == "SAVEPOINT"):  # autocommit is off
                remote.begin(_BEGIN)
            elif locks:
                return self._run_alone(sql, execute)
        if statement.reads and not locks and remote.unsent_begin() == _BEGIN:
            with remote.before_begin():
                execute(sql)
        else:
            execute("" if self._applies_savepoint(statement) else sql)

    def _run_alone(self, sql: str, execute: Callable[[str], object]) -> None:
        """Outside a transaction, a statement would ignore row locks, and a write would make their holder fail."""
        with suppress(rqlited.TransactionConflict):
            with self._connection:
                self._remote.begin(_BEGIN)
                execute(sql)
            return
        execute(sql)  # nothing was applied, and a plain statement cannot conflict

    def _applies_savepoint(self, statement: _sql.Statement) -> bool:
        """Follow the savepoints. True if the statement concerns an early one, and so is done."""
        verb, savepoints = statement.verb, self._savepoints
        if verb == "SAVEPOINT":
            savepoints.append(_Savepoint(statement.words[-1], self._remote.unsent_begin() == _BEGIN))
            return savepoints[-1].is_early
        if verb != "RELEASE" and not (verb == "ROLLBACK" and "TO" in statement.words):
            return False
        matches = [at for at, savepoint in enumerate(savepoints) if savepoint.name == statement.words[-1]]
        if not matches:
            return False
        is_early = savepoints[matches[-1]].is_early
        del savepoints[matches[-1] + (verb == "ROLLBACK"):]
        if is_early and verb == "ROLLBACK":
            self._connection.rollback()
            self._remote.begin(_BEGIN)
        return is_early
