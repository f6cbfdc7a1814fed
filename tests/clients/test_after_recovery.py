"""The drivers and statement forwarding prefer a recovered cluster, unless the one from before it had kept its quorum."""
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest
import rqlited
from conftest import BIN, ROOT, SANITIZED, Node, wait_until
from driver_fixtures import hosts
from recovery import (CONTESTED, REFUSAL, lose_two, recover, recover_again, recover_offline, rejoin_empty, restore_images, revive, save_images,
                      stop_level, stop_level_one, wait_health)
from rqlited import _lineage
from run_fixtures import PYTHON, launcher  # noqa: F401 (fixture)
from test_restarts_and_proxies import HERE, process

LINES = """
import sqlite3, sys
for line in sys.stdin:
    try:
        {connect}.execute(line)
        print("ok", flush=True)
    except sqlite3.Error as error:
        print(error, flush=True)
"""


class Clients:
    """A process of each client, which runs the statements that it is given."""

    def __init__(self, programs: Path, directory: Path, stack: ExitStack) -> None:
        self.programs, self.directory, self.stack = programs, directory, stack
        self.processes: dict[str, subprocess.Popen[str]] = {}

    def start(self, age: str, nodes: list[Node]) -> None:
        file, listed = self.directory / f"{age}.db", hosts(*nodes)
        commands = {
            "c": [self.programs / "c", ",".join(f"127.0.0.1:{node.raft}" for node in nodes)],
            "go": [self.programs / "go", listed],
            "python": [sys.executable, "-c", LINES.format(connect=f"__import__('rqlited').connect({listed!r}, autocommit=True, retry_timeout=1)")],
            # Each line has a process of its own, which knows only what its launcher passes on.
            "run": [Path(BIN, "rqlite-run"), "--nodes", listed, "--db", file, "--timeout", "2s", "--", "sh", "-c",
                    'while read -r line; do echo "$line" | "$0" -c "$1"; done', PYTHON,
                    LINES.format(connect=f"sqlite3.connect('{file}', isolation_level=None)")],
        }
        self.processes |= {f"{age}-{name}": self.stack.enter_context(process(*command)) for name, command in commands.items()}

    def insert(self, name: str, phase: str) -> str:
        print(f"INSERT INTO t VALUES ('{name}', '{phase}')", file=self.processes[name].stdin, flush=True)
        return self.processes[name].stdout.readline().strip()

    def all_are_refused(self, reason: str) -> None:
        def is_refused(name: str) -> bool:
            result = self.insert(name, "down")
            assert result != "ok", name
            return reason in result

        with ThreadPoolExecutor(len(self.processes)) as pool:
            list(pool.map(lambda name: wait_until(lambda: is_refused(name), f"the reason from {name}"), self.processes))

    def all_insert(self, phase: str, node: Node) -> None:
        for name in self.processes:
            wait_until(lambda name=name: self.insert(name, phase) == "ok", f"a write of {name}")
        assert {client for (client,) in node.query("SELECT client FROM t WHERE phase = ?", phase)} == set(self.processes)


@pytest.fixture(scope="module")
def programs(tmp_path_factory):
    if SANITIZED:
        pytest.skip("the programs would need the sanitizer's runtime")
    directory, lib = tmp_path_factory.mktemp("programs"), Path(BIN).with_name("lib")
    subprocess.check_call(["go", "build", "-buildvcs=false", "-o", directory / "go", "./exec"], cwd=HERE / "go")
    subprocess.check_call(["cc", HERE / "client_lines.c", f"-I{ROOT}/clients/c/include", f"-L{lib}", f"-Wl,-rpath,{lib}", "-lrqlite",
                           "-o", directory / "c"])
    return directory


@pytest.fixture
def clients(programs, tmp_path):
    with ExitStack() as stack:
        yield Clients(programs, tmp_path, stack)


def test_the_python_driver_follows_the_shared_cases():
    lines = [line for line in (HERE / "lineage_cases.txt").read_text().splitlines() if not line.startswith("#")]
    clusters = {"-": ""} | dict(line.replace(" ", "").split("=") for line in lines if "=" in line)
    cases = [[column.split() for column in line.split("|")] for line in lines if "|" in line]
    assert cases
    for (before,), listed, (after,), usable in cases:
        lineage, seen = _lineage.Lineage(), [clusters[name.rstrip("*")] for name in listed]
        lineage.newest = clusters[before]
        for cluster in filter(None, seen):
            for kept in (clusters[name[:-1]] for name in listed if name.endswith("*")):
                lineage.compare(kept, cluster)
            lineage.note({_lineage.HEADER: cluster})
        lineage.choose_contested(list(filter(None, seen)), len(seen))
        found = ["-" if not cluster else "no" if lineage.has_replaced(cluster) or lineage.contests(cluster) else "yes" for cluster in seen]
        assert (lineage.newest, found) == (clusters[after], usable), (before, listed)


def test_the_go_driver_follows_the_shared_cases():
    subprocess.check_call(["go", "test", "-buildvcs=false", "-vet=off", "-count=1", "."], cwd=Path(ROOT, "clients", "go"))


def test_no_client_writes_to_the_old_cluster(brisk, cluster, clients):
    cluster.start(3).leader().write("CREATE TABLE t(client, phase)")
    recovered = cluster[3]
    clients.start("early", cluster.nodes)
    clients.all_insert("before", recovered)
    old, _ = lose_two(cluster)
    clients.all_insert("recovered", recovered)
    revive(old)
    wait_health(old, split=True)
    clients.start("late", cluster.nodes)
    clients.all_insert("split", recovered)
    recovered.kill()
    clients.all_are_refused(REFUSAL)
    recovered.start()
    clients.all_insert("back", recovered)
    assert old[0].query("SELECT DISTINCT phase FROM t") == [["before"]]

    # Directories that missed two recoveries need two, and the clients need no restart.
    stop_level(old)
    recover_again(recovered)
    clients.all_insert("second", recovered)
    recovered.kill()
    recovered = recover(*old)
    clients.all_are_refused(REFUSAL)
    recover_again(*old)
    clients.all_insert("images", recovered)
    assert recovered.query("SELECT DISTINCT phase FROM t ORDER BY 1") == [["before"], ["images"]]


@pytest.mark.soak
def test_clients_stay_with_a_majority_that_never_failed(brisk, cluster, clients):
    cluster.start(3).leader().write("CREATE TABLE t(client, phase)")
    *majority, stale = cluster.nodes
    clients.start("early", cluster.nodes)
    clients.all_insert("before", majority[0])
    stop_level_one(cluster, stale)
    clients.all_insert("without", majority[0])
    recover(stale)
    wait_health(majority, split=True)
    clients.start("late", [stale, *majority])
    clients.all_insert("split", majority[0])
    local = rqlited.connect(hosts(stale, *majority), local_reads=True)
    assert local.execute("SELECT count(DISTINCT client) FROM t WHERE phase = 'split'").fetchone() == (len(clients.processes),)
    local.close()
    stop_level(majority)
    clients.all_are_refused(CONTESTED)
    revive(majority)
    clients.all_insert("back", majority[0])
    assert stale.query("SELECT DISTINCT phase FROM t") == [["before"]]

    # The operator keeps the recovered side after all.
    stop_level(majority)
    rejoin_empty(majority[0], stale)
    clients.all_insert("chosen", stale)


@pytest.mark.soak
def test_clients_stay_with_a_majority_that_the_recovered_node_could_not_reach(brisk, cluster, clients):
    cluster.start(3).leader().write("CREATE TABLE t(client, phase)")
    *majority, stale = cluster.nodes
    clients.start("early", [stale, *majority])
    clients.all_insert("before", majority[0])
    wait_health(cluster.nodes, kept_quorum=True)
    stop_level_one(cluster, stale)
    clients.all_insert("without", majority[0])
    recover_offline(stale)
    wait_health(cluster.nodes, split=True)
    clients.start("late", [stale, *majority])
    clients.all_insert("split", majority[0])
    clients.all_insert("again", majority[0])
    # The early ones may not have met the recovered node yet.
    clients.processes = {name: each for name, each in clients.processes.items() if name.startswith("late")}
    stop_level(majority)
    clients.all_are_refused(CONTESTED)
    assert stale.query("SELECT DISTINCT phase FROM t") == [["before"]]


def test_a_copy_from_before_the_recovery_gets_no_write_unless_the_rule_is_off(node, clients, monkeypatch):
    node.start().write("CREATE TABLE t(client, phase)")
    save_images([node], "production")
    recover(node)
    clients.start("strict", [node])
    clients.all_insert("staging", node)
    lenient = Clients(clients.programs, clients.directory, clients.stack)
    monkeypatch.setenv("RQLITE_ANY_CLUSTER", "1")
    monkeypatch.setenv("RQLITE_RUN_ANY_CLUSTER", "1")
    lenient.start("lenient", [node])
    lenient.all_insert("tunnel", node)
    restore_images([node], "production")
    node.start()
    clients.all_are_refused(REFUSAL)
    assert node.one("SELECT count(*) FROM t") == 0
    lenient.all_insert("production", node)


@pytest.mark.exhaustive
def test_local_reads_leave_a_node_of_the_old_cluster(brisk, cluster, launcher):  # noqa: F811
    cluster.start(3, "-on-disk", "-read-lease=500ms").leader().write("CREATE TABLE t AS SELECT 'old' AS v")
    old, recovered = lose_two(cluster)
    recovered.write("UPDATE t SET v = 'recovered'")
    recovered.stop()
    revive(old)
    launcher.nodes, launcher.uses_replica = [recovered, *old], True
    client = launcher.connect()
    wait_until(lambda: client("SELECT v FROM t") == [("old",)] and launcher.reads()["local"], "local reads")
    recovered.start()
    wait_until(lambda: client("SELECT v FROM t") == [("recovered",)], "the recovered data")
