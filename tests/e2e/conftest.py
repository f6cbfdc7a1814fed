"""What the system tests share: nodes as processes on free loopback ports, always cleaned up.

RQLITED and RQLITE name other binaries than the build's; VARIANT names another build.  Tests wait for
conditions, with a limit, and never for a while.
"""
import base64
import contextlib
import ctypes
import errno
import fcntl
import glob
import http.client
import json
import os
import re
import select
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
import urllib.parse

import pytest

from tiers import pytest_collection_modifyitems, pytest_configure, pytest_pycollect_makeitem, pytest_runtest_protocol  # noqa: F401 (hooks)

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", ".."))
E2E = os.path.join(ROOT, "tests", "e2e")
# Test files import each other by name, so a name is unique across the subject directories.
sys.path += sorted({os.path.dirname(path) for path in glob.glob(os.path.join(E2E, "*", "test_*.py"))})
VARIANT = os.environ.get("VARIANT") or "release"
SANITIZED = VARIANT in ("asan", "tsan")
if VARIANT == "asan":  # With ASan's own defaults, a node aborts when its apply thread exits. tests/lib/run-tests explains the options.
    with open(os.path.join(ROOT, "tests", "lib", "asan-options"), encoding="ascii") as options:
        os.environ.setdefault("ASAN_OPTIONS", options.read().strip())
BIN = os.path.join(ROOT, "build", *([] if VARIANT == "release" else [VARIANT]), "bin")
RQLITED = os.environ.get("RQLITED") or os.path.join(BIN, "rqlited")
RQLITE = os.environ.get("RQLITE") or os.path.join(BIN, "rqlite")
# Seconds that any condition may take on a busy machine.  Who works on a test that fails sets fewer.
PATIENCE = int(os.environ.get("PATIENCE") or (240 if SANITIZED else 120))

# The timeouts of a node whose test names none.  CALM: nobody is deposed because a busy machine let it wait for two seconds.
CALM = ["-raft-heartbeat-timeout", "4s", "-raft-election-timeout", "4s", "-raft-leader-lease-timeout", "4s"]
# The defaults, with the longest lease that they allow: for the files that would wait for too many elections.
BRISK = ["-raft-leader-lease-timeout", "1s"]
BRISK_FILES = ("test_backups", "test_cluster", "test_coming_back", "test_damage_stays_where_it_is", "test_discovery_by_dns",
               "test_discovery_by_key", "test_history", "test_identity", "test_metrics")
NAMES_A_TIMEOUT = re.compile(r"--?raft-(heartbeat-|election-|leader-lease-)?timeout")

LIBC = ctypes.CDLL(None)
SANITIZER_SPOKE = re.compile(r"(ERROR: (Address|Leak|Thread)Sanitizer|WARNING: ThreadSanitizer|runtime error: )")


def wait_until(test, what, timeout=PATIENCE, pause=None):
    """The first true value of test().  Without a pause, it is asked the less often the longer it has taken."""
    start = time.monotonic()
    while True:
        waited = time.monotonic() - start  # before it is asked: so it is asked once more after the time is up
        value = test()
        if value:
            return value
        if waited > timeout:
            raise AssertionError("waited %d s for %s" % (timeout, what))
        time.sleep(min(0.005 + waited / 8, 0.1) if pause is None else pause)


def freeze_process(pid):
    """Send SIGSTOP and wait until every thread has stopped.

    The signal alone is not enough: until the scheduler runs the thread that receives it, the others still serve requests.
    """
    def is_running(thread):
        try:
            with open(f"/proc/{pid}/task/{thread}/stat", "rb") as f:
                return f.read().rpartition(b")")[2].split()[0] not in b"TtZX"
        except (FileNotFoundError, ProcessLookupError):
            return False

    os.kill(pid, signal.SIGSTOP)
    wait_until(lambda: not any(map(is_running, os.listdir(f"/proc/{pid}/task"))), f"process {pid} to stop")


def free_ports(n):
    """n ports nobody listens on, below the range the kernel gives to clients."""
    held = []
    try:
        for candidate in _candidates():
            s = socket.socket()
            try:
                s.bind(("127.0.0.1", candidate))
            except OSError:
                s.close()
                continue
            held.append(s)
            if len(held) == n:
                return [s.getsockname()[1] for s in held]
    finally:
        for s in held:
            s.close()


def _claim_range():
    """The first of a hundred ports that are ours until this process ends, as far as such tests are concerned."""
    for i in range(120):
        n = (os.getpid() + i) % 120
        claim = socket.socket(socket.AF_UNIX)
        try:
            claim.bind("\0rqlite-e2e-ports-%d" % n)  # seen wherever the ports are
        except OSError:
            claim.close()
            continue
        _claim_range.held = claim
        return 10000 + n * 100
    raise AssertionError("too many tests run at once")


def _candidates():
    # Each process has a range of its own: a node that is down must find its ports free when it is started again.
    start = _candidates.start = getattr(_candidates, "start", None) or _claim_range()
    _candidates.next = getattr(_candidates, "next", start)
    for _ in range(400):
        _candidates.next += 1
        if _candidates.next >= start + 100:
            _candidates.next = start
        yield _candidates.next


def give_children_default_signals():
    """nohup and a shell's & make this process ignore signals. A child would inherit that, but exec resets a handler."""
    signal.pthread_sigmask(signal.SIG_SETMASK, [])
    # subprocess resets the first two itself. With a handler, the others would make terminal I/O spin.
    for number in signal.valid_signals() - {signal.SIGPIPE, signal.SIGXFSZ, signal.SIGTTIN, signal.SIGTTOU}:
        if signal.getsignal(number) == signal.SIG_IGN:
            signal.signal(number, lambda *_: None)


give_children_default_signals()


def die_with_us():
    """In a child before exec: no node survives a test run that was killed."""
    LIBC.prctl(1, signal.SIGKILL)  # PR_SET_PDEATHSIG


def _sync_filter():
    """For seccomp(2): fsync(), fdatasync() and sync_file_range() succeed at once.  None where their numbers are not known."""
    known = {"x86_64": (0xc000003e, 74, 75, 277), "aarch64": (0xc00000b7, 82, 83, 84)}.get(os.uname().machine)
    if not known:
        return None
    load, equal, answer, allow, succeed = 0x20, 0x15, 0x06, 0x7fff0000, 0x50000
    steps = [(load, 0, 0, 4), (equal, 0, 4, known[0]), (load, 0, 0, 0), (equal, 3, 0, known[1]), (equal, 2, 0, known[2]), (equal, 1, 0, known[3]),
             (answer, 0, 0, allow), (answer, 0, 0, succeed)]
    _sync_filter.held = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    return struct.pack("HP", len(steps), ctypes.addressof(_sync_filter.held))


SYNC_FILTER = _sync_filter()


def build_for_tests(name):
    """Builds a program that only tests use, and returns its path."""
    target = os.path.join("build", VARIANT, "tests", name)
    with open(os.path.join(ROOT, "build", "tests.lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        subprocess.run(["make", "-s", "-C", ROOT, "VARIANT=" + VARIANT, target], check=True, env=os.environ | {"MAKEFLAGS": ""})
    return os.path.join(ROOT, target)


def spare_the_disk():
    """In a child before exec: it does not wait for the disk.  That may take seconds where other tests write gigabytes, and a
    node rightly takes it for a disk that hangs: it is not ready, and lets another lead.  What is written outlives a kill all
    the same; who cuts a disk off sets Node.syncs.  Where this is not allowed, syncs stay what they are."""
    if SYNC_FILTER:
        if os.geteuid() != 0:
            LIBC.prctl(38, *map(ctypes.c_ulong, (1, 0, 0, 0)))  # PR_SET_NO_NEW_PRIVS
        LIBC.prctl(22, ctypes.c_ulong(2), SYNC_FILTER)  # PR_SET_SECCOMP, SECCOMP_MODE_FILTER


def basic(login):
    """The value of an Authorization header."""
    return "Basic " + base64.b64encode(login.encode("utf-8")).decode("ascii")


class Answer:
    """An HTTP response, read whole."""

    def __init__(self, status, headers, body):
        self.status, self.headers, self.body = status, headers, body

    @property
    def text(self):
        return self.body.decode("utf-8")

    @property
    def json(self):
        return json.loads(self.body)

    def results_of(self, status):
        """Without error_v2, which repeats each error and has tests of its own."""
        assert self.status == status, (self.status, self.body[:500])
        return [{key: value for key, value in result.items() if key != "error_v2"} for result in self.json["results"]]

    @property
    def results(self):
        return self.results_of(200)

    @property
    def outcome(self):
        """The results; None if there are none, as while nobody leads."""
        return self.results if self.status == 200 and "error" not in self.json and "results" in self.json else None

    def __repr__(self):
        return "<%d %r>" % (self.status, self.body[:300])


class Node:
    """One rqlited process and its data directory."""

    timeouts = CALM
    environment = None  # of the process, unless launch() gets one
    last_response = None
    syncs = bool(os.environ.get("REAL_SYNCS"))  # it waits for the disk; see spare_the_disk()

    def __init__(self, directory, node_id="1"):
        self.data = os.path.join(directory, "data")
        self.log_path = os.path.join(directory, "log")
        self.id = node_id
        self.program = RQLITED
        self.host = "127.0.0.1"
        self.http, self.raft = free_ports(2)
        self.flags = []
        self.context = None  # of TLS, if that is what the HTTP port speaks
        self.login = None  # "user:password" of every request that has no Authorization of its own
        self.process = None
        self.starts = 0
        open(self.log_path, "wb").close()

    # --- the process --------------------------------------------------------------------------

    def command(self, *flags):
        if not any(NAMES_A_TIMEOUT.match(str(flag)) for flag in flags):
            flags = (*self.timeouts, *flags)
        return [self.program, "-node-id", self.id, "-http-addr", "%s:%d" % (self.host, self.http),
                "-raft-addr", "%s:%d" % (self.host, self.raft), *flags, self.data]

    def launch(self, *flags, command=None, env=None):
        """Start without waiting.  Flags are kept for later starts."""
        assert self.process is None or self.process.poll() is not None
        if flags:
            self.flags = list(flags)
        with open(self.log_path, "ab") as log:
            self.log_start = log.tell()
            self.process = subprocess.Popen(command or self.command(*self.flags), stdin=subprocess.DEVNULL,
                                            stdout=subprocess.DEVNULL, stderr=log, env=env or self.environment, preexec_fn=self.prepare)
        self.starts += 1
        return self

    def prepare(self):
        die_with_us()
        if not self.syncs:
            spare_the_disk()

    def start(self, *flags, **more):
        self.launch(*flags, **more)
        return self.wait_ready()

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def wait_ready(self, timeout=PATIENCE):
        last = None

        def ready():
            nonlocal last
            assert self.alive(), "the node has ended"
            try:
                last = self.get("/readyz")
                return last.status == 200
            except OSError as e:
                last = e
                return False

        try:
            wait_until(ready, "a ready node", timeout)
        except AssertionError as e:
            raise AssertionError("%s: %r; its log: %s" % (e, last, self.log()[-3000:])) from None
        return self

    def wait_log(self, text, timeout=PATIENCE):
        """Wait for a line of the current run that holds text; that line."""
        def look():
            return next((line for line in self.log().splitlines() if text in line), None)
        try:
            return wait_until(look, "the log line %r" % text, timeout)
        except AssertionError as e:
            raise AssertionError("%s in: %s" % (e, self.log()[-3000:])) from None

    def log(self):
        """What the current run has written."""
        with open(self.log_path, "rb") as f:
            f.seek(getattr(self, "log_start", 0))
            return f.read().decode("utf-8", "replace")

    def has_rebuilt(self):
        """Whether the current run has logged a rebuild of its database."""
        return bool(re.search("database (file )?(is|was|has been) (being |to be )?rebuilt", self.log()))

    def wait_end(self, timeout=PATIENCE):
        status = self.process.wait(timeout)
        self.process = None
        return status

    def stop(self, sig=signal.SIGTERM, status=0):
        """End in order; the exit status is checked."""
        self.process.send_signal(sig)
        got = self.wait_end()
        assert got == status, "exit status %d: %s" % (got, self.log()[-3000:])
        return self

    def kill(self):
        self.process.kill()
        self.wait_end()
        return self

    def restart(self, *flags):
        self.stop()
        return self.start(*flags)

    def freeze(self):
        freeze_process(self.process.pid)

    def wake(self):
        """End a suspension.  Where there is none, SIGCONT would disturb a search for leaks at the end: it stops
        threads, too, and waits for ever for one that was told to go on."""
        with open("/proc/%d/stat" % self.process.pid, encoding="ascii", errors="replace") as f:
            if f.read().rpartition(")")[2].split()[0] == "T":
                self.process.send_signal(signal.SIGCONT)

    def clean_up(self, told=False):
        """told: it has had its signal, and a second one would end it at once."""
        if self.alive():
            if not told:
                self.wake()
                self.process.terminate()
            try:
                status = self.wait_end(60)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.wait_end()
                raise AssertionError("the node did not end: " + self.log()[-3000:])
            self.check_sanitizer()  # its report explains the exit status
            # One that is still joining, as on a busy machine after a restart, says so.
            joining = status == 1 and re.search("clustering failure: .*canceled", self.log())
            assert status == 0 or joining, "exit status %d: %s" % (status, self.log()[-3000:])
        self.check_sanitizer()

    def check_sanitizer(self):
        with open(self.log_path, "rb") as f:
            everything = f.read().decode("utf-8", "replace")
        found = SANITIZER_SPOKE.search(everything)
        assert not found, everything[max(0, found.start() - 200):found.start() + 6000]

    # --- requests -----------------------------------------------------------------------------

    def connect(self, timeout=PATIENCE):
        if self.context:
            return http.client.HTTPSConnection(self.host, self.http, timeout=timeout, context=self.context)
        return http.client.HTTPConnection(self.host, self.http, timeout=timeout)

    def ask(self, method, path, body=None, headers=None, timeout=PATIENCE, connection=None):
        """One request, on a connection of its own unless one is given."""
        headers = dict(headers or {})
        if self.login is not None:
            headers.setdefault("Authorization", basic(self.login))
        if body is not None and not isinstance(body, (bytes, str)) and not hasattr(body, "read"):
            body = json.dumps(body)
            headers.setdefault("Content-Type", "application/json")
        if isinstance(body, str):
            body = body.encode("utf-8")
        c = connection or self.connect(timeout)
        try:
            c.request(method, path, body, headers)
            r = c.getresponse()
            answer = Answer(r.status, r.headers, r.read())
            self.last_response = repr(answer)
            return answer
        finally:
            if connection is None:
                c.close()

    def get(self, path, **more):
        return self.ask("GET", path, **more)

    def post(self, path, body=None, **more):
        return self.ask("POST", path, body, **more)

    def execute(self, *statements, params="", **more):
        """The results of /db/execute; no error is tolerated unless errors=True."""
        errors = more.pop("errors", False)
        results = self.post("/db/execute" + params, list(statements), **more).results
        assert errors or not any("error" in r for r in results), results
        return results

    def write(self, *statements):
        """As execute(), where an election may come between: it is sent until its outcome is known, and done once."""
        key = {"Idempotency-Key": os.urandom(8).hex()}
        results = wait_until(lambda: self.post("/db/execute", list(statements), headers=key).outcome, "a write to be taken")
        assert not any("error" in r for r in results), results
        return results

    def query(self, sql, *args, params="", **more):
        """The rows of one query by POST."""
        statement = [sql, *args] if args else sql
        result = self.post("/db/query" + params, [statement], **more).results[0]
        assert "error" not in result, result
        return result.get("values", [])

    def query_get(self, sql, params=""):
        result = self.get("/db/query?q=" + urllib.parse.quote(sql) + params).results[0]
        assert "error" not in result, result
        return result.get("values", [])

    def one(self, sql, *args, **more):
        """The single value of a query."""
        rows = self.query(sql, *args, **more)
        assert len(rows) == 1 and len(rows[0]) == 1, rows
        return rows[0][0]

    def wait_rows(self, sql, rows):
        """Until this very node has them."""
        def has():
            results = self.post("/db/query?level=none", [sql]).outcome
            return results and results[0].get("values", []) == rows
        wait_until(has, "equal rows on node " + self.id)

    def wait_readyz(self, text):
        """Until /readyz says so, which may be later than the log."""
        def says():
            try:
                return text in self.get("/readyz").text
            except ConnectionError:
                return False
        wait_until(says, "/readyz to say %r" % text)

    def raw(self, data, half_close=False):
        """Send bytes as they are; everything that comes back until the node closes."""
        with socket.create_connection((self.host, self.http), PATIENCE) as s:
            return exchange(s, data, half_close)

    def rss(self):
        """Resident memory in bytes."""
        with open("/proc/%d/status" % self.process.pid, encoding="ascii") as f:
            return int(re.search(r"VmRSS:\s+(\d+) kB", f.read())[1]) * 1024

    def in_data(self, *names):
        return os.path.join(self.data, *names)


def exchange(s, data, half_close=False):
    """Send data and return the whole response. A node may reset the connection at the first invalid byte."""
    try:
        s.sendall(data)
        if half_close:
            s.shutdown(socket.SHUT_WR)
    except OSError as error:
        if error.errno not in (errno.EPIPE, errno.ECONNRESET, errno.ENOTCONN):
            raise
    return read_all(s)


def is_closed(s):
    """Whether the peer has closed or reset the connection, even if data is still unread."""
    poll = select.poll()
    poll.register(s, select.POLLRDHUP)
    return bool(poll.poll(0))


def read_all(s):
    """Read until the peer closes or resets the connection. A timeout is an error."""
    got = b""
    try:
        while True:
            piece = s.recv(65536)
            if not piece:
                return got
            got += piece
    except ConnectionResetError:
        return got


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    """Add each node's last response and log lines to a failure, because the directories are removed afterwards."""
    report = (yield).get_result()
    for node in getattr(item, "nodes", ()) if report.failed else ():
        with contextlib.suppress(OSError):
            lines = [line[:300] for line in node.log().splitlines()[-15:]]
            report.sections.append(("node " + node.id, "\n".join(["last response: %s" % node.last_response, *lines])))


@pytest.fixture(scope="module", autouse=True)
def timeouts_of_the_file(request):
    Node.timeouts = BRISK if request.module.__name__ in BRISK_FILES else CALM


@pytest.fixture
def brisk(monkeypatch):
    """For a test that loses its leader while clients wait: a follower holds their requests for three seconds only."""
    monkeypatch.setattr(Node, "timeouts", BRISK)


@pytest.fixture(scope="session")
def clock_library(tmp_path_factory):
    path = str(tmp_path_factory.mktemp("clock") / "wrong_clock.so")
    source = os.path.join(E2E, "wrong_clock.c")
    subprocess.run(["cc", "-shared", "-fPIC", "-O1", "-D_GNU_SOURCE", "-o", path, source, "-ldl"], check=True)
    return path


@pytest.fixture
def clock(clock_library, tmp_path, monkeypatch):
    """The clock of the nodes that the test starts from now on; see wrong_clock.py."""
    from wrong_clock import Clock
    moved = Clock(clock_library, str(tmp_path / "clock"))
    monkeypatch.setattr(Node, "environment", moved.env())
    return moved


@pytest.fixture
def directory():
    """An empty directory outside of the tree, removed afterwards."""
    path = tempfile.mkdtemp(prefix="rqlite-e2e-")
    yield path
    shutil.rmtree(path, ignore_errors=True)


@pytest.fixture
def make_node(directory, request):
    """A function that makes nodes, which are not started yet."""
    nodes = request.node.nodes = []

    def make(node_id="1"):
        where = os.path.join(directory, "node%d" % (len(nodes) + 1))
        os.mkdir(where)
        nodes.append(Node(where, node_id))
        return nodes[-1]

    yield make
    failures = []
    for node in nodes:
        try:
            node.clean_up()
        except AssertionError as e:
            failures.append(str(e))
    assert not failures, "\n".join(failures)


class Cluster:
    """Nodes that belong together.  The first is started alone; the others join it."""

    def __init__(self, make_node):
        self.make_node = make_node
        self.nodes = []

    def __getitem__(self, i):
        """By number, from 1."""
        return self.nodes[i - 1]

    def add(self, *flags, via=None, launch=False):
        """One more node, which joins through others (the first)."""
        node = self.make_node(str(len(self.nodes) + 1))
        if self.nodes:
            flags = ("-join", ",".join("127.0.0.1:%d" % n.raft for n in via or self.nodes[:1]), *flags)
        self.nodes.append(node)
        return node.launch(*flags) if launch else node.start(*flags)

    def start(self, n=3, *flags):
        while len(self.nodes) < n:
            self.add(*flags)
        self.wait_voters(n)
        return self

    def alive(self):
        return [n for n in self.nodes if n.alive()]

    def kill(self):
        """Kill all nodes at one moment. Killed one by one, the last ones would have time to elect a leader."""
        running = self.alive()
        for node in running:
            node.freeze()
        for node in running:
            node.kill()

    def members(self, node=None):
        """What a node knows: ID -> its entry of /nodes."""
        return (node or self.alive()[0]).get("/nodes?nonvoters").json

    def wait_members(self, node, test, what):
        wait_until(lambda: test(self.members(node)), "%s; there is %s" % (what, self.members(node)))

    def wait_voters(self, n, node=None):
        self.wait_members(node, lambda m: sum(x["voter"] and x["reachable"] for x in m.values()) == n,
                          "%d voters" % n)

    def leader_id(self, node):
        return node.get("/status").json["store"]["leader"]["node_id"]

    def leader(self):
        """The node that leads, when all that run agree on it."""
        def agreed():
            try:
                found = {self.leader_id(n) for n in self.alive()}
            except OSError:
                return None
            if len(found) != 1 or "" in found:
                return None
            return next((n for n in self.alive() if n.id in found), None)
        return wait_until(agreed, "a leader")

    def follower(self):
        leader = self.leader()
        return next(n for n in self.alive() if n is not leader)

    def wait_same(self, sql, *nodes):
        """The rows of a query once all nodes, each for itself, give the same; those of the leader."""
        result, = wait_until(lambda: self.leader().post("/db/query", [sql]).outcome, "the leader's rows")
        assert "error" not in result, result
        for node in nodes or self.alive():
            node.wait_rows(sql, result.get("values", []))
        return result.get("values", [])

    def wait_secret(self):
        """All know the same one, and believe nobody without it any more."""
        def known(node):
            try:
                with open(node.in_data("cluster-secret"), encoding="ascii") as f:
                    return f.read()
            except FileNotFoundError:
                return "owed"

        def settled():
            texts = {known(n) for n in self.nodes}
            return len(texts) == 1 and "owed" not in texts.pop()
        wait_until(settled, "one secret for all nodes")


@pytest.fixture
def cluster(make_node):
    """A cluster without nodes yet."""
    return Cluster(make_node)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    if "net" in getattr(item, "fixturenames", ()) and not hasattr(item.module, "net"):  # a file may have its own
        import network
        network.prepare_test(item)


@pytest.fixture
def net():
    """Hosts with shaped links between them; see network.py."""
    import namespaces
    with namespaces.Network() as hosts:
        yield hosts


@pytest.fixture
def net_cluster(net, directory, request):
    """A cluster without nodes yet, on the hosts of `net`."""
    import network
    hosted = network.HostedCluster(net, directory)
    request.node.nodes = hosted.nodes
    yield hosted
    hosted.close()


@pytest.fixture
def node(make_node):
    """A node that is not started yet."""
    return make_node()


@pytest.fixture(params=["memory", "disk"])
def mode(request):
    """The flags of each of the two places where a database can live."""
    return [] if request.param == "memory" else ["-on-disk"]


@pytest.fixture
def running(node, mode):
    """A ready node, in each mode."""
    return node.start(*mode)


@pytest.fixture(scope="session")
def previous_release():
    """The latest release's rqlited, for Node.program. Not for quick tests."""
    import releases
    return releases.released_binary(releases.LATEST)


@pytest.fixture(scope="session")
def previous_launcher():
    """The latest release's rqlite-run, for released_pages.install(). Not for quick tests."""
    import releases
    return releases.released_launcher(releases.LATEST)


def run(*args, timeout=PATIENCE, **more):
    """rqlited with these arguments, to its end: status, stdout, stderr."""
    p = subprocess.run([RQLITED, *args], stdin=subprocess.DEVNULL, capture_output=True, timeout=timeout,
                       check=False, **more)
    return p.returncode, p.stdout.decode(), p.stderr.decode()


def shared_data(name):
    return os.path.join(ROOT, "tests", "data", name)
