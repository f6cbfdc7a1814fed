"""The nodes and clusters that the benchmarks run, and the sync rate of their disk."""
import http.client
import json
import os
import re
import signal
import socket
import subprocess
import sys
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
BIN = os.path.join(ROOT, "build", "bin")
RQLITED = os.environ.get("RQLITED") or os.path.join(BIN, "rqlited")
STARTED = []


def free_port():
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        return s.getsockname()[1]


def process_cpu(pid):
    # The clock that clock_getcpuclockid(3) returns. /proc counts only in steps of 10 ms.
    return time.clock_gettime(~pid << 3 | 2)


def kill_nodes():
    """Kill every node that this process started."""
    for proc in STARTED:
        proc.kill()
        proc.wait()
    STARTED.clear()


class Node:
    def __init__(self, base, flags, number=1, binary=RQLITED, wrapper=()):
        self.wrapper = wrapper
        self.binary = binary
        self.id = str(number)
        self.data = os.path.join(base, "data" + self.id)
        self.host = "127.0.0.1"
        self.http, self.raft = free_port(), free_port()
        self.flags = flags
        self.log = open(os.path.join(base, "log" + self.id), "ab")
        self.proc = None

    def launch(self):
        self.proc = subprocess.Popen(
            [*self.wrapper, self.binary, "-node-id", self.id, "-http-addr", "%s:%d" % (self.host, self.http),
             "-raft-addr", "%s:%d" % (self.host, self.raft)] + self.flags + [self.data],
            stdout=self.log, stderr=self.log)
        STARTED.append(self.proc)

    def start(self):
        begun = time.monotonic()
        self.launch()
        while True:
            try:
                if self.get("/readyz")[0] == 200:
                    return time.monotonic() - begun
            except OSError:
                pass
            if self.proc.poll() is not None or time.monotonic() - begun > 300:
                with open(self.log.name, errors="replace") as log:
                    sys.exit("%s did not become ready:\n%s" % (self.binary, log.read()[-2000:]))
            time.sleep(0.002)

    def stop(self, sig=signal.SIGTERM):
        self.proc.send_signal(sig)
        self.proc.wait(60)

    def get(self, path):
        c = http.client.HTTPConnection(self.host, self.http, timeout=60)
        c.request("GET", path)
        r = c.getresponse()
        body = r.read()
        c.close()
        return r.status, body

    def post(self, path, body):
        c = http.client.HTTPConnection(self.host, self.http, timeout=600)
        c.request("POST", path, json.dumps(body), {"Content-Type": "application/json"})
        r = c.getresponse()
        out = r.read()
        c.close()
        if r.status != 200 or b'"error"' in out:
            sys.exit("%s: %d %s" % (path, r.status, out[:300]))
        return json.loads(out)

    def value(self, sql, level="weak"):
        return self.post("/db/query?level=" + level, [sql])["results"][0]["values"][0][0]

    def cpu(self):
        return process_cpu(self.proc.pid)

    def settle(self):
        """Wait until background work, such as a snapshot, no longer uses the CPU."""
        for _ in range(600):
            before = self.cpu()
            time.sleep(0.05)
            if self.cpu() - before < 0.002:
                return
        sys.exit("%s is still busy 30 s after its last request" % self.binary)

    def rss_mb(self):
        m = re.search(r"VmRSS:\s+(\d+)", open("/proc/%d/status" % self.proc.pid).read())
        return int(m.group(1)) / 1024

    def written(self):
        return int(re.search(r"^write_bytes: (\d+)", open("/proc/%d/io" % self.proc.pid).read(), re.M).group(1))


class Cluster:
    def __init__(self, base, flags=(), binary=RQLITED, wrapper=()):
        self.nodes = []
        for i in (1, 2, 3):
            join = ["-join", "127.0.0.1:%d" % self.nodes[0].raft] if self.nodes else []
            node = Node(base, [*flags, *join], i, binary, wrapper=wrapper)
            node.start()
            self.nodes.append(node)
        until = time.monotonic() + 30
        while len([n for n in json.loads(self.nodes[0].get("/nodes")[1]).values() if n["reachable"]]) < 3:
            if time.monotonic() > until:
                sys.exit("three nodes did not find each other")
            time.sleep(0.05)

    def leader(self, among=None):
        """(leader, the others), as some node of among sees it; None if there is none"""
        for n in among or self.nodes:
            try:
                status, body = n.get("/status")
            except OSError:
                continue
            who = status == 200 and json.loads(body)["store"]["leader"]["node_id"]
            if who:
                return (next(x for x in self.nodes if x.id == who), [x for x in self.nodes if x.id != who])
        return None


def gap(cluster, end_leader, watch_s=3):
    """Longest time between two acknowledged writes while end_leader(leader) happens; seconds."""
    leader, others = cluster.leader()
    before = leader.value("SELECT count(*) FROM t")
    last, longest, done, ended = time.monotonic(), 0.0, 0, None
    until = time.monotonic() + 15
    while time.monotonic() < until:
        if ended is None and done >= 50:
            end_leader(leader)
            ended = time.monotonic()
        try:
            c = http.client.HTTPConnection("127.0.0.1", others[done % 2].http, timeout=2)
            c.request("POST", "/db/execute?timeout=1s", '["INSERT INTO t(name) VALUES(1)"]')
            r = c.getresponse()
            ok = r.status == 200 and b'"error"' not in r.read()
            c.close()
        except (OSError, http.client.HTTPException):
            ok = False
        now = time.monotonic()
        if ok:
            longest = max(longest, now - last)
            last = now
            done += 1
        if ended and ok and now - ended > watch_s:
            break
    else:
        sys.exit("the cluster accepted no write after it lost its leader")
    if others[0].value("SELECT count(*) FROM t", "strong") < before + done:
        sys.exit("the cluster lost acknowledged writes")
    return longest


def rewrite_sync_rate(base, seconds):
    """4 KiB rewritten in a file that has its blocks, with fdatasync: what bounds a lone writer."""
    path = os.path.join(base, "limit")
    fd = os.open(path, os.O_RDWR | os.O_CREAT, 0o600)
    block = os.urandom(4096)
    for i in range(1024):
        os.pwrite(fd, block, i * 4096)
    os.fsync(fd)
    n, begun = 0, time.monotonic()
    while time.monotonic() - begun < seconds:
        os.pwrite(fd, block, n % 1024 * 4096)
        os.fdatasync(fd)
        n += 1
    rate = n / (time.monotonic() - begun)
    os.close(fd)
    os.unlink(path)
    return rate
