"""User-space instructions that each server executes per operation, counted by Callgrind."""
import re
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from nodes import BIN, Node

from . import bank, postgres
from .application import PARAMETER, Application, dsn
from .bank import OPERATIONS, Operation
from .results import INSTRUCTIONS, POSTGRES, RQLITE, Row
from .run import Run, output

COUNTED = "point", "insert", "tpcb"
STATEMENTS_PER_ROUND = 500


def callgrind(directory: Path) -> list[str]:
    """The command prefix for a server, which runs uninstrumented until count() is called."""
    return ["valgrind", "--tool=callgrind", "--instr-atstart=no", f"--callgrind-out-file={directory}/%p", f"--vgdb-prefix={directory}/vgdb"]


def count(directory: Path, pid: int, work: Callable[[], object]) -> int:
    """The profile of the latest call remains as directory/latest."""
    control = partial(output, "vgdb", f"--vgdb-prefix={directory}/vgdb", f"--pid={pid}", "--max-invoke-ms=10")
    control("instrumentation", "on", "-c", "zero")
    work()
    control("dump")
    dump, = directory.glob(f"{pid}.*")
    return int(re.findall(r"^totals: (\d+)", dump.replace(directory / "latest").read_text(), re.M)[0])


def send_json(node: Node, operation: Operation, times: int) -> None:
    sql = PARAMETER.sub("?", operation.steps[0].sql)
    output(f"{BIN}/rqbench", "-a", f"127.0.0.1:{node.http}", "-p", "/db/execute" if operation.writes else "/db/query",
           "-n", times, "-keys", bank.ACCOUNTS, f'["{sql}",{{key}}]')


def per_operation(run: Run) -> None:
    with run.scratch() as scratch, ExitStack() as stack:
        profiles = Path(scratch)
        profiles.chmod(0o1777)  # PostgreSQL may run as another user
        server = stack.enter_context(postgres.running(run.directory, wrapper=callgrind(profiles)))
        for sql in ";".join(bank.schema("SERIAL")), "VACUUM ANALYZE accounts, tellers, branches":
            server.value(sql)
        nodes = {system: run.node(system, scratch, callgrind(profiles)) for system in run.binaries if system != RQLITE}
        for node in nodes.values():
            node.post("/db/execute?transaction", bank.schema())
        programs = {system: stack.enter_context(Application("Go", dsn(node), 1)) for system, node in nodes.items()}
        programs[POSTGRES] = stack.enter_context(Application("Go", server.dsn + "&application_name=bank", 1, "pgxpool"))
        programs[POSTGRES].run(OPERATIONS["point"], 1, 0)
        pids = {system: node.proc.pid for system, node in nodes.items()}
        pids[POSTGRES] = int(server.value("SELECT pid FROM pg_stat_activity WHERE application_name = 'bank'"))

        def measure(title: str, operation: Operation, clients: dict[str, Callable[[Operation, int], object]]) -> None:
            row = run.add(Row(f"{operation.title}, {title}", INSTRUCTIONS, POSTGRES))
            times = run.scaled(STATEMENTS_PER_ROUND // len(operation.steps))
            for system, client in clients.items():
                _warm_up, *totals = (count(profiles, pids[system], partial(client, operation, times)) for _ in range(1 + run.rounds))
                for total in totals:
                    row.record(system, total / times)

        operations = [OPERATIONS[name] for name in COUNTED if name in run.operations]
        for operation in operations:
            measure("Go driver", operation, {system: program.repeat for system, program in programs.items()})
        for system, each in {**nodes, POSTGRES: server}.items():
            bank.audit(system, each.value, programs[system].writes)
        for operation in operations:
            if len(operation.steps) == 1:
                measure("JSON", operation, {system: partial(send_json, node) for system, node in nodes.items()})
