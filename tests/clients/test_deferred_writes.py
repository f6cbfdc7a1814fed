"""The writes that transact() and Transact defer. SEED and ROUNDS replay or lengthen the random tests."""
import asyncio
import json
import os
import random
import sqlite3
import subprocess
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, closing, suppress
from functools import partial
from pathlib import Path
from typing import Any

import driver_fixtures
import grpc
import pytest
import rqlited
from conftest import PATIENCE
from deferral_scripts import LIMITED, SCHEMA, TABLES, Generator, Runner, Step, asyncio_runner, blocking_runner, go_runner
from driver_fixtures import hosts
from lossy_relay import Fault, LossyRelay
from rqlited import database_pb2 as pb

SEED, ROUNDS = int(os.environ.get("SEED", "1")), int(os.environ.get("ROUNDS", "150"))
Driver = Callable[[str, bool], AbstractContextManager[Runner]]
WRITE, COUNT = Step("INSERT INTO audit VALUES (1, 2)"), Step("SELECT count(*) FROM audit", read="row")


@pytest.fixture(scope="module")
def go_program(tmp_path_factory: pytest.TempPathFactory) -> Path:
    program = tmp_path_factory.mktemp("deferral") / "deferral"
    subprocess.check_call(["go", "build", "-buildvcs=false", "-o", program, "./deferral"], cwd=Path(__file__).with_name("go"))
    return program


@pytest.fixture(params=["blocking", "asyncio", "go"])
def driver(request: pytest.FixtureRequest) -> Driver:
    if request.param == "go":
        return partial(go_runner, request.getfixturevalue("go_program"))
    return blocking_runner if request.param == "blocking" else asyncio_runner


class Recorder(driver_fixtures.LossyRelay):
    """Loses nothing, and keeps each request that has statements."""

    def __init__(self, channel: grpc.Channel) -> None:
        super().__init__(channel)
        self.requests: list[pb.RunRequest] = []
        self.url = ""

    def is_new(self, method: str, request: bytes) -> bool:
        if method.endswith("Run") and (run := pb.RunRequest.FromString(request)).statements:
            self.requests.append(run)
        return False


@pytest.fixture
def recorder(node: Any) -> Iterator[Recorder]:
    node.start().execute(*SCHEMA)
    with grpc.insecure_channel(hosts(node)) as channel:
        server = grpc.server(ThreadPoolExecutor(4), [relay := Recorder(channel)])
        relay.url = f"rqlited://127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
        server.start()
        yield relay
        server.stop(0).wait()


def history(driver: Driver, url: str, defers: bool, admin: str, functions: list[list[Step]],
            prepare: Callable[[], None] = lambda: None) -> tuple[list[Any], int]:
    """Each function's outcome with the rows after it, and the number of functions that ran again."""
    outcomes, reruns = [], 0
    with closing(rqlited.connect(admin, autocommit=True, retry_timeout=PATIENCE, level="linearizable")) as db:
        db.executescript(";".join(SCHEMA))
        with driver(url, defers) as run:
            for steps in functions:
                prepare()
                outcome = run(steps)
                reruns += outcome.pop("runs") > 1
                outcomes.append((outcome, [db.execute(f"SELECT * FROM {table}").fetchall() for table in TABLES]))
    return outcomes, reruns


def compare(functions: list[list[Step]], expected: list[Any], got: list[Any]) -> None:
    for number, steps in enumerate(functions):
        assert got[number] == expected[number], f"SEED={SEED}, function {number}: {steps}"


@pytest.mark.parametrize(("user", "options"), [("all", ""), ("limited", ""), pytest.param("all", "&immediate=true", marks=pytest.mark.soak)])
def test_functions_have_the_same_outcome_with_and_without_deferral(driver: Driver, node: Any, directory: str, user: str, options: str) -> None:
    users = Path(directory, "users.json")
    users.write_text(json.dumps([{"username": "all", "password": "p", "perms": ["all"]},
                                 {"username": "limited", "password": "p", "perms": LIMITED}]))
    node.login = "all:p"
    address, generator = hosts(node.start("-auth", str(users))), Generator(SEED, faults=False)
    url, admin = f"rqlited://{user}:p@{address}?foreign_keys=true{options}", f"rqlited://all:p@{address}"
    functions = [generator.function() for _ in range(ROUNDS)]
    expected, _ = history(driver, url, False, admin, functions)
    got, reruns = history(driver, url, True, admin, functions)
    compare(functions, expected, got)
    assert 0 < reruns < ROUNDS
    for text in "UNIQUE", "FOREIGN KEY", "the function failed":
        assert any(text in outcome["error"] for outcome, _ in expected)
    assert any("constraint" in str(outcome["values"]) and not outcome["error"] for outcome, _ in expected)


def test_lost_responses_and_leader_changes_leave_the_outcome_the_same(driver: Driver, brisk: None, cluster: Any) -> None:
    def kill_leader() -> None:
        killed.append(cluster.leader().kill())

    def plan_fault() -> None:
        while killed:  # a node would exit with the relay's thread
            killed.pop().start()
        kill = relay.counts["kill"] < ROUNDS // 50 and chance.random() < 0.2
        relay.plan([Fault(chance.choice(["COMMIT", "COMMIT", "SELECT"]), chance.choice(["before", "during", "after", "after"]),
                          "kill" if kill else "disconnect", 0)])

    killed: list[Any] = []
    chance, generator, admin = random.Random(SEED), Generator(SEED, faults=True), hosts(*cluster.start().nodes)
    functions = [generator.function() for _ in range(ROUNDS // 3)]
    options = f"?foreign_keys=true&level=linearizable&retry_timeout={PATIENCE}s"
    expected, _ = history(driver, f"rqlited://{admin}{options}", False, admin, functions)
    with closing(LossyRelay(cluster.nodes, kill_leader)) as relay:
        url = "rqlited://" + ",".join(f"127.0.0.1:{port}" for port in relay.ports) + options
        got, _ = history(driver, url, True, admin, functions, plan_fault)
    compare(functions, expected, got)
    assert relay.counts["disconnect"] > 5 and relay.counts["kill"] > 0


@pytest.mark.parametrize(("steps", "requests"), [([COUNT, WRITE, WRITE, WRITE], 2), ([WRITE, COUNT, WRITE, WRITE, WRITE], 2), ([WRITE] * 3, 1)])
def test_writes_take_no_request_of_their_own(driver: Driver, recorder: Recorder, node: Any, steps: list[Step], requests: int) -> None:
    with driver(recorder.url, True) as run:
        assert run(steps)["runs"] == 1
    assert len(recorder.requests) == requests
    assert node.query(COUNT.sql) == [[steps.count(WRITE)]]


@pytest.mark.parametrize("before", [0, 1], ids=["go-rolls-back-itself", "go-only-returns"])
def test_a_failed_write_is_reported_before_the_error_of_the_function(driver: Driver, recorder: Recorder, before: int) -> None:
    with driver(recorder.url, True) as run:
        assert "no such table" in run([WRITE] * before + [Step("INSERT INTO missing VALUES (1)"), Step("", read="raise")])["error"]


@pytest.mark.parametrize("options", ["?isolation_level=read_committed", "?locking=true"])
def test_a_write_that_locks_rows_is_not_deferred(driver: Driver, recorder: Recorder, options: str) -> None:
    with driver(recorder.url + options, True) as run:
        run([WRITE, WRITE])
    assert len(recorder.requests) == 3


def test_pending_writes_are_bounded(driver: Driver, recorder: Recorder, node: Any) -> None:
    with driver(recorder.url, True) as run:
        assert run([Step("INSERT INTO audit VALUES (1, ?)", ["x" * 100000])] * 10 + [WRITE] * 1200)["runs"] == 1
    assert max(request.ByteSize() for request in recorder.requests) < 400000
    assert max(len(request.statements) for request in recorder.requests) <= 502
    assert len(recorder.requests) < 10 and node.query(COUNT.sql) == [[1210]]


def test_a_result_too_large_to_buffer_can_follow_a_deferred_write(driver: Driver, node: Any) -> None:
    node.start("-http-max-memory", str(8 << 20)).execute(*SCHEMA)
    with driver(f"rqlited://{hosts(node)}", True) as run:
        outcome = run([WRITE, Step("SELECT hex(zeroblob(5000)) FROM generate_series(1, 2000)", read="row")])
    assert (outcome["values"], outcome["error"]) == (["0" * 10000], "")
    assert node.query(COUNT.sql) == [[1]]


def test_writes_with_commit_run_on_the_latest_data(node: Any) -> None:
    def work(db: rqlited.Connection) -> rqlited.Cursor:
        db.execute("SELECT * FROM secret")
        cursors.append(db.execute("UPDATE audit SET n = n + 1"))
        node.execute(WRITE.sql)
        return cursors[-1]

    cursors: list[rqlited.Cursor] = []
    node.start().execute(*SCHEMA)
    assert rqlited.connect(hosts(node)).transact(work).rowcount == len(cursors) == 1
    assert node.query("SELECT n FROM audit") == [[2]]


def test_a_function_that_has_committed_does_not_run_again(node: Any) -> None:
    def work(db: rqlited.Connection) -> None:
        db.execute(WRITE.sql)
        db.commit()
        with suppress(sqlite3.IntegrityError):
            db.execute("INSERT INTO item VALUES (1, NULL, NULL)")

    node.start().execute(*SCHEMA)
    rqlited.connect(hosts(node)).transact(work)
    assert node.query(COUNT.sql) == [[1]]


def test_application_functions_and_total_changes_see_deferred_writes(node: Any) -> None:
    def work(db: rqlited.Connection) -> int:
        db.execute(WRITE.sql)
        db.execute("INSERT INTO audit SELECT twice(count(*)), 0 FROM audit")
        db.execute(WRITE.sql)
        return db.total_changes

    node.start().execute(*SCHEMA)
    db = rqlited.connect(hosts(node))
    db.create_function("twice", 1, lambda n: 2 * n)
    assert db.transact(work) == 3
    assert node.query("SELECT n FROM audit") == [[1], [2], [1]]


def test_a_coroutine_that_reads_a_result_runs_twice_only_in_its_first_call(node: Any) -> None:
    async def work(db: rqlited.aio.Connection) -> int | None:
        runs.append(await db.execute(WRITE.sql))
        return runs[-1].lastrowid

    async def main() -> list[int | None]:
        async with rqlited.aio.connect(hosts(node)) as db:
            return [await db.transact(work) for _ in range(3)]

    runs: list[rqlited.aio.Cursor] = []
    node.start().execute(*SCHEMA)
    assert asyncio.run(main()) == [1, 2, 3] and len(runs) == 4


@pytest.mark.parametrize("reads", [False, True])
@pytest.mark.parametrize("deferred", [False, True])
def test_only_deferred_writes_end_their_transaction_by_failing(node: Any, reads: bool, deferred: bool) -> None:
    def run(*sql: str, **fields: Any) -> pb.Response:
        call = channel.unary_stream("/rqlite.v1.Database/Run", pb.RunRequest.SerializeToString, pb.Response.FromString)
        return list(call(pb.RunRequest(statements=[pb.Statement(sql=each) for each in sql], **fields)))[-1]

    node.start().execute(*SCHEMA)
    with grpc.insecure_channel(hosts(node)) as channel:
        before = run("BEGIN", COUNT.sql) if reads else run()
        response = run(*["BEGIN"] * (not reads), WRITE.sql, "INSERT INTO item VALUES (1, NULL, NULL)", "COMMIT",
                       state=before.connection.state, deferred_writes=deferred)
        assert "NOT NULL" in response.results[-1].error.message
        assert before.connection.may_defer and response.connection.autocommit == deferred
        run("COMMIT", state=response.connection.state)
    assert node.query(COUNT.sql) == [[not deferred]]
