"""What an application gets through the Go and Python drivers."""
import os
import signal
from contextlib import ExitStack
from pathlib import Path

import big
from nodes import Node

from . import bank, postgres, relay
from .application import DEFERRED, MANY_CLIENTS, Application, dsn
from .bank import OPERATIONS, Operation, Step
from .results import CONCURRENT, OURS, PIPELINE, POSTGRES, RATE, READ_COMMITTED, TRANSACT, Row
from .run import Run, interleave, series

WARM_UP_S = 0.3
DISJOINT = Operation("Two reads and an insert", [bank.ACCOUNT, bank.ACCOUNT, Step("INSERT INTO history(account, delta) VALUES(:account, 0)")], 1)


def start(run: Run, scratch: str, size: int, other_tables: int = 100) -> list[Node]:
    """Return nodes that hold the application's data, the leader first."""
    leader, followers = (run.node(OURS, scratch), []) if size == 1 else run.cluster(OURS, scratch).leader()
    leader.post("/db/execute?transaction", bank.schema(other_tables=other_tables))
    for node in leader, *followers:
        node.settle()
    return [leader, *followers]


def systems_for(operation: Operation, clients: int) -> list[str]:
    """Only transactions that write can defer, and only several clients contend for the write lease."""
    transaction = len(operation.steps) > 1
    return [OURS, POSTGRES, *[CONCURRENT, READ_COMMITTED] * (transaction and clients > 1),
            *[TRANSACT, PIPELINE] * (transaction and operation.writes > 0)]


def beside_postgres(run: Run, language: str, size: int, round_trip_ms: int = 0) -> None:
    """At a distance, only many clients run TPC-B, and for longer, because each transaction takes a noticeable part of a slice."""
    many = MANY_CLIENTS[language]
    group = f"{language}, " + (f"{round_trip_ms} ms away" if round_trip_ms else "one node" if size == 1 else "three nodes")
    names, counts, seconds = (["tpcb"], [many], 3 * run.slice) if round_trip_ms else (run.operations, [1, many], run.slice)
    native = "psycopg" if language == "Python" else "pgxpool"
    with run.scratch() as scratch, postgres.running(run.directory, standbys=size - 1) as server, ExitStack() as stack:
        for sql in ";".join(bank.schema("SERIAL")), "VACUUM ANALYZE", "CHECKPOINT":
            server.value(sql)
        nodes = start(run, scratch, size)
        ours = "rqlited://" + ",".join(f"127.0.0.1:{stack.enter_context(relay.delayed(node.http, round_trip_ms))}" for node in nodes)
        port = server.env["PGPORT"]
        theirs = server.dsn.replace(f":{port}/", f":{stack.enter_context(relay.delayed(int(port), round_trip_ms))}/")
        programs = {system: stack.enter_context(Application(language, address, many, driver, arguments)) for system, address, driver, arguments in (
            (OURS, ours, "rqlited", []), (CONCURRENT, ours + "?concurrent=true", "rqlited", []), (TRANSACT, ours, "rqlited", DEFERRED),
            (READ_COMMITTED, ours + "?isolation_level=read_committed", "rqlited", []),
            (POSTGRES, theirs, "pgx" if language == "Go" and run.pgx == "stdlib" else native, []), (PIPELINE, theirs, native, DEFERRED))}
        peers = POSTGRES, PIPELINE

        def cpu(system: str) -> float:
            return server.cpu() if system in peers else sum(node.cpu() for node in nodes)

        for operation in (OPERATIONS[name] for name in names):
            for system in systems_for(operation, many):
                programs[system].run(operation, many, min(WARM_UP_S, run.slice))
            for clients in counts:
                row = run.add(Row(f"{operation.title}, {clients} client{'s' * (clients > 1)}", RATE, POSTGRES, group))
                for system in interleave(systems_for(operation, clients), run.rounds):
                    programs[system].run(OPERATIONS["point"] if round_trip_ms else operation, clients, 0)  # pools check idle connections
                    before = cpu(system)
                    sample = programs[system].run(operation, clients, seconds)
                    row.record(system, **sample, server_cpu_us=(cpu(system) - before) * 1e6 / sample["requests"])
                    if operation.writes and system not in peers:
                        nodes[0].settle()
        bank.audit(POSTGRES, server.value, sum(programs[system].writes for system in peers))
        bank.audit(OURS, nodes[0].value, sum(program.writes for system, program in programs.items() if system not in peers))


def crowd(run: Run) -> None:
    """These transactions cannot conflict, so every failure is the server's."""
    title = "Go, 1,000 tables, 500 clients in transactions: "
    rate, failures = run.add(Row(title + "rate relative to 16 clients", "×")), run.add(Row(title + "failures", "%"))
    with run.scratch() as scratch:
        node, = start(run, scratch, 1, other_tables=1000)
        with Application("Go", dsn(node), 500) as program:
            before = reset_peak(node)
            program.run(DISJOINT, 500, 0, tolerate=True)
            for _ in range(run.long_rounds):
                few, many = (program.run(DISJOINT, clients, 4 * run.slice, tolerate=True) for clients in (16, 500))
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
