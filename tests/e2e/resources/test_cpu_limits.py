"""A node on a host with 192 CPUs sizes its threads by what it may use (docs/guides/sizing.md)."""
import contextlib
import http.client
import json
import os
import pathlib
import threading

import pytest

from conftest import run, wait_until
from test_healing import build_library

COUNT = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c %s) SELECT count(*) FROM c"


@pytest.fixture
def start(directory):
    """start(node, *flags, shell=...) starts a node that sees 192 CPUs, after a shell command."""
    preload = {"LD_PRELOAD": build_library("many_cpus", directory),
               "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}

    def start_node(node, *flags, shell="true"):
        return node.start(command=["sh", "-c", shell + ' && exec "$@"', "sh", *node.command(*flags)], env=os.environ | preload)
    return start_node


@pytest.fixture
def quota():
    """quota(cpus) returns a shell command that enters a child of a new cgroup with that quota."""
    own = [line.split(":", 2) for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines()]
    v1 = [path for _, controllers, path in own if "cpu" in controllers.split(",")]
    parent = pathlib.Path("/sys/fs/cgroup" + ("/cpu" + v1[0] if v1 else own[-1][2]), "rqlited-test-%d" % os.getpid())
    child = parent / "node"

    def enter(cpus):
        if not (parent.parent / "cgroup.procs").exists():
            pytest.skip("no cgroup is mounted at %s" % parent.parent)
        try:
            child.mkdir(parents=True)
            (parent / ("cpu.cfs_quota_us" if v1 else "cpu.max")).write_text("%d" % (cpus * 100000))
        except OSError as e:
            pytest.skip("cannot create a cgroup with a CPU quota: %s" % e)
        return "echo $$ >%s/cgroup.procs" % child
    yield enter
    if child.exists():
        for pid in (child / "cgroup.procs").read_text().split():
            with contextlib.suppress(ProcessLookupError):
                (parent.parent / "cgroup.procs").write_text(pid)
        child.rmdir()
        parent.rmdir()


def runtime(node):
    return node.get("/status").json["runtime"]


def threads(node):
    return len(os.listdir("/proc/%d/task" % node.process.pid))


def test_a_quota_of_one_cpu_leaves_at_most_twenty_threads(node, start, quota):
    start(node, "-on-disk", shell=quota(1) + " && ulimit -n 1024")
    wait_until(lambda: threads(node) <= 20, "20 threads")
    assert (runtime(node)["GOMAXPROCS"], runtime(node)["num_cpu"]) == (1, 192)
    assert "sized for 1 of 192 CPUs, because of the cgroup's CPU quota" in node.log()


def test_threads_leave_most_descriptors_free(node, start):
    start(node, "-on-disk", shell="ulimit -n 1024")
    node.execute("CREATE TABLE t(n)")
    assert len(os.listdir("/proc/%d/fd" % node.process.pid)) < 300


def test_the_flag_overrides_the_quota(node, start, quota):
    start(node, "-cpus", "3", shell=quota(1))
    assert runtime(node)["GOMAXPROCS"] == 3


def test_the_flag_may_exceed_the_visible_cpus(node):
    visible = len(os.sched_getaffinity(0))
    node.start("-cpus", str(visible + 1))
    assert "sized for %d instead of %d CPUs, because of -cpus" % (visible + 1, visible) in node.log()


@pytest.mark.parametrize("value", ["0.5", "500m"])
def test_a_fraction_of_a_cpu_is_refused(node, value):
    status, _, err = run("-cpus", value, node.data)
    assert status != 0 and "-cpus: parse error, expected a whole number" in err


def test_an_absurd_number_of_cpus_is_refused(node):
    status, _, err = run("-cpus", str(2**32), node.data)
    assert status != 0 and "-cpus must be at most" in err


def test_one_cpu_still_runs_many_reads_at_once(node, start):
    start(node, "-cpus", "1", "-db-max-ro-conns", "12")
    with contextlib.ExitStack() as stack:
        for _ in range(12):
            client = stack.enter_context(contextlib.closing(node.connect()))
            client.request("POST", "/db/query", json.dumps([COUNT % ""]))
        wait_until(lambda: node.get("/status").json["store"]["sqlite3"]["conn_pool_stats"]["ro"]["in_use"] >= 12, "12 reads")
    node.kill()  # a clean stop would wait for the reads


@pytest.mark.soak
def test_busy_readers_do_not_depose_a_leader_with_a_quarter_of_a_cpu(cluster, start, quota, make_node):
    leader = start(make_node("limited"), "-on-disk", shell=quota(0.25))
    cluster.nodes.append(leader)
    for _ in range(2):
        cluster.add("-on-disk")
    cluster.wait_voters(3)
    leader.execute("CREATE TABLE t(n)")
    term, reads, done = leader.get("/status").json["store"]["raft"]["term"], [], threading.Event()

    def read():
        with contextlib.closing(leader.connect()) as client, contextlib.suppress(OSError, http.client.HTTPException):
            while not done.is_set():
                reads.append(leader.post("/db/query", [COUNT % "LIMIT 30000"], connection=client).results[0])

    readers = [threading.Thread(target=read) for _ in range(64)]
    for reader in readers:
        reader.start()
    try:
        wait_until(lambda: leader.execute("INSERT INTO t VALUES(1)") and len(reads) >= 400, "400 reads", 300, 0.2)
    finally:
        done.set()
        for reader in readers:
            reader.join()
    assert all(result["values"] == [[30000]] for result in reads)
    assert cluster.leader() is leader and leader.get("/status").json["store"]["raft"]["term"] == term
    wait_until(lambda: threads(leader) <= 20, "the extra readers to exit")
