"""What 1,000 watchers of one live query cost a node.  A part of bench.py."""
import json
import resource
import socket
import time

WATCHERS, UPDATES = 1000, 50


def wait_for(sockets, mark):
    """Each has got the whole of a result that has the mark in its last row."""
    for s in sockets:
        got = b""
        while mark + b"]]}]}" not in got:
            more = s.recv(1 << 16)
            if not more:
                raise SystemExit("a watcher was cut off: %r" % got[-300:])
            got += more


def run_watchers(node, report):
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(hard, 2 * WATCHERS)), hard))
    node.post("/db/execute", ["CREATE TABLE board(id INTEGER PRIMARY KEY, name TEXT, score INTEGER)"] +
              [["INSERT INTO board(name, score) VALUES(?, 0)", "player %d" % i] for i in range(100)])
    sockets = [socket.create_connection(("127.0.0.1", node.http), 60) for _ in range(WATCHERS)]
    for s in sockets:
        s.sendall(b"GET /db/watch?q=SELECT+*+FROM+board HTTP/1.1\r\nHost: localhost\r\n\r\n")
    wait_for(sockets, b",0")
    most, begun = 0, time.monotonic()
    for score in range(1, UPDATES + 1):
        node.post("/db/execute", [["UPDATE board SET score = ?", score]])
        wait_for(sockets, b",%d" % score)
        most = max(most, node.rss_mb())
    took = (time.monotonic() - begun) / UPDATES
    evaluations = json.loads(node.get("/status?key=http.watch")[1])["evaluations"]
    report.add("resident memory, 1,000 watchers of one query", "%.1f MB" % most, "< 64 MB",
               "%d evaluations for %d results, %.0f ms until all have one" % (evaluations, UPDATES + 1, took * 1000))
    for s in sockets:
        s.close()
