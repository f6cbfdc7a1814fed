"""User-space instructions that each server executes per operation, counted by Callgrind."""
import re
from collections.abc import Callable
from contextlib import ExitStack, closing
from functools import partial
from http.client import HTTPConnection
from pathlib import Path

from nodes import BIN, Node

from . import bank, postgres
from .application import DEFERRED, PARAMETER, Application, dsn
from .bank import OPERATIONS, Operation, Step
from .results import INSTRUCTIONS, ON_DISK, OURS, PIPELINE, POSTGRES, RQLITE, TRANSACT, Row
from .run import Run, output, verify

COUNTED = "point", "insert", "tpcb"
STATEMENTS_PER_ROUND, LEAST_OPERATIONS = 500, 20
# Callgrind writes and resets its counts when a server enters one of these functions.
OUR_MARK = Operation("soundexFunc", [Step("SELECT soundex('')", "t")])
POSTGRES_MARK = Operation("pg_backend_pid", [Step("SELECT pg_backend_pid()", "i")])


def callgrind(directory: Path, mark: Operation) -> list[str]:
    return ["valgrind", "--tool=callgrind", "--vgdb=no", f"--dump-before={mark.title}", f"--callgrind-out-file={directory}/counts-%p"]


def take_count(directory: Path, program: Application, mark: Operation) -> int:
    """The instructions of the program's server since the previous call."""
    program.repeat(mark, 1)
    dump, = directory.glob("counts-*.*")
    total, = re.findall(r"^totals: (\d+)", dump.read_text(), re.M)
    dump.unlink()
    return int(total)


def counted_node(run: Run, system: str, scratch: str) -> Node:
    """The data is loaded first, which would be slow under Callgrind."""
    node = run.node(system, scratch)
    node.post("/db/execute?transaction", bank.schema())
    with closing(HTTPConnection("127.0.0.1", node.http)) as http:
        http.request("POST", "/snapshot")
        http.getresponse().read()
    node.stop()
    node.wrapper = callgrind(Path(scratch), OUR_MARK)
    node.start()
    return node


def send_json(node: Node, operation: Operation, times: int) -> None:
    sql = PARAMETER.sub("?", operation.steps[0].sql)
    output(f"{BIN}/rqbench", "-a", f"127.0.0.1:{node.http}", "-p", "/db/execute" if operation.writes else "/db/query",
           "-n", times, "-keys", bank.ACCOUNTS, f'["{sql}",{{key}}]')


def per_operation(run: Run) -> None:
    with run.scratch() as scratch, ExitStack() as stack:
        profiles = Path(scratch)
        profiles.chmod(0o1777)  # PostgreSQL may run as another user
        server = stack.enter_context(postgres.running(run.directory, setup=[*bank.schema("SERIAL"), "VACUUM ANALYZE"],
                                                      wrapper=callgrind(profiles, POSTGRES_MARK)))
        nodes = {system: counted_node(run, system, scratch) for system in run.binaries if system not in (ON_DISK, RQLITE)}
        programs = {system: stack.enter_context(Application("Go", dsn(node), 1)) for system, node in nodes.items()}
        programs[POSTGRES] = stack.enter_context(Application("Go", server.dsn, 1, "pgxpool"))
        plain = list(programs)
        programs[TRANSACT] = stack.enter_context(Application("Go", dsn(nodes[OURS]), 1, arguments=DEFERRED))
        programs[PIPELINE] = stack.enter_context(Application("Go", server.dsn, 1, "pgxpool", DEFERRED))

        def measure(title: str, operation: Operation, clients: dict[str, Callable[[Operation, int], object]]) -> None:
            row = run.add(Row(f"{operation.title}, {title}", INSTRUCTIONS, POSTGRES))
            times = run.scaled(max(LEAST_OPERATIONS, STATEMENTS_PER_ROUND // len(operation.steps)))
            for system, client in clients.items():
                for turn in range(1 + run.rounds):
                    client(operation, times)
                    total = take_count(profiles, programs[system], POSTGRES_MARK if system in (POSTGRES, PIPELINE) else OUR_MARK)
                    if turn > 0:  # the first warms up
                        row.record(system, total / times)

        operations = [OPERATIONS[name] for name in COUNTED if name in run.operations]
        for operation in operations:
            measure("Go driver", operation, {system: programs[system].repeat for system in (programs if len(operation.steps) > 1 else plain)})
        measure("Go driver", bank.BATCH, {system: programs[system].repeat for system in (TRANSACT, PIPELINE)})  # in one round trip
        deferred = {OURS: programs[TRANSACT].writes, POSTGRES: programs[PIPELINE].writes}
        for system, each in {**nodes, POSTGRES: server}.items():
            verify(f"rows of history in {system}", each.value("SELECT count(*) FROM history"),
                   programs[system].writes + deferred.get(system, 0))
        for operation in operations:
            if len(operation.steps) == 1:
                measure("JSON", operation, {system: partial(send_json, node) for system, node in nodes.items()})
