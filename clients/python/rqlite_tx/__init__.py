# SPDX-License-Identifier: MIT
"""pyrqlite with transactions: a DB-API module whose commit() and rollback() do what they say.

The first statement opens a transaction. Each request carries the connection state of the last response.
A request within a transaction is safe to repeat; any other is resent only if nothing was applied.
"""
import contextlib
import contextvars
import http.client
import itertools
import json
import os
import random
import re
import secrets
import selectors
import time
import warnings

from pyrqlite import connections, cursors
from pyrqlite.dbapi2 import *  # the rest of a DB-API module is pyrqlite's
from pyrqlite.exceptions import IntegrityError, OperationalError
from pyrqlite.row import Row

from . import values
from ._addresses import Addresses
from .values import register_converter  # instead of pyrqlite's

_REPEATS = 9
_BACKLOG_REFUSALS = ("HTTP 503: write skipped", "HTTP 503: leadership lost during a write backlog")
_CANCEL_SECONDS = 5
_SQLITE_CONSTRAINT = 19
_JSON = {"Content-Type": "application/json"}
_TOKEN = re.compile(r"%s|(%s|\w+|[(),])" % (values.COMMENT.pattern, values.QUOTED), re.S)
_NAME = r"(?:\w+|(?:%s)+)" % values.QUOTED
_CONTROL = re.compile(r"[\s;]*(?:(BEGIN)(?:\s+(DEFERRED|IMMEDIATE|EXCLUSIVE|CONCURRENT))?|(COMMIT|END|ROLLBACK))"
                      r"(?:\s+TRANSACTION\b\s*(?!TO\b)%s?)?[\s;]*" % _NAME, re.I)
_DML = ("INSERT", "REPLACE", "UPDATE", "DELETE")
_READS = ("SELECT", "VALUES", "EXPLAIN", "PRAGMA")
_BEGINS = re.compile(r"[\s;]*(?:%s|SAVEPOINT)\b" % "|".join(_DML), re.I)
_SETS_KEYS = re.compile(r"\s*PRAGMA\b[^=(]*\bforeign_keys\b[^=(]*[=(]\W*(\w*)", re.I)
_MODES = ("", "DEFERRED", "IMMEDIATE", "EXCLUSIVE")
_TOO_OLD = "the server knows no connections: it is too old for this client; upgrade the servers first"
# Inside retry(): the set of Connection._login values whose transactions have had a conflict.
_conflicted = contextvars.ContextVar("conflicted", default=None)


class TryAgain(OperationalError):
    """Nothing of the transaction was done.  Run all of it again, its reads too."""


class TransactionConflict(TryAgain):
    """What it has read or written was changed by another before its COMMIT."""


class TransactionLost(TryAgain):
    """Its leader has gone or cannot be reached, or it has idled too long."""


class DatabaseLocked(TryAgain):
    """BEGIN IMMEDIATE timed out waiting for the write lease. No transaction was opened."""


class CommitUnknown(OperationalError):
    """It may have been committed.  commit_again(name), on a connection to any node, tells."""

    def __init__(self, text, name=None):
        super().__init__(text)
        self.name = name


class ImplicitCommitWarning(UserWarning):
    """Writes are about to be committed without commit(), so rollback() will not undo them."""


class _Raised(IntegrityError, OperationalError):
    """A constraint with its own message, such as RAISE in a trigger."""


class _NoAnswer(OperationalError):
    """The cluster has not said what became of a request."""


class _Ended(OperationalError):
    """The transaction is gone, and would meet the same end if it were run again."""


class _EndedByConstraint(_Ended, IntegrityError):
    """It said ON CONFLICT ROLLBACK."""


def _is_of_integrity(text):
    return "constraint failed" in text or text.endswith("datatype mismatch")


def _refusal(status, text):
    if text.startswith("database is locked"):
        return DatabaseLocked(text)
    if text.startswith("transaction conflict"):
        return TransactionConflict(text)
    if text.startswith(("transaction too large", "connection settings", "transaction lost: a statement has rolled it back")):
        return (_EndedByConstraint if _is_of_integrity(text) else _Ended)(text)
    if text.startswith("transaction lost"):
        return TransactionLost(text)
    return (_NoAnswer if status in (502, 503, 504) else OperationalError)("HTTP %d: %s" % (status, text))


def _failure_of(status: int, answer: dict) -> Exception:
    """The exception for a request that failed as a whole."""
    text, failure = answer["error"], answer["connection"].get("failure")
    error = _refusal(status, text)
    if isinstance(error, (TryAgain, _Ended)):
        return error
    if failure == "CONFLICT":
        return TransactionLost(text)
    if failure == "ROLLED_BACK":
        return _sql_error(text, answer)
    if status == 200:
        return (OperationalError if failure == "REJECTED" else _NoAnswer)(text)
    return error


def _sql_error(text: str, answer: dict) -> Exception:
    if _is_of_integrity(text):
        return IntegrityError(text)
    return (_Raised if answer["connection"].get("sqlite_code", 0) & 0xFF == _SQLITE_CONSTRAINT else OperationalError)(text)


def _raise_first_error(answer):
    for result in answer.get("results", ()):
        if "error" in result:
            raise _sql_error(result["error"], answer)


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


def _begins_in_sqlite3(sql: str) -> bool:
    """Whether sqlite3 would be in a transaction afterwards. It goes by the first word, so WITH does not count."""
    return any(_BEGINS.match(_bare(statement)) for statement in values.split(sql))


def _is_migration_script(sql: str) -> bool:
    """Whether one string both sets foreign_keys and writes. A transaction around it would ignore the PRAGMA."""
    statements = values.split(sql) if "foreign_keys" in sql.lower() else ()
    return any(map(_SETS_KEYS.match, statements)) and any(_verb(statement) not in _READS for statement in statements)


def _has_ended(sock):
    """Of a connection on which nothing is expected."""
    with selectors.DefaultSelector() as selector:
        selector.register(sock, selectors.EVENT_READ)
        return bool(selector.select(0))


def _encode(statements: list) -> bytes:
    """A lone surrogate raises here, as in sqlite3: the server would make U+FFFD of it, which may match another row."""
    return json.dumps(statements, ensure_ascii=False).encode("utf-8")


def _flag(name: str, given: "bool | None") -> list:
    """A connection option as the server takes it. Its default comes from the environment."""
    variable = "RQLITE_" + name.upper()
    default = os.environ.get(variable, "").lower()
    if default not in ("1", "true", "on", "", "0", "false", "off"):
        raise ValueError("invalid %s: expected true or false" % variable)
    return [name] if (default in ("1", "true", "on") if given is None else given) else []


def _bare(sql):
    return values.COMMENT.sub(" ", sql).replace("\ufeff", " ")


class Cursor(cursors.Cursor):
    def execute(self, operation, parameters=None, queue=False, wait=False, consistency=None):
        db, control, verb = self.connection, _CONTROL.fullmatch(_bare(operation)), _verb(operation)
        self.description, self.rowcount, self.rownumber, self._rows = None, -1, 0, []
        if control and control[1]:
            db._end_provisional("BEGIN")
            db.begin(control[2] or "DEFERRED")
        elif control:
            (db.rollback if control[3].upper() == "ROLLBACK" else db.commit)()
        elif not queue and (db._provisional or not db.in_transaction) and _is_migration_script(operation):
            statement = values.statement(operation, parameters)
            if not db.autocommit:
                db._before_implicit_commit("a script that sets foreign_keys", writes=True)
            self._run_script(statement)
        elif verb:
            several = ";" in operation and values.has_several(operation)
            if several:
                verb = next((v for v in map(_verb, values.split(operation)) if v not in _READS), verb)
            # One statement is not atomic, or INSERT OR FAIL would keep nothing, and VACUUM could not run.
            writes = verb not in _READS
            self._send(verb, operation, [parameters], several and writes, queue and writes, wait, None if writes else consistency)
        return self

    def executemany(self, operation, seq_of_parameters=(), queue=False, wait=False):
        self.description, self.rowcount, self.rownumber, self._rows = None, 0, 0, []
        self._send(_verb(operation), operation, seq_of_parameters, True, queue, wait, None)
        return self

    def executescript(self, script: str) -> "Cursor":
        """As in sqlite3: commit, then run the statements up to the first error, with no implicit transaction."""
        self.description, self.rowcount, self.rownumber, self._rows = None, -1, 0, []
        self._run_script([script])
        return self

    def _run_script(self, statement: list) -> None:
        db = self.connection
        if db._failure:
            raise db._failure
        db._commit_keeping_defer()
        db._keys = None
        _raise_first_error(db._run([statement]))

    def fetchmany(self, size=None):
        """pyrqlite goes by rowcount, which after an UPDATE counts rows that are not there."""
        return list(itertools.islice(self, self.arraysize if size is None else size))

    def fetchall(self):
        return list(self)

    def __iter__(self):
        while (row := self.fetchone()) is not None:
            yield row

    def _send(self, verb, sql, all_parameters, atomic, queue, wait, consistency):
        db = self.connection
        if atomic and verb in ("COMMIT", "END", "ROLLBACK") and not re.search(r"\bTO\b", values.split(sql)[0], re.I):
            raise OperationalError("give COMMIT or ROLLBACK to execute(), with nothing behind it: " + sql[:100])
        if atomic and db.autocommit and not db.in_transaction and verb in ("SAVEPOINT", "BEGIN"):
            raise OperationalError("this opens no transaction here: call begin() first, or execute a plain BEGIN: " + sql[:100])
        statements = [values.statement(sql, parameters) for parameters in all_parameters]
        if not statements:
            return
        query = "transaction&" * atomic + ("level=%s&" % consistency if consistency else "")
        if not queue:
            answer = db._execute(verb, sql, statements, query, consistency)
        elif db.autocommit and not db.in_transaction:  # the queue merges the writes of many connections
            answer = db._ask("POST", "/db/execute?" + query + "queue" + "&wait" * bool(wait), _encode(statements), _JSON)
        else:
            raise OperationalError("a queued write cannot be part of a transaction; use autocommit=True")
        self._take(verb, answer)

    def _take(self, verb, answer):
        db, results = self.connection, answer.get("results", ())
        for result in results:
            columns = [values.column(name, declared, db.parse_colnames, db.parse_decltypes)
                       for name, declared in zip(result.get("columns", ()), result.get("types", ()))]
            if columns:
                self.description = tuple((name, None, None, None, None, None, None) for name, _ in columns)
            self._rows += [Row([(name, value_of(value)) for (name, value_of), value in zip(columns, row)])
                           for row in result.get("values", ())]
        if results and verb in ("INSERT", "REPLACE"):
            self.lastrowid = answer["connection"]["last_insert_rowid"]
        if self.description:
            self.rowcount = len(self._rows)
        elif verb in _DML:
            self.rowcount = sum(result.get("rows_affected", 0) for result in results)


class Connection(connections.Connection):
    """Takes pyrqlite's arguments, and these.

    autocommit: each statement stands alone, unless begin() was called.
    commit_timeout: for so many seconds a COMMIT that got no answer is sent again.
    isolation_level: as in sqlite3. "IMMEDIATE" makes transactions wait for the write lease; None means autocommit.
    busy_timeout: seconds to wait for that lease. By default the server's -tx-busy-timeout.
    concurrent: a transaction that starts with a write does not wait for that lease.
    transaction_temp: TEMP objects end with their transaction instead of the connection.
    implicit_commit: if false, what would commit without commit() raises instead, and setting isolation_level never does.
    """

    _remote = {"state": "", "autocommit": True}  # the connection, as the server last reported it
    _begin = None  # a BEGIN to be sent with the next statement
    _begun = False  # begin() opened the transaction, rather than SAVEPOINT or a script
    _detach = False  # the state still names a transaction that has ended
    _stale = None  # a value of _remote whose counters a write may have changed
    _failure = None  # why the transaction cannot go on
    _repeat_uri = None  # for repeating the current request, if that is safe
    _tag = None  # of the request in progress
    _isolation_level = ""
    _implicit_commit = True
    _provisional = False  # a transaction is open where sqlite3 would have none: no BEGIN, SAVEPOINT or DML so far
    _keys = None  # the argument of the last effective PRAGMA foreign_keys
    _pending_defer = None  # a PRAGMA defer_foreign_keys that only PRAGMAs have followed

    def __init__(self, *args, autocommit=False, commit_timeout=30.0, isolation_level="", busy_timeout=None,
                 concurrent=None, transaction_temp=None, implicit_commit=True, **more):
        self._addresses = Addresses()
        super().__init__(*args, **more)
        self._flags = _flag("concurrent", concurrent) + _flag("transaction_temp", transaction_temp)
        self.autocommit, self.commit_timeout = autocommit, commit_timeout
        self.isolation_level, self.busy_timeout = isolation_level, busy_timeout
        self._implicit_commit = implicit_commit
        self._login = (self.host, self.port, self._headers.get("Authorization"))

    @property
    def in_transaction(self):
        return bool(self._begin or self._failure) or self._open_on_server()

    @property
    def temp_lost(self) -> bool:
        """The server has reported the loss of this connection's TEMP objects. A pool should discard it."""
        return bool(self._remote.get("temp_lost"))

    def _open_on_server(self) -> bool:
        return not (self._remote["autocommit"] or self._detach)

    @property
    def isolation_level(self) -> "str | None":
        return self._isolation_level

    @isolation_level.setter
    def isolation_level(self, level: "str | None") -> None:
        if (level or "").upper() not in _MODES:
            raise ValueError("isolation_level must be None or one of %r" % (_MODES,))
        if level is None and self._implicit_commit:
            self._before_implicit_commit("isolation_level = None")
            self.commit()
        if None in (level, self._isolation_level) and self._implicit_commit:
            self.autocommit = level is None
        self._isolation_level = level

    def __enter__(self) -> "Connection":
        return self

    def __exit__(self, error_type: "type | None", *_: object) -> None:
        (self.rollback if error_type else self.commit)()

    def cursor(self, factory=Cursor):
        return super().cursor(factory)

    def executemany(self, *args: object, **options: object) -> Cursor:
        return self.cursor().executemany(*args, **options)

    def executescript(self, script: str) -> Cursor:
        return self.cursor().executescript(script)

    def begin(self, mode=None, consistency=None):
        """mode overrides isolation_level. "IMMEDIATE" and "EXCLUSIVE" wait for the write lease."""
        if self.in_transaction:
            raise OperationalError("cannot start a transaction within a transaction")
        self._begun = True
        mode, conflicted = (mode or self.isolation_level or "").upper(), _conflicted.get()
        if mode in ("IMMEDIATE", "EXCLUSIVE") or self._login in (conflicted or ()):
            self._take_lease(consistency)
        else:
            self._begin = "BEGIN CONCURRENT" if mode == "CONCURRENT" or conflicted is not None else "BEGIN"

    def _take_lease(self, consistency: "str | None") -> None:
        self._begin = "BEGIN IMMEDIATE"
        try:
            _raise_first_error(self._run([], "level=%s&" % (consistency or "weak")))
        except BaseException:
            self.rollback()
            raise

    def commit(self):
        """Ends the transaction also when it raises: SQLAlchemy gives such a connection to the next user as it is."""
        try:
            if self._failure:
                raise self._failure
            if self._open_on_server():
                self._commit_until_answered(self._remote["state"])
        except TransactionConflict:
            if _conflicted.get() is not None:
                _conflicted.get().add(self._login)
            raise
        finally:
            self.rollback()

    def commit_again(self, name):
        """After a CommitUnknown: returns if that transaction is committed, and raises as commit() does."""
        if self.in_transaction:
            raise OperationalError("cannot start a transaction within a transaction")
        own = self._remote, self._detach
        try:
            self._commit_until_answered(name, ["retry"])
            if self.in_transaction:
                raise TransactionLost("transaction lost: it was interrupted at an inner savepoint")
        finally:
            self.rollback()
            if name != own[0]["state"]:
                self._remote, self._detach = own

    def rollback(self):
        """Never fails: what the cluster does not hear of, it drops after -tx-idle-timeout."""
        try:
            if self._open_on_server():
                self._post(_encode(["ROLLBACK"]), ["abort"] * bool(self._failure))
        except OperationalError:
            pass
        finally:
            self._begin, self._failure, self._detach = None, None, not self._remote["autocommit"]
            self._begun, self._provisional, self._pending_defer = False, False, None

    def close(self):
        self.rollback()
        if self._remote.get("has_temp"):
            with contextlib.suppress(OperationalError):
                self._post(b"[]", ["close"])
        super().close()

    def interrupt(self) -> None:
        """Cancel the running statement, from any thread. Unless it finishes first, it raises OperationalError."""
        if not (tag := self._tag):
            return
        with contextlib.closing(self._init_connection()) as connection:
            connection.timeout = _CANCEL_SECONDS
            try:
                connection.request("DELETE", "/db/activity?tag=" + tag, headers=self._headers)
                status = connection.getresponse().status
            except (OSError, http.client.HTTPException) as e:
                raise OperationalError("the statement may still be running: %s" % e) from e
        if status != 202:
            raise OperationalError("the statement may still be running: HTTP %d" % status)

    def ping(self, reconnect=True):
        """Opens no transaction, and does not disturb one."""
        self._ask("GET", "/db/query?q=SELECT+1", None, {})

    def _init_connection(self) -> http.client.HTTPConnection:
        connection = super()._init_connection()
        connection._create_connection = self._addresses.connect  # TLS still verifies the name
        return connection

    def _leave_address(self) -> None:
        self._addresses.avoid_current()
        self._connection.close()

    def _retry_request(self, method, uri, body=None, headers=()):
        """In place of pyrqlite's, which sends anything ten times, and so may have it done ten times."""
        headers = {**self._headers, **dict(headers)}
        repeats = _REPEATS if self._repeat_uri else 0
        while True:
            if self._connection.sock and _has_ended(self._connection.sock):
                self._connection.close()
            try:
                self._connection.request(method, uri, body=body, headers=headers)
                return self._connection.getresponse()
            except (OSError, http.client.HTTPException):
                if repeats == 0:
                    raise
            repeats, uri = repeats - 1, self._repeat_uri
            self._leave_address()

    def _ask(self, method, uri, body, headers):
        """If the host has several addresses, a request that has applied nothing goes to each in turn.

        A write that a backlog has refused is retried even at a single address.
        """
        attempts = 0
        while True:
            before = self._remote
            try:
                return self._ask_once(method, uri, body, headers)
            except _NoAnswer as e:
                self._leave_address()
                not_executed = self._remote is not before and self._remote.get("failure") == "NOT_EXECUTED"
                harmless = method == "GET" or body == b"[]" or not_executed
                attempts += 1
                repeats = _REPEATS if str(e).startswith(_BACKLOG_REFUSALS) else self._addresses.alternatives
                if not harmless or attempts > repeats:
                    raise

    def _ask_once(self, method: str, uri: str, body: "bytes | None", headers: dict) -> dict:
        try:
            response = self._fetch_response(method, uri, body=body, headers=headers)
            text = response.read().decode("utf-8")
        except (OSError, http.client.HTTPException) as e:
            raise _NoAnswer("no response from %s:%s: %s" % (self.host, self.port, e)) from e
        if response.status != 200 and not (text.startswith("{") and '"connection"' in text):
            raise _refusal(response.status, text.strip())
        answer = json.loads(text)
        if "connection" in answer:
            self._remote, self._detach = answer["connection"], False
            if "error" in answer:
                raise _failure_of(response.status, answer)
        if "error" in answer:
            raise (OperationalError if answer["error"] == "disallowed pragma" else _NoAnswer)(answer["error"])
        return answer

    def _post(self, body: bytes, flags: list, query: str = "", state: "str | None" = None) -> dict:
        """One request of this connection. An older rqlited, which would ignore the state, rejects tx=-."""
        flags = [*self._flags, *flags] + ["detach"] * (self._detach and not state)
        if self._stale is self._remote and not state:
            flags.append("abort")
        if self.busy_timeout is not None:
            query += "busy_timeout=%dms&" % max(0, self.busy_timeout * 1000)
        self._tag = secrets.token_hex(12)
        query += "tag=%s&" % self._tag
        uri = "/db/request?%sexact&blob_array&tx=-&connection=%s&connection_options=" % (query, state or self._remote["state"])
        self._repeat_uri = uri + ",".join([*flags, "retry"]) if self._open_on_server() else None
        # The flag retry requires a key. In a transaction, it is the state that identifies a repeated request.
        key = {"Idempotency-Key": secrets.token_hex(16), "Idempotency-Serial": "1"} if self._repeat_uri or state else {}
        try:
            answer = self._ask("POST", uri + ",".join(flags), body, {**_JSON, **key})
        except KeyboardInterrupt:
            with contextlib.suppress(OperationalError):
                self.interrupt()
            raise
        finally:
            self._repeat_uri = self._tag = None
        if "connection" not in answer:
            raise _Ended(_TOO_OLD)
        return answer

    def _check_server(self) -> None:
        """rqlite would ignore the state and run the statements, so the first request has none."""
        try:
            self._post(b"[]", [])
        except OperationalError as e:
            if isinstance(e, TransactionLost) or str(e).startswith("HTTP 400"):
                raise OperationalError(_TOO_OLD) from e
            raise

    def _before_implicit_commit(self, cause: str, writes: bool = False) -> None:
        if not self._implicit_commit:
            raise OperationalError("%s needs to be outside a transaction, and implicit_commit is off; nothing was applied" % cause)
        if writes or (self._open_on_server() and not self._remote.get("read_only")):
            warnings.warn("%s commits the transaction's writes, so rollback() will not undo them" % cause, ImplicitCommitWarning, stacklevel=3)

    def _end_provisional(self, cause: str) -> None:
        """Commit what sqlite3 would have autocommitted, before a statement that needs to be outside a transaction."""
        if not self._provisional:
            return
        if self._failure:
            raise self._failure
        self._before_implicit_commit(cause)
        self._commit_keeping_defer()

    def _commit_keeping_defer(self) -> None:
        defer = self._provisional and self._pending_defer
        self.commit()
        if defer:
            self._run(defer)

    def _execute(self, verb: str, sql: str, statements: list, query: str, consistency: "str | None") -> dict:
        """Send statements, in a transaction if they belong in one, and raise their error."""
        pragma = _bare(sql).lower() if verb == "PRAGMA" else ""
        defers = "defer_foreign_keys" in pragma  # the only PRAGMA that opens a transaction
        keys = [value in ("1", "on", "true", "yes") or (value not in ("0", "off", "false", "no") and value)
                for value in _SETS_KEYS.findall(pragma)]
        # A transaction would ignore foreign_keys=OFF, and a table rebuild would then cascade.
        if keys and keys != self._keys:
            self._end_provisional("PRAGMA foreign_keys")
        if verb == "VACUUM":
            self._end_provisional(verb)
        elif not self.in_transaction and not self.autocommit and (defers or not pragma):
            self.begin(consistency=consistency)
            self._provisional = True
        if self._provisional and not pragma and _begins_in_sqlite3(sql):
            self._provisional = False
        if not pragma or (defers and re.search("[=(]", pragma)):
            self._pending_defer = statements if defers else None
        if verb == "RELEASE" and self._open_on_server() and not (self._begun or self._failure):  # it may commit
            return self._commit_until_answered("%s %s" % (self._remote["state"], sql))
        was_open = self.in_transaction
        answer = self._run(statements, query)
        try:
            _raise_first_error(answer)
        except (IntegrityError, OperationalError) as e:
            if not was_open or self.in_transaction:
                raise
            kind = _EndedByConstraint if isinstance(e, IntegrityError) else _Ended
            self._failure = kind("transaction lost: a statement has rolled it back: %s" % e)
            raise self._failure from None
        if keys and not was_open:
            self._keys = keys
        return answer

    def _run(self, statements: list, query: str = "") -> dict:
        """Once the transaction has failed nothing is sent until it is ended: its second half must not run alone."""
        if self._failure:
            raise self._failure
        begin, was_open = self._begin, self.in_transaction
        body = _encode([begin, *statements] if begin else statements)
        sent = None
        try:
            if not self._remote["state"]:
                self._check_server()
            sent = self._remote
            answer = self._post(body, [], query)
        except _NoAnswer as e:
            if not was_open:
                self._note_unknown_outcome(sent, statements)
                raise
            self._failure = TransactionLost("transaction lost: %s" % e)
            raise self._failure from e
        except (TryAgain, _Ended) as e:
            self._failure = e if self.in_transaction else None
            raise
        except (IntegrityError, OperationalError):  # refused, and so the transaction is as it was
            raise
        except BaseException:  # as KeyboardInterrupt: nobody knows whether the statement has run
            self._connection.close()
            if not was_open:
                self._note_unknown_outcome(sent, statements)
            self._failure = _Ended("transaction lost: a statement was interrupted") if was_open else None
            raise
        finally:
            if self._open_on_server():
                self._begin = None
        if begin and "error" not in answer["results"][0]:
            self._begin = None
            del answer["results"][0]
        return answer

    def _note_unknown_outcome(self, sent: "dict | None", statements: list) -> None:
        """The statements of one request share their SQL."""
        if any(_verb(sql) in _DML for sql in values.split(statements[0][0])):
            self._stale = sent

    def _commit_until_answered(self, name, flags=()):
        """name: the state, and after a space the statement if that is not COMMIT."""
        deadline = time.monotonic() + self.commit_timeout
        state, _, sql = name.partition(" ")
        while True:
            try:
                answer = self._post(_encode([sql or "COMMIT"]), flags, state=state)
                break
            except (TryAgain, _Ended, IntegrityError):
                raise
            except OperationalError as e:  # no other refusal tells what became of a COMMIT that was sent before
                if not isinstance(e, _NoAnswer) or self._remote.get("final") or time.monotonic() >= deadline:
                    self._detach = True
                    raise CommitUnknown("transaction %s may have been committed: %s" % (name, e), name) from e
            flags = ["retry"]
            time.sleep(0.1)
        _raise_first_error(answer)
        return answer


connect = Connection


def retry(work, attempts=10):
    """What work() returns.  It runs one whole transaction, and is called again after a TryAgain, also SQLAlchemy's.

    After a conflict its transactions begin with BEGIN IMMEDIATE, so that they take turns with others.
    """
    token = _conflicted.set(set())
    try:
        return _retry(work, attempts)
    finally:
        _conflicted.reset(token)


def _retry(work, attempts):
    for attempt in range(attempts - 1):
        try:
            return work()
        except Exception as e:  # pylint: disable=broad-except
            if not isinstance(getattr(e, "orig", e), TryAgain):
                raise
        time.sleep(random.uniform(0, min(2.0, 0.02 * 2 ** attempt)))  # at random, or the same two meet again
    return work()
