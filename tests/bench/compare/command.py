"""The comparison's options, its sequence of workloads and its output files."""
import argparse
import json
import math
import os
import platform
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from dataclasses import asdict
from fnmatch import fnmatch
from functools import partial
from pathlib import Path

from nodes import ROOT, RQLITED, rewrite_sync_rate

from . import application, avoidable, drivers, instructions, leader_change, lifecycle, postgres, rates, statements
from .bank import OPERATIONS
from .results import BASELINE, ON_DISK, OURS, POSTGRES, RQLITE, SQLITE, Row, markdown, number
from .run import Run, output

HERE = Path(__file__).parent
APPLICATIONS = {
    **{f"app-{language.lower()}-{size}": partial(drivers.beside_postgres, language=language, size=size)
       for size in (1, 3) for language in application.MANY_CLIENTS},
    "app-distant": partial(drivers.beside_postgres, language="Go", size=1, round_trip_ms=30),
    "app-crowd": drivers.crowd, "app-follower": drivers.follower_first, "app-stream": drivers.large_result,
    "app-freeze": drivers.frozen_leader,
}
STANDALONE = {
    **{f"{name}-{connections}": partial(rates.three_nodes, sql=sql, connections=connections)
       for name, sql in (("replicated", rates.INSERT), ("linearizable", rates.SELECT)) for connections in (1, 64)},
    "transaction": rates.indexed_transaction,
    "backup": lifecycle.backup, "delete": statements.delete, "build": statements.build, "reads": statements.reads,
    "long-write": statements.long_write, "reals": statements.reals, "blobs": statements.blobs,
    "boot-join": lifecycle.boot_join, "restart": lifecycle.restart, "failover": lifecycle.failover,
    "run-failover": leader_change.write_pauses,
    "elections": lifecycle.elections, "footprint": lifecycle.footprint, "instructions": instructions.per_operation,
    **avoidable.WORKLOADS,
}
WORKLOADS = [*APPLICATIONS, *rates.SINGLE_NODE, *STANDALONE]


def executable(path: str) -> str:
    if found := shutil.which(os.path.expanduser(path)):
        return os.path.abspath(found)
    raise argparse.ArgumentTypeError(f"{path} is not an executable file")


def add_options(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument_group("options of the comparison").add_argument
    add("--rounds", type=int, default=5, help="runs per system (default 5); large operations and load generators get half as many")
    add("--scale", type=float, default=1, help="factor for the size of large operations and the length of observations")
    add("--slice", type=float, default=1, help="seconds of one run of the app-* workloads (default 1)")
    add("--operations", nargs="+", choices=OPERATIONS, default=list(OPERATIONS), help="rows of app-go-*, app-python-* and instructions (default all)")
    add("--pgx", choices=["native", "stdlib"], default="native", help="use pgx through pgxpool (default) or database/sql")
    add("--full", "--gigabyte", action="store_true", help="also boot and add a node with 1 GB, to check linearity")
    add("--on-disk", action="store_true", help="also measure this build with -on-disk, except in app-* and instructions")
    add("--baseline", type=executable, metavar="BINARY", help="also measure this earlier build of rqlited, except in app-*")
    add("--rqlite", type=executable, metavar="BINARY", help="also measure this server binary of rqlite")
    add("--dir", type=Path, default=Path("/var/tmp"),
        help="parent of the temporary data directories (default /var/tmp); as root, the user nobody needs access to it")
    add("--out", type=Path, default=Path(ROOT, "build/bench"), help="directory for the results (default build/bench)")
    add("--render", type=Path, metavar="JSON", help="write the table and the chart from earlier results, without measuring")


def selected(only: str) -> list[str]:
    return [name for name in WORKLOADS if any(fnmatch(name, pattern) for pattern in (only or "*").split(","))]


def is_requested(parser: argparse.ArgumentParser, opts: argparse.Namespace) -> bool:
    """Decide between the comparison and the other modes, and validate the comparison's options."""
    own = argparse.ArgumentParser()
    add_options(own)
    given = [name for name, default in vars(own.parse_args([])).items() if getattr(opts, name) != default]
    if opts.mode not in (None, "compare"):
        given = [name for name in given if name not in {"network": ("baseline", "rqlite"), "maintenance": ("rqlite",),
                                                       "overload": ("rqlite",), "far-application": ("baseline",),
                                                       "steady": ("rounds", "baseline", "rqlite", "dir", "out")}.get(opts.mode, ())]
        if given:
            parser.error(f"--{given[0]} applies only to --mode compare")
        return False
    if not (opts.mode or given or selected(opts.only)):
        return False
    for pattern in opts.only.split(","):
        if not selected(pattern):
            parser.error(f"--only {pattern} matches none of: {', '.join(WORKLOADS)}")
    for name in "rounds", "scale", "seconds", "slice":
        if getattr(opts, name) is not None and not 0 < getattr(opts, name) < math.inf:
            parser.error(f"--{name} must be positive")
    if not opts.dir.is_dir():
        parser.error(f"--dir {opts.dir} is not a directory")
    return True


def version(binary: str) -> str:
    return subprocess.getoutput(shlex.join([binary, "-version"])).partition("\n")[0]


def describe(run: Run, only: str) -> dict[str, str]:
    model = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    filesystem = output("df", "--output=fstype", run.directory).split()[-1]
    applications = any(name in APPLICATIONS for name in selected(only))
    arguments = (f"--rounds {run.rounds} --seconds {run.seconds}" + f" --scale {run.scale:g}" * (run.scale != 1)
                 + " --full" * run.full + f" --only {shlex.quote(only)}" * bool(only)
                 + f" --slice {run.slice:g}" * applications + " --pgx stdlib" * (run.pgx == "stdlib")
                 + f" --operations {' '.join(run.operations)}" * (run.operations != list(OPERATIONS))
                 + " --on-disk" * (ON_DISK in run.binaries) + " --baseline BINARY" * (BASELINE in run.binaries) + " --rqlite BINARY" * (RQLITE in run.binaries))
    target = "bench-pgo" if Path(RQLITED) == Path(ROOT, "build/pgo/bin/rqlited") else "bench"
    return {
        "Command": f'`make {target} ARGS="{arguments}"`, on {time.strftime("%Y-%m-%d")}',
        "Machine": f"{model[1] if model else platform.machine()}, {memory / 2**30:.0f} GiB, "
                   f"{len(os.sched_getaffinity(0))} cores shared by the servers and the clients",
        "System": f"{platform.freedesktop_os_release()['PRETTY_NAME']}, Linux {platform.release().split('-')[0]}",
        "Disk": f"{filesystem}, {number(rewrite_sync_rate(run.directory, 0.5))} synced 4 KiB writes per second",
        **{system: version(binary) for system, binary in run.binaries.items()},
        POSTGRES: output(postgres.program("postgres"), "--version").split()[2] + ", without data checksums, and with "
                  + ", ".join(f"`{name}={value}`" for name, value in postgres.SETTINGS.items()),
        SQLITE: output("sqlite3", "--version").split()[0] + ", on a file, with `secure_delete` off",
        "Settings": "otherwise the defaults, over loopback TCP, so rqlited's database is in memory. "
                    "Before acknowledging a write, rqlited syncs its Raft log and PostgreSQL its WAL",
        **(application.describe(run.pgx) if applications else {}),
    }


def measure(opts: argparse.Namespace, results: Path) -> None:
    paths = {OURS: RQLITED, ON_DISK: opts.on_disk and RQLITED, BASELINE: opts.baseline, RQLITE: opts.rqlite}
    binaries = {system: path for system, path in paths.items() if path}
    names, started = selected(opts.only), time.monotonic()
    with tempfile.TemporaryDirectory(prefix="rqlited-bench-", dir=opts.dir.resolve()) as directory:
        os.chmod(directory, 0o711)  # PostgreSQL may run as another user
        run = Run(binaries, Path(directory), opts.rounds, math.ceil(opts.seconds or 5), opts.scale, opts.full,
                  opts.slice, opts.operations, opts.pgx)
        setup = describe(run, opts.only)
        single = [name for name in names if name in rates.SINGLE_NODE]
        steps = {name: APPLICATIONS[name] for name in names if name in APPLICATIONS}
        steps |= {", ".join(single): lambda run: rates.single_node(run, single)} if single else {}
        steps |= {name: STANDALONE[name] for name in names if name in STANDALONE}
        for name, step in steps.items():
            print(f"[{time.monotonic() - started:3.0f} s] {name}", file=sys.stderr)
            step(run)
            # An interrupted run keeps the workloads that were completed and verified.
            results.write_text(json.dumps({"setup": setup, "rows": [asdict(row) for row in run.rows]}, indent=1) + "\n")


def render(results: Path, out: Path) -> None:
    try:
        saved = json.loads(results.read_text())
        text = markdown(saved["setup"], [Row(**row) for row in saved["rows"]])
    except (OSError, ValueError, KeyError, TypeError) as error:
        sys.exit(f"cannot read benchmark results from {results}: {error}")
    print(text, flush=True)
    (out / "benchmarks.md").write_text(text)
    if any(row["group"] for row in saved["rows"]):
        # Only Debian's interpreter is certain to find Debian's matplotlib.
        output("/usr/bin/python3", "-m", "compare.chart", results.resolve(), out.resolve() / "benchmarks.svg", cwd=HERE.parent)
    print(f"The results are in {out}", file=sys.stderr)


def install() -> None:
    if subprocess.call(["bash", HERE / "install"]):
        sys.exit("cannot install the packages that the comparison needs")


def main(opts: argparse.Namespace) -> None:
    install()
    opts.out.mkdir(parents=True, exist_ok=True)
    results = opts.render or opts.out / "benchmarks.json"
    if not opts.render:
        measure(opts, results)
    render(results, opts.out)
