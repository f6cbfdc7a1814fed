"""Operations whose cost lies in work that a server or client can avoid: rereading pages, parsing the schema, waiting or copying."""
import argparse
import itertools
import json
import os
import sys
import tempfile
import time
from pathlib import Path
from statistics import median

import big
import slow_links
import steady
from nodes import BIN, ROOT, Node

from . import application, bank, drivers, postgres, rates
from .application import Application, dsn
from .bank import Operation, Step
from .results import BASELINE, ON_DISK, OURS, POSTGRES, RQLITE, SQLITE, Row
from .run import Run, children_cpu, interleave, output, series, verify
from .statements import FTS_TABLE, READS, TABLE, Shell, fill, time_reads, write

REREADS = {
    "Rereads: join": READS["Query with a join"],
    "Rereads: `count(DISTINCT …)`": "SELECT count(DISTINCT body) FROM t",
    "Rereads: `IN (SELECT …)`": "SELECT count(*) FROM t WHERE body IN (SELECT body FROM t WHERE k % 2)",
    "Rereads: automatic index": "SELECT count(*) FROM t a JOIN t b ON a.body = b.body",
    "Rereads: `OFFSET`": "SELECT body FROM t ORDER BY body LIMIT 1 OFFSET (SELECT max(id) - 1 FROM t)",
}
WORDS = "INSERT INTO f VALUES('a')"
SMALL_WRITES = {
    "`INSERT` with `db_timeout`": ("?db_timeout=5s", ["INSERT INTO t1(a) VALUES(1)"]),
    "Two FTS5 inserts": ("", [WORDS, WORDS]),
    "`BEGIN`, an FTS5 insert and `COMMIT`": ("", ["BEGIN", WORDS, "COMMIT"]),
    "`SAVEPOINT`, an FTS5 insert and `RELEASE`": ("", ["SAVEPOINT s", WORDS, "RELEASE s"]),
    "`PRAGMA foreign_keys` and an `UPDATE`": ("", ["PRAGMA foreign_keys=ON", "UPDATE t1 SET a = 1 WHERE id = 1"]),
}
VIEW_QUERIES = {
    "`LIKE` and `LIMIT`": Step("SELECT s FROM v WHERE s LIKE 'n%' ORDER BY id LIMIT 10", "t", 10),
    "a join": Step("SELECT v.s FROM t JOIN v ON v.id = t.k WHERE t.id = 5 AND t.s LIKE 'n%'", "t"),
    "`IN (SELECT …)`": Step("SELECT s FROM v WHERE id IN (SELECT value FROM json_each('[1,2]'))", "t", 2),
}
REDUNDANT = {"TABLE": "CREATE TABLE IF NOT EXISTS tellers(a)", "VIEW": "CREATE VIEW IF NOT EXISTS v AS SELECT * FROM tellers"}
PAUSE_S = 4


def rereads(run: Run) -> None:
    count = run.scaled(200_000)
    with run.scratch() as scratch:
        shell = Shell(Path(scratch, "shell.sqlite"))
        shell.value(TABLE, fill(count))
        rows = time_reads(run, shell, {f"{title}, {count:,} rows": sql for title, sql in REREADS.items()}, RQLITE)
    if RQLITE in run.binaries:
        summary = run.add(Row("Rereads: the median of their ratios", "× rqlite", reference=""))
        for system in run.binaries.keys() - {RQLITE}:
            for ratios in zip(*(row.ratios(system) for row in rows), strict=True):
                summary.record(system, median(ratios))


def many_tables(count: int) -> list[str]:
    return [f"CREATE TABLE t{n}(id INTEGER PRIMARY KEY, a); CREATE INDEX i{n} ON t{n}(a)" for n in range(count)]


def small_writes(run: Run) -> None:
    tables, repeats = max(2, run.scaled(1000)), 40
    with run.scratch() as scratch:
        nodes = {system: run.node(system, scratch) for system in run.binaries}
        for node in nodes.values():
            node.post("/db/execute?transaction", [*many_tables(tables), FTS_TABLE])
            node.post("/db/execute", [WORDS])
            node.settle()
        for title, (parameters, statements) in SMALL_WRITES.items():
            row = run.add(Row(f"{title}, beside {tables:,} tables", "CPU ms", RQLITE))
            for system in interleave(nodes, run.rounds):
                before = nodes[system].cpu()
                for _ in range(repeats):
                    nodes[system].post("/db/execute" + parameters, statements)
                row.record(system, 1000 * (nodes[system].cpu() - before) / repeats)
        for system, node in nodes.items():
            verify(f"FTS5 rows in {system}", node.value("SELECT count(*) FROM f('a')"), 1 + 4 * repeats * run.rounds)


def cpu_ms_each(node: Node, requests: list[list[str]]) -> float:
    """Includes the background work that the requests cause."""
    before = node.cpu()
    for statements in requests:
        node.post("/db/execute", statements)
    node.settle()
    return 1000 * (node.cpu() - before) / len(requests)


def schema_changes(run: Run) -> None:
    tables = max(2, run.scaled(1000))
    changed, columns = range(min(tables, 20)), itertools.count()
    drop, add = (run.add(Row(f"{title}, beside {tables:,} tables", "CPU ms", RQLITE)) for title in ("`DROP INDEX` and an `UPDATE`", "`ADD COLUMN`"))
    with run.scratch() as scratch:
        nodes = {system: run.node(system, scratch) for system in run.binaries}
        for node in nodes.values():
            node.post("/db/execute?transaction", many_tables(tables))
        for system in interleave(nodes, run.rounds):
            node, column = nodes[system], f"c{next(columns)}"
            write(node, *(f"CREATE INDEX IF NOT EXISTS i{n} ON t{n}(a)" for n in changed))
            drop.record(system, 2 * cpu_ms_each(node, [[sql] for n in changed for sql in (f"DROP INDEX i{n}", f"UPDATE t{n} SET a = 1")]))
            add.record(system, cpu_ms_each(node, [[f"ALTER TABLE t{n} ADD COLUMN {column}"] for n in changed]))
        for system, node in nodes.items():
            verify(f"indexes in {system}", node.value("SELECT count(*) FROM sqlite_schema WHERE type = 'index'"), tables - len(changed))
            verify(f"columns in {system}", node.value("SELECT count(*) FROM pragma_table_info('t0')"), 2 + run.rounds)


def blob_counter(run: Run) -> None:
    row, repeats = run.add(Row("`UPDATE` of a counter beside a blob of 1 MB", "CPU ms", RQLITE)), 100
    with run.scratch() as scratch:
        nodes = {system: run.node(system, scratch) for system in run.binaries}
        for node in nodes.values():
            write(node, "CREATE TABLE t(id INTEGER PRIMARY KEY, n INTEGER, b BLOB)", f"INSERT INTO t VALUES(1, 0, x'{os.urandom(1_000_000).hex()}')")
        for system in interleave(nodes, run.rounds):
            row.record(system, cpu_ms_each(nodes[system], [["UPDATE t SET n = n + 1 WHERE id = 1"]] * repeats))
        for system, node in nodes.items():
            verify(f"the counter in {system}", node.value("SELECT n FROM t"), repeats * run.rounds)


def limited_views(run: Run) -> None:
    count, repeats, reference = max(20, run.scaled(50_000)), 300, "an administrator"
    with run.scratch() as scratch:
        users = Path(scratch, "users.json")
        users.write_text(json.dumps([{"username": "admin", "password": "a", "perms": ["all"]}, {"username": "*", "perms": ["ready"]},
                                     {"username": "limited", "password": "b", "perms": ["query:t*", "query:v*"]}]))
        node = Node(scratch, ["-auth", str(users)], binary=run.binaries[OURS])
        node.start()
        with Application("Go", dsn(node, login="admin:a"), 1) as admin, Application("Go", dsn(node, login="limited:b"), 1) as limited:
            admin.repeat(Operation("The schema", [
                Step("CREATE TABLE t(id INTEGER PRIMARY KEY, k INT, s TEXT)"), Step("CREATE VIEW v AS SELECT id, k, s FROM t WHERE k <> 7"),
                Step(series(count) + "INSERT INTO t SELECT i, i % 100, 'name ' || i FROM n")]), 1)
            node.settle()
            programs = {OURS: limited, reference: admin}
            for title, step in VIEW_QUERIES.items():
                row = run.add(Row(f"A limited user's query of a view, with {title}", "CPU µs", reference))
                for system in interleave(programs, run.rounds):
                    before = node.cpu()
                    programs[system].repeat(Operation(title, [step]), repeats)
                    row.record(system, 1e6 * (node.cpu() - before) / repeats)


def cold_transactions(run: Run) -> None:
    """A transaction that gets a new connection in the server must parse the whole schema."""
    tables, clients, repeats = run.scaled(1000), 50, 20
    with run.scratch() as scratch:
        node, = drivers.start(run, scratch, 1, other_tables=tables)
        write(node, REDUNDANT["VIEW"])
        with Application("Go", dsn(node), clients) as program:
            def burst_ms() -> float:
                before = node.cpu()
                requests = program.run(drivers.DISJOINT, clients, 0, times=6)["requests"]
                return 1000 * (node.cpu() - before) / requests

            def pair_ms(sql: str) -> float:
                before = node.cpu()
                for _ in range(repeats):
                    node.post("/db/execute", [sql])
                    program.repeat(drivers.DISJOINT, 1)
                return 1000 * (node.cpu() - before) / repeats

            row = run.add(Row(f"A transaction after a pause of {PAUSE_S} s, beside {tables:,} tables", "CPU ms", "no pause"))
            program.run(drivers.DISJOINT, clients, drivers.WARM_UP_S, times=6)
            for _ in range(run.rounds):
                row.record(row.reference, burst_ms())
                time.sleep(PAUSE_S)
                row.record(OURS, burst_ms())
            for kind, sql in REDUNDANT.items():
                row = run.add(Row(f"A redundant `CREATE {kind}` and a transaction, beside {tables:,} tables", "CPU ms", "an `UPDATE` instead"))
                statements = {OURS: sql, row.reference: "UPDATE tellers SET balance = 0 WHERE id = 1"}
                for system in interleave(statements, run.rounds):
                    program.repeat(drivers.DISJOINT, 1)
                    row.record(system, pair_ms(statements[system]))
            bank.audit(OURS, node.value, program.writes)


def distant_reads(run: Run) -> None:
    if slow_links.namespaces.unavailable() or not slow_links.namespaces.privileged():
        print("skipped: it needs root; without root, use --mode network --only reads-concurrent", file=sys.stderr)
        return
    rows = [run.add(Row(f"Linearizable reads of 6 clients, 80 ms between nodes: {which}", "round trips", reference=""))
            for which in ("median", "fastest")]
    opts = argparse.Namespace(nodes=3, seconds=max(2.0, 4 * run.scale), tls=False, read_leases=False, congestion_control="cubic")
    for system in interleave([system for system in run.binaries if system in (OURS, BASELINE)], run.rounds):
        with run.scratch() as scratch:
            result = slow_links.measure(scratch, run.binaries[system], "reads-concurrent", opts)
        verify(f"failed reads on {system}", result.failures, [])
        for row, figure in zip(rows, result.figures, strict=True):
            row.record(system, (figure.seconds or 0) / figure.limit_seconds)


def lone_transaction(run: Run) -> None:
    row = run.add(Row(f"Transaction of {rates.INDEXED_INSERTS} indexed inserts, 1 connection", "CPU µs"))
    for system in interleave(run.binaries, run.rounds):
        with run.scratch() as scratch:  # a new node, or a faster system would get a larger table
            node = run.node(system, scratch)
            node.post("/db/execute", [sql.format("INTEGER") for sql in rates.INDEXED_SETUP])
            node.settle()
            sample = rates.load(node, "/db/execute?transaction", rates.INDEXED_INSERT, 1, 1, keys=rates.INDEXED_KEYS, batch=rates.INDEXED_INSERTS)
            verify(f"rows in {system}", node.value("SELECT count(*) FROM indexed"), rates.KEYS + rates.INDEXED_INSERTS * int(sample["requests"]))
            row.record(system, sample["server_cpu_us"])


def shells_of(run: Run) -> dict[str, Path]:
    """The baseline's shell is the one beside its server."""
    shells = {OURS: Path(BIN, "rqlite")}
    if BASELINE in run.binaries and (beside := Path(run.binaries[BASELINE]).with_name("rqlite")).exists():
        shells[BASELINE] = beside
    return shells


def shell_script(run: Run) -> None:
    """Only the shell's process counts."""
    count = run.scaled(100_000)
    row = run.add(Row(f"The shell, for a dump of {count:,} rows", "CPU ms", SQLITE))
    shells = shells_of(run)
    script = run.directory / "dump.sql"
    script.write_text(Shell(Path(":memory:")).value(TABLE, fill(count), ".dump") + "\n")
    for system in interleave([*shells, SQLITE], run.rounds):
        with run.scratch() as scratch, script.open() as text:
            db = Shell(Path(scratch, "shell.sqlite")) if system == SQLITE else run.node(system, scratch)
            command = ["sqlite3", "-init", "/dev/null", db.path] if isinstance(db, Shell) else [shells[system], "-p", db.http]
            before = children_cpu()
            output(*command, stdin=text, env=os.environ | {"HOME": scratch})
            row.record(system, 1000 * (children_cpu() - before))
            verify(f"rows in {system}", db.value("SELECT count(*) FROM t"), count)
    script.unlink()


def shell_csv(run: Run) -> None:
    """Beside psql's \\copy. Each system imports a file, and must export the same one."""
    count, shells = run.scaled(100_000), shells_of(run)
    table = "CREATE TABLE t(id INTEGER PRIMARY KEY, k INTEGER, body TEXT)"
    text = "id,k,body\n" + "".join(f"{i},{i % 1009 * 7919},some text of row {i}\n" for i in range(1, count + 1))
    with run.scratch() as scratch, postgres.running(run.directory, setup=[table]) as peer:
        source, copy = Path(scratch, "import.csv"), Path(scratch, "export.csv")
        source.write_text(text)
        jobs = {"`.import`": (f".import '{source}' t\n", f"\\copy t from '{source}' csv header"),
                "CSV export": (f".mode csv\n.headers on\n.once '{copy}'\nSELECT * FROM t;\n", f"\\copy t to '{copy}' csv header")}
        rows = {title: [run.add(Row(f"{title} of {count:,} rows: {part}", "CPU ms", POSTGRES)) for part in ("the shell", "with the server")]
                for title in jobs}
        nodes = {system: run.node(system, scratch) for system in shells}
        for system in interleave([*nodes, POSTGRES], run.rounds):
            server = nodes.get(system, peer)
            if system == POSTGRES:
                peer.value("TRUNCATE t")
            else:
                write(nodes[system], "DROP TABLE IF EXISTS t", table)
            for title, (script, command) in jobs.items():
                client_s, server_s = -children_cpu(), -server.cpu()
                if system == POSTGRES:
                    peer.value(command)
                else:
                    output(shells[system], "-p", nodes[system].http, env=os.environ | {"HOME": scratch}, input=script)
                    nodes[system].settle()
                client_s, server_s = client_s + children_cpu(), server_s + server.cpu()
                for row, seconds in zip(rows[title], (client_s, client_s + server_s), strict=True):
                    row.record(system, 1000 * seconds)
            verify(f"the export of {system}", copy.read_text() == text, True)
            copy.unlink()


def add_field(run: Run) -> None:
    """The baseline gets Django's own schema editor, which copies the table."""
    count, python = run.scaled(1_000_000), application.django_python()
    row = run.add(Row(f"Django's `AddField` with `db_default`, {count:,} rows", "CPU ms"))
    source = run.directory / "django.sqlite"
    Shell(source).value("CREATE TABLE site_item(id integer NOT NULL PRIMARY KEY AUTOINCREMENT, k integer NOT NULL, body text NOT NULL)",
                        series(count) + "INSERT INTO site_item SELECT i, i * 2654435761 % 4294967291, 'item ' || i FROM n",
                        "CREATE INDEX site_item_k ON site_item(k)")
    for system in interleave([system for system in run.binaries if system != RQLITE], run.long_rounds):
        with run.scratch() as scratch:
            node = run.node(system, scratch)
            big.send(node, "/boot", source)
            node.settle()
            before = node.cpu()
            output(python, application.SOURCE / "django_add_field.py", application.dsn(node), "copy" if system == BASELINE else "driver",
                   env=os.environ | {"PYTHONPATH": f"{ROOT}/clients/python"})
            node.settle()
            row.record(system, 1000 * (node.cpu() - before))
            verify(f"the new column in {system}", node.value("SELECT sum(added) FROM site_item"), 7 * count)
    source.unlink()


def steady_on_disk(run: Run) -> None:
    """As --mode steady, on one node. At full scale, each round holds two snapshots."""
    megabytes = run.scaled(1000)
    row, rows = run.add(Row(f"p99 of a steady load on {megabytes:,} MB", "ms", POSTGRES)), megabytes * steady.ROWS_PER_MB
    opts = argparse.Namespace(rate=1000, seconds=max(1, run.scaled(12)), cold=False, busy_disk=False)
    with tempfile.TemporaryDirectory(dir=run.directory) as directory:
        os.chmod(directory, 0o711)  # PostgreSQL may run as another user
        file = Path(directory, "filled.sqlite")
        steady.make_file(file, rows)
        with steady.started(["disk", "postgres"], 1, rows, file, opts) as started:
            systems = dict(zip((ON_DISK, POSTGRES), started, strict=True))
            for name in interleave(systems, run.rounds):
                steady.measure(systems[name], rows, len(systems[name].rounds), opts)
                row.record(name, systems[name].rounds[-1]["p99"])
            for name, system in systems.items():
                verify(f"updates in {name}", system.server.value("SELECT sum(n) FROM t"), system.updates)


WORKLOADS = {"avoidable-rereads": rereads, "avoidable-small-writes": small_writes, "avoidable-distant-reads": distant_reads,
             "avoidable-transaction": lone_transaction, "avoidable-shell": shell_script, "avoidable-csv": shell_csv,
             "avoidable-schema": schema_changes, "avoidable-blob": blob_counter, "avoidable-views": limited_views,
             "avoidable-cold": cold_transactions,
             "avoidable-add-field": add_field, "avoidable-steady": steady_on_disk}
