"""Run pytest on each file in a separate process: pytest_files.py JOBS RESULTS FILE...

The processes are forked after pytest is imported, because the import costs more than many files' tests.
Output and exit status go to RESULTS/<name>.out and .status. run-e2e describes T; E2E_TIMEOUT limits each file's seconds.
SHARD=K/N runs only the Kth of every N tests.
"""
import gc
import importlib
import os
import re
import signal
import sys
import time
import zlib
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NoReturn

TIMEOUT = float(os.environ.get("E2E_TIMEOUT") or 1200)
CLEANUP_SECONDS = 20
PRELOADED = ("pytest", "ctypes", "http.client", "json", "pdb", "sqlite3", "unittest", "xml.etree.ElementTree")
# These files have too many long cases in the soak tier for one process.
SOAK_PROCESSES = {"test_slow_links": 6, "test_dead_connections": 3, "test_slow_disks": 2, "test_scaling": 2, "test_bad_sectors": 2,
                  "test_rolling_back": 2, "test_django_suite": 3, "test_connection_age": 2, "test_statefulset": 4}


@dataclass(eq=False)
class Job:
    """Every `step`th selected test of a file, from `first` on. It is also the pytest plugin that selects them."""

    file: Path
    first: int
    step: int

    def pytest_collection_finish(self, session: Any) -> None:
        session.items[:] = session.items[self.first::self.step]


def jobs_of(file: Path) -> list[Job]:
    shard, shards = map(int, (os.environ.get("SHARD") or "1/1").split("/"))
    processes = SOAK_PROCESSES.get(file.stem, 1) if os.environ.get("TIER") == "soak" else 1
    # Otherwise the first shard would get the first test of every file.
    first = (shard + zlib.crc32(file.stem.encode())) % shards
    return [Job(file, first + shards * process, shards * processes) for process in range(processes)]


@dataclass
class Run:
    output: Path
    start: float
    timed_out: bool = False


def run_pytest(job: Job, output: Path) -> NoReturn:
    file = job.file
    os.environ.pop("SHARD", None)  # a test may start a runner of its own
    with open(os.devnull, "rb") as null, output.open("wb") as log:
        for fd, source in enumerate((null, log, log)):
            os.dup2(source.fileno(), fd)
    os.chdir(file.parent)
    sys.path[0] = str(file.parent)
    name = os.environ.get("T", "")
    selection = [] if name in file.stem else ["-k", name]
    sys.exit(sys.modules["pytest"].main(["-q", "-p", "no:cacheprovider", "--tb=short", "-rfEs", *selection, str(file)], plugins=[job]))


def has_finished(pid: int, run: Run) -> bool:
    """Report the process if it has exited, and stop it if it is overdue."""
    elapsed = time.monotonic() - run.start
    exited, status, usage = os.wait4(pid, os.WNOHANG)
    if exited:
        code = 128 + os.WTERMSIG(status) if os.WIFSIGNALED(status) else os.WEXITSTATUS(status)
        run.output.with_suffix(".status").write_text(f"{124 if run.timed_out else code}\n")
        last_line = run.output.read_text(errors="replace").rstrip().rpartition("\n")[2]
        summary = re.sub(r" in [0-9.:s() ]*$", "", last_line)
        print(f"  {run.output.stem:34} {elapsed:4.0f} s, CPU {usage.ru_utime + usage.ru_stime:3.0f} s  {summary}", flush=True)
    elif elapsed > TIMEOUT + CLEANUP_SECONDS:
        os.kill(pid, signal.SIGKILL)
    elif elapsed > TIMEOUT and not run.timed_out:
        run.timed_out = True
        os.kill(pid, signal.SIGINT)
    return bool(exited)


def main() -> None:
    limit, results, *files = sys.argv[1:]
    jobs = [job for file_jobs in sorted((jobs_of(Path(file)) for file in files), key=len, reverse=True) for job in file_jobs]
    for module in PRELOADED:
        importlib.import_module(module)
    gc.freeze()  # Garbage collection in a child would copy the shared pages.
    running: dict[int, Run] = {}
    while jobs or running:
        while jobs and len(running) < int(limit):
            job = jobs.pop(0)
            output = Path(results, job.file.stem + (f"-{job.first}" if job.step > 1 else "") + ".out")
            pid = os.fork()
            if pid == 0:
                run_pytest(job, output)
            running[pid] = Run(output, time.monotonic())
        time.sleep(0.1)
        running = {pid: run for pid, run in running.items() if not has_finished(pid, run)}


if __name__ == "__main__":
    try:
        main()
    except KeyboardInterrupt:
        sys.exit(128 + signal.SIGINT)
