"""Run one database's statements on unmodified SQLite and on a node, and collect the differences."""
import collections
import random
import re

from statements import head
from transports import Driver, Http
from unmodified_sqlite import Control, contents

Difference = collections.namedtuple("Difference", "database statement kind sql want got")
VARIES = re.compile(r"'now'|current_(time|date)|random|\b(date|time|datetime|julianday|unixepoch)\(\)|dbstat", re.I)
SETS_ENCODING = re.compile(r"PRAGMA\s+ENCODING\s*=")
SETS_FOR_REQUEST = re.compile(r"PRAGMA\s+(?:\w+\.)?(IGNORE_CHECK_CONSTRAINTS|LEGACY_ALTER_TABLE|RECURSIVE_TRIGGERS|REVERSE_UNORDERED_SELECTS|AUTOMATIC_INDEX)\s*[=(]")
STATEMENTS_PER_CHECK, STATEMENTS_PER_REQUEST = 300, 40


def first_difference(want, got):
    # repr() distinguishes 1 from 1.0.
    for i, (a, b) in enumerate(zip([*want, None], [*got, None], strict=False)):
        if repr(a) != repr(b):
            return f"row {i} of {len(want)}: {a!r:.400}", f"row {i} of {len(got)}: {b!r:.400}"


def empty_database(statements):
    """A node takes its encoding only from a loaded file."""
    db = Control()
    for sql in *[s[0] for s in statements[:3] if s and SETS_ENCODING.match(head(s[0]))], "CREATE TABLE t(x)", "DROP TABLE t", "VACUUM":
        db.run(sql)
    image = db.image()
    db.close()
    return image


class Replay:
    """Subclasses decide how statements reach the node, in execute() and reconnect()."""

    def __init__(self, node, name, statements):
        self.http, self.name, self.empty = Http(node), name, empty_database(statements)
        self.statements = [s for s in statements if not (s and SETS_ENCODING.match(head(s[0])))]
        self.differences, self.counts = [], collections.Counter()
        self.position = self.checked = self.rowid = 0
        self.diverged = False
        self.control = Control(self.empty)
        self.control.run("SELECT * FROM sqlite_schema")
        assert not (error := self.http.load(self.empty)), error

    def close(self):
        self.control.close()
        self.http.close()

    def expect(self, sql, values):
        result = self.control.run(sql, values)
        if "error" in result and re.match(r"ALTER|CREATE\s+VIRTUAL", head(sql)) and self.control.in_transaction():
            self.control.run("PRAGMA writable_schema=RESET")  # SQLite would keep the failed change in its schema cache
        return result

    def report(self, kind, sql, want, got):
        self.differences.append(Difference(self.name, self.position, kind, " ".join(sql.split())[:600], str(want)[:600], str(got)[:600]))

    def compare(self, sql, want, got):
        self.counts["statements"] += 1
        if ("error" in want) != ("error" in got):
            self.report("refused" if "error" in got else "accepted", sql, want.get("error"), got.get("error"))
            self.diverged |= not head(sql).startswith(("SELECT", "EXPLAIN"))
        elif "error" in want:
            self.counts["that fail on both sides"] += 1
            # The server may append advice after a comma.
            if not (got["error"] + ",").startswith(want["error"] + ",") or want["code"] != got.get("code", want["code"]):
                self.report("error", sql, (want["error"], want["code"]), (got["error"], got.get("code")))
        elif not VARIES.search(sql):
            self.compare_results(sql, want, got)
        self.rowid = want.get("rowid", self.rowid)

    def compare_results(self, sql, want, got):
        # The first columns of a query plan are bytecode addresses.
        a, b = ([row[3:] for row in r["rows"]] if head(sql).startswith("EXPLAIN") else r["rows"] for r in (want, got))
        if repr(a) != repr(b):
            self.report("order" if sorted(map(repr, a)) == sorted(map(repr, b)) else "rows", sql, *first_difference(a, b))
        elif want["columns"] != got.get("columns", []) and not head(sql).startswith("ALTER"):
            self.report("columns", sql, want["columns"], got.get("columns"))
        elif head(sql).startswith(("INSERT", "UPDATE", "DELETE", "REPLACE")) and "changes" in got:
            if want["changes"] != got["changes"] or want["rowid"] not in (got["rowid"], 0, self.rowid):
                self.report("counters", sql, (want["changes"], want["rowid"]), (got["changes"], got["rowid"]))
                self.diverged = True

    def compare_images(self, kind, want, got, ignore="$^"):
        self.counts["checks of " + kind] += 1
        if want[100:] == got[100:] and want[56:64] == got[56:64]:  # the pages, the encoding and user_version
            return True
        want, got = contents(want), contents(got)
        for side in want, got:
            side["(schema)"] = [row for row in side["(schema)"] if not re.match(ignore, row[1])]
        names = [name for name in {**want, **got} if repr(want.get(name)) != repr(got.get(name)) and not re.match(ignore, name)]
        for name in names:
            self.report(kind, name, *first_difference(want.get(name, ["missing"]), got.get(name, ["missing"])))
        return not names

    def compare_contents(self):
        """After a difference, the control continues from the node's contents, so that it is reported once."""
        image = self.http.get("/db/backup")
        if not self.compare_images("contents", self.control.image(), image):
            self.control.replace(image)
        self.diverged, self.checked = False, self.position

    def run(self):
        for position, statement in enumerate([*self.statements, None]):
            self.position = position
            if statement:
                self.execute(*statement)
            else:
                self.reconnect()
            if not self.control.in_transaction() and (self.diverged or position > self.checked + STATEMENTS_PER_CHECK):
                self.compare_contents()
        self.compare_contents()


class JsonReplay(Replay):
    """One request for each statement, each transaction, or each run of SELECTs or of INSERTs.

    Settings that end with their request are sent again at the start of each."""

    def __init__(self, *args):
        super().__init__(*args)
        self.pending, self.settings = [], {}
        self.http.request([("PRAGMA foreign_keys=OFF", [])])  # a load leaves them on

    def flush(self):
        if not self.pending:
            return
        before, current = [(sql, []) for sql in self.settings.values()], self.position
        after = [("SELECT 1", [])] if SETS_FOR_REQUEST.match(head(self.pending[-1][1])) else []
        results = self.http.request([*before, *(item[1:3] for item in self.pending), *after])[len(before):]
        for (position, sql, _, want), got in zip(self.pending, results, strict=False):
            self.position = position
            self.compare(sql, want, got)
            if "error" not in want and (setting := SETS_FOR_REQUEST.match(head(sql))):
                self.settings[setting[1]] = sql
        self.pending, self.position = [], current

    def execute(self, sql, values):
        if re.match(r"CREATE\s+TEMP|CREATE[\w\s]+\bTEMP\.", head(sql)):  # it would end with the request
            return
        verb = head(sql)[:6]
        if self.pending and not self.control.in_transaction() and verb != head(self.pending[0][1])[:6]:
            self.flush()
        self.pending.append((self.position, sql, values, self.expect(sql, values)))
        continues = head(self.pending[0][1])[:6] in ("SELECT", "INSERT") and len(self.pending) < STATEMENTS_PER_REQUEST
        if not self.control.in_transaction() and not continues:
            self.flush()

    def reconnect(self):
        if self.control.in_transaction():
            self.execute("ROLLBACK", [])

    def compare_contents(self):
        self.flush()
        super().compare_contents()


class ConnectionReplay(Replay):
    """One call of the Python driver for each statement."""

    def __init__(self, node, *args):
        super().__init__(node, *args)
        self.driver = Driver(node)

    def close(self):
        self.driver.close()
        super().close()

    def execute(self, sql, values):
        self.compare(sql, self.expect(sql, values), self.driver.run(sql, values))
        if self.driver.in_transaction() != self.control.in_transaction():
            self.report("transaction", sql, self.control.in_transaction(), self.driver.in_transaction())
            self.roll_back()
            self.diverged = True

    def roll_back(self):
        for side in self.control, self.driver:
            if side.in_transaction():
                side.run("ROLLBACK")

    def reconnect(self):
        self.roll_back()
        self.driver.close()
        self.control, self.driver = self.control.reopened(), Driver(self.http.node)


class TransactionReplay(ConnectionReplay):
    """Adds optimistic transactions around runs of statements. Another client writes before each COMMIT, which must not conflict."""

    OUTSIDE = re.compile(r"BEGIN|COMMIT|END|ROLLBACK|SAVEPOINT|RELEASE|VACUUM|PRAGMA\s+(\w+\.)?(FOREIGN_KEYS|AUTO_VAC)")

    def __init__(self, *args):
        super().__init__(*args)
        self.random, self.remaining, self.reads_any_table = random.Random(self.name), 0, False
        self.execute_added("CREATE TABLE other_client AS SELECT 0 AS n")

    def execute_added(self, sql):
        super().execute(sql, [])
        self.counts["statements"] -= 1

    def begin(self):
        self.remaining, self.reads_any_table = self.random.choice([1, 2, 5, 11, 39]), False
        self.control.run("BEGIN")
        assert "error" not in (result := self.driver.run("BEGIN CONCURRENT")), result

    def commit(self):
        if not self.remaining:
            return
        self.remaining = 0
        self.counts["added transactions"] += 1
        if not self.reads_any_table:
            self.http.request([("UPDATE other_client SET n = 1 - n", [])] * 2)
        self.execute_added("COMMIT")
        self.roll_back()  # after a deferred constraint has failed

    def execute(self, sql, values):
        if self.OUTSIDE.match(head(sql)):
            self.commit()
        elif not self.control.in_transaction():
            self.begin()
        self.reads_any_table |= "rtreecheck" in sql  # every concurrent write would conflict [sql#node-local-values]
        super().execute(sql, values)
        if not self.control.in_transaction():
            self.remaining = 0
        elif self.remaining > 1:
            self.remaining -= 1
        else:
            self.commit()

    def reconnect(self):
        self.commit()
        super().reconnect()
