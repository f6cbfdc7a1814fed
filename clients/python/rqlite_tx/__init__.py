# SPDX-License-Identifier: MIT
"""pyrqlite with transactions: a DB-API module whose commit() and rollback() do what they say.

The first statement opens a transaction, and each request carries the name that the last answer gave
[transactions].  The number in that name makes it harmless to send a request again.  One without a
name is sent once.
"""
import contextvars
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

from . import _rowid, values
from .values import register_converter  # instead of pyrqlite's

_REPEATS = 9
_JSON = {"Content-Type": "application/json"}
_TOKEN = re.compile(r"%s|(%s|\w+|[(),])" % (values.COMMENT.pattern, values.QUOTED), re.S)
_NAME = r"(?:\w+|(?:%s)+)" % values.QUOTED
_SAVEPOINT = re.compile(r"[\s;]*(?:SAVEPOINT|RELEASE|ROLLBACK\b.*?\bTO)\b\s*(?:SAVEPOINT\b\s*)?(%s)[\s;]*" % _NAME, re.I | re.S)
_CONTROL = re.compile(r"[\s;]*(?:(BEGIN)(?:\s+(DEFERRED|IMMEDIATE|EXCLUSIVE))?|(COMMIT|END|ROLLBACK))"
                      r"(?:\s+TRANSACTION\b\s*(?!TO\b)%s?)?[\s;]*" % _NAME, re.I)
_ENDS = re.compile(r"[\s;]*(?:COMMIT|END|ROLLBACK(?!\s+(?:TRANSACTION\s+(?:\w+\s+)??)?TO\b))\b", re.I)
_BUSY_TIMEOUT = re.compile(r"\s*PRAGMA\s+(?:\w+\.)?busy_timeout\s*[=(][\s'\"]*(-?\d+)", re.I)
_REPORTED_PRAGMA = re.compile(r"\s*PRAGMA\s+(?:main\s*\.\s*)?(journal_mode|busy_timeout)\b", re.I)
_DML = ("INSERT", "REPLACE", "UPDATE", "DELETE")
_READS = ("SELECT", "VALUES", "EXPLAIN", "PRAGMA")
_BEGINS = re.compile(r"[\s;]*(?:%s|SAVEPOINT)\b" % "|".join(_DML), re.I)
_SETS_KEYS = re.compile(r"\s*PRAGMA\b[^=(]*\bforeign_keys\b[^=(]*[=(]", re.I)
_MODES = ("", "DEFERRED", "IMMEDIATE", "EXCLUSIVE")
_READ_ONLY = "attempt to change database via query operation"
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


def _begins_in_sqlite3(sql: str) -> bool:
    """Whether sqlite3 would be in a transaction afterwards. It goes by the first word, so WITH does not count."""
    return any(_BEGINS.match(_bare(statement)) for statement in values.split(sql))


def _is_migration_script(sql: str) -> bool:
    """Whether one string both sets foreign_keys and writes. A transaction around it would ignore the PRAGMA."""
    statements = values.split(sql) if "foreign_keys" in sql.lower() else ()
    return any(map(_SETS_KEYS.match, statements)) and any(_verb(statement) not in _READS for statement in statements)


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
        if control and control[1]:
            db._end_provisional()
            db.begin(control[2] or "DEFERRED")
        elif control:
            (db.rollback if control[3].upper() == "ROLLBACK" else db.commit)()
        elif (db._savepoints or (db.autocommit and not db.in_transaction)) and (named := _SAVEPOINT.fullmatch(_bare(operation))):
            self._run_savepoint(verb, named[1].strip("'\"`[]").lower(), operation)
        elif not queue and (db._provisional or not db.in_transaction) and _is_migration_script(operation):
            self._run_script(values.statement(operation, parameters))
        elif verb in _READS:
            self._send(verb, "/db/query?" + ("level=%s&" % consistency if consistency else ""), operation, [parameters])
        elif verb:
            self._send(verb, _for_writes(values.has_several(operation), queue, wait), operation, [parameters])
        return self

    def executemany(self, operation, seq_of_parameters=(), queue=False, wait=False):
        self.description, self.rowcount, self.rownumber, self._rows = None, 0, 0, []
        self._send(_verb(operation), _for_writes(True, queue, wait), operation, seq_of_parameters)
        return self

    def executescript(self, script: str) -> "Cursor":
        """As in sqlite3: commit, then run the statements up to the first error, with no implicit transaction."""
        self.description, self.rowcount, self.rownumber, self._rows = None, -1, 0, []
        self._run_script([script])
        return self

    def _run_savepoint(self, verb: str, name: str, sql: str) -> None:
        """With autocommit the outermost savepoint is the transaction, and releasing it commits."""
        db = self.connection
        depth = max((i for i, saved in enumerate(db._savepoints) if saved == name), default=None)
        if verb == "SAVEPOINT" and not db.in_transaction:
            db.begin("DEFERRED")
        try:
            self._send(verb, "/db/execute?", sql, [None])
        except BaseException:
            if not db._savepoints:
                db.rollback()
            raise
        if verb == "SAVEPOINT":
            db._savepoints += (name,)
        elif depth is not None:
            db._savepoints = db._savepoints[:depth + (verb == "ROLLBACK")]
            if not db._savepoints:
                db.commit()

    def _run_script(self, statement: list) -> None:
        """The script is one request, so its TEMP objects last until its end."""
        db, body = self.connection, json.dumps([statement], ensure_ascii=False).encode("utf-8")
        if db._failure:
            raise db._failure
        db._end_provisional()
        db.commit()
        db._last_rowid = None
        _raise_first_error(db._ask("POST", "/db/execute?settings=" + db._settings, body, _JSON))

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
        all_parameters, several = list(all_parameters), ";" in sql and values.has_several(sql)
        transactional = db.in_transaction or not db.autocommit
        if not several and (transactional or len(all_parameters) == 1):
            sql = _rowid.rewrite(sql, verb, db._last_rowid, transactional)
        if several or "queue&" in uri:
            db._last_rowid = None
        statements = [values.statement(sql, parameters) for parameters in all_parameters]
        if not statements:
            return
        # A lone surrogate raises here, as in sqlite3: the server would make U+FFFD of it, which may match another row.
        body = json.dumps(statements, ensure_ascii=False).encode("utf-8")
        answer = db._execute(verb, sql, uri + "exact&blob_array", body)
        if verb == "PRAGMA" and answer["results"][0].get("error") == _READ_ONLY and not values.has_several(sql):
            answer = db._execute(verb, sql, "/db/execute?exact&blob_array", body)  # it writes, as user_version=N does
        _raise_first_error(answer)
        reported = self._pragma_results(sql) if verb == "PRAGMA" and not several else None
        self._take(verb, sql, reported or answer.get("results", ()))

    def _pragma_results(self, sql: str) -> "list | None":
        """The row that SQLite returns for a PRAGMA whose assignment the server ignores."""
        match, timeout = _REPORTED_PRAGMA.match(_bare(sql)), self.connection.busy_timeout
        if match and match[1].lower() == "journal_mode":
            return [{"columns": ["journal_mode"], "types": [""], "values": [["wal"]]}]
        if match and timeout is not None:
            return [{"columns": ["timeout"], "types": [""], "values": [[max(0, round(timeout * 1000))]]}]
        return None

    def _take(self, verb, sql, results):
        db = self.connection
        for result in results:
            columns = [values.column(_rowid.column_name(name), declared, db.parse_colnames, db.parse_decltypes)
                       for name, declared in zip(result.get("columns", ()), result.get("types", ()))]
            if columns:
                self.description = tuple((name, None, None, None, None, None, None) for name, _ in columns)
            self._rows += [Row([(name, value_of(value)) for (name, value_of), value in zip(columns, row)])
                           for row in result.get("values", ())]
            if verb in ("INSERT", "REPLACE"):  # with rows the server tells none
                self.lastrowid = None if columns else _rowid.after_insert(sql, result.get("last_insert_id", 0), db._last_rowid)
                if columns or result.get("rows_affected"):
                    db._last_rowid = self.lastrowid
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
    """

    _name = None  # what the next request carries; "new" until the first answer; None outside of a transaction
    _failure = None  # why the transaction cannot go on
    _wrote = False
    _last_rowid = None  # of the connection's last insert, if known
    _savepoints = ()  # their names, outermost first; tracked only if a SAVEPOINT opened the transaction
    _isolation_level = ""
    _settings = ""  # the connection's PRAGMAs, as the server last reported them
    _provisional = False  # a transaction is open where sqlite3 would have none: no BEGIN, SAVEPOINT or DML so far
    _pending_defer = None  # request body of a PRAGMA defer_foreign_keys that only PRAGMAs have followed

    def __init__(self, *args, autocommit=False, commit_timeout=30.0, isolation_level="", busy_timeout=None, **more):
        super().__init__(*args, **more)
        self.autocommit, self.commit_timeout = autocommit, commit_timeout
        self.isolation_level, self.busy_timeout = isolation_level, busy_timeout
        self._login = (self.host, self.port, self._headers.get("Authorization"))

    @property
    def in_transaction(self):
        return self._name is not None

    @property
    def isolation_level(self) -> "str | None":
        return self._isolation_level

    @isolation_level.setter
    def isolation_level(self, level: "str | None") -> None:
        if (level or "").upper() not in _MODES:
            raise ValueError("isolation_level must be None or one of %r" % (_MODES,))
        if level is None:
            self.commit()
        if None in (level, self._isolation_level):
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
        self._name = "new"
        mode = (mode or self.isolation_level or "").upper()
        if mode in ("IMMEDIATE", "EXCLUSIVE") or self._login in (_conflicted.get() or ()):
            self._take_lease(consistency)

    def _take_lease(self, consistency: "str | None") -> None:
        uri = "/db/execute?level=" + (consistency or "weak")
        if self.busy_timeout is not None:
            uri += "&busy_timeout=%dms" % max(0, self.busy_timeout * 1000)
        try:
            self._run("POST", uri + "&settings=" + self._settings, '["BEGIN IMMEDIATE"]', _JSON)
        except BaseException:
            self.rollback()
            raise

    def commit(self):
        """Ends the transaction also when it raises: SQLAlchemy gives such a connection to the next user as it is."""
        try:
            if self._failure:
                raise self._failure
            if self._name not in (None, "new"):
                answer = self._commit_until_answered()
                self._name = answer.get("tx")  # a deferred foreign key leaves it open
                _raise_first_error(answer)
        except (TryAgain, CommitUnknown) as e:
            if isinstance(e, TransactionConflict) and _conflicted.get() is not None:
                _conflicted.get().add(self._login)
            if not self._failure:
                self._name = None  # it is gone, or may yet be committed
            raise
        finally:
            self.rollback()

    def commit_again(self, name):
        """After a CommitUnknown: returns if that transaction is committed, and raises as commit() does."""
        if self.in_transaction:
            raise OperationalError("cannot start a transaction within a transaction")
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
            self._provisional, self._pending_defer, self._savepoints = False, None, ()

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
        self._settings = answer.get("settings", self._settings)
        if "error" in answer:
            raise (OperationalError if answer["error"] == "disallowed pragma" else _NoAnswer)(answer["error"])
        return answer

    def _end_provisional(self) -> None:
        """Commit what sqlite3 would have autocommitted, before a statement that needs to be outside a transaction."""
        if not self._provisional:
            return
        if self._failure:
            raise self._failure
        defer = self._pending_defer
        # Reads have nothing to commit, and their snapshot may have expired while the connection was idle.
        (self.commit if self._wrote else self.rollback)()
        if defer:
            self._ask("POST", "/db/query?settings=" + self._settings, defer, _JSON)

    def _changes_settings(self, body: bytes) -> bool:
        """Whether these statements would, outside a transaction."""
        before = self._settings
        answer = self._ask("POST", "/db/query?settings=" + before, body, _JSON)
        self._settings = before
        return "settings" in answer

    def _execute(self, verb: str, sql: str, uri: str, body: bytes) -> dict:
        """Send statements, in a transaction if they belong in one."""
        pragma = _bare(sql).lower() if verb == "PRAGMA" else ""
        defers = "defer_foreign_keys" in pragma  # the only PRAGMA that opens a transaction
        if timeout := _BUSY_TIMEOUT.match(pragma):
            self.busy_timeout = int(timeout[1]) / 1000
        # A transaction would ignore foreign_keys=OFF, and a table rebuild would then cascade.
        if self._provisional and re.search(r"\bforeign_keys\b", pragma) and self._changes_settings(body):
            self._end_provisional()
        if verb == "VACUUM":
            self._end_provisional()
        elif not self.in_transaction and not self.autocommit and (defers or not pragma):
            level = re.search(r"level=(\w+)", uri)
            self.begin(consistency=level and level[1])
            self._provisional = True
        if self._provisional and not pragma and _begins_in_sqlite3(sql):
            self._provisional = False
        if not pragma or (defers and re.search("[=(]", pragma)):
            self._pending_defer = body if defers else None
        if "queue&" not in uri:  # the queue merges the writes of many connections
            uri += "&settings=" + self._settings
        return self._run("POST", uri, body, _JSON)

    def _run(self, method, uri, body, headers):
        """Once the transaction has failed nothing is sent until it is ended: its second half must not run alone."""
        if self._failure:
            raise self._failure
        if not self.in_transaction:
            return self._ask(method, uri, body, headers)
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
