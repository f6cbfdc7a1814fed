# SPDX-License-Identifier: MIT
"""pyrqlite with transactions: a DB-API module whose commit() and rollback() do what they say.

The first statement opens a transaction, and each request carries the name that the last answer gave
[http-api#transactions-of-several-requests].  The number in that name makes it harmless to send a request again.  One without a
name is sent once.
"""
import http.client
import itertools
import json
import random
import re
import selectors
import time

from pyrqlite import connections, cursors
from pyrqlite.dbapi2 import *  # the rest of a DB-API module is pyrqlite's
from pyrqlite.exceptions import IntegrityError, OperationalError
from pyrqlite.row import Row

from . import values
from .values import register_converter  # instead of pyrqlite's

_REPEATS = 9
_JSON = {"Content-Type": "application/json"}
_TOKEN = re.compile(r"%s|(%s|\w+|[(),])" % (values.COMMENT.pattern, values.QUOTED), re.S)
_CONTROL = re.compile(r"[\s;]*(?:(BEGIN)(?:\s+(?:DEFERRED|IMMEDIATE|EXCLUSIVE))?|(COMMIT|END|ROLLBACK))(?:\s+TRANSACTION)?[\s;]*", re.I)
_ENDS = re.compile(r"[\s;]*(?:COMMIT|END|ROLLBACK(?!\s+(?:TRANSACTION\s+(?:\w+\s+)??)?TO\b))\b", re.I)


class TryAgain(OperationalError):
    """Nothing of the transaction was done.  Run all of it again, its reads too."""


class TransactionConflict(TryAgain):
    """What it has read or written was changed by another before its COMMIT."""


class TransactionLost(TryAgain):
    """Its leader has gone or cannot be reached, or it has idled too long."""


class CommitUnknown(OperationalError):
    """It may have been committed.  commit_again(name), on a connection to any node, tells."""

    def __init__(self, text, name=None):
        super().__init__(text)
        self.name = name


class _NoAnswer(OperationalError):
    """The cluster has not said what became of a request."""


class _Ended(OperationalError):
    """The transaction is gone, and would meet the same end if it were run again."""


class _EndedByConstraint(_Ended, IntegrityError):
    """It said ON CONFLICT ROLLBACK."""


def _is_of_integrity(text):
    return "constraint failed" in text or text.endswith("datatype mismatch")


def _refusal(status, text):
    if text.startswith("transaction conflict"):
        return TransactionConflict(text)
    if text.startswith(("transaction too large", "transaction lost: a statement has rolled it back")):
        return (_EndedByConstraint if _is_of_integrity(text) else _Ended)(text)
    if text.startswith("transaction lost"):
        return TransactionLost(text)
    return (_NoAnswer if status in (502, 503, 504) else OperationalError)("HTTP %d: %s" % (status, text))


def _raise_first_error(answer):
    for result in answer.get("results", ()):
        if "error" in result:
            raise (IntegrityError if _is_of_integrity(result["error"]) else OperationalError)(result["error"])


def _verb(sql):
    """The word that says what a statement does: the first behind its comments and the tables of its WITH."""
    tokens = (match[1].upper() for match in _TOKEN.finditer(sql) if match[1])
    first = next(tokens, "")
    if first != "WITH":
        return first
    depth, before = 0, first
    for token in tokens:
        if depth == 0 and before == ")" and token not in (",", "AS"):
            return token
        depth += (token == "(") - (token == ")")
        before = token
    return first


def _for_writes(whole, queue, wait):
    """whole: not for one statement, or INSERT OR FAIL would keep nothing, and VACUUM could not run."""
    return "/db/execute?" + "transaction&" * whole + "queue&" * bool(queue) + "wait&" * bool(wait)


def _has_ended(sock):
    """Of a connection on which nothing is expected."""
    with selectors.DefaultSelector() as selector:
        selector.register(sock, selectors.EVENT_READ)
        return bool(selector.select(0))


def _bare(sql):
    return values.COMMENT.sub(" ", sql).replace("\ufeff", " ")


class Cursor(cursors.Cursor):
    def execute(self, operation, parameters=None, queue=False, wait=False, consistency=None):
        db, control, verb = self.connection, _CONTROL.fullmatch(_bare(operation)), _verb(operation)
        self.description, self.rowcount, self.rownumber, self._rows = None, -1, 0, []
        if control:
            {"BEGIN": db.begin, "COMMIT": db.commit, "END": db.commit, "ROLLBACK": db.rollback}[control[control.lastindex].upper()]()
        elif verb in ("SELECT", "VALUES", "EXPLAIN", "PRAGMA"):
            self._send(verb, "/db/query?" + ("level=%s&" % consistency if consistency else ""), operation, [parameters])
        elif verb:
            self._send(verb, _for_writes(values.has_several(operation), queue, wait), operation, [parameters])
        return self

    def executemany(self, operation, seq_of_parameters=(), queue=False, wait=False):
        self.description, self.rowcount, self.rownumber, self._rows = None, 0, 0, []
        self._send(_verb(operation), _for_writes(True, queue, wait), operation, seq_of_parameters)
        return self

    def fetchmany(self, size=None):
        """pyrqlite goes by rowcount, which after an UPDATE counts rows that are not there."""
        return list(itertools.islice(self, self.arraysize if size is None else size))

    def fetchall(self):
        return list(self)

    def __iter__(self):
        while (row := self.fetchone()) is not None:
            yield row

    def _send(self, verb, uri, sql, all_parameters):
        db = self.connection
        if _ENDS.match(_bare(sql)):  # the server might take it for the end, and we would not know
            raise OperationalError("give COMMIT or ROLLBACK to execute(), with nothing behind it: " + sql[:100])
        if db.autocommit and not db.in_transaction and verb in ("SAVEPOINT", "BEGIN"):
            raise OperationalError("this opens no transaction here: call begin() first, or execute a plain BEGIN: " + sql[:100])
        statements = [values.statement(sql, parameters) for parameters in all_parameters]
        if not statements:
            return
        # As in sqlite3 a PRAGMA opens no transaction, but for the one that is meant for it.
        alone = verb == "PRAGMA" and not db.in_transaction and "defer_foreign_keys" not in sql.lower()
        # A lone surrogate raises here, as in sqlite3: the server would make U+FFFD of it, which may match another row.
        body = json.dumps(statements, ensure_ascii=False).encode("utf-8")
        answer = (db._ask if alone else db._run)("POST", uri + "exact&blob_array", body, _JSON)
        _raise_first_error(answer)
        self._take(verb, answer.get("results", ()))

    def _take(self, verb, results):
        db = self.connection
        for result in results:
            columns = [values.column(name, declared, db.parse_colnames, db.parse_decltypes)
                       for name, declared in zip(result.get("columns", ()), result.get("types", ()))]
            if columns:
                self.description = tuple((name, None, None, None, None, None, None) for name, _ in columns)
            self._rows += [Row([(name, value_of(value)) for (name, value_of), value in zip(columns, row)])
                           for row in result.get("values", ())]
            if verb in ("INSERT", "REPLACE"):  # with rows the server tells none
                self.lastrowid = None if columns else result.get("last_insert_id", 0)
        if self.description:
            self.rowcount = len(self._rows)
        elif verb in ("INSERT", "REPLACE", "UPDATE", "DELETE"):
            self.rowcount = sum(result.get("rows_affected", 0) for result in results)


class Connection(connections.Connection):
    """Takes pyrqlite's arguments, and two more.

    autocommit: each statement stands alone, unless begin() was called.
    commit_timeout: for so many seconds a COMMIT that got no answer is sent again.
    """

    _name = None  # what the next request carries; "new" until the first answer; None outside of a transaction
    _failure = None  # why the transaction cannot go on
    _wrote = False

    def __init__(self, *args, autocommit=False, commit_timeout=30.0, **more):
        super().__init__(*args, **more)
        self.autocommit, self.commit_timeout = autocommit, commit_timeout

    @property
    def in_transaction(self):
        return self._name is not None

    def cursor(self, factory=Cursor):
        return super().cursor(factory)

    def begin(self):
        if self.in_transaction:
            raise OperationalError("cannot start a transaction within a transaction")
        self._name = "new"

    def commit(self):
        """Ends the transaction also when it raises: SQLAlchemy gives such a connection to the next user as it is."""
        try:
            if self._failure:
                raise self._failure
            if self._name not in (None, "new"):
                answer = self._commit_until_answered()
                self._name = answer.get("tx")  # a deferred foreign key leaves it open
                _raise_first_error(answer)
        except (TryAgain, CommitUnknown):
            if not self._failure:
                self._name = None  # it is gone, or may yet be committed
            raise
        finally:
            self.rollback()

    def commit_again(self, name):
        """After a CommitUnknown: returns if that transaction is committed, and raises as commit() does."""
        self.begin()
        self._name, self._wrote = name, True
        self.commit()

    def rollback(self):
        """Never fails: what the cluster does not hear of, it drops after -tx-idle-timeout."""
        try:
            if self._name not in (None, "new"):
                self._end("ROLLBACK", self._name.rpartition(".")[0])  # the number may be behind
        except OperationalError:
            pass
        finally:
            self._name, self._failure, self._wrote = None, None, False

    def close(self):
        self.rollback()
        super().close()

    def ping(self, reconnect=True):
        """Opens no transaction, and does not disturb one."""
        self._ask("GET", "/db/query?q=SELECT+1", None, {})

    def _retry_request(self, method, uri, body=None, headers=()):
        """In place of pyrqlite's, which sends anything ten times, and so may have it done ten times."""
        headers = {**self._headers, **dict(headers)}
        repeats = _REPEATS if headers.get("Rqlite-Tx", "new") != "new" else 0
        while True:
            if self._connection.sock and _has_ended(self._connection.sock):
                self._connection.close()
            try:
                self._connection.request(method, uri, body=body, headers=headers)
                return self._connection.getresponse()
            except (OSError, http.client.HTTPException):
                if repeats == 0:
                    raise
            repeats -= 1
            self._connection.close()

    def _ask(self, method, uri, body, headers):
        try:
            response = self._fetch_response(method, uri, body=body, headers=headers)
            text = response.read().decode("utf-8")
        except (OSError, http.client.HTTPException) as e:
            self._connection.close()
            raise _NoAnswer("no answer from %s:%s: %s" % (self.host, self.port, e)) from e
        if response.status != 200:
            raise _refusal(response.status, text.strip())
        answer = json.loads(text)
        if "error" in answer:
            raise (OperationalError if answer["error"] == "disallowed pragma" else _NoAnswer)(answer["error"])
        return answer

    def _run(self, method, uri, body, headers):
        """Once the transaction has failed nothing is sent until it is ended: its second half must not run alone."""
        if self._failure:
            raise self._failure
        if not self.in_transaction:
            if self.autocommit:
                return self._ask(method, uri, body, headers)
            self.begin()
        try:
            answer = self._ask(method, uri, body, {**headers, "Rqlite-Tx": self._name})
        except _NoAnswer as e:
            self._failure = TransactionLost("transaction lost: %s" % e)
            raise self._failure from e
        except (TryAgain, _Ended) as e:
            self._failure = e
            raise
        except OperationalError:  # refused, and so the transaction is as it was
            raise
        except BaseException:  # as KeyboardInterrupt: nobody knows whether the statement has run
            self._connection.close()
            self._failure = _Ended("transaction lost: a statement was interrupted")
            raise
        if "tx" not in answer:
            self._failure = _Ended("the server knows no transactions, and has run the statement by itself")
            raise self._failure
        self._name = answer["tx"]
        self._wrote |= uri.startswith("/db/execute")
        return answer

    def _end(self, word, name):
        """One that has only read ends by a query, which is all that its user may be permitted."""
        if self._wrote:
            return self._ask("POST", "/db/execute", json.dumps([word]), {**_JSON, "Rqlite-Tx": name})
        return self._ask("GET", "/db/query?q=" + word, None, {"Rqlite-Tx": name})

    def _commit_until_answered(self):
        deadline = time.monotonic() + self.commit_timeout
        while True:
            try:
                return self._end("COMMIT", self._name)
            except (TryAgain, _Ended):
                raise
            except OperationalError as e:  # no other refusal tells what became of a COMMIT that was sent before
                if not isinstance(e, _NoAnswer) or time.monotonic() >= deadline:
                    raise CommitUnknown("transaction %s may have been committed: %s" % (self._name, e), self._name) from e
            time.sleep(0.1)


connect = Connection


def retry(work, attempts=10):
    """What work() returns.  It runs one whole transaction, and is called again after a TryAgain, also SQLAlchemy's."""
    for attempt in range(attempts - 1):
        try:
            return work()
        except Exception as e:  # pylint: disable=broad-except
            if not isinstance(getattr(e, "orig", e), TryAgain):
                raise
        time.sleep(random.uniform(0, min(2.0, 0.02 * 2 ** attempt)))  # at random, or the same two meet again
    return work()
