"""What it costs that a node keeps its changes, and how soon a reader has them: `make bench ARGS="--mode changes"`."""
import http.client
import os
import socket
import statistics
import time

TURNS = 4
# name, path, connections, statement, rows in a request
WORKLOADS = [
    ("INSERT, 64 connections", "/db/execute", 64, "INSERT INTO t(name) VALUES('fiona')", 1),
    ("UPDATE, 64 connections", "/db/execute", 64, "UPDATE t SET name = random() WHERE id = 1", 1),
    ("100 rows per request", "/db/execute?transaction", 8, '["INSERT INTO t(name) VALUES(?)","fiona"]', 100),
]


def cost(bench, nodes, seconds, report):
    """The two take turns, and in being first, so that noise meets both."""
    for name, path, conns, statement, batch in WORKLOADS:
        rates, cpus = [0, 0], [0, 0]
        for turn in range(TURNS):
            for i in (turn % 2, 1 - turn % 2):
                rate, cpu, _ = bench.load(nodes[i], path, conns, seconds / TURNS, statement, batch=batch)
                rates[i] += rate * batch / TURNS
                cpus[i] += cpu / batch / TURNS
        report.add("keeping changes: " + name, "%.1f %% slower" % (100 - 100 * rates[0] / rates[1]), "< 10 %",
                   "%.0f rows/s at %.2f us CPU, without %.0f at %.2f" % (rates[0], cpus[0], rates[1], cpus[1]))


def delay(node, seconds, report):
    """A client cannot see the commit.  So it is from the request, with the sync of the log: never less than the truth."""
    reader, writer = (http.client.HTTPConnection("127.0.0.1", node.http, timeout=60) for _ in range(2))
    reader.request("GET", "/db/changes")
    events = reader.getresponse()
    writer.connect()
    writer.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    took, until = [], time.monotonic() + seconds
    while time.monotonic() < until or len(took) < 100:
        begun = time.monotonic()
        writer.request("POST", "/db/execute", b'["INSERT INTO t(name) VALUES(1)"]', {"Content-Type": "application/json"})
        next(line for line in events if line.startswith(b"data: "))
        took.append((time.monotonic() - begun) * 1000)
        writer.getresponse().read()
    reader.close()
    writer.close()
    report.add("from a write to its event at a reader, median", "%.2f ms" % statistics.median(took), "< 2 ms",
               "99 %%: %.2f ms" % statistics.quantiles(took, n=100)[-1])


def run_changes(bench, base, opts, report):
    if opts.only not in "changes":
        return
    print("changes: the default against -changes-max-size=0")
    base = os.path.join(base, "changes")
    os.mkdir(base)
    nodes = [bench.Node(base, [], 1), bench.Node(base, ["-changes-max-size=0"], 2)]
    try:
        for node in nodes:
            node.start()
            node.post("/db/execute", ["CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT)"])
        delay(nodes[0], opts.seconds / 2, report)
        cost(bench, nodes, opts.seconds, report)
    finally:
        for node in nodes:
            if node.proc:
                node.stop()
