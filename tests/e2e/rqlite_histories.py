"""Seeded histories on real rqlite nodes, and their adoption. Every value is compared with the last leader's.

    rqlite_histories.py record DIR RQLITE FIRST_SEED COUNT    keeps rqlite's directories and rows in DIR/SEED
    rqlite_histories.py adopt DIR [EARLIER_RQLITED]           adopts copies of them, and prints a table

The seed chooses the requests and faults, but not their timing. Power cuts need root; otherwise the WAL is truncated."""
import collections
import contextlib
import http.client
import itertools
import json
import os
import random
import shutil
import signal
import sqlite3
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

from conftest import RQLITED, Node, wait_until
from volumes import Volume

TIMEOUTS = ["-raft-timeout", "500ms", "-raft-election-timeout", "500ms", "-raft-leader-lease-timeout", "500ms"]
UNREACHABLE = OSError, http.client.HTTPException
KINDS = ["ordinary"] * 4 + ["procedure"] + ["mishap"] * 2 + ["stale"] * 3
CLOCKS = ["CURRENT_TIMESTAMP", "(strftime('%Y-%m-%d %H:%M:%f'))", "(unixepoch())", "(julianday())"]
SLOW = "UPDATE acct SET n = n WHERE id = (WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 20000) SELECT max(i) FROM c)"


def make_nodes(directory, seed, count, program):
    """rqlite's files record the addresses, so each seed has its own."""
    nodes = []
    for i in range(1, count + 1):
        os.makedirs(f"{directory}/{i}", exist_ok=True)
        node = Node(f"{directory}/{i}", str(i))
        node.host, node.http, node.raft = f"127.48.{seed // 250 % 250}.{seed % 250 + 1}", 9400 + i, 9500 + i
        node.program, node.timeouts = program, TIMEOUTS
        nodes.append(node)
    return nodes


def kill(nodes):
    running = [node for node in nodes if node.alive()]
    for node in running:
        node.freeze()
    for node in running:
        node.kill()


def read_rows(node):
    tables = {"sqlite_master": node.query("SELECT name, sql FROM sqlite_master WHERE name NOT GLOB 'sqlite_stat*' ORDER BY 1")}
    for name, sql in tables["sqlite_master"]:
        if sql and sql.startswith(("CREATE TABLE", "CREATE VIRTUAL")) and not name.startswith("search_"):
            columns = [c for c, in node.query(f"SELECT name FROM pragma_table_info('{name}')")] + ["rowid"] * ("WITHOUT" not in sql)
            values = ", ".join(f"iif(typeof({c}) = 'real', {c}, quote({c}))" for c in columns)
            tables[name] = sorted(node.query(f"SELECT {values} FROM {name}"), key=str)
    return tables


class History:
    def __init__(self, directory, peer, seed):
        self.random, self.kind, self.events = random.Random(seed), KINDS[seed % len(KINDS)], []
        usage = subprocess.run([peer, "-h"], capture_output=True, text=True, check=False).stderr
        self.is_v7 = "-on-disk-startup" in usage
        self.has_file = not self.is_v7 or self.kind == "stale" or self.random.random() < 0.75
        self.fault = self.random.choice(["power", "power", "startup", "behind", "truncated", "edited"]) if self.kind == "stale" else None
        count = 3 if self.fault == "behind" or (self.fault is None and self.random.random() < 0.3) else 1
        self.nodes = make_nodes(directory, seed, count, peer)
        self.flags = ["-fk"] * self.random.randrange(2) + ["-on-disk"] * (self.is_v7 and self.has_file)
        self.clock = self.random.choice(CLOCKS if self.has_file else CLOCKS[:2])
        self.leader, self.volume, self.numbers, self.streamed = self.nodes[0], None, itertools.count(1), None
        for node in self.nodes:
            node.flags = list(self.flags)
            if "-raft-heartbeat-timeout" in usage:
                node.timeouts = ["-raft-heartbeat-timeout", *TIMEOUTS[1:]]

    def find_leader(self):
        def leads(node):
            with contextlib.suppress(*UNREACHABLE, ValueError, KeyError):
                raft = node.get("/status").json["store"]["raft"]
                return raft["state"] == "Leader" and node.post("/db/query?level=strong", ["SELECT 1"]).outcome
        self.leader = wait_until(lambda: next(filter(leads, self.nodes), None), "a leader", pause=0.2)

    def start(self):
        first = self.leader
        if self.fault == "power" and os.geteuid() == 0:
            self.volume = Volume(first, first.data + ".img")
            assert self.volume.attach()
        if self.is_v7 and self.random.random() < 0.5:
            first.flags += ["-raft-snap=25", "-raft-snap-int=50ms"]
        first.start()
        for node in self.nodes[1:]:
            node.start(*node.flags, "-join", f"http://{first.host}:{first.http}" if self.is_v7 else f"{first.host}:{first.raft}")
        token = self.random.choice(["'none'", "(lower(hex(randomblob(8))))"])
        self.send(f"CREATE TABLE users(id INTEGER PRIMARY KEY AUTOINCREMENT, name UNIQUE, token DEFAULT {token}, at DEFAULT {self.clock})",
                  f"CREATE TABLE posts(id INTEGER PRIMARY KEY, user REFERENCES users ON DELETE CASCADE, body, n DEFAULT 0, at DEFAULT {self.clock})",
                  f"CREATE TRIGGER touch AFTER UPDATE OF n ON posts BEGIN UPDATE posts SET at = {self.clock} WHERE id = new.id; END",
                  "CREATE TABLE settings(v, k TEXT COLLATE NOCASE, part REAL, PRIMARY KEY(part, k)) WITHOUT ROWID",
                  f"CREATE TABLE stream(n, at DEFAULT {self.clock})", "CREATE VIRTUAL TABLE search USING fts4(body)",
                  "CREATE TABLE acct(id INTEGER PRIMARY KEY, n)", "INSERT INTO acct VALUES(1, 100), (2, 0)", "INSERT INTO users(name) VALUES('first')")

    def send(self, *statements, path="/db/execute"):
        assert self.leader.post(path, list(statements)).status == 200

    def write(self, count):
        for n in itertools.islice(self.numbers, count):
            some = self.random.randint(1, n // 4 + 1)
            usual = [[["INSERT INTO users(name) VALUES(:name)", {"name": f"user {self.random.randint(1, n)}"}]],
                     [f"INSERT INTO users(name) VALUES('u{n}'); INSERT INTO posts(user, body) VALUES(last_insert_rowid(), x'00ff')"],
                     [["INSERT INTO posts(user, body) VALUES(?, ?)", some, n / 7]], [f"UPDATE posts SET n = n + 1 WHERE id = {some}"],
                     [f"REPLACE INTO settings VALUES({n}, '{self.random.choice('aAbB')}', {some % 2})"], [f"INSERT INTO search VALUES('word {n}')"],
                     [f"UPDATE acct SET n = n - {some} WHERE id = 1", f"UPDATE acct SET n = n + {some} WHERE id = 2"]]
            rare = [[f"DELETE FROM users WHERE id = {some + 1}"], [f"ALTER TABLE posts ADD c{n} DEFAULT {n}"], [f"CREATE INDEX i{n} ON posts(at)"],
                    ["DROP TABLE IF EXISTS report", "CREATE TABLE report AS SELECT user, count(*) n FROM posts GROUP BY 1"],
                    [f"UPDATE users SET at = {self.clock} WHERE id = 1"], ["DELETE FROM settings"], ["INSERT INTO missing VALUES(1)"]]
            self.send(*self.random.choice(usual * 5 + rare), path=self.random.choice(["/db/execute", "/db/execute?transaction", "/db/request"]))

    def snapshot(self):
        for node in [] if self.is_v7 else self.nodes:
            node.post("/snapshot")

    def restart(self):
        self.random.choice(self.nodes).kill().launch()
        for node in self.nodes:
            node.wait_ready()
        self.find_leader()

    def reload(self):
        assert self.leader.post("/db/load", self.leader.get("/db/backup").body).status in (200, 500)  # v7 rejects WAL mode

    def half_transaction(self):
        self.send("UPDATE acct SET n = n - 30 WHERE id = 1", "UPDATE acct SET m = m + 30 WHERE id = 2", path="/db/request?transaction")

    def parameter_name(self):
        self.send(["INSERT INTO users(name) VALUES(:v)", {":v": "typo"}])

    def pragma(self):
        self.send(f"PRAGMA foreign_keys={int('-fk' not in self.flags)}", "INSERT INTO posts(user) VALUES(1)")
        self.snapshot()
        self.send("DELETE FROM users WHERE id = 1", "INSERT INTO posts(user) VALUES(999)")

    def open_transaction(self):
        self.send("BEGIN; CREATE TABLE acct(v); COMMIT")

    def optimistic_lock(self):
        self.send("INSERT INTO posts(id, user) VALUES(500, 1)")
        for _ in range(3):
            at = self.leader.one("SELECT at FROM posts WHERE id = 500")
            time.sleep((0.99 - time.time()) % 1)  # so the write is logged in one second, and executed in the next
            self.send([SLOW], ["UPDATE posts SET n = n + 1 WHERE id = 500 AND at = ?", at])

    def do(self, *choices):
        event = self.random.choice(choices)
        self.events.append(event.__name__)
        event()

    def killed(self):
        kill(self.nodes)

    def stopped(self):
        for node in sorted(self.nodes, key=lambda node: node is self.leader):
            node.process.send_signal(signal.SIGTERM)
            node.wait_end()

    def stopped_together(self):
        for node in self.nodes:
            node.process.send_signal(signal.SIGTERM)
        for node in self.nodes:
            node.wait_end()

    def killed_under_load(self):
        def stream():
            with contextlib.suppress(*UNREACHABLE, AssertionError):
                for n in self.numbers:
                    self.leader.execute(["INSERT INTO stream(n) VALUES(?)", n])
                    self.streamed[str(n)] = None
                    self.streamed[str(n)] = self.leader.one(f"SELECT iif(typeof(at) = 'real', at, quote(at)) FROM stream WHERE n = {n}")
        self.streamed = {}
        writers = [threading.Thread(target=stream) for _ in range(3)]
        for writer in writers:
            writer.start()
        wait_until(lambda: len(self.streamed) > 15, "writes")
        kill(self.nodes)
        for writer in writers:
            writer.join()

    def take_last_snapshots(self):
        """As the migration page says."""
        if self.is_v7:
            self.stopped()
            for node in self.nodes:
                node.launch(*self.flags, "-raft-snap=1", "-raft-snap-int=200ms")
            self.find_leader()
        index = int(self.leader.get("/status").json["store"]["raft"]["last_log_index"])
        for node in self.nodes:
            field = "last_snapshot_index" if self.is_v7 else "applied_index"
            wait_until(lambda node=node, field=field: int(node.wait_ready().get("/status").json["store"]["raft"][field]) >= index, field, pause=0.2)
        self.snapshot()

    def spoil(self):
        node, wal = self.leader, Path(self.leader.in_data("db.sqlite-wal"))
        self.events.append(self.fault)
        if self.volume:
            self.volume.cut_off_and_attach()
            shutil.copytree(node.data, node.data + ".cut")
            return
        if self.fault == "behind":  # followers learn of a commit with the next message
            self.send("INSERT INTO stream VALUES(0, 0)")
            self.streamed = {"0": "0"}
        kill(self.nodes)
        if self.fault == "behind":
            shutil.rmtree(node.data)
        elif self.fault == "startup":
            node.launch()
            wait_until(lambda: "entering leader" in node.log() or "is now Leader" in node.log() or self.random.random() < 0.002, "a start", pause=0.002)
            node.kill()
        elif self.fault == "edited":
            with contextlib.closing(sqlite3.connect(node.in_data("db.sqlite"))) as db:
                db.executescript(self.random.choice(["DELETE FROM acct", "UPDATE users SET at = '2030-01-01 00:00:00'"]))
        elif wal.exists():
            os.truncate(wal, self.random.randint(0, wal.stat().st_size))

    def run(self):
        self.start()
        for _ in range(self.random.randint(1, 3)):
            self.write(self.random.randint(3, 20))
            self.do(*[self.snapshot] * 4, self.restart, self.restart, self.reload)
        if self.kind == "mishap":
            self.do(self.half_transaction, self.parameter_name, self.pragma, self.open_transaction, self.optimistic_lock)
        self.write(self.random.randint(self.kind == "procedure", 20))
        if self.volume:
            subprocess.run(["sync", "--file-system", self.leader.data], check=True)
            self.write(10)
        if self.kind == "procedure":
            self.send("UPDATE acct SET n = n + 1")
            self.take_last_snapshots()
        rows = read_rows(self.leader)
        if self.fault:
            self.spoil()
        elif self.kind == "procedure":
            self.stopped()
        else:
            self.do(self.killed, self.killed, self.stopped, self.stopped_together, *[self.killed_under_load] * 2 * (self.kind == "ordinary"))
        return {"kind": self.kind, "events": self.events, "nodes": len(self.nodes), "flags": self.flags, "has_file": self.has_file,
                "rows": rows, "streamed": self.streamed}

    def close(self):
        kill(self.nodes)
        if self.volume:
            self.volume.detach()
            os.unlink(self.volume.image)
            os.rename(self.leader.data + ".cut", self.leader.data)


def record(directory, peer, seed):
    with contextlib.closing(History(directory, peer, seed)) as history:
        facts = history.run()
    Path(directory, "history.json").write_text(json.dumps({"seed": seed, **facts}), encoding="ascii")


# --- adoption ---

OUTCOMES = ["exact", "other volatile values", "refused", "other rows"]  # from best to worst
VOLATILE = {"users": (2, 3), "posts": (4,), "stream": (1,)}


def grade(facts, rows):
    def stable(tables):
        return {name: sorted(str([v for i, v in enumerate(row) if i not in VOLATILE.get(name, ())]) for row in table) for name, table in tables.items()}

    expected = dict(facts["rows"])
    if streamed := facts["streamed"]:  # an unacknowledged write may be present, and an unread time is unknown
        expected["stream"] = sorted(map(list, streamed.items()), key=str)
        rows["stream"] = sorted(([n, streamed[n] and at] for n, at, _ in rows["stream"] if n in streamed), key=str)
    return "exact" if rows == expected else "other volatile values" if stable(rows) == stable(expected) else "other rows"


def adopt(directory, facts, program):
    """The outcome, and the warnings or the refusal."""
    def is_refused(node):
        return not node.alive() or "was not adopted" in node.log()

    def is_ready(node):
        with contextlib.suppress(*UNREACHABLE):
            return node.get("/readyz").status == 200

    with tempfile.TemporaryDirectory() as copy:
        shutil.copytree(directory, copy, dirs_exist_ok=True)
        nodes = [node for node in make_nodes(copy, facts["seed"], facts["nodes"], program) if os.path.exists(node.data)]
        try:
            for node in nodes:
                node.launch(*facts["flags"])
            wait_until(lambda: any(map(is_refused, nodes)) or all(map(is_ready, nodes)), "the adoption")
            if any(map(is_refused, nodes)):
                return "refused", [line for node in filter(is_refused, nodes) for line in node.log().splitlines()[-3:]]
            warnings = [text for node in nodes for text in node.get("/status").json["adoption"].get("warnings", [])]
            return grade(facts, read_rows(nodes[0])), warnings
        finally:
            kill(nodes)


def check(directory, earlier=None):
    """The history's class, its outcomes now and with the earlier program, and the guarantees that it violates."""
    facts = json.loads(Path(directory, "history.json").read_text(encoding="ascii"))
    kind = facts["kind"] + ("" if facts["has_file"] else " in memory")
    outcome, warnings = adopt(directory, facts, RQLITED)
    before = earlier and adopt(directory, facts, earlier)[0]
    violations = {"differs silently": outcome != "exact" and not warnings,
                  "is worse than before": before and OUTCOMES.index(outcome) > OUTCOMES.index(before) or False,
                  "is refused": kind == "ordinary" and outcome == "refused",
                  "is not exact": facts["kind"] == "procedure" and outcome != "exact",
                  "loses a write": facts["kind"] != "mishap" and outcome == "other rows"}
    if outcome != "exact":
        print(facts["seed"], kind, facts["nodes"], facts["events"], f"{outcome} (before: {before})", warnings, flush=True)
    return kind, outcome, before, [f"seed {facts['seed']} {text}" for text, holds in violations.items() if holds]


def main(action, directory, *more):
    if action == "record":
        for seed in range(int(more[1]), int(more[1]) + int(more[2])):
            record(f"{directory}/{seed}", more[0], seed)
        return None
    results = [check(path.parent, *more) for path in sorted(Path(directory).glob("*/history.json"))]
    print(" / ".join(OUTCOMES))
    for kind in sorted({result[0] for result in results}):
        now, before = (collections.Counter(result[i] for result in results if result[0] == kind) for i in (1, 2))
        print(kind, [now[outcome] for outcome in OUTCOMES], "before:", [before[outcome] for outcome in OUTCOMES])
    return "\n".join(text for result in results for text in result[3]) or None


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
