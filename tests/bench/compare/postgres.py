"""A private PostgreSQL server, tuned for speed but durable, and pgbench."""
import math
import os
import pwd
import re
import secrets
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import Any

from nodes import free_port, process_cpu

from .results import Sample, percentile
from .run import children_cpu, output

TOO_SHORT = "pgbench completed too few requests to measure; increase --seconds"
PACKAGE = "postgresql=18"
# Every benchmark's data fits the buffers, no checkpoint falls into a measurement, and WAL segments are reused.
SETTINGS = {"shared_buffers": "2GB", "min_wal_size": "2GB", "max_wal_size": "8GB", "checkpoint_timeout": "1h", "jit": "off",
            "random_page_cost": 1.1}


@cache
def installation() -> tempfile.TemporaryDirectory[str]:
    """Lasts until this process exits. The server may run as another user, who cannot enter the caller's cache of tools."""
    if not shutil.which("micromamba"):
        sys.exit(f"this benchmark needs micromamba, to fetch {PACKAGE} from conda-forge")
    directory = tempfile.TemporaryDirectory(prefix="rqlited-postgres-", dir="/var/tmp")
    os.chmod(directory.name, 0o711)
    output("micromamba", "create", "-y", "-q", "-p", Path(directory.name, "env"), "--override-channels", "-c", "conda-forge", PACKAGE)
    return directory


def program(name: str) -> Path:
    return Path(installation().name, "env/bin", name)


def steady_rate(report: str, requests: int, warm_up: int, seconds: int) -> float:
    """The rate in pgbench's report, excluding the warm-up, which its first progress line covers."""
    if not warm_up:
        return float(re.findall(r"tps = ([\d.]+)", report)[0])
    progress = re.search(r"progress: ([\d.]+) s, ([\d.]+) tps", report)
    if not progress or float(progress[1]) > warm_up + seconds / 2:
        sys.exit(TOO_SHORT)
    elapsed, rate = map(float, progress.groups())
    return (requests - elapsed * rate) / (warm_up + seconds - elapsed)


class Postgres:
    def __init__(self, directory: Path) -> None:
        self.directory = directory
        # The caller's PG* variables could select another server, so nothing is inherited.
        self.env = {"PGHOST": "127.0.0.1", "PGPORT": str(free_port()), "PGUSER": "postgres", "PGPASSWORD": secrets.token_hex(),
                    "PGDATA": str(directory / "data"), "LC_ALL": "C.UTF-8"}
        self.dsn = "postgres://{PGUSER}:{PGPASSWORD}@{PGHOST}:{PGPORT}/postgres?sslmode=disable".format(**self.env)
        self.postmasters: list[int] = []

    def cpu(self) -> float:
        """Seconds used by the primary and its standbys, including processes that have exited."""
        total = 0.0
        for path in Path("/proc").glob("[0-9]*/stat"):
            with suppress(OSError):
                pid, fields = int(path.parent.name), path.read_text().rpartition(")")[2].split()
                parent, reaped_ticks = int(fields[1]), int(fields[13]) + int(fields[14])
                if pid in self.postmasters or parent in self.postmasters:
                    total += process_cpu(pid) + reaped_ticks / os.sysconf("SC_CLK_TCK")
        return total

    def value(self, sql: str) -> str:
        return output(program("psql"), "-XAtc", sql, env=self.env)

    def load(self, sql: str, keys: int, connections: int, seconds: int, threads: int) -> Sample:
        return self.run_script(f"\\set key random(1, {keys})\n{sql.replace('?', ':key')};\n", connections, seconds, threads)

    def run_script(self, script: str, connections: int, seconds: int, threads: int) -> Sample:
        # Each connection is a new process with cold caches. 64 of them need two seconds to reach their full rate.
        warm_up = 0 if connections == 1 else math.ceil(connections / 32)
        before, server = children_cpu(), self.cpu()
        # Logging every latency would cost pgbench about 5 % of its rate.
        text = output(program("pgbench"), "-n", "-M", "prepared", "-c", connections, "-T", warm_up + seconds, "-P", warm_up or 1,
                      "-j", threads, "-l", "--sampling-rate=0.1", "-f", "-",
                      input=script, env=self.env, cwd=self.directory, stderr=subprocess.STDOUT)
        cpu = children_cpu() - before
        requests = int(re.findall(r"actually processed: (\d+)", text)[0])
        logged = []
        for log in self.directory.glob("pgbench_log.*"):
            lines = map(str.split, log.read_text().splitlines())
            logged += [(int(s) + int(us) / 1e6, int(latency)) for _, _, latency, _, s, us in lines]
            log.unlink()
        logged.sort()
        latencies = [latency for at, latency in logged if at > logged[-1][0] - seconds]
        if not latencies:
            sys.exit(TOO_SHORT)
        return {"value": steady_rate(text, requests, warm_up, seconds), "p50_us": percentile(latencies, 50),
                "p99_us": percentile(latencies, 99), "requests": requests, "client_cpu_us": cpu * 1e6 / requests,
                "server_cpu_us": (self.cpu() - server) * 1e6 / requests}


@contextmanager
def postmaster(data: Path, port: str, options: dict[str, Any], wrapper: Sequence[str] = ()) -> Iterator[int]:
    log = data.with_suffix(".log")
    with log.open("w") as file:
        process = subprocess.Popen([*wrapper, program("postgres"), "-D", data, "-h", "127.0.0.1", "-p", port, "-k", ""], stderr=file, **options)
    try:
        deadline = time.monotonic() + 60
        while subprocess.call([program("pg_isready"), "-q", "-p", port], env=options["env"]):
            if process.poll() is not None or time.monotonic() > deadline:
                sys.exit("PostgreSQL did not start:\n" + log.read_text())
            time.sleep(0.05)
        yield process.pid
    finally:
        process.send_signal(signal.SIGQUIT)
        process.wait()


def require_quorum(server: Postgres, standbys: int) -> None:
    server.value("ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (*)'")
    server.value("SELECT pg_reload_conf()")
    deadline = time.monotonic() + 60
    while server.value("SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'") != str(standbys):
        if time.monotonic() > deadline:
            sys.exit("PostgreSQL's standbys did not become synchronous")
        time.sleep(0.05)


@contextmanager
def running(parent: Path, standbys: int = 0, setup: Sequence[str] = (), wrapper: Sequence[str] = ()) -> Iterator[Postgres]:
    with tempfile.TemporaryDirectory(dir=parent) as name, ExitStack() as stack:
        server = Postgres(Path(name))
        password = Path(name, "password")
        password.write_text(server.env["PGPASSWORD"])
        options: dict[str, Any] = {"env": server.env, "cwd": name}
        if os.geteuid() == 0:  # PostgreSQL refuses to run as root
            user = pwd.getpwnam("nobody")
            options |= {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": []}
            for path in password, name:
                os.chown(path, user.pw_uid, user.pw_gid)
        # SCRAM would spend the warm-up on logins.
        output(program("initdb"), "-U", "postgres", "--auth=md5", "--pwfile", password, "--no-data-checksums",
               *(f"--set={setting}={value}" for setting, value in SETTINGS.items()), **options)
        if setup:  # runs without the wrapper
            output(program("postgres"), "--single", "-c", "exit_on_error=on", "postgres", input="\n".join(setup) + "\n", **options)
        server.postmasters.append(stack.enter_context(postmaster(Path(server.env["PGDATA"]), server.env["PGPORT"], options, wrapper)))
        for data in (Path(name, f"standby{number}") for number in range(standbys)):
            output(program("pg_basebackup"), "-D", data, "--write-recovery-conf", "--checkpoint=fast", "--create-slot", "--slot", data.name,
                   **options)
            server.postmasters.append(stack.enter_context(postmaster(data, str(free_port()), options)))
        if standbys:
            require_quorum(server, standbys)
        yield server
