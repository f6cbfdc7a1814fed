"""A private PostgreSQL server with default settings, and pgbench."""
import os
import pwd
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


def program(name: str) -> Path:
    newest = max(Path("/usr/lib/postgresql").glob("*/bin/initdb"), key=lambda path: float(path.parts[-3]))
    return newest.with_name(name)


class Postgres:
    def __init__(self, directory: Path) -> None:
        self.directory = directory
        # The caller's PG* variables could select another server, so nothing is inherited.
        self.env = {"PGHOST": "127.0.0.1", "PGPORT": str(free_port()), "PGUSER": "postgres", "PGPASSWORD": secrets.token_hex(),
                    "PGDATA": str(directory / "data"), "LC_ALL": "C.UTF-8"}

    def value(self, sql: str) -> str:
        return output(program("psql"), "-XAtc", sql, env=self.env)

    def load(self, sql: str, keys: int, connections: int, seconds: int) -> Sample:
        # Each connection is a new process with cold caches. With several, the first second is not measured.
        warm_up = int(connections > 1)
        before = children_cpu()
        output(program("pgbench"), "-n", "-M", "prepared", "-c", connections, "-T", warm_up + seconds, "-l", "-f", "-",
               input=f"\\set key random(1, {keys})\n{sql.replace('?', ':key')};\n", env=self.env, cwd=self.directory)
        cpu = children_cpu() - before
        log, = self.directory.glob("pgbench_log.*")
        with log.open() as lines:
            done = [(int(s) + int(us) / 1e6, int(latency)) for _, _, latency, _, s, us in map(str.split, lines)]
        log.unlink()
        # Connections close one by one at the end, which is not measured either.
        end = done[-connections][0]
        start = max(done[0][0], end - seconds)
        latencies = [latency for at, latency in done if start < at <= end]
        return {"value": len(latencies) / (end - start), "p50_us": percentile(latencies, 50),
                "p99_us": percentile(latencies, 99), "requests": len(done), "client_cpu_us": cpu * 1e6 / len(done)}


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
