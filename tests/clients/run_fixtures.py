"""Starts programs under rqlite-run, with app.db in a temporary directory as the replicated file."""
import ast
import os
import subprocess
from collections import Counter
from pathlib import Path

import pytest
from conftest import BIN, PATIENCE, SANITIZED, VARIANT, Node

PROGRAMS = Path(__file__).with_name("run")
PYTHON = "/usr/bin/python3"


class Launcher:
    def __init__(self, directory):
        self.directory, self.nodes, self.started = directory, [], []
        self.uses_replica, self.reports = False, []  # the file of the last node
        self.env = os.environ | {"PYTHONPATH": str(PROGRAMS), "PYTHONUTF8": "1"}
        if SANITIZED:
            runtime = subprocess.check_output(["cc", f"-print-file-name=lib{VARIANT}.so"], text=True).strip()
            self.env |= {"LD_PRELOAD": runtime, "ASAN_OPTIONS": "detect_leaks=0", "TSAN_OPTIONS": "die_after_fork=0 halt_on_error=1"}

    def command(self, words, flags):
        nodes = ",".join(f"127.0.0.1:{node.http}" for node in self.nodes)
        if self.uses_replica:
            flags = ["--replica", self.nodes[-1].in_data("db.sqlite"), "--replica-report", f"reads-{len(self.reports)}", *flags]
            self.reports.append(self.directory / flags[3])
        database = [] if "--db" in flags else ["--db", "app.db"]
        return [Path(BIN, "rqlite-run"), "--nodes", nodes, *database, *flags, "--", *words]

    def reads(self):
        """The sum of the reports, without zeros. That of a running command lags."""
        return sum((Counter({name: int(count)}) for path in self.reports if path.exists()
                    for name, count in map(str.split, path.read_text().splitlines())), Counter())

    def run(self, *words, flags=(), status=0, timeout=PATIENCE, input=""):
        done = subprocess.run(self.command(words, flags), cwd=self.directory, env=self.env, capture_output=True, text=True,
                              timeout=timeout, input=input)
        assert status in (None, done.returncode), done.stdout[-3000:] + done.stderr
        return done

    def plain(self, *words):
        """The output of the same program on a file."""
        (self.directory / "plain").mkdir(exist_ok=True)
        return subprocess.check_output(words, cwd=self.directory / "plain", text=True, env=self.env | {"LD_PRELOAD": ""})

    def start(self, *words, flags=(), **options):
        self.started.append(subprocess.Popen(self.command(words, flags), cwd=self.directory, env=self.env, text=True,
                                             stdin=subprocess.PIPE, stdout=subprocess.PIPE, **options))
        return self.started[-1]

    def connect(self, *flags):
        return Client(self.start(PYTHON, PROGRAMS / "evaluate.py", flags=flags))


class Client:
    """A process with a connection named db. Errors are returned as "CODE: message"."""

    def __init__(self, process):
        self.process = process

    def evaluate(self, expression):
        print(expression, file=self.process.stdin, flush=True)
        return ast.literal_eval(self.process.stdout.readline())

    def __call__(self, *statements):
        return self.evaluate(f"[db.execute(sql).fetchall() for sql in {statements!r}][-1]")


@pytest.fixture
def launcher(tmp_path, make_node):
    """Ends its programs before the nodes stop, which would wait for their connections."""
    made = Launcher(tmp_path)
    yield made
    for process in made.started:
        process.terminate()
        process.communicate(timeout=PATIENCE)


@pytest.fixture(params=["network", "replica"])
def each_route(request, launcher, monkeypatch):
    """Repeats a test with --replica. The lease outlasts any pause, unless the test waits for the leader's to end."""
    if request.param == "replica":
        command, lease = Node.command, "500ms" if "brisk" in request.fixturenames else "10s"
        monkeypatch.setattr(Node, "command", lambda node, *flags: command(node, "-on-disk", f"-read-lease={lease}", *flags))
        launcher.uses_replica = True


def costly(value):
    """A parameter of the soak tier."""
    return pytest.param(value, marks=pytest.mark.soak)


costly_with_replica = pytest.mark.parametrize("each_route", ["network", costly("replica")], indirect=True)


@pytest.fixture
def app(node, launcher):
    launcher.nodes = [node.start()]
    return launcher
