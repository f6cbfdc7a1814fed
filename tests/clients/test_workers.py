"""Third-party libraries that lock rows at READ COMMITTED: three workers, on three nodes with TLS and a login, while leaders are killed."""
import json
import os
import re
import subprocess
import sys
import tempfile
from collections import Counter
from contextlib import ExitStack
from pathlib import Path

import certificates
import pytest
from conftest import PATIENCE, ROOT, die_with_us, wait_until
from driver_fixtures import hosts
from ordinary_clients import SHORT_JVM

HERE = Path(__file__).parent
KILLS, JOBS = 5, 200
pytestmark = pytest.mark.soak


@pytest.fixture
def options(cluster, brisk, directory):
    """Starts the cluster, and returns the query of its URL."""
    ca, users, make_node = certificates.Authority(directory), Path(directory, "users.json"), cluster.make_node
    pair = ca.issue("node")
    users.write_text(json.dumps([{"username": "admin", "password": "root", "perms": ["all"]},
                                 {"username": "app", "password": "secret", "perms": ["query", "execute"]}]))

    def make_secure(node_id):
        node = make_node(node_id)
        node.context, node.login = ca.context(), "admin:root"
        return node
    cluster.make_node = make_secure
    cluster.start(3, "-http-cert", pair.cert, "-http-key", pair.key, "-auth", str(users), "-join-as", "admin")
    return f"tls_ca={ca.cert}&isolation_level=read_committed"


class Workers(ExitStack):
    """Three processes of a command, each with its own log."""

    def __init__(self, cluster, directory, command, restart=False):
        super().__init__()
        self.cluster, self.directory, self.command, self.restart = cluster, directory, command, restart
        self.processes = [self.start() for _ in range(3)]

    def start(self):
        with tempfile.NamedTemporaryFile(dir=self.directory, suffix=".log", delete=False) as log:
            process = self.enter_context(subprocess.Popen(self.command, stdout=log, stderr=log, preexec_fn=die_with_us))
        self.callback(process.kill)
        return process

    def output(self):
        return "\n".join(path.read_text().rpartition("\n")[0] for path in self.directory.glob("*.log"))

    def numbers(self, event):
        return Counter(map(int, re.findall(rf"^{event} (\d+)", self.output(), re.M)))

    def wait_done(self, count):
        def is_reached():
            assert self.restart or all(process.poll() is None for process in self.processes), self.output()[-3000:]
            self.processes = [process if process.poll() is None else self.start() for process in self.processes]
            return len(self.numbers("done")) >= count
        wait_until(is_reached, f"{count} finished transactions", pause=0.02)

    def kill_leaders(self, goal):
        """goal() is the number of transactions to wait for before the next kill."""
        for kill in range(1, KILLS + 1):
            self.wait_done(goal(kill))
            self.cluster.leader().kill().start()
        self.wait_done(goal(KILLS + 1))
        # Row locks leave only the change of leader as a cause of failure.
        assert not re.search("deadlock|has changed|database is locked", self.output()), self.output()[-3000:]


def share_of_jobs(kill):
    return JOBS * kill // (KILLS + 1)


def test_django_tasks_db_runs_each_job_once(cluster, options, tmp_path, monkeypatch):
    monkeypatch.setenv("DATABASE_URL", f"rqlited://app:secret@{hosts(*cluster.nodes)}?{options}")
    monkeypatch.setenv("DJANGO_SETTINGS_MODULE", "tasks_settings")
    monkeypatch.setenv("PYTHONPATH", str(HERE / "workers"), prepend=os.pathsep)
    manage = [sys.executable, "-m", "django"]
    subprocess.run([*manage, "migrate"], check=True, timeout=PATIENCE)
    subprocess.run([*manage, "shell", "-c", f"import tasks\nfor n in range({JOBS}): tasks.job.enqueue(n)"], check=True, timeout=PATIENCE)
    # As on PostgreSQL, a worker exits if a failover aborts its claim, and needs a supervisor.
    with Workers(cluster, tmp_path, [*manage, "db_worker", "--no-reload", "--no-startup-delay", "--interval=0.1"], restart=True) as workers:
        workers.kill_leaders(share_of_jobs)
        wait_until(lambda: cluster.leader().query("SELECT DISTINCT status FROM django_tasks_database_dbtaskresult") == [["SUCCESSFUL"]], "results")
    assert workers.numbers("done") == Counter(range(JOBS))


def test_a_sqlalchemy_queue_repeats_only_aborted_jobs(cluster, options, tmp_path):
    cluster[1].write("CREATE TABLE job (id INTEGER PRIMARY KEY, runs DEFAULT 0)", *["INSERT INTO job DEFAULT VALUES"] * JOBS)
    url = f"rqlited://app:secret@?host={hosts(*cluster.nodes)}&{options}"
    with Workers(cluster, tmp_path, [sys.executable, HERE / "workers/sqlalchemy_queue.py", url]) as workers:
        workers.kill_leaders(share_of_jobs)
    assert workers.numbers("run") - workers.numbers("aborted") == workers.numbers("done") == Counter(range(1, JOBS + 1))
    assert cluster.wait_same("SELECT DISTINCT runs FROM job") == [[1]]


def gorm_counter(directory):
    subprocess.check_call(["go", "build", "-buildvcs=false", "-o", directory / "counter", "./counter"], cwd=HERE / "go")
    return [directory / "counter"]


def hibernate_counter(directory):
    subprocess.check_call(["mvn", "-B", "-q", "-f", f"{ROOT}/clients/java/pom.xml", "test-compile",
                           "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath", f"-Dmdep.outputFile={directory}/jars"])
    path = f"{ROOT}/build/java/classes:{ROOT}/build/java/test-classes:{(directory / 'jars').read_text()}"
    return ["java", *SHORT_JVM, "-cp", path, "rqlited.jdbc.HibernateCounter"]


@pytest.mark.parametrize("build", [gorm_counter, hibernate_counter])
def test_no_locked_update_is_lost(cluster, options, tmp_path, build):
    cluster[1].write("CREATE TABLE counters (id INTEGER PRIMARY KEY, n)", "INSERT INTO counters VALUES (1, 0)")
    with Workers(cluster, tmp_path, [*build(tmp_path), f"rqlited://app:secret@{hosts(*cluster.nodes)}?{options}"]) as workers:
        workers.kill_leaders(lambda _: len(workers.numbers("done")) + 100)
    done = workers.numbers("done")
    assert set(done.values()) == {1}, "two transactions stored the same value"
    assert cluster.leader().one("SELECT n FROM counters") >= max(done)
