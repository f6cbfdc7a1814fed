"""Request rates and latencies.

Both load generators keep one request in flight per connection, bind a uniformly random key and fail at the first error.
"""
import os
import random
import re
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import stalls
from nodes import BIN, Node

from . import postgres
from .results import POSTGRES, RATE, Row, Sample
from .run import Run, children_cpu, interleave, output, series, verify

KEYS = 100_000
INSERT = "INSERT INTO events(k, name) VALUES(?, 'fiona')"
SELECT = "SELECT name FROM points WHERE id = ?"
SINGLE_NODE = {f"{name}-{connections}": (sql, connections)
               for connections in (1, 8, 64) for name, sql in (("insert", INSERT), ("select", SELECT))}
INDEXED_INSERTS, INDEXED_KEYS = 20, 1_000_000_000
INDEXED_SETUP = ["CREATE TABLE indexed(id {} PRIMARY KEY, a INTEGER, b INTEGER, name TEXT)",
                 series(KEYS) + f"INSERT INTO indexed(a, b, name) SELECT i * 7919 % {KEYS} * 10000, i * 9973 % {KEYS} * 10000, 'fiona' FROM n",
                 "CREATE INDEX indexed_a ON indexed(a)", "CREATE INDEX indexed_b ON indexed(b)"]
INDEXED_INSERT = "INSERT INTO indexed(a, b, name) VALUES(?, ?, 'fiona')"
MICROSECONDS = {"ns": 1e-3, "µs": 1, "ms": 1e3, "s": 1e6}


def schema(generated_id: str = "INTEGER") -> list[str]:
    return [f"CREATE TABLE events(id {generated_id} PRIMARY KEY, k INTEGER, name TEXT)",
            "CREATE TABLE points(id INTEGER PRIMARY KEY, name TEXT)",
            series(KEYS) + "INSERT INTO points SELECT i, 'name ' || i FROM n"]


def load(node: Node, path: str, sql: str, connections: int, seconds: float, threads: int = 1, keys: int = KEYS, batch: int = 1) -> Sample:
    """rqbench has one thread, so several processes share the connections."""
    def generate(_: int) -> str:
        return output(f"{BIN}/rqbench", "-a", f"127.0.0.1:{node.http}", "-p", path, "-c", connections // threads, "-d", f"{seconds}s",
                      "-l", "-keys", keys, "-b", batch, f'["{sql}"' + ",{key}" * sql.count("?") + "]")

    client, server = children_cpu(), node.cpu()
    with ThreadPoolExecutor(threads) as pool:
        text = "\n".join(pool.map(generate, range(threads)))
    stalls.check_output(sql, text)
    node.settle()
    requests, rate = (sum(map(float, re.findall(rf"^{name}: (.*)", text, re.M))) for name in ("Requests", "Requests/sec"))
    latencies = {f"{name}_us": max(float(value) * MICROSECONDS[unit] for value, unit in re.findall(name + r": ([\d.]+)(\w+)", text))
                 for name in ("p50", "p99")}
    return {"value": rate, **latencies, "requests": requests,
            "client_cpu_us": (children_cpu() - client) * 1e6 / requests, "server_cpu_us": (node.cpu() - server) * 1e6 / requests}


def best_threads(connections: int, cores: int, trial: Callable[[int], Sample]) -> int:
    counts = [count for count in (1, 2, 4, 8) if count <= min(connections, cores)]
    return max(counts, key=lambda count: trial(count)["value"]) if len(counts) > 1 else 1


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

        def measure(system: str, sql: str, connections: int, seconds: int, threads: int) -> Sample:
            sample = (server.load(sql, KEYS, connections, seconds, threads) if system == POSTGRES
                      else load(nodes[system], "/db/execute" if sql == INSERT else "/db/query", sql, connections, seconds, threads))
            inserted[system] += int(sample["requests"]) * (sql == INSERT)
            return sample | {"threads": threads}

        for sql, connections in (SINGLE_NODE[name] for name in names):
            title = "INSERT" if sql == INSERT else "Point SELECT"
            row = run.add(Row(f"{title}, {connections} connection{'s' * (connections > 1)}", RATE, POSTGRES))
            threads = {system: best_threads(connections, len(os.sched_getaffinity(0)),
                                            partial(measure, system, sql, connections, min(run.seconds, 2))) for system in servers}
            for system in interleave(servers, run.long_rounds):
                row.record(system, **measure(system, sql, connections, run.seconds, threads[system]))
        for system, each in servers.items():
            verify(f"rows inserted into {system}", each.value("SELECT count(*) FROM events"), inserted[system])
            for key in 1, random.randint(1, KEYS), KEYS:
                verify(f"point SELECT on {system}", each.value(SELECT.replace("?", str(key))), f"name {key}")


def indexed_transaction(run: Run) -> None:
    """20 inserts into a table with two random indexes, which touch more pages than SQLite journals in memory."""
    inserts, connections, keys, setup, insert = INDEXED_INSERTS, 8, INDEXED_KEYS, INDEXED_SETUP, INDEXED_INSERT
    step = f"\\set a random(1, {keys})\n\\set b random(1, {keys})\n{insert.replace('?, ?', ':a, :b')};\n"
    script = f"\\startpipeline\nBEGIN;\n{inserts * step}COMMIT;\n\\endpipeline\n"  # one round trip, like ours
    row = run.add(Row(f"Transaction of {inserts} indexed inserts, {connections} connections", RATE, POSTGRES))
    cost = run.add(Row("… its server CPU, over the same inserts without a transaction", "×"))
    with run.scratch() as scratch, postgres.running(run.directory, setup=[sql.format("SERIAL") for sql in setup]) as server:
        nodes = {system: run.node(system, scratch) for system in run.binaries}
        for node in nodes.values():
            node.post("/db/execute", [sql.format("INTEGER") for sql in setup])
            node.settle()
        requests = dict.fromkeys([*nodes, POSTGRES], 0)
        for system in interleave(requests, run.long_rounds):
            if system == POSTGRES:
                samples = [server.run_script(script, connections, run.seconds, 1)]
            else:
                samples = [load(nodes[system], path, insert, connections, run.seconds, keys=keys, batch=inserts)
                           for path in ("/db/execute?transaction", "/db/execute")]
                cost.record(system, samples[0]["server_cpu_us"] / samples[1]["server_cpu_us"])
            row.record(system, **samples[0])
            requests[system] += sum(int(sample["requests"]) for sample in samples)
        for system, each in {**nodes, POSTGRES: server}.items():
            verify(f"rows inserted into {system}", each.value("SELECT count(*) FROM indexed"), KEYS + inserts * requests[system])


def three_nodes(run: Run, sql: str, connections: int) -> None:
    title, path = ("INSERT", "/db/execute") if sql == INSERT else ("Linearizable read", "/db/query?level=linearizable")
    row = run.add(Row(f"{title}, 3 nodes, {connections} connection{'s' * (connections > 1)}", RATE))
    with run.scratch() as scratch:
        leaders = {system: run.cluster(system, scratch).leader()[0] for system in run.binaries}
        for system, leader in leaders.items():
            leader.post("/db/execute", schema())
            verify(f"linearizable read on {system}", leader.value([SELECT, KEYS], "linearizable"), f"name {KEYS}")
            leader.settle()
        for system in interleave(leaders, run.long_rounds):
            row.record(system, **load(leaders[system], path, sql, connections, run.seconds))
        for system, leader in leaders.items():
            inserted = int(sum(row.values(system, "requests"))) * (sql == INSERT)
            verify(f"rows inserted into {system}", leader.value("SELECT count(*) FROM events"), inserted)
