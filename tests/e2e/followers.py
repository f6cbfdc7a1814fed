"""Who follows changes (docs/guides/change-data.md): a client of server-sent events, a copy that is made of groups, and random writes.

The copy needs exact values and DDL: the parameters of WHOLE, or exact_values and schema_changes of -cdc-config.
"""
import collections
import http.client
import json
import os
import random
import socket
import sqlite3
import subprocess
import tempfile
import threading

from conftest import PATIENCE, basic, shared_data, wait_until

WHOLE = "ddl&exact&blob_array"

# --- the stream -----------------------------------------------------------------------------------

Message = collections.namedtuple("Message", "event id data comment")  # None what it has not; id is its index; data is parsed


class Stream:
    """One GET with status, headers, and if that is not 200, text.  http2: by curl, which reads ahead."""

    def __init__(self, node, query="", headers=None, http2=False, path="/db/changes", window=None):
        """window: bytes that the kernel takes for a client who does not read."""
        headers = dict(headers or {})
        if node.login is not None:
            headers.setdefault("Authorization", basic(node.login))
        self.curl = self.socket = None
        if http2:
            self.curl = subprocess.Popen(
                ["curl", "-siN", "--http2-prior-knowledge", "-y", str(PATIENCE), "-Y", "1",
                 *("-H%s: %s" % h for h in headers.items()), "http://%s:%d%s?%s" % (node.host, node.http, path, query)],
                stdout=subprocess.PIPE)
            self.body = self.curl.stdout
            self.status = int(self.body.readline().split()[1])
            self.headers = http.client.parse_headers(self.body)
        else:
            c = node.connect()
            if window:
                c.sock = socket.socket()
                c.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, window)
                c.sock.settimeout(PATIENCE)
                c.sock.connect((node.host, node.http))
            c.request("GET", path + "?" + query, headers=headers)
            self.socket = c.sock
            self.body = c.getresponse()
            self.status, self.headers = self.body.status, self.body.headers
        self.text = None
        if self.status != 200:
            self.text = self.body.read().decode()
            self.close()

    def message(self):
        """The next one, also a comment; None at the end.  One that is not whole is dropped."""
        fields = {}
        while True:
            try:
                line = self.body.readline()
            except (ConnectionError, http.client.HTTPException):
                return None
            if not line.endswith(b"\n"):
                return None
            if line == b"\n":
                position = self.position = fields.get("id")
                return Message(fields.get("event"), position and int(position.partition("-")[0]),
                               json.loads(fields["data"]) if "data" in fields else None, fields.get(""))
            name, _, value = line[:-1].decode("utf-8").partition(": ")
            assert name in ("", "event", "id", "data") and name not in fields, line[:200]
            fields[name] = value

    def __iter__(self):
        """The messages that have data."""
        return (m for m in iter(self.message, None) if m.data is not None)

    def next(self):
        assert self.status == 200, (self.status, self.text)
        m = next(iter(self), None)
        assert m, "the stream has ended"
        return m

    def until(self, index):
        """The messages up to that of this index, which has to have one."""
        got = [self.next()]
        while got[-1].id != index:
            assert got[-1].event != "error" and (got[-1].id or 0) < index, got[-1]
            got.append(self.next())
        return got

    def close(self):
        if self.curl:
            self.curl.kill()
            self.curl.wait()
        else:
            self.socket.close()
        self.body.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


# --- the copy -------------------------------------------------------------------------------------

def quoted(name):
    return '"%s"' % name.replace('"', '""')


def typed(values):
    return [(type(v).__name__, v) for v in values]


Table = collections.namedtuple("Table", "stored plain rowid key")  # plain: not generated; key: if there is no rowid


def tables_of(db):
    """All that have rows of their own, by name."""
    tables = {}
    for _, name, kind, _, without_rowid, _ in db.execute("PRAGMA main.table_list").fetchall():
        if kind not in ("table", "shadow") or name.startswith("sqlite_"):
            continue
        columns = db.execute("SELECT name, pk, hidden FROM pragma_table_xinfo(?)", (name,)).fetchall()
        free = [n for n in ("rowid", "_rowid_", "oid") if n not in [c[0].lower() for c in columns]]
        tables[name] = Table([n for n, _, hidden in columns if hidden != 2], [n for n, _, hidden in columns if not hidden],
                             None if without_rowid else free[0], [n for n, pk, _ in columns if pk])
    return tables


def rows_of(db, name, table):
    """With their rowids, for which a query may have no column left."""
    rest = " FROM %s ORDER BY %s" % (quoted(name), table.rowid or ",".join(map(quoted, table.key)))
    return [a + b for a, b in zip(db.execute("SELECT " + (table.rowid or "NULL") + rest),
                                  db.execute("SELECT " + ",".join(map(quoted, table.stored)) + rest))]


class Copy:
    """A plain SQLite database that knows nothing but groups.  It believes none: before has to be what it has, and after
    what it then has.  Its triggers are there only while DDL is run, and its foreign keys are off."""

    def __init__(self):
        self.db = None
        self.rows = 0  # changes that it has applied
        self.begin_anew()

    def begin_anew(self):
        if self.db:
            self.db.close()
        self.db = sqlite3.connect(":memory:", isolation_level=None, check_same_thread=False)
        self.triggers, self.tables = [], {}

    def apply(self, group):
        """False: it is a LOAD or a gap, and the copy has to begin anew."""
        if "gap" in group or any(e["op"] == "LOAD" for e in group["events"]):
            return False
        for e in group["events"]:
            try:
                if e["op"] == "DDL":
                    self.use_settings(e)
                self.define(e["sql"]) if e["op"] == "DDL" else self.change(e)
            except (sqlite3.Error, AssertionError, KeyError) as wrong:
                raise AssertionError("entry %d: %.600r: %.600r" % (group["index"], e, wrong)) from None
        return True

    def take_rows(self, stream):
        """Begin anew with a stream of snapshot=1.  The index of its `ready`; None if it is cut off before."""
        self.begin_anew()
        for n, m in enumerate(stream, 1):
            if m.event:
                return m.id
            assert (m.id, m.data["snapshot"]) == (None, n), m
            assert self.apply(m.data)
        return None

    def use_settings(self, event):
        for name in "legacy_alter_table", "foreign_keys":
            self.db.execute("PRAGMA %s = %s" % (name, event.get(name, False)))

    def define(self, sql):
        for _, trigger in self.triggers:
            self.db.execute(trigger)
        self.db.executescript(sql)
        self.use_settings({})
        self.triggers = self.db.execute("SELECT name, sql FROM sqlite_schema WHERE type = 'trigger'").fetchall()
        for name, _ in self.triggers:
            self.db.execute("DROP TRIGGER " + quoted(name))
        had, self.tables = self.tables, tables_of(self.db)
        if sql.upper().split()[:2] == ["CREATE", "VIRTUAL"]:  # its first rows come as events, too
            for name in self.tables.keys() - had.keys():
                self.db.execute("DELETE FROM " + quoted(name))

    def change(self, e):
        t, name = self.tables[e["table"]], quoted(e["table"])
        before, after = ({k: bytes(v) if isinstance(v, list) else v for k, v in e[side].items()} if side in e else None
                         for side in ("before", "after"))
        assert (before is None, after is None) == (e["op"] == "INSERT", e["op"] == "DELETE")

        def place(row, rowid):
            if t.rowid:
                return " WHERE %s = ?" % t.rowid, [e.get(rowid, 0)]
            assert rowid not in e
            return " WHERE " + " AND ".join(quoted(k) + " = ?" for k in t.key), [row[k] for k in t.key]

        def check(row, rowid):
            where, key = place(row, rowid)
            has = self.db.execute("SELECT %s FROM %s%s" % (",".join(map(quoted, t.stored)), name, where), key).fetchone()
            assert row.keys() == set(t.stored), t.stored
            assert has and typed(has) == typed(row[k] for k in t.stored), "the copy has %.400r" % (has,)

        if before:
            check(before, "old_row_id")
            where, key = place(before, "old_row_id")
            self.db.execute("DELETE FROM " + name + where, key)
        if after:
            names = [t.rowid] * bool(t.rowid) + [quoted(k) for k in t.plain]
            values = [e.get("new_row_id", 0)] * bool(t.rowid) + [after[k] for k in t.plain]
            self.db.execute("INSERT INTO %s(%s) VALUES(%s)" % (name, ",".join(names), ",".join("?" * len(names))), values)
            check(after, "new_row_id")
        self.rows += 1

    def check(self, node):
        """It has the objects, rows and types of that very node.  The index of the backup that it was compared with."""
        backup = node.get("/db/backup?raft_index")
        assert backup.status == 200, backup
        objects = "SELECT type, name FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*'"
        with tempfile.TemporaryDirectory() as directory:
            with open(os.path.join(directory, "db"), "wb") as f:
                f.write(backup.body)
            db = sqlite3.connect(f.name)
            try:
                assert sorted(db.execute(objects)) == sorted([*self.db.execute(objects),
                                                              *(("trigger", name) for name, _ in self.triggers)])
                assert tables_of(db) == self.tables
                for name, table in self.tables.items():
                    theirs, ours = rows_of(db, name, table), rows_of(self.db, name, table)
                    for a, b in zip(theirs, ours):
                        assert typed(a) == typed(b), "%s: the node has %.400r, the copy %.400r" % (name, a, b)
                    assert len(theirs) == len(ours), "%s: the node has %d rows, the copy %d" % (name, len(theirs), len(ours))
            finally:
                db.close()
        return int(backup.headers["X-Rqlite-Index"])


class Follower(threading.Thread):
    """Keeps a Copy, from any of the nodes, as the document says.  Now and then it is as if it was killed: it drops its
    connection and all that it has not applied."""

    def __init__(self, nodes, seed, kills=0.02):
        super().__init__(daemon=True)
        self.nodes, self.rand, self.kills = nodes, random.Random(seed), kills
        self.copy, self.index = Copy(), None
        self.counts = collections.Counter()
        self.last, self.wrong = None, None
        self.start()

    def run(self):
        try:
            while not self.is_there():
                try:
                    self.follow(self.rand.choice(self.nodes))
                except (ConnectionError, http.client.HTTPException):
                    threading.Event().wait(0.02)
        except BaseException as e:  # for wait()
            self.wrong = e

    def is_there(self):
        return self.last is not None and (self.index or 0) >= self.last

    def follow(self, node):
        with Stream(node, WHOLE + ("&snapshot=1" if self.index is None else "&since=%d" % self.index)) as s:
            self.counts[s.status] += 1
            assert s.status in (200, 410, 503), (s.status, s.text)
            if s.status == 410:
                self.index = None
            if s.status != 200:
                raise ConnectionError
            if self.index is None:
                self.index = self.copy.take_rows(s)
                self.counts["snapshots"] += 1
            messages = iter(s)
            while self.index is not None and not self.is_there() and self.rand.random() >= self.kills:
                m = next(messages, None)
                if m is None or m.event == "error":
                    return
                assert m.id == m.data["index"] > self.index, (self.index, m.id)
                rows = self.copy.rows
                self.index = m.id if self.copy.apply(m.data) else None
                self.counts["changes"] += self.copy.rows - rows

    def wait(self, test, what):
        """For as long as it gets on."""
        while not test():
            rows = self.copy.rows
            wait_until(lambda: self.wrong or test() or self.copy.rows != rows, what)
            if self.wrong:
                raise self.wrong

    def finish(self, writer):
        """Have it come to one more write, the last.  Its copy."""
        self.last = writer.mark()
        writer.mark(changes=False)
        self.wait(self.is_there, "the follower to come to entry %d" % self.last)
        return self.copy


# --- random writes --------------------------------------------------------------------------------

SCHEMA = [
    "PRAGMA foreign_keys=ON",
    "CREATE TABLE marks(id INTEGER PRIMARY KEY)",
    "CREATE TABLE parent(id INTEGER PRIMARY KEY, u UNIQUE, v, r REAL, t TEXT, n NUMERIC)",
    "CREATE TABLE child(id INTEGER PRIMARY KEY AUTOINCREMENT, p REFERENCES parent ON DELETE CASCADE ON UPDATE CASCADE, v)",
    "CREATE TABLE orphan(p REFERENCES parent ON DELETE SET NULL ON UPDATE SET NULL, v)",
    "CREATE TABLE late(id INTEGER PRIMARY KEY, p REFERENCES parent ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED)",
    "CREATE TABLE keyed(v, b TEXT, r REAL, a INT, PRIMARY KEY(a DESC, b)) WITHOUT ROWID",
    "CREATE TABLE made(x AS (a + 1), a INT, s REAL AS (a * 2) STORED, id INTEGER PRIMARY KEY, y AS (s + 1), v)",
    "CREATE TABLE made_keyed(x AS (a + 1), a INT, s TEXT AS (a || k) STORED, k INT PRIMARY KEY, v) WITHOUT ROWID",
    "CREATE TABLE strict(id INTEGER PRIMARY KEY, i INT CHECK(i <> 7), r REAL, a ANY) STRICT",
    "CREATE TABLE large(id INTEGER PRIMARY KEY, v, n)",
    "CREATE TABLE audit(what, v)",
    "CREATE TABLE \"odd \"\"name\"\"\"(rowid, \"ü ber\")",
    "CREATE VIRTUAL TABLE words USING fts5(body)",
    "CREATE VIEW both AS SELECT u, v FROM parent",
    "CREATE TRIGGER instead INSTEAD OF INSERT ON both BEGIN INSERT INTO audit VALUES('view', new.v); "
    "INSERT INTO parent(u, v) VALUES(new.u, new.v); END",
    "CREATE TRIGGER priced AFTER UPDATE OF UnitPrice ON Track BEGIN INSERT INTO audit VALUES('price', new.UnitPrice); END",
    "CREATE TRIGGER gone BEFORE DELETE ON child BEGIN INSERT INTO audit VALUES('gone', old.v); END",
    "CREATE TRIGGER picky AFTER INSERT ON keyed BEGIN INSERT INTO audit VALUES('keyed', new.a); SELECT CASE new.a "
    "WHEN 3 THEN RAISE(ROLLBACK, 'three') WHEN 4 THEN RAISE(IGNORE) WHEN 5 THEN RAISE(FAIL, 'five') "
    "WHEN 6 THEN RAISE(ABORT, 'six') END; END",
]
# {k}: a small key.  {id}: one of Chinook's.  {v}: any value.  {c}: a way to meet a conflict.  {t}, {x}: a table and a column that come and go.
ROWS = [
    "INSERT {c} INTO parent(u, v, r, t, n) VALUES({k}, {v}, {v}, {k}, {k}), ({k}, {v}, {k}, 'x', '2.0'), ({k}, {v}, 0.5, 2.5, '1e2')",
    "INSERT {c} INTO parent(id, u) VALUES({k} - 2, {k}), ({k}, {k})",
    "INSERT INTO parent(u) VALUES({k}) ON CONFLICT(u) DO UPDATE SET v = {v}, r = {k} RETURNING id",
    "UPDATE {c} parent SET u = u + 1, r = {k} WHERE id % 3 = {k} % 3",
    "UPDATE {c} parent SET id = {k} WHERE u = {k}",
    "DELETE FROM parent WHERE id % 17 = {k}",
    "INSERT INTO both VALUES({k}, {v}), ({k}, {v})",
    "INSERT INTO child(p, v) SELECT id, {v} FROM parent ORDER BY random() LIMIT 5",
    "INSERT INTO child(p) VALUES(NULL), ({k})",
    "INSERT INTO orphan SELECT id, {v} FROM parent ORDER BY random() LIMIT 3",
    "DELETE FROM orphan WHERE rowid % 5 = {k} % 5",
    "INSERT INTO late(p) VALUES({k})",
    "INSERT {c} INTO keyed VALUES({v}, 'a', {k}, {k}), ({v}, 'b', 0.25, {k}), ({v}, {k}, NULL, {k})",
    "UPDATE {c} keyed SET a = a + 1, v = {v} WHERE a % 4 = {k} % 4",
    "UPDATE keyed SET r = {k} WHERE a = {k}",
    "DELETE FROM keyed WHERE a < {k}",
    "REPLACE INTO made(id, a, v) VALUES({k}, {k}, {v})",
    "UPDATE made SET a = a + 1 WHERE id > {k}",
    "INSERT {c} INTO made_keyed(k, a, v) VALUES({k}, {k}, {v}), ({k}, {k}, {v})",
    "UPDATE {c} made_keyed SET a = {k}, k = k + {k} % 2 WHERE k < {k}",
    "DELETE FROM made WHERE id = {k}; DELETE FROM made_keyed WHERE k = {k}",
    "INSERT {c} INTO strict VALUES({k}, '5', {k}, {v}), ({k}, {k}, '1', {v}), ({k}, {v}, 1.5, '3')",
    "UPDATE {c} strict SET i = i + 1, r = {k}",
    "REPLACE INTO large VALUES({k} % 4, iif({k} % 2, zeroblob({id} * 9), printf('%.*c', {id} * 300, 'é')), 0)",
    "UPDATE large SET n = n + 1 WHERE id = {k} % 4",
    "DELETE FROM audit",
    "INSERT INTO \"odd \"\"name\"\"\" VALUES({v}, {v})",
    "INSERT INTO words VALUES('some words of {k}'), ('and more of {id}')",
    "DELETE FROM words WHERE words MATCH '{k}'",
    "UPDATE Track SET UnitPrice = UnitPrice + 0.01, Composer = {v} WHERE AlbumId = {id}",
    "UPDATE Invoice SET Total = round(Total) WHERE CustomerId = {k}",
    "UPDATE Track SET GenreId = GenreId + {k} WHERE AlbumId = {id}",
    "INSERT {c} INTO PlaylistTrack SELECT {k}, TrackId FROM Track WHERE AlbumId = {id}",
    "DELETE FROM PlaylistTrack WHERE TrackId BETWEEN {id} * 10 AND 3600 AND TrackId % 350 = {id}",
    "INSERT INTO Artist(Name) VALUES('new {id}'); INSERT INTO Album(Title, ArtistId) VALUES('its', last_insert_rowid())",
    "DELETE FROM Artist WHERE ArtistId IN ({id}, {id})",
    "UPDATE InvoiceLine SET Quantity = iif(InvoiceLineId % 40 = {k}, abs(-9223372036854775807 - 1), {k}) WHERE InvoiceId % 99 = {k}",
    "INSERT INTO {t}(a) VALUES({v}), ({v}), ({v})",
    "UPDATE {t} SET a = {v}",
    "UPDATE {t} SET {x} = {v} WHERE random() % 2",
    "DELETE FROM {t} WHERE random() % 3 = 0",
    "INSERT INTO nowhere VALUES(1)",
]
DEFINITIONS = [
    "CREATE TABLE {t}(a, {x} REAL)",
    "CREATE TABLE IF NOT EXISTS {t}(k DEFAULT (random()) PRIMARY KEY, a) WITHOUT ROWID",
    "CREATE TABLE {t} AS SELECT Name AS a, random() AS {x}, UnitPrice FROM Track WHERE AlbumId = {id}",
    "CREATE TABLE {t} AS SELECT iif(TrackId = 9, abs(-9223372036854775807 - 1), 1) AS a FROM Track",
    "ALTER TABLE {t} ADD {x}",
    "ALTER TABLE {t} ADD {x} REAL DEFAULT {k}",
    "ALTER TABLE {t} ADD {x} TEXT NOT NULL DEFAULT 'déjà'",
    "ALTER TABLE {t} ADD {x} DEFAULT x'00ff'",
    "ALTER TABLE {t} ADD {x} DEFAULT -1.5 CHECK(a IS NULL)",
    "ALTER TABLE {t} ADD {x} AS (typeof(a))",
    "ALTER TABLE {t} DROP COLUMN {x}",
    "ALTER TABLE {t} RENAME COLUMN {x} TO {x}",
    "ALTER TABLE {t} RENAME TO {t}",
    "ALTER TABLE Track ADD {x} INT DEFAULT '{k}'",
    "ALTER TABLE Track DROP COLUMN {x}",
    "DROP TABLE {t}",
    "CREATE UNIQUE INDEX i{k} ON {t}(a)",
    "/* why */ CREATE INDEX i{k} ON {t}({x}) -- not",
    "DROP INDEX IF EXISTS i{k}",
    "CREATE TRIGGER g{k} AFTER UPDATE ON {t} BEGIN INSERT INTO audit VALUES('g', old.a); END",
    "CREATE TEMP TABLE passing AS SELECT {v} AS a; INSERT INTO passing VALUES(1); INSERT INTO audit SELECT 't', a FROM passing",
    "INSERT INTO words(words) VALUES('optimize')",
    "ANALYZE parent",
    "VACUUM",
]
VALUES = ["NULL", "0", "-1", "2.0", "0.1", "-1e300", "9e999", "5e-324", "9223372036854775807", "-9223372036854775808", "random()",
          "random() / 7.0", "''", "'5'", "'a\"b\\c'", "'two' || char(10, 10, 13) || 'lines'", "'Grüße 😀'", "x''", "CAST(x'00' AS BLOB)",
          "zeroblob(3)", "datetime('now')", "hex(randomblob(40))"]
CONFLICTS = ["", "", "OR REPLACE", "OR REPLACE", "OR IGNORE", "OR FAIL", "OR ROLLBACK"]


class Writer:
    """Random writes, by a seed, to any of the nodes that answers.  What becomes of one is not looked at."""

    def __init__(self, nodes, seed, loads=0.0):
        """loads: the share of the steps that are one."""
        self.nodes, self.rand, self.loads = nodes, random.Random(seed), loads

    def set_up(self):
        """Chinook, and tables for all that it does not have."""
        with open(shared_data("chinook.sqlite"), "rb") as f:
            chinook = f.read()
        wait_until(lambda: self.nodes[0].post("/db/load", chinook, headers={"Content-Type": "application/octet-stream"}).outcome == [], "a load")
        self.nodes[0].write(*SCHEMA)
        return self

    def __getitem__(self, name):
        r = self.rand
        return {"k": lambda: r.randrange(25), "id": lambda: r.randrange(350), "v": lambda: r.choice(VALUES),
                "c": lambda: r.choice(CONFLICTS), "t": lambda: "t%d" % r.randrange(3), "x": lambda: "x%d" % r.randrange(3)}[name]()

    def statements(self, most=6):
        r = self.rand
        return [r.choice(DEFINITIONS if r.random() < 0.12 else ROWS).format_map(self) for _ in range(r.randint(1, most))]

    def nested(self):
        """With savepoints, in a transaction or as one."""
        r = self.rand
        body = r.choice([["BEGIN"], ["SAVEPOINT a"], ["BEGIN", "SAVEPOINT a"]])
        for _ in range(r.randint(1, 6)):
            body += self.statements(2) + [r.choice(["SAVEPOINT", "SAVEPOINT", "ROLLBACK TO", "RELEASE"]) + r.choice([" a", " b"])]
        return body + r.choice([["COMMIT"], ["COMMIT"], ["COMMIT", *self.statements(2)], ["ROLLBACK", *self.statements(2)], []])

    def step(self):
        """One request, or one transaction of several."""
        r = self.rand
        node, kind = r.choice([n for n in self.nodes if n.alive()]), r.randrange(10)
        try:
            if r.random() < self.loads:
                self.load(node)
            elif kind < 7:
                path = ["execute", "execute", "request", "execute?transaction", "request?transaction", "execute?queue",
                        "execute?queue&wait"][kind]
                node.post("/db/" + path, self.statements())
            elif kind < 9:
                node.post("/db/execute", self.nested())
            else:
                self.transact(node)
        except (ConnectionError, http.client.HTTPException):
            pass

    def transact(self, node):
        name = "new"
        for body in (self.statements(2), self.statements(2), self.statements(1) + [self.rand.choice(["COMMIT"] * 4 + ["ROLLBACK"])]):
            answer = node.post("/db/request?tx=" + name, body)
            name = answer.status == 200 and answer.json.get("tx")
            if not name:
                return

    def load(self, node):
        if self.rand.randrange(2):
            node.post("/db/load", "INSERT INTO audit VALUES('loaded', 1);", headers={"Content-Type": "text/plain"})
            return
        backup = node.get("/db/backup")
        if backup.status == 200:
            node.post("/db/load", backup.body, headers={"Content-Type": "application/octet-stream"})
            node.post("/db/execute", SCHEMA[:1])

    def mark(self, changes=True):
        """The index of a write that has a group, behind all that was queued.  Unless it changes, no row stays of it."""
        def written(node, params):
            answer = node.post("/db/execute?" + params, ["INSERT INTO marks VALUES(NULL)" + (
                "" if changes else "; DELETE FROM marks WHERE id = last_insert_rowid()")])
            return answer.status == 200 and "error" not in answer.text and answer.json

        alive = [n for n in self.nodes if n.alive()]
        for node in alive:
            wait_until(lambda: written(node, "queue&wait"), "an empty queue")
        return wait_until(lambda: written(alive[0], "raft_index"), "a write to be taken")["raft_index"]
