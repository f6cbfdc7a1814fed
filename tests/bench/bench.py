#!/usr/bin/env python3
"""Benchmarks. The default mode compares this build with PostgreSQL and sqlite3.

    make bench                       the whole comparison; about 40 minutes
    make bench ARGS="--only 'app-*'" applications in Go and Python; about 20 minutes
    make bench ARGS="--only 'avoidable-*' --on-disk --rqlite BINARY --baseline BINARY"  see compare/avoidable.py; about ten minutes
    make bench ARGS="--only insert-1,select-64 --rounds 9"

The other modes measure this build beside the machine's limits.

    make bench ARGS="--mode all"     one node in both modes, then three nodes, then changes; about five minutes
    make bench ARGS="--only insert"  workloads whose name holds the word
    make bench ARGS="--only transactions --mode memory"     those of several requests, beside plain writes; half a minute
    make bench ARGS="--seconds 10 --mode memory"
    make bench ARGS="--mode changes" what keeping changes costs, and how soon a reader has them, see changes.py
    make bench ARGS="--mode big"     a database of 500 MB (--megabytes 2000) beside copying its file, see big.py
    make bench ARGS="--mode vectors" a vector search beside sqlite-vec, see vectors.py; about a minute
    make bench ARGS="--mode cancel"  how soon a cancel takes effect, and what verdicts cost long writes
    make bench ARGS="--mode switch"  how long the switch to the next SQLite pauses writes
    make bench ARGS="--mode run"     Django and Python's sqlite3 under rqlite-run, beside PostgreSQL and a file
    make bench ARGS="--mode leases"  read leases, and rqlite-run --replica beside a file and PostgreSQL
    make bench ARGS="--mode pages --megabytes 1000"  rqlite-run --pages: reads, commits, takeovers and memory
    make bench ARGS="--mode large"   imports, large commits and JSON batches, see large_writes.py
    make bench ARGS="--mode footprint"  a node's memory and disk space with 1 GB of data
    make bench ARGS="--mode maintenance --rqlite BINARY"  boot, backup, join and restarts with 0.5 and 5 GB in 512 MiB; --only 500 chooses one
    make bench ARGS="--mode overload --rqlite BINARY"  successes against offered load, with a chart; as root, about 15 minutes
    make bench ARGS="--mode steady"  latency percentiles at a fixed rate of updates beside PostgreSQL, with a chart; about 25 minutes
    make bench ARGS="--mode network" slow links, slow disks and dead connections, see slow_links.py; about five minutes
    make bench ARGS="--mode far-application"  round trips, takeovers and idle writes of rqlite-run --dir; about eight minutes

Nothing is asserted: machines are noisy, so look at the ratios.  The load comes from
build/bin/rqbench, which shares the processors with the node.
"""
import argparse
import json
import os
import re
import shutil
import signal
import sqlite3
import subprocess
import sys
import tempfile
import time

import big
import cancel
import changes
import far_application
import footprint
import grpc_server
import hot_row
import large_writes
import maintenance
import overload
import pages
import python_client
import hrana_server
import read_leases
import rqlite_run
import scans
import slow_links
import stalls
import statement_stats
import steady
import switch
import vectors
import watchers
from compare import command as compare
from nodes import BIN, ROOT, Cluster, Node, gap, kill_nodes, rewrite_sync_rate

STOP_SIGNALS = signal.SIGINT, signal.SIGTERM, signal.SIGHUP


def sqlite_rate():
    db = sqlite3.connect(":memory:")
    db.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT)")
    n, begun = 0, time.monotonic()
    while time.monotonic() - begun < 0.5:
        db.executemany("INSERT INTO t(name) VALUES(?)", (("name",) for _ in range(10000)))
        n += 10000
    return n / (time.monotonic() - begun)


def load(node, path, conns, seconds, statement, batch=1, queued=False, raw=False):
    """requests/s, processor microseconds of the node per request, bytes written per request"""
    cpu, written = node.cpu(), node.written()
    cmd = [os.path.join(BIN, "rqbench"), "-a", "127.0.0.1:%d" % node.http, "-p", path, "-c", str(conns),
           "-d", "%gs" % seconds, "-b", str(batch), "-l"]
    if queued:
        cmd.append("-q")
    if raw:
        cmd.append("-raw")
    out = subprocess.run(cmd + [statement], capture_output=True, text=True)
    m = re.search(r"Requests/sec: ([\d.]+)", out.stdout)
    if out.returncode != 0 or not m:
        sys.exit("rqbench failed: %s%s" % (out.stdout, out.stderr))
    stalls.check_output(path, out.stdout)
    rate = float(m.group(1))
    n = rate * seconds
    return rate, (node.cpu() - cpu) * 1e6 / n, (node.written() - written) / n


def transact(node, conns, seconds, *statements, think="0s"):
    """commits/s, and the share of conflicts, of transactions that have a request for each statement"""
    out = subprocess.run([os.path.join(BIN, "rqbench"), "-a", "127.0.0.1:%d" % node.http, "-c", str(conns),
                          "-d", "%gs" % seconds, "-l", "-tx", "-think", think, *statements], capture_output=True, text=True)
    m = re.search(r"Transactions/sec: ([\d.]+)\nTransactions: (\d+)\nConflicts: (\d+)", out.stdout)
    if out.returncode != 0 or not m:
        sys.exit("rqbench failed: %s%s" % (out.stdout, out.stderr))
    stalls.check_output("transactions", out.stdout)
    return float(m[1]), int(m[3]) / (int(m[2]) + int(m[3]))


def run_transactions(node, seconds, report):
    """Transactions of several requests (?tx).  What is compared takes turns, so that noise meets both sides."""
    turns, accounts = 4, 100000
    node.post("/db/execute", [
        "CREATE TABLE account(id INTEGER PRIMARY KEY, balance INTEGER, name TEXT)",
        "CREATE TABLE orders(id INTEGER PRIMARY KEY, name TEXT)",
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) "
        "INSERT INTO account SELECT i, 0, printf('%%100d', i) FROM n" % accounts])
    read = "SELECT balance FROM account WHERE id = {conn}000"  # each client has its own
    write = "UPDATE account SET balance = balance + 1 WHERE id = {conn}000"

    plain = both = 0
    for _ in range(turns):
        plain += load(node, "/db/execute", 1, seconds / turns, write.format(conn=1), raw=True)[0] / turns
        both += transact(node, 1, seconds / turns, read, write)[0] / turns
    report.add("transaction in two round trips, 1 connection", "%.2f plain writes" % (plain / both),
               "<= 2.5 plain writes", "%.0f/s, plain %.0f/s" % (both, plain))

    scattered = "UPDATE account SET balance = balance + 1 WHERE id = (SELECT abs(random() %% %d) + 1)" % accounts
    alone = beside = 0
    for _ in range(turns):
        alone += load(node, "/db/execute", 64, seconds / turns, scattered)[0] / turns
        name = node.post("/db/request?tx", [read.format(conn=1), "INSERT INTO orders(name) VALUES('left')"])["tx"]
        beside += load(node, "/db/execute", 64, seconds / turns, scattered)[0] / turns
        node.post("/db/request?tx=" + name, [read.format(conn=2), "ROLLBACK"])  # fails unless it was open throughout
    report.add("UPDATE beside a forgotten transaction, 64 conn.", "%.1f %% slower" % (100 - 100 * beside / alone), "< 5 %",
               "%.0f/s, without it %.0f/s" % (beside, alone))

    rate, conflicts = transact(node, 64, seconds, read, write, "COMMIT", think="500us")
    report.add("read, write, COMMIT: 64 clients think 0.5 ms", "%.0f/s" % rate, ">= 5,000/s",
               "%.2f %% conflicts, plain %.0f/s" % (100 * conflicts, alone))

    # COMMIT comes by itself, so each has been told its id while the others are open.
    rate, conflicts = transact(node, 64, seconds, "INSERT INTO orders(name) VALUES('fiona')", "COMMIT", think="500us")
    report.add("64 open transactions insert into one table", "%.2f %% conflicts" % (100 * conflicts), "< 1 %",
               "%.0f/s" % rate)


class Report:
    def __init__(self):
        self.rows = []

    def add(self, name, value, target, note=""):
        self.rows.append((name, value, target, note))
        print("  %-46s %-24s target %-22s %s" % (name, value, target, note), flush=True)


def run(base, mode, opts, report, sync_rate):
    flags = ["-on-disk"] if mode == "disk" else []
    want = lambda name: not opts.only or opts.only in name
    print("%s mode" % ("on-disk" if mode == "disk" else "in-memory"))
    if want("hrana"):
        hrana_server.run_hrana(sys.modules[__name__], base, flags, report)
    if want("grpc"):
        grpc_server.run_grpc(sys.modules[__name__], base, flags, report)
    node = Node(base, flags)
    ready = node.start()
    report.add("start of an empty node to ready", "%.3f s" % ready, "<= 0.1 s")
    time.sleep(0.3)
    report.add("resident memory idle", "%.1f MB" % node.rss_mb(), "<= 10 MB")
    node.post("/db/execute", ["CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT)",
                              "CREATE TABLE wide(id INTEGER PRIMARY KEY, a INTEGER, b REAL, c TEXT, d TEXT)",
                              "CREATE TABLE points(id INTEGER PRIMARY KEY, name TEXT)"])
    node.post("/db/execute?transaction",
              [["INSERT INTO wide(a,b,c,d) VALUES(?,?,?,?)", i, i + 0.5, "text %d" % i, "more text %d" % i]
               for i in range(1000)])
    node.post("/db/execute?transaction",
              [["INSERT INTO points(name) VALUES(?)", "name %d" % i] for i in range(1000)])
    s = opts.seconds
    insert = "INSERT INTO t(name) VALUES('fiona')"
    if want("insert 1"):
        rate, cpu, _ = load(node, "/db/execute", 1, s, insert)
        report.add("INSERT, 1 connection", "%.0f/s" % rate, ">= 0.6 x sync rate",
                   "%.2f x, %.0f us CPU each" % (rate / sync_rate, cpu))
    if want("insert 64"):
        rate, cpu, written = load(node, "/db/execute", 64, s, insert)
        report.add("INSERT, 64 connections", "%.0f/s" % rate, ">= 30,000/s, 30 us", "%.0f us CPU each" % cpu)
        report.add("bytes written per INSERT at 64 connections", "%.2f KiB" % (written / 1024), "<= 0.6 KiB")
    if want("rows"):
        rate, cpu, _ = load(node, "/db/execute?transaction", 8, s,
                            '["INSERT INTO t(name) VALUES(?)","fiona"]', batch=100)
        report.add("100 parametrised rows per request, 8 conn.", "%.0f rows/s" % (rate * 100), ">= 400,000 rows/s",
                   "%.2f us CPU per row" % (cpu / 100))
    if want("queued"):
        rate, cpu, _ = load(node, "/db/execute", 64, s, insert, queued=True)
        report.add("queued writes, 64 connections", "%.0f/s" % rate, ">= 45,000/s", "%.0f us CPU each" % cpu)
    if want("point"):
        point = '["SELECT name FROM points WHERE id=?",500]'
        rate, cpu, _ = load(node, "/db/query?level=none", 64, s, point)
        report.add("point SELECT none, 64 connections", "%.0f/s" % rate, ">= 45,000/s, 20 us", "%.0f us CPU each" % cpu)
    if want("strong"):
        rate, cpu, _ = load(node, "/db/query?level=strong", 8, s, "SELECT name FROM points WHERE id=500")
        report.add("strong SELECT, 8 connections", "%.0f/s" % rate, ">= 12,000/s", "%.0f us CPU each" % cpu)
    if want("scan"):
        rate, cpu, _ = load(node, "/db/query?level=none", 1, s, "SELECT * FROM wide")
        report.add("SELECT 1,000 rows x 5 columns, 1 connection", "%.0f/s" % rate, ">= 1,500/s",
                   "%.0f us CPU each" % cpu)
    if want("million"):
        count = 0
        while count < 1000000:
            node.post("/db/execute?transaction", [["INSERT INTO t(name) VALUES(?)", "fiona"]] * 20000)
            count += 20000
        rate, cpu, _ = load(node, "/db/execute", 1, s, insert)
        report.add("INSERT, 1 connection, after 1,000,000", "%.0f/s" % rate, "the same rate",
                   "%.2f x sync rate" % (rate / sync_rate))
    report.add("resident memory after the run", "%.1f MB" % node.rss_mb(), "bounded")
    node.stop()
    if want("transactions"):
        shutil.rmtree(node.data)
        node.start()
        run_transactions(node, s, report)
        node.stop()
    if want("watchers"):
        shutil.rmtree(node.data)
        node.start()
        watchers.run_watchers(node, report)
        node.stop()
    if want("hot-row"):
        shutil.rmtree(node.data)
        node.start()
        hot_row.run_hot_row(node, transact, opts.seconds, report)
        node.stop()
    if want("python"):
        shutil.rmtree(node.data)
        node.start()
        python_client.run_python(node, report)
        node.stop()
    if want("replay"):
        shutil.rmtree(node.data)
        node.start()
        node.post("/db/execute", ["CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT)"])
        subprocess.run([os.path.join(BIN, "rqbench"), "-a", "127.0.0.1:%d" % node.http, "-n", "100000", "-c", "64",
                        insert], stdout=subprocess.DEVNULL, check=True)
        node.stop(signal.SIGKILL)
        took = node.start()
        rows = json.loads(node.get("/db/query?q=SELECT%20count(*)%20FROM%20t")[1])["results"][0]["values"][0][0]
        report.add("start with 100,000 entries to replay", "%.2f s" % took, "<= 0.5 s", "%d rows" % rows)
        node.stop()
    shutil.rmtree(node.data)


def run_cluster(base, opts, report, sync_rate):
    want = lambda name: not opts.only or opts.only in name
    print("three nodes, default timings, one disk")
    cluster = Cluster(base)
    leader, others = cluster.leader()
    report.add("resident memory of three nodes, idle", "%.0f MB" % sum(n.rss_mb() for n in cluster.nodes), "<= 36 MB")
    leader.post("/db/execute", ["CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT)",
                                "CREATE TABLE points(id INTEGER PRIMARY KEY, name TEXT)"])
    leader.post("/db/execute?transaction",
                [["INSERT INTO points(name) VALUES(?)", "name %d" % i] for i in range(1000)])
    s = opts.seconds
    insert = "INSERT INTO t(name) VALUES('fiona')"
    point = "SELECT name FROM points WHERE id=500"
    if want("insert"):
        for conns, target in ((1, "1,500"), (8, "5,000"), (64, "18,000")):
            rate, cpu, _ = load(leader, "/db/execute", conns, s, insert)
            report.add("INSERT through the leader, %d conn." % conns, "%.0f/s" % rate, ">= %s/s" % target,
                       "%.2f x sync rate, %.0f us CPU each" % (rate / sync_rate, cpu))
        for conns, target in ((1, "1,300"), (64, "12,000")):
            rate, cpu, _ = load(others[0], "/db/execute", conns, s, insert)
            report.add("INSERT through a follower, %d conn." % conns, "%.0f/s" % rate, ">= %s/s" % target)
    if want("hot-row"):
        hot_row.run_hot_row(leader, transact, s, report)
    if want("linearizable"):
        for conns, target in ((1, "12,000"), (64, "35,000")):
            rate, cpu, _ = load(leader, "/db/query?level=linearizable", conns, s, point)
            report.add("linearizable SELECT on the leader, %d conn." % conns, "%.0f/s" % rate, ">= %s/s" % target,
                       "%.0f us CPU each" % cpu)
    if want("none"):
        rate, cpu, _ = load(others[0], "/db/query?level=none", 64, s, point)
        report.add("SELECT none on a follower, 64 conn.", "%.0f/s" % rate, ">= 45,000/s")
    if want("idle"):
        time.sleep(1)
        cpu = [n.cpu() for n in cluster.nodes]
        time.sleep(5)
        used = sum(n.cpu() - c for n, c in zip(cluster.nodes, cpu)) / 5
        report.add("idle CPU of three nodes", "%.1f ms per s" % (used * 1000), "<= 4 ms per s")
        report.add("resident memory of three nodes after the load", "%.0f MB" % sum(n.rss_mb() for n in cluster.nodes),
                   "bounded")
    if want("gap"):
        took = gap(cluster, lambda n: n.stop())
        report.add("leader stopped (SIGTERM): longest gap in writes", "%.0f ms" % (took * 1000), "<= 100 ms")
        stopped = next(n for n in cluster.nodes if n.proc.poll() is not None)
        stopped.start()
        time.sleep(1)
        took = gap(cluster, lambda n: n.stop(signal.SIGKILL))
        report.add("leader killed: longest gap in writes", "%.0f ms" % (took * 1000), "<= 1,500 ms")
    for n in cluster.nodes:
        if n.proc.poll() is None:
            n.stop()


def interrupted(number, _frame):
    """Exit through the cleanup handlers, which a second signal must not interrupt."""
    for each in STOP_SIGNALS:
        signal.signal(each, signal.SIG_IGN)
    sys.exit(128 + number)


def main():
    ap = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    ap.add_argument("--seconds", type=float, help="length of one run (default 4; in --mode overload 20; in --mode steady 40; in the comparison 5, and rounded up)")
    ap.add_argument("--only", default="", help="workloads of the comparison, separated by commas, with * as a wildcard: "
                    + ", ".join(compare.WORKLOADS) + ". Any other word selects workloads of --mode all")
    ap.add_argument("--mode", choices=["memory", "disk", "cluster", "changes", "big", "scans", "vectors", "cancel", "switch", "stats", "run", "leases", "pages", "large", "footprint", "maintenance", "overload", "steady", "network", "far-application", "all", "compare"],
                    help="all is the first four")
    ap.add_argument("--megabytes", type=int, help="size of the database of --mode big, pages and maintenance (default 500), and steady (1000)")
    ap.add_argument("--where", choices=["disk", "memory", "both"], default="both", help="its nodes keep it there")
    compare.add_options(ap)
    slow_links.add_options(ap)
    steady.add_options(ap)
    opts = ap.parse_args()
    slow_links.check_options(ap, opts)
    for each in STOP_SIGNALS:
        signal.signal(each, interrupted)
    if compare.is_requested(ap, opts):
        return compare.main(opts)
    if opts.megabytes is None:
        opts.megabytes = 1000 if opts.mode == "steady" else 500
    if opts.mode == "steady":
        opts.seconds = opts.seconds or 40
        compare.install()
        return steady.run_steady(opts)
    opts.mode, opts.seconds = opts.mode or "all", opts.seconds or (20 if opts.mode == "overload" else 4)
    scratch = os.path.join(ROOT, "build", "bench")
    os.makedirs(scratch, exist_ok=True)
    base = tempfile.mkdtemp(dir=scratch)
    report = Report()
    try:
        if opts.mode == "network":
            return slow_links.run_network(base, opts)
        if opts.mode == "maintenance":
            return maintenance.run_maintenance(base, opts)
        if opts.mode == "overload":
            return overload.run_overload(base, opts)
        if opts.mode == "far-application":
            return far_application.run_application(base, opts)
        sync_rate = rewrite_sync_rate(base, 2)
        print("this machine: %.0f rewrites of 4 KiB + fdatasync per second, %.0f SQLite rows per second from Python, %d processors"
              % (sync_rate, sqlite_rate(), len(os.sched_getaffinity(0))))
        for mode in (["memory", "disk", "cluster", "changes"] if opts.mode == "all" else [opts.mode]):
            if mode == "big":
                big.run_big(sys.modules[__name__], base, opts, report)
            elif mode == "changes":
                changes.run_changes(sys.modules[__name__], base, opts, report)
            elif mode == "vectors":
                vectors.run_vectors(sys.modules[__name__], base, opts, report)
            elif mode == "scans":
                scans.run_scans(sys.modules[__name__], base, opts, report)
            elif mode == "cancel":
                cancel.run_cancel(base, report)
            elif mode == "switch":
                switch.run_switch(base, report)
            elif mode == "stats":
                statement_stats.run_stats(base, opts, report)
            elif mode == "run":
                rqlite_run.run_applications(base, opts.seconds, report)
            elif mode == "leases":
                read_leases.run_leases(opts.seconds, report)
            elif mode == "pages":
                pages.run_pages(base, opts.seconds, opts.megabytes, opts.where, report)
            elif mode == "footprint":
                footprint.run_footprint(base, report)
            elif mode == "large":
                large_writes.run_large_writes(base, opts.seconds, opts.only, report)
            elif mode == "cluster":
                run_cluster(base, opts, report, sync_rate)
            else:
                run(base, mode, opts, report, sync_rate)
        print("sync rate at the end: %.0f/s" % rewrite_sync_rate(base, 2))
    finally:
        kill_nodes()
        shutil.rmtree(base, ignore_errors=True)


main()
