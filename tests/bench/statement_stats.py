"""Instructions per request with statement statistics on and off: `make bench ARGS="--mode stats"`."""
import argparse
import http.client
import json
import re
import statistics
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any, NamedTuple

import nodes

REQUESTS, BULK, FIRST_ID = 40, 200, 100
INSERT = "INSERT INTO t(name, age) VALUES "
# Name: endpoint, statements per request, and the i-th statement.
WORKLOADS: dict[str, tuple[str, int, Callable[[int], Any]]] = {
    "read, parameters": ("query", 1, lambda i: ["SELECT name, age FROM t WHERE id = ?", i]),
    "read, literals": ("query", 1, lambda i: f"SELECT name, age FROM t WHERE id = {i}"),
    "read, literals, 10 statements": ("query", 1, lambda i: f'SELECT "name", "age" AS a{i % 10} FROM "t" WHERE "id" = {i}'),
    "read, never the same statement": ("query", 1, lambda i: f"SELECT name, age AS a{i} FROM t WHERE id = {i}"),
    "write, parameters": ("execute", 1, lambda i: [INSERT + "(?, ?)", f"name {i}", i]),
    "write, literals": ("execute", 1, lambda i: INSERT + f"('name {i}', {i})"),
    "bulk, parameters": ("execute?transaction", BULK, lambda i: [INSERT + "(?, ?)", f"name {i}", i]),
    "bulk, literals": ("execute?transaction", BULK, lambda i: INSERT + f"('name {i}', {i})"),
    "50-row INSERT, literals": ("execute", 1, lambda i: INSERT + ", ".join([f"('name {i}', {i})"] * 50)),
}


class Cost(NamedTuple):
    """User-space instructions. Those outside the engine vary with scheduling, and do not depend on the flag."""
    request: int
    engine: int


def inclusive_cost(dump: str, functions: str) -> int:
    ids = "|".join(re.findall(rf"fn=\((\d+)\) (?:{functions})\n", dump))
    calls = re.findall(rf"cfn=\((?:{ids})\).*\ncalls=.*\n.*?(\d+) *\n", dump)
    assert calls, f"the profile has no call of {functions}"
    return sum(map(int, calls))


def parse_dump(path: Path) -> Cost:
    dump = path.read_text(encoding="utf-8")
    # The allocator's work depends on the heap's layout. Statistics allocate only for a new statement.
    engine = inclusive_cost(dump, "db_apply|db_reader_query") - inclusive_cost(dump, "malloc|calloc|realloc|free")
    return Cost(int(re.findall(r"totals: (\d+)", dump)[0]), engine)


def summarize(dumps: list[Path]) -> Cost:
    costs = [parse_dump(path) for path in dumps]
    return Cost(min(cost.request for cost in costs), statistics.median_low(cost.engine for cost in costs))


def measure(node: Any, base: Path, name: str) -> Cost:
    endpoint, size, statement = WORKLOADS[name]
    count = max(REQUESTS // size, 5)
    with closing(http.client.HTTPConnection("127.0.0.1", node.http, timeout=600)) as connection:
        for request in range(count):
            body = json.dumps([statement(FIRST_ID + request * size + i) for i in range(size)]).encode()
            connection.request("POST", "/db/" + endpoint, body, {"Content-Type": "application/json"})
            response = connection.getresponse()
            assert response.status == 200 and b'"error"' not in response.read()
    # Each dump spans from one submission to the next, so the first includes the previous workload.
    dumps = sorted(base.glob("counts.*"), key=lambda path: int(path.suffix[1:]))[1 - count:]
    return summarize(dumps)


def measure_all(base: Path, enabled: str, only: str) -> dict[str, Cost]:
    base.mkdir()
    callgrind = ["valgrind", "--tool=callgrind", "--dump-before=router_submit", "--dump-line=no", f"--callgrind-out-file={base}/counts"]
    node = nodes.Node(str(base), ["-statement-stats=" + enabled], wrapper=callgrind)
    node.start()
    try:
        node.post("/db/execute", ["CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT, age INTEGER)",
                                  INSERT + ", ".join(["('name', 1)"] * (FIRST_ID + REQUESTS))])
        return {name: measure(node, base, name) for name in WORKLOADS if only in name}
    finally:
        node.stop()


def run_stats(base: str, opts: argparse.Namespace, report: Any) -> None:
    off, on = (measure_all(Path(base, "stats-" + enabled), enabled, opts.only) for enabled in ("false", "true"))
    for name, cost in off.items():
        added = on[name].engine - cost.engine
        report.add("statistics: " + name, f"{100 * added / cost.request:+.1f} % instructions", "<= 3 %", f"{added:,} on top of {cost.request:,}")
