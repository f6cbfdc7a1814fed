"""A private PostgreSQL server with default settings, and pgbench."""
import math
import os
import pwd
import re
import secrets
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from nodes import free_port

from .results import Sample, percentile
from .run import children_cpu, output

TOO_SHORT = "pgbench completed too few requests to measure; increase --seconds"


def program(name: str) -> Path:
    newest = max(Path("/usr/lib/postgresql").glob("*/bin/initdb"), key=lambda path: float(path.parts[-3]))
    return newest.with_name(name)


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

    def value(self, sql: str) -> str:
        return output(program("psql"), "-XAtc", sql, env=self.env)

    def load(self, sql: str, keys: int, connections: int, seconds: int) -> Sample:
        # Each connection is a new process with cold caches. 64 of them need two seconds to reach their full rate.
        warm_up = 0 if connections == 1 else math.ceil(connections / 32)
        before = children_cpu()
        # Logging every latency would cost pgbench about 5 % of its rate.
        text = output(program("pgbench"), "-n", "-M", "prepared", "-c", connections, "-T", warm_up + seconds, "-P", warm_up or 1,
                      "-l", "--sampling-rate=0.1", "-f", "-", input=f"\\set key random(1, {keys})\n{sql.replace('?', ':key')};\n",
                      env=self.env, cwd=self.directory, stderr=subprocess.STDOUT)
        cpu = children_cpu() - before
        requests = int(re.findall(r"actually processed: (\d+)", text)[0])
        log, = self.directory.glob("pgbench_log.*")
        with log.open() as lines:
            logged = [(int(s) + int(us) / 1e6, int(latency)) for _, _, latency, _, s, us in map(str.split, lines)]
        log.unlink()
        latencies = [latency for at, latency in logged if at > logged[-1][0] - seconds]
        if not latencies:
            sys.exit(TOO_SHORT)
        return {"value": steady_rate(text, requests, warm_up, seconds), "p50_us": percentile(latencies, 50),
                "p99_us": percentile(latencies, 99), "requests": requests, "client_cpu_us": cpu * 1e6 / requests}


@contextmanager
def running(parent: Path) -> Iterator[Postgres]:
    with tempfile.TemporaryDirectory(dir=parent) as name:
        server = Postgres(Path(name))
        password, log = Path(name, "password"), Path(name, "log")
        password.write_text(server.env["PGPASSWORD"])
        options: dict[str, Any] = {"env": server.env, "cwd": name}
        if os.geteuid() == 0:  # PostgreSQL refuses to run as root
            user = pwd.getpwnam("nobody")
            options |= {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": []}
            for path in password, name:
                os.chown(path, user.pw_uid, user.pw_gid)
        # SCRAM would spend the warm-up on logins.
        output(program("initdb"), "-U", "postgres", "--auth=md5", "--pwfile", password, **options)
        with log.open("w") as file:
            process = subprocess.Popen([program("postgres"), "-h", "127.0.0.1", "-k", ""], stderr=file, **options)
        try:
            deadline = time.monotonic() + 60
            while subprocess.call([program("pg_isready"), "-q"], env=server.env):
                if process.poll() is not None or time.monotonic() > deadline:
                    sys.exit("PostgreSQL did not start:\n" + log.read_text())
                time.sleep(0.05)
            yield server
        finally:
            process.send_signal(signal.SIGQUIT)
            process.wait()
