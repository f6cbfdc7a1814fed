"""Instructions per request with statement statistics on and off: `make bench ARGS="--mode stats"`."""
import argparse
import http.client
import json
import re
import shlex
import subprocess
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

import nodes

REQUESTS, BULK = 300, 1000
INSERT = "INSERT INTO t(name, age) VALUES "
# Name: endpoint, statements per request, and the i-th statement.
WORKLOADS: dict[str, tuple[str, int, Callable[[int], Any]]] = {
    "read, parameters": ("query", 1, lambda i: ["SELECT name, age FROM t WHERE id = ?", i]),
    "read, literals": ("query", 1, lambda i: f"SELECT name, age FROM t WHERE id = {i}"),
    "read, literals, 10 statements": ("query", 1, lambda i: f'SELECT "name", "age" AS a{i % 10} FROM "t" WHERE "id" = {i}'),
    "write, parameters": ("execute", 1, lambda i: [INSERT + "(?, ?)", f"name {i}", i]),
    "write, literals": ("execute", 1, lambda i: INSERT + f"('name {i}', {i})"),
    "bulk, parameters": ("execute?transaction", BULK, lambda i: [INSERT + "(?, ?)", f"name {i}", i]),
    "bulk, literals": ("execute?transaction", BULK, lambda i: INSERT + f"('name {i}', {i})"),
    "50-row INSERT, literals": ("execute", 1, lambda i: INSERT + ", ".join([f"('name {i}', {i})"] * 50)),
}


def instructions(node: Any, base: Path) -> int:
    """User-space instructions of all threads since the previous call."""
    subprocess.run(["vgdb", f"--pid={node.proc.pid}", "dump"], check=True, capture_output=True)
    newest = max(base.glob("counts.*"), key=lambda path: int(path.suffix[1:]))
    return int(re.findall(r"^totals: (\d+)", newest.read_text(), re.MULTILINE)[0])


def measure(node: Any, base: Path, name: str) -> float:
    """The lowest of three rounds, since timers and warm-up only add instructions."""
    endpoint, size, statement = WORKLOADS[name]
    count, rounds = max(REQUESTS // size, 3), []
    with closing(http.client.HTTPConnection("127.0.0.1", node.http, timeout=600)) as connection:
        for request in range(3 * count):
            body = json.dumps([statement(request * size + i) for i in range(size)]).encode()
            connection.request("POST", "/db/" + endpoint, body, {"Content-Type": "application/json"})
            response = connection.getresponse()
            assert response.status == 200 and b'"error"' not in response.read()
            if (request + 1) % count == 0:
                rounds.append(instructions(node, base))
    return min(rounds) / count


def measure_all(base: Path, enabled: str, only: str) -> dict[str, float]:
    base.mkdir()
    wrapper = base / "rqlited"
    command = shlex.join(["valgrind", "--tool=callgrind", f"--callgrind-out-file={base}/counts", nodes.RQLITED])
    wrapper.write_text(f'#!/bin/sh\nexec {command} "$@"\n')
    wrapper.chmod(0o755)
    node = nodes.Node(str(base), ["-statement-stats=" + enabled, "-raft-snap=1000000"], binary=str(wrapper))
    node.start()
    try:
        node.post("/db/execute", ["CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT, age INTEGER)",
                                  INSERT + ", ".join(["('name', 1)"] * 3 * REQUESTS)])
        return {name: measure(node, base, name) for name in WORKLOADS if only in name}
    finally:
        node.stop()


def run_stats(base: str, opts: argparse.Namespace, report: Any) -> None:
    off, on = (measure_all(Path(base, "stats-" + enabled), enabled, opts.only) for enabled in ("false", "true"))
    for name, count in off.items():
        report.add("statistics: " + name, f"{100 * (on[name] / count - 1):+.1f} % instructions", "<= 3 %",
                   f"{count:,.0f} off, {on[name]:,.0f} on")
