"""What an application gets through the Go and Python drivers."""
import os
import signal
from contextlib import ExitStack
from pathlib import Path

import big
from nodes import Node

from . import bank, postgres
from .application import MANY_CLIENTS, Application, dsn
from .bank import OPERATIONS, Operation, Step
from .results import CONCURRENT, OURS, POSTGRES, RATE, Row
from .run import Run, interleave, series

WARM_UP_S = 0.3
OPTIONS = {OURS: "", CONCURRENT: "?concurrent=true"}


def start(run: Run, scratch: str, size: int, other_tables: int = 100) -> list[Node]:
    """Return nodes that hold the application's data, the leader first."""
    leader, followers = (run.node(OURS, scratch), []) if size == 1 else run.cluster(OURS, scratch).leader()
    leader.post("/db/execute?transaction", bank.schema(other_tables=other_tables))
    for node in leader, *followers:
        node.settle()
    return [leader, *followers]


def beside_postgres(run: Run, language: str, size: int) -> None:
    many = MANY_CLIENTS[language]
    group = f"{language}, " + ("one node" if size == 1 else "three nodes")
    driver = "psycopg" if language == "Python" else "pgxpool" if run.pgx == "native" else "pgx"
    with run.scratch() as scratch, postgres.running(run.directory, standbys=size - 1) as server, ExitStack() as stack:
        for sql in ";".join(bank.schema("SERIAL")), "VACUUM ANALYZE", "CHECKPOINT":
            server.value(sql)
        nodes = start(run, scratch, size)
        programs = {system: stack.enter_context(Application(language, dsn(*nodes) + options, many)) for system, options in OPTIONS.items()}
        programs[POSTGRES] = stack.enter_context(Application(language, server.dsn, many, driver))

        def cpu(system: str) -> float:
            return server.cpu() if system == POSTGRES else sum(node.cpu() for node in nodes)

        for operation in (OPERATIONS[name] for name in run.operations):
            systems = [system for system in programs if system != CONCURRENT or len(operation.steps) > 1]
            for system in systems:
                programs[system].run(operation, many, min(WARM_UP_S, run.slice))
            for clients in 1, many:
                row = run.add(Row(f"{operation.title}, {clients} client{'s' * (clients > 1)}", RATE, POSTGRES, group))
                for system in interleave(systems, run.rounds):
                    programs[system].run(operation, clients, 0)  # pools check connections that were idle
                    before = cpu(system)
                    sample = programs[system].run(operation, clients, run.slice)
                    row.record(system, **sample, server_cpu_us=(cpu(system) - before) * 1e6 / sample["requests"])
                    if operation.writes and system != POSTGRES:
                        nodes[0].settle()
        bank.audit(POSTGRES, server.value, programs[POSTGRES].writes)
        bank.audit(OURS, nodes[0].value, sum(programs[system].writes for system in OPTIONS))


def crowd(run: Run) -> None:
    """These transactions cannot conflict, so every failure is the server's."""
    title = "Go, 1,000 tables, 500 clients in transactions: "
    rate, failures = run.add(Row(title + "rate relative to 16 clients", "×")), run.add(Row(title + "failures", "%"))
    operation = Operation(title, [bank.ACCOUNT, bank.ACCOUNT, Step("INSERT INTO history(account, delta) VALUES(:account, 0)")], True)
    with run.scratch() as scratch:
        node, = start(run, scratch, 1, other_tables=1000)
        with Application("Go", dsn(node), 500) as program:
            before = reset_peak(node)
            program.run(operation, 500, 0, tolerate=True)
            for _ in range(run.long_rounds):
                few, many = (program.run(operation, clients, 4 * run.slice, tolerate=True) for clients in (16, 500))
                rate.record(OURS, many["value"] / few["value"])
                failures.record(OURS, 100 * many["failed"] / (many["failed"] + many["requests"]))
            run.add(Row(title + "extra server memory", "MiB")).record(OURS, big.peak_mb(node) - before)
            bank.audit(OURS, node.value, program.writes)


def follower_first(run: Run) -> None:
    with run.scratch() as scratch:
        nodes = start(run, scratch, 3)
        for language in MANY_CLIENTS:
            row = run.add(Row(f"{language}, point reads with a follower listed first, relative to the leader", "×"))
            with Application(language, dsn(*nodes), 1) as direct, Application(language, dsn(*reversed(nodes)), 1) as indirect:
                for program in direct, indirect:
                    program.run(OPERATIONS["point"], 1, WARM_UP_S)
                for turn in range(run.rounds):
                    rates = {program: program.run(OPERATIONS["point"], 1, run.slice)["value"]
                             for program in ((direct, indirect) if turn % 2 else (indirect, direct))}
                    row.record(OURS, rates[indirect] / rates[direct])


def reset_peak(node: Node) -> float:
    Path(f"/proc/{node.proc.pid}/clear_refs").write_text("5")
    return node.rss_mb()


def large_result(run: Run) -> None:
    rows = run.scaled(100_000)
    title = f"Go, a result of {rows / 1000:g} MB in a transaction"
    operation = Operation(title, [Step("SELECT 1", "i"), Step(series(rows) + "SELECT i, printf('%01000d', i) FROM n", "it", rows)])
    seconds, memory = run.add(Row(title, "s")), run.add(Row(title + ": extra server memory", "MiB"))
    for _ in range(run.long_rounds):
        with run.scratch() as scratch, Application("Go", dsn(node := run.node(OURS, scratch)), 1) as program:
            before = reset_peak(node)
            seconds.record(OURS, program.run(operation, 1, 0)["p50_us"] / 1e6)
            memory.record(OURS, big.peak_mb(node) - before)


def frozen_leader(run: Run) -> None:
    rows = {language: run.add(Row(f"{language}, stall of a write when the connected leader freezes", "s")) for language in MANY_CLIENTS}
    for language in interleave(rows, run.long_rounds):
        with run.scratch() as scratch:
            nodes = start(run, scratch, 3)
            with Application(language, dsn(*nodes), 1) as program:
                program.run(OPERATIONS["insert"], 1, 0)
                nodes[0].proc.send_signal(signal.SIGSTOP)
                os.waitid(os.P_PID, nodes[0].proc.pid, os.WSTOPPED)
                rows[language].record(OURS, program.run(OPERATIONS["insert"], 1, 0)["p50_us"] / 1e6)
                bank.audit(OURS, nodes[1].value, program.writes)
