"""Request rates and latencies.

Both load generators have one thread, keep one request in flight per connection, bind a uniformly random key and fail at the
first error.
"""
import random
import re

from nodes import BIN, Node

from . import postgres
from .results import POSTGRES, RATE, RELEASE, Row, Sample
from .run import Run, children_cpu, interleave, output, series, verify

KEYS = 100_000
INSERT = "INSERT INTO events(k, name) VALUES(?, 'fiona')"
SELECT = "SELECT name FROM points WHERE id = ?"
# Statement, connections, and target relative to PostgreSQL.
SINGLE_NODE = {
    "insert-1": (INSERT, 1, 1.05), "select-1": (SELECT, 1, 1.2),
    "insert-8": (INSERT, 8, None), "select-8": (SELECT, 8, None),
    "insert-64": (INSERT, 64, 4), "select-64": (SELECT, 64, 2),
}
MICROSECONDS = {"ns": 1e-3, "µs": 1, "ms": 1e3, "s": 1e6}


def schema(generated_id: str = "INTEGER") -> list[str]:
    return [f"CREATE TABLE events(id {generated_id} PRIMARY KEY, k INTEGER, name TEXT)",
            "CREATE TABLE points(id INTEGER PRIMARY KEY, name TEXT)",
            series(KEYS) + "INSERT INTO points SELECT i, 'name ' || i FROM n"]


def load(node: Node, path: str, sql: str, connections: int, seconds: float) -> Sample:
    client, server = children_cpu(), node.cpu()
    text = output(f"{BIN}/rqbench", "-a", f"127.0.0.1:{node.http}", "-p", path, "-c", connections, "-d", f"{seconds}s", "-l",
                  "-keys", KEYS, f'["{sql}",{{key}}]')
    node.settle()
    fields = dict(line.split(": ", 1) for line in text.splitlines())
    requests = int(fields["Requests"])
    latencies = {f"{name}_us": float(value) * MICROSECONDS[unit]
                 for name, value, unit in re.findall(r"(p50|p99): ([\d.]+)(\w+)", text)}
    return {"value": float(fields["Requests/sec"]), **latencies, "requests": requests,
            "client_cpu_us": (children_cpu() - client) * 1e6 / requests, "server_cpu_us": (node.cpu() - server) * 1e6 / requests}


def single_node(run: Run, names: list[str]) -> None:
    with run.scratch() as scratch, postgres.running(run.directory) as server:
        for sql in *schema("SERIAL"), "VACUUM ANALYZE points", "CHECKPOINT":
            server.value(sql)
        nodes = {system: run.node(system, scratch) for system in run.binaries}
        for node in nodes.values():
            node.post("/db/execute", schema())
            node.settle()
        servers = {**nodes, POSTGRES: server}
        inserted = dict.fromkeys(servers, 0)
        for name in names:
            sql, connections, target = SINGLE_NODE[name]
            title, path = ("INSERT", "/db/execute") if sql == INSERT else ("Point SELECT", "/db/query")
            row = run.add(Row(f"{title}, {connections} connection{'s' * (connections > 1)}", RATE, POSTGRES, target))
            for system in interleave(servers, run.rounds if target else run.long_rounds):
                sample = (server.load(sql, KEYS, connections, run.seconds) if system == POSTGRES
                          else load(nodes[system], path, sql, connections, run.seconds))
                row.record(system, **sample)
                if sql == INSERT:
                    inserted[system] += int(sample["requests"])
        for system, each in servers.items():
            verify(f"rows inserted into {system}", each.value("SELECT count(*) FROM events"), inserted[system])
            for key in 1, random.randint(1, KEYS), KEYS:
                verify(f"point SELECT on {system}", each.value(SELECT.replace("?", str(key))), f"name {key}")


def linearizable(run: Run) -> None:
    row = run.add(Row("Linearizable read, 3 nodes, 1 connection", RATE, RELEASE, 1.5))
    with run.scratch() as scratch:
        leaders = {system: run.cluster(system, scratch).leader()[0] for system in run.binaries}
        for system, leader in leaders.items():
            leader.post("/db/execute", schema())
            verify(f"linearizable read on {system}", leader.value([SELECT, KEYS], "linearizable"), f"name {KEYS}")
            leader.settle()
        for system in interleave(leaders, run.rounds):
            row.record(system, **load(leaders[system], "/db/query?level=linearizable", SELECT, 1, run.seconds))
