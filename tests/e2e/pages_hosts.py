"""Hosts for rqlite-run --pages: each is a directory in which a launcher runs, never as root."""
import ast
import contextlib
import functools
import os
import re
import shutil
import signal
import socket
import sqlite3
import subprocess
import tempfile
from pathlib import Path

import pytest
from conftest import BIN, E2E, PATIENCE, SANITIZER_SPOKE, build_for_tests, spare_the_disk, wait_until

PYTHON = "/usr/bin/python3"
SQLITE3 = "/usr/bin/sqlite3"
LAUNCHER = Path(BIN, "rqlite-run")
USER = {"user": 65534, "group": 65534, "extra_groups": []} if os.geteuid() == 0 else {}
AUDIT_SPOKE = "the audit found"
# These recall earlier events, and appear only if a launcher lives long enough. Other lines report the events themselves.
REMINDER = re.compile(r"^.*(?: \[(?:frequent_takeovers|files_set_aside): |(?:frequent_takeovers|files_set_aside) has ended).*\n", re.MULTILINE)
# For a test in which no lease may expire, and for one that waits until one does.
LONG_LEASE, SHORT_LEASE = ("--lease", "120s"), ("--lease", "5s")


@functools.cache
def missing_support():
    done = subprocess.run([LAUNCHER, "--pages", "--app", "unused", "--nodes", "127.0.0.1:0", "--timeout", "0", "--db", "unused", "--", "true"],
                          capture_output=True, text=True, check=False)
    return done.stderr.strip() if "the program was not started" in done.stderr else None


class Stopped(Exception):
    """The worker ended without a response."""


class Failed(Exception):
    """The worker's expression raised an error."""


class Worker:
    """A process of pages/sql_server.py."""

    def __init__(self, directory):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(PATIENCE)
        self.stream = self.socket.makefile("r")
        try:
            self.socket.connect(str(directory / "app.sock"))
            self.pid = int(self.stream.readline())
        except (FileNotFoundError, ConnectionError, ValueError):
            self.close()
            raise Stopped from None

    def send(self, expression):
        with contextlib.suppress(ConnectionError):
            self.socket.sendall(f"{expression!r}\n".encode())

    def receive(self):
        line = ""
        with contextlib.suppress(ConnectionError):
            line = self.stream.readline()
        if not line.endswith("\n"):
            raise Stopped
        succeeded, value = ast.literal_eval(line)
        if not succeeded:
            raise Failed(value)
        return value

    def evaluate(self, expression):
        self.send(expression)
        return self.receive()

    def __call__(self, *statements):
        return self.evaluate(f"sql(*{statements!r})")

    def close(self):
        self.stream.close()
        self.socket.close()


class Host:
    def __init__(self, site, name):
        self.site, self.directory = site, site.directory / name
        self.directory.mkdir()
        if USER:
            os.chown(self.directory, USER["user"], USER["group"])
        self.log_path = site.directory / f"{name}.log"
        self.log_path.touch()
        self.process, self.ports, self.expects_audit = None, None, False
        self.shows_reminders = False

    def __truediv__(self, name):
        return self.directory / name

    def command(self, words, flags):
        nodes = ",".join(f"127.0.0.1:{port}" for port in self.ports or [node.http for node in self.site.nodes])
        files = [word for name in self.site.files for word in ("--db", name)]
        app = ["--app", Path(self.site.files[0]).name] if self.site.files else []
        return [self.site.launcher, "--pages", "--nodes", nodes, *app, *files, *self.site.flags, *LONG_LEASE, *flags, "--", *words]

    def outside(self, *words, status=0, user=USER, **options):
        """Runs a command without the launcher."""
        done = subprocess.run(words, cwd=self.directory, env=self.site.env, capture_output=True, text=True, timeout=PATIENCE,
                              check=False, **{"preexec_fn": self.site.before_exec} | user | options)
        assert status in (None, done.returncode) and not SANITIZER_SPOKE.search(done.stderr), done.stdout[-2000:] + done.stderr
        assert AUDIT_SPOKE not in done.stderr
        done.stderr = REMINDER.sub("", done.stderr)
        return done

    def run(self, *words, flags=(), **options):
        return self.outside(*self.command(words, flags), **options)

    def start(self, *words, flags=(), is_service=None, **options):
        """Starts the launcher, by default with sql_server.py. That is a service, as under systemd, so it restarts after an outage."""
        is_service = not words if is_service is None else is_service
        env = ({"NOTIFY_SOCKET": str(self / "no-manager")} if is_service else {}) | self.site.env
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(self.command(words or (PYTHON, "-S", self.site.server), flags), cwd=self.directory, stderr=log,
                                            env=env, start_new_session=True, preexec_fn=self.site.before_exec, **{"stdin": subprocess.DEVNULL} | USER | options)
        self.site.processes.append(self.process)
        return self

    def try_worker(self):
        with contextlib.suppress(Stopped):
            self.site.workers.append(Worker(self.directory))
            return self.site.workers[-1]
        return None

    def connect(self, *statements):
        """Waits until this host is the owner. Returns a worker that has opened the database and run the statements."""
        def worker():
            assert self.process.poll() is None, self.log()
            return self.try_worker()

        found = wait_until(worker, "the program to start")
        found.evaluate(f"connect({self.site.database!r})")
        if statements:
            found(*statements)
        return found

    def stop(self):
        self.process.terminate()
        return self.process.wait(PATIENCE)

    def crash(self):
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait(PATIENCE)

    def log(self):
        text = self.log_path.read_text()
        return text if self.shows_reminders else REMINDER.sub("", text)

    def wait_log(self, text):
        wait_until(lambda: text in self.log(), f"{text!r} in the launcher's log")


class Site:
    """One application's hosts. Its programs are copied to where every user can run them."""

    def __init__(self, directory):
        self.directory, self.nodes, self.files = directory, [], ["app.db"]
        self.database = "app.db"
        self.flags, self.before_exec = [], spare_the_disk
        self.hosts, self.processes, self.workers = [], [], []
        self.env = os.environ | {"HOME": str(directory), "USER": "app", "PYTHONDONTWRITEBYTECODE": "1"}
        directory.chmod(0o755)
        self.launcher = self.install(LAUNCHER)
        self.server = self.install(Path(E2E, "pages", "sql_server.py"))
        self.operator = self.host()

    def install(self, path):
        return Path(shutil.copy(path, self.directory))

    def use_mistake(self, rule):
        """Later launchers break this one of the rules in commit/rules.h."""
        self.launcher = self.install(Path(build_for_tests("rqlite-run-mutants")))
        self.env["PAGES_MUTATION"] = rule

    def host(self):
        self.hosts.append(Host(self, f"host{len(self.hosts)}"))
        return self.hosts[-1]

    def create(self, *statements):
        """Returns a host whose files, made by these statements, are imported."""
        host = self.host()
        for name in self.files:
            host.outside(SQLITE3, name, *statements or ["CREATE TABLE t(v)"])
        host.run(flags=["--import"])
        return host

    def export(self, *flags):
        """Returns a directory with the cluster's copies, which are checked."""
        out = self.operator / "export"
        shutil.rmtree(out, ignore_errors=True)
        out.mkdir()
        out.chmod(0o777)
        self.operator.run(flags=["--export", out, *flags])
        for path in list(out.iterdir()):
            assert query(path, "PRAGMA integrity_check") == [("ok",)]
            assert query(path, "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size") == [(path.stat().st_size,)]
        return out

    def stored(self, sql="SELECT v FROM t"):
        """The first column of a query on the cluster's copy of app.db."""
        return [row[0] for row in query(self.export() / "app.db", sql)]

    def close(self):
        for worker in self.workers:
            worker.close()
        for process in self.processes:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait(PATIENCE)
        for host in self.hosts:
            print(f"--- {host.directory.name}\n{host.log()[-3000:]}")
            assert not SANITIZER_SPOKE.search(host.log())
            assert host.expects_audit or "PAGES_MUTATION" in self.env or AUDIT_SPOKE not in host.log()


def query(path, sql):
    with contextlib.closing(sqlite3.connect(f"file:{path}?immutable=1", uri=True)) as db:
        return db.execute(sql).fetchall()


@pytest.fixture
def empty_site():
    """A site without nodes."""
    if missing_support():
        pytest.skip(missing_support())
    with tempfile.TemporaryDirectory(prefix="rqlite-pages-") as directory:
        made = Site(Path(directory))
        yield made
        made.close()


@pytest.fixture
def site(node, empty_site):
    empty_site.nodes = [node.start()]
    return empty_site
