"""The drivers and statement forwarding prefer a recovered cluster, and never return to the one from before it."""
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest
from conftest import BIN, ROOT, SANITIZED, wait_until
from driver_fixtures import hosts
from recovery import REFUSAL, lose_two, recover, recover_again, revive, stop_level, wait_health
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


@pytest.mark.skipif(SANITIZED, reason="the programs would need the sanitizer's runtime")
def test_no_client_writes_to_the_old_cluster(brisk, cluster, tmp_path):
    cluster.start(3).leader().write("CREATE TABLE t(client, phase)")
    nodes, lib = hosts(*cluster.nodes), Path(BIN).with_name("lib")
    subprocess.check_call(["go", "build", "-buildvcs=false", "-o", tmp_path / "go", "./exec"], cwd=HERE / "go")
    subprocess.check_call(["cc", HERE / "client_lines.c", f"-I{ROOT}/clients/c/include", f"-L{lib}", f"-Wl,-rpath,{lib}", "-lrqlite",
                           "-o", tmp_path / "c"])

    def start(age):
        file = tmp_path / f"{age}.db"
        commands = {
            "c": [tmp_path / "c", ",".join(f"127.0.0.1:{node.raft}" for node in cluster.nodes)],
            "go": [tmp_path / "go", nodes],
            "python": [sys.executable, "-c", LINES.format(connect=f"__import__('rqlited').connect({nodes!r}, autocommit=True, retry_timeout=1)")],
            # Each line has a process of its own, which knows only what its launcher passes on.
            "run": [Path(BIN, "rqlite-run"), "--nodes", nodes, "--db", file, "--timeout", "2s", "--", "sh", "-c",
                    'while read -r line; do echo "$line" | "$0" -c "$1"; done', PYTHON,
                    LINES.format(connect=f"sqlite3.connect('{file}', isolation_level=None)")],
        }
        return {f"{age}-{name}": stack.enter_context(process(*command)) for name, command in commands.items()}

    def insert(name, phase):
        print(f"INSERT INTO t VALUES ('{name}', '{phase}')", file=clients[name].stdin, flush=True)
        return clients[name].stdout.readline().strip()

    def is_refused(name):
        result = insert(name, "down")
        assert result != "ok", name
        return REFUSAL in result

    def all_are_refused():
        with ThreadPoolExecutor(len(clients)) as pool:
            list(pool.map(lambda name: wait_until(lambda: is_refused(name), f"the reason from {name}"), clients))

    def all_insert(phase):
        for name in clients:
            wait_until(lambda name=name: insert(name, phase) == "ok", f"a write of {name}")
        assert recovered.one("SELECT count(DISTINCT client) FROM t WHERE phase = ?", phase) == len(clients)

    with ExitStack() as stack:
        clients, recovered = start("early"), cluster[3]
        all_insert("before")
        old, _ = lose_two(cluster)
        all_insert("recovered")
        revive(old)
        wait_health(old, split=True)
        clients |= start("late")
        all_insert("split")
        recovered.kill()
        all_are_refused()
        recovered.start()
        all_insert("back")
        assert old[0].query("SELECT DISTINCT phase FROM t") == [["before"]]

        # Directories that missed two recoveries need two, and the clients need no restart.
        stop_level(old)
        recover_again(recovered)
        all_insert("second")
        recovered.kill()
        recovered = recover(*old)
        all_are_refused()
        recover_again(*old)
        all_insert("images")
        assert recovered.query("SELECT DISTINCT phase FROM t ORDER BY 1") == [["before"], ["images"]]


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
