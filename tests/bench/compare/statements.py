"""CPU time of large statements, beside the sqlite3 shell on a file, which also provides the expected results."""
import random
import shutil
import sqlite3
import time
from contextlib import closing
from pathlib import Path

import big
from nodes import Node

from .results import NO_CAPTURE, SQLITE, Row, growth
from .run import Run, children_cpu, interleave, output, series, verify

TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, k INTEGER, body TEXT, doc TEXT)"
INDEX = "CREATE INDEX t_k ON t(k)"
FTS_TABLE = "CREATE VIRTUAL TABLE f USING fts5(body)"
FTS_FILL = "INSERT INTO f(rowid, body) SELECT id, body FROM t"
READS = {
    "Scan": "SELECT sum(k % 7) FROM t WHERE body LIKE '%b1%'",
    "Query with a join": "SELECT sum(length(b.body)) FROM t a JOIN t b ON b.id = a.k % (SELECT max(id) FROM t) + 1",
    "FTS5 query": "SELECT sum(rowid) FROM (SELECT rowid FROM f WHERE f MATCH 'a1* OR b2*' ORDER BY rank, rowid LIMIT 10)",
    "JSON extraction": "SELECT sum(doc ->> 'n') FROM t WHERE doc ->> '$.tags[1]' < 5",
}


def fill(rows: int) -> str:
    """Rows of about 80 bytes. The keys are scattered, and the same on every system."""
    return series(rows) + ("INSERT INTO t SELECT i, i * 2654435761 % 4294967291, "
                           "printf('the a%d and b%d of c%d in d%d', i % 101, i % 1009, i % 10007, i % 100003), "
                           """printf('{"n":%d,"tags":[%d,%d]}', i, i % 7, i % 11) FROM n""")


class Shell:
    def __init__(self, path: Path) -> None:
        self.path = path

    def value(self, *statements: str) -> str:
        # Debian enables secure_delete, unlike SQLite's default. It makes DELETE five times as expensive.
        text = output("sqlite3", "-init", "/dev/null", "-batch", "-bail", self.path, "PRAGMA secure_delete = 0", *statements)
        return text.partition("\n")[2]

    def cpu(self) -> float:
        return children_cpu()


def make_file(path: Path, rows: int) -> None:
    """Create a database of about 96 bytes per row, with one index on a scattered key."""
    Shell(path).value("CREATE TABLE t(id INTEGER PRIMARY KEY, k INTEGER, body TEXT)",
                      f"INSERT INTO t SELECT value, random() >> 32, hex(randomblob(34)) FROM generate_series(1, {rows})", INDEX)


def database(run: Run, system: str, scratch: str) -> Node | Shell:
    return Shell(Path(scratch, "shell.sqlite")) if system == SQLITE else run.node(system, scratch)


def writers(run: Run) -> list[str]:
    """Only rqlited captures changes by default, so bulk writes are also measured without that."""
    return [*run.binaries, NO_CAPTURE, SQLITE]


def write(db: Node | Shell, *statements: str) -> float:
    """Return the CPU seconds, including the background work that the statements cause."""
    before = db.cpu()
    if isinstance(db, Shell):
        db.value(*statements)
    else:
        db.post("/db/execute", statements)
        db.settle()
    return db.cpu() - before


def delete_all(run: Run, rows: int) -> Row:
    row = run.add(Row(f"`DELETE FROM t`, {rows:,} rows, one index", "CPU s", SQLITE))
    source = run.directory / "delete.sqlite"
    make_file(source, rows)
    for system in interleave(writers(run), run.long_rounds):
        with run.scratch() as scratch:
            db = database(run, system, scratch)
            if isinstance(db, Shell):
                shutil.copyfile(source, db.path)
            else:
                big.send(db, "/boot", source)
                db.settle()
            verify(f"rows in {system} before DELETE", db.value("SELECT count(*) FROM t"), rows)
            row.record(system, write(db, "DELETE FROM t"))
            verify(f"rows in {system} after DELETE", db.value("SELECT count(*) FROM t"), 0)
    source.unlink()
    return row


def delete(run: Run) -> None:
    rows = run.scaled(500_000)
    small, large = delete_all(run, rows), delete_all(run, 10 * rows)
    run.add(growth("`DELETE FROM t`, cost of 10 × the rows", small, large))


def build(run: Run) -> None:
    count = run.scaled(200_000)
    steps = {"Bulk fill": fill(count), "Bulk `UPDATE`": "UPDATE t SET k = k + 1", "Index build": INDEX, "FTS5 build": FTS_FILL}
    rows = {sql: run.add(Row(f"{title}, {count:,} rows", "CPU s", SQLITE)) for title, sql in steps.items()}
    for system in interleave(writers(run), run.long_rounds):
        with run.scratch() as scratch:
            db = database(run, system, scratch)
            write(db, TABLE, FTS_TABLE)
            for sql, row in rows.items():
                row.record(system, write(db, sql))
            for source in "t INDEXED BY t_k WHERE k >= 0", "f('the')":
                verify(f"{source} on {system}", db.value(f"SELECT count(*) FROM {source}"), count)


def time_reads(run: Run, shell: Shell, queries: dict[str, str], reference: str = SQLITE) -> list[Row]:
    """Boot each server from the shell's file, and add a row for each title and query."""
    nodes = {system: run.node(system, str(shell.path.parent)) for system in run.binaries}
    for node in nodes.values():
        big.send(node, "/boot", shell.path)
        node.settle()
    databases = {**nodes, SQLITE: shell} if reference == SQLITE else nodes
    rows = [run.add(Row(title, "CPU ms", reference)) for title in queries]
    for row, sql in zip(rows, queries.values(), strict=True):
        expected = shell.value(sql)
        for system in interleave(databases, run.rounds):
            db = databases[system]
            before = db.cpu()
            verify(f"{row.title} on {system}", db.value(sql), expected)
            row.record(system, 1000 * (db.cpu() - before))
    return rows


def reads(run: Run) -> None:
    count = run.scaled(200_000)
    with run.scratch() as scratch:
        shell = Shell(Path(scratch, "shell.sqlite"))
        shell.value(TABLE, fill(count), FTS_TABLE, FTS_FILL)
        time_reads(run, shell, {f"{title}, {count:,} rows": sql for title, sql in READS.items()})


def long_write(run: Run) -> None:
    """At full scale it takes over 20 million steps, the most that a statement may take in a batch."""
    count = run.scaled(600_000)
    row = run.add(Row(f"Long write, {count:,} rows", "CPU s", SQLITE))
    for system in interleave(writers(run), run.long_rounds):
        with run.scratch() as scratch:
            db = database(run, system, scratch)
            write(db, *["PRAGMA journal_mode=WAL"] * (system == SQLITE), TABLE)
            row.record(system, write(db, fill(count)))
            verify(f"rows in {system}", db.value("SELECT count(*) FROM t"), count)


def reals(run: Run) -> None:
    """The shell only sums the values, because an embedded SQLite need not convert them to text."""
    count = run.scaled(200_000)
    row = run.add(Row(f"Result of {count:,} reals", "CPU ms", SQLITE))
    with run.scratch() as scratch:
        databases = {system: database(run, system, scratch) for system in [*run.binaries, SQLITE]}
        for db in databases.values():
            write(db, TABLE, fill(count))
        expected = [[int(k) / 7] for k in databases[SQLITE].value("SELECT k FROM t").split()]
        for system in interleave(databases, run.rounds):
            db = databases[system]
            before = db.cpu()
            if isinstance(db, Shell):
                db.value("SELECT sum(k / 7.0) FROM t")
            else:
                values = db.post("/db/query", ["SELECT k / 7.0 FROM t"])["results"][0]["values"]
                verify(f"equal reals on {system}", values == expected, True)
            row.record(system, 1000 * (db.cpu() - before))


def blobs(run: Run) -> None:
    """The shell cannot bind blobs without parsing them, so Python's sqlite3 module takes its place."""
    table, insert = "CREATE TABLE b(x)", "INSERT INTO b VALUES(?)"
    values = [random.Random(seed).randbytes(50_000) for seed in range(run.scaled(100))]
    row = run.add(Row(f"{len(values):,} blob parameters of 50 KB", "CPU ms", SQLITE))
    for system in interleave([*run.binaries, SQLITE], run.rounds):
        with run.scratch() as scratch:
            db = database(run, system, scratch)
            write(db, table)
            if isinstance(db, Shell):
                with closing(sqlite3.connect(db.path)) as connection:
                    connection.execute("PRAGMA journal_mode=WAL").fetchall()
                    before = time.process_time()
                    connection.executemany(insert, zip(values, strict=True))
                    connection.commit()
                    seconds = time.process_time() - before
            else:
                before = db.cpu()
                db.post("/db/execute?transaction", [[insert, f"x'{value.hex()}'"] for value in values])
                db.settle()
                seconds = db.cpu() - before
            row.record(system, 1000 * seconds)
            verify(f"the last blob on {system}", db.value(f"SELECT hex(x) FROM b WHERE rowid = {len(values)}"), values[-1].hex().upper())
