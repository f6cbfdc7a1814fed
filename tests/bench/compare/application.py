"""Builds and controls the programs in ../application. Their connections stay open between measurements."""
import itertools
import json
import os
import re
import subprocess
import sys
import tomllib
from collections.abc import Sequence
from functools import cache
from pathlib import Path
from typing import Any

import stalls
from nodes import ROOT, Node, process_cpu

from .bank import RANGES, Operation, Step
from .results import Sample, percentile
from .run import output

SOURCE, BUILD = Path(ROOT, "tests/bench/application"), Path(ROOT, "build/bench-application")
MANY_CLIENTS = {"Go": 16, "Python": 8}
#: With these arguments, a program uses the driver's retry function, or a pipeline for PostgreSQL.
DEFERRED = ["deferred"]
PARAMETER = re.compile(r":(\w+)")


@cache
def command(language: str) -> list[Path]:
    if language == "Go":
        output("go", "build", "-o", BUILD / "go", cwd=SOURCE, env=os.environ | {"CGO_ENABLED": "0"})
        return [BUILD / "go"]
    if language == "Django":
        return [django_python(), SOURCE / "django_locks.py"]
    project = tomllib.loads(Path(ROOT, "clients/python/pyproject.toml").read_text())["project"]
    python = BUILD / "python/bin/python"
    if not python.exists() or output(python, "-VV") != output("python3", "-VV"):
        output("python3", "-m", "venv", "--clear", BUILD / "python")
    output(BUILD / "python/bin/pip", "install", "-r", SOURCE / "requirements.txt", *project["dependencies"])
    return [python, SOURCE / "main.py"]


def django_python() -> Path:
    python = command("Python")[0]
    output(python, "-m", "pip", "install", *re.findall(r"Django==\S+", Path(ROOT, "tests/clients/requirements.txt").read_text()))
    return python


def describe(pgx: str) -> dict[str, str]:
    pgx_version, = re.findall(r"pgx/v5 v(\S+)", (SOURCE / "go.mod").read_text())
    psycopg_version, = re.findall(r"==(\S+)", (SOURCE / "requirements.txt").read_text())
    return {
        "Go": f"{output('go', 'env', 'GOVERSION')[2:]}; pgx {pgx_version} through `{'pgxpool' if pgx == 'native' else 'database/sql'}`, "
              "with prepared statements. Clients are goroutines that share a pool",
        "Python": f"{output('python3', '-V').split()[1]}; psycopg {psycopg_version} with its C extension, "
                  "prepared statements and binary results. Clients are processes",
        "Application": "200,000 accounts, 10 branches and 100 other tables. Transactions are `READ COMMITTED` in PostgreSQL. "
                       "In rqlited they are serializable unless noted, and the application retries conflicts",
    }


def dsn(*nodes: Node, login: str = "") -> str:
    return "rqlited://" + f"{login}@" * bool(login) + ",".join(f"127.0.0.1:{node.http}" for node in nodes)


class Application:
    def __init__(self, language: str, address: str, clients: int, driver: str = "rqlited", arguments: Sequence[str] = ()) -> None:
        self.driver, self.writes = driver, 0
        words = [*command(language), driver, address, *arguments]
        # The caller's PG* variables would change the drivers' settings.
        env = {name: value for name, value in os.environ.items() if not name.startswith("PG")} | {"PYTHONPATH": f"{ROOT}/clients/python"}
        self.processes: list[Any] = [subprocess.Popen(each, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=env)
                                     for each in ([[*words, str(clients)]] if language == "Go" else [words] * clients)]

    def __enter__(self) -> "Application":
        return self

    def __exit__(self, *_: object) -> None:
        for process in self.processes:
            process.kill()
            process.communicate()

    def translate(self, step: Step) -> dict[str, Any]:
        marker, numbers = {"rqlited": "?", "psycopg": "%s"}.get(self.driver), itertools.count(1)
        return {"sql": PARAMETER.sub(lambda _: marker or f"${next(numbers)}", step.sql), "args": PARAMETER.findall(step.sql),
                "columns": step.columns, "rows": step.rows}

    def repeat(self, operation: Operation, times: int) -> None:
        """One client performs the operation exactly this often. Go only."""
        self.run(operation, 1, 0, times=times)

    def run(self, operation: Operation, clients: int, seconds: float, tolerate: bool = False, times: int = 1) -> Sample:
        """Each client performs the operation at least once. With tolerate, Go counts failures and retries nothing."""
        steps, active = [self.translate(step) for step in operation.steps], self.processes[:clients]
        ranges = {name: RANGES[name] for step in steps for name in step["args"]}
        job = json.dumps({"steps": steps, "ranges": ranges, "clients": clients, "seconds": seconds, "tolerate": tolerate, "times": times})
        cpu = -sum(process_cpu(process.pid) for process in active)
        for process in active:
            print(job, file=process.stdin, flush=True)
        lines = [process.stdout.readline() for process in active]
        if not all(lines):
            sys.exit(f"{operation.title} failed with {self.driver}")
        cpu += sum(process_cpu(process.pid) for process in active)
        reports = [json.loads(line) for line in lines]
        latencies = [latency for report in reports for latency in report["latencies_us"]]
        if not latencies:
            sys.exit(f"{operation.title} never succeeded with {self.driver}")
        if len(latencies) > 1 and not tolerate:  # the other measurements report a wait, or inject faults
            stalls.check(f"{operation.title} with {self.driver}", max(latencies) / 1e6)
        requests = len(latencies)
        self.writes += requests * operation.writes
        return {"value": requests / max(report["seconds"] for report in reports), "requests": requests,
                "failed": sum(report["failed"] for report in reports), "client_cpu_us": cpu * 1e6 / requests,
                "p50_us": percentile(latencies, 50), "p99_us": percentile(latencies, 99)}
