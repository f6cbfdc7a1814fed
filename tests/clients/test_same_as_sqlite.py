"""Random scripts on two interleaved connections give plain SQLite's results through every client.

SEED is the first seed, and ROUNDS the number of scripts for each client. A failure prints a minimized script.
"""
import os
import random
import re
import sqlite3
import subprocess
import tempfile
from contextlib import ExitStack, closing
from itertools import takewhile
from pathlib import Path

import pytest
from conftest import ROOT
from connection_adapters import CLIENTS, Lines, connector
from connection_scripts import FIXED, RESET, SCHEMA, generate
from run_fixtures import app, each_route, launcher  # noqa: F401 (fixtures)

SEED, ROUNDS = int(os.environ.get("SEED", "1")), int(os.environ.get("ROUNDS", "8"))
SCRATCH = "/dev/shm" if os.access("/dev/shm", os.W_OK) else None
HERE = Path(__file__).parent
CHANGES_SCHEMA = re.compile("CREATE|DROP|ALTER|PRAGMA.*=")
NEEDS_NO_LEASE = re.compile(r"SELECT|BEGIN$|COMMIT|END|ROLLBACK|SAVEPOINT|RELEASE|PRAGMA [^=]*$")
RECONNECT = []  # in place of a step's statements


def exclusion(client, statements, expected, earlier, before_main):
    """The reason to omit a step that has this outcome in SQLite, if any.

    earlier: what the step's transaction has run.
    before_main: what the other connection's transaction has run, if it has not used main yet.
    """
    if expected.code & 0xFF == sqlite3.SQLITE_BUSY:
        return "the server may let a second writer run, and validates at COMMIT"
    if any(map(CHANGES_SCHEMA.match, before_main)) and not all(sql.startswith("SELECT") for sql in statements):
        return "DDL on TEMP or a PRAGMA fixes the server's snapshot; SQLite waits for the first use of main"
    if any(map(CHANGES_SCHEMA.match, earlier + statements)) and not all(sql.startswith(("BEGIN", "SAVEPOINT")) for sql in before_main):
        return "the server cannot advance a snapshot past a commit with DDL or a PRAGMA"
    if expected.autocommit and any(sql.startswith("PRAGMA defer_foreign_keys =") for sql in statements):
        return "outside a transaction, the server may reset it after a statement that fails to prepare"
    if "already exists" in expected.error and any(re.match("CREATE (TEMP|TABLE temp)", sql) for sql in statements):
        return "CREATE TEMP replaces an object of an earlier transaction, on which released programs rely"
    if client == "shell" and expected.error and any(sql.startswith(("BEGIN", "SAVEPOINT")) for sql in statements[1:]):
        return "if an error skips BEGIN, the shell skips that transaction instead of running it in autocommit"
    return None


def exclusion_for_run(statements, theirs):
    """The same for rqlite-run. theirs: what the other connection's transaction has run."""
    if theirs and any(map(CHANGES_SCHEMA.match, theirs + statements)) and not all(sql.startswith("SELECT") for sql in statements):
        return "DDL on TEMP, DDL without effect and a PRAGMA in a transaction take the write lease"
    return None


def exclusion_for_heartbeats(statements, other_has_lock):
    """The same for the Python and Go drivers, whose lease does not expire while one thread drives the other connection."""
    if other_has_lock and not all(map(NEEDS_NO_LEASE.match, statements)):
        return "a write that fails to prepare or has no effect waits for the write lease, but not for SQLite's lock"
    return None


def matches(expected, actual):
    return (bool(actual.error) == bool(expected.error) and expected.error in actual.error and actual.rows in (None, expected.rows)
            and actual.code in (None, expected.code) and actual.autocommit in (None, expected.autocommit))


class Pair:
    """Two connections, each opened on first use."""

    def __init__(self, connect):
        self.connect, self.open = connect, {}

    def send(self, index, statements):
        if index not in self.open:
            self.open[index] = self.connect()
            # One thread drives both, so a wait for the other could only time out.
            assert not self.open[index].send(["PRAGMA busy_timeout = 0"]).error
        if statements is RECONNECT:
            return self.open.pop(index).close()
        return self.open[index].send(statements)

    def close(self):
        for connection in self.open.values():
            connection.close()


class Comparison:
    def __init__(self, client, connect, *sqlite_programs):
        """Steps on which the versions of SQLite disagree are omitted."""
        self.client, self.connect, self.sqlite_programs = client, connect, sqlite_programs

    def seeds(self, count):
        """Each client gets scripts of its own."""
        return [(seed, random.Random(f"{self.client} {seed}")) for seed in range(SEED, SEED + count)]

    def run_sqlite(self, program, steps):
        """The outcomes before the first excluded step."""
        with tempfile.TemporaryDirectory(dir=SCRATCH) as directory, closing(Pair(lambda: Lines(program, f"{directory}/db"))) as pair:
            assert not pair.send(0, SCHEMA).error
            pair.send(0, RECONNECT)
            earlier, before_main, has_lock = [[], []], [[], []], [False, False]
            for index, statements in steps:
                outcome = pair.send(index, statements)
                if outcome and exclusion(self.client, statements, outcome, earlier[index], before_main[1 - index]):
                    return
                if outcome and self.client == "run" and exclusion_for_run(statements, earlier[1 - index]):
                    return
                if outcome and self.client in ("rqlited", "go") and exclusion_for_heartbeats(statements, has_lock[1 - index]):
                    return
                earlier[index] = earlier[index] + statements if outcome and not outcome.autocommit else []
                pending = earlier[index] and pair.send(index, ["-- has snapshot"]).rows == ["0"]
                before_main[index] = earlier[index] if pending else []
                has_lock[index] = bool(earlier[index]) and pair.send(index, ["-- has write lock"]).rows == ["1"]
                yield outcome

    def agreed_outcomes(self, steps):
        with ExitStack() as stack:
            runs = [stack.enter_context(closing(self.run_sqlite(program, steps))) for program in self.sqlite_programs]
            return [outcomes[0] for outcomes in takewhile(lambda outcomes: outcomes[0] == outcomes[-1], zip(*runs, strict=False))]

    def expect(self, steps):
        """The steps that are not excluded, and their outcomes. An excluded step may have had effects, so SQLite starts over."""
        steps = list(steps)
        while len(outcomes := self.agreed_outcomes(steps)) < len(steps):
            del steps[len(outcomes)]
        return steps, outcomes

    def start(self, nodes):
        nodes[0].write(*RESET, "PRAGMA user_version = 0", *SCHEMA)
        return closing(Pair(lambda: self.connect(nodes)))

    def difference(self, nodes, steps):
        """The steps up to the first difference and both of its outcomes, or None."""
        steps, outcomes = self.expect(steps)
        with self.start(nodes) as pair:
            for at, (step, expected) in enumerate(zip(steps, outcomes, strict=True)):
                if not matches(expected, actual := pair.send(*step)):
                    return steps[:at + 1], expected, actual
        return None

    def minimize(self, nodes, found):
        for size in (32, 8, 3, 1):
            for end in range(len(found[0]) - 1, 0, -size):
                found = self.difference(nodes, found[0][:max(0, end - size)] + found[0][end:]) or found
        return self.difference(nodes, [(index, [sql]) for index, statements in found[0] for sql in statements]) or found


def report(seed, steps, expected, actual):
    lines = [f"  {'AB'[index]}: {'; '.join(statements) or '(reconnect)'}" for index, statements in steps]
    return "\n".join([f"SEED={seed} ROUNDS=1", *lines, f"SQLite:  {expected}", f"rqlited: {actual}"])


@pytest.fixture(scope="module")
def sqlite_program(tmp_path_factory):
    program, ours = tmp_path_factory.mktemp("sqlite") / "lines", Path(ROOT, "build/sqlite/libsqlite3.a")
    library = [f"-I{ours.parent}", ours] if ours.exists() else ["-lsqlite3"]
    subprocess.check_call(["cc", "-pthread", "-o", program, HERE / "sqlite_lines.c", *library, "-lm", "-ldl"])
    return program


@pytest.fixture(scope="module", params=CLIENTS)
def comparison(request, tmp_path_factory, sqlite_program):
    return Comparison(request.param, connector(request.param, tmp_path_factory.mktemp(request.param)), sqlite_program)


@pytest.mark.soak
@pytest.mark.exhaustive("c")
def test_results_errors_and_contents_equal_sqlites(comparison, cluster):
    follower = cluster.start(1).add("-raft-non-voter")
    for script in FIXED:
        assert not comparison.difference([follower], [(int(step[0]), [step[2:]]) for step in script])
    for seed, rng in comparison.seeds(ROUNDS):
        nodes = [follower if seed % 2 else cluster.leader()]
        if found := comparison.difference(nodes, generate(rng, 100)):
            pytest.fail(report(seed, *comparison.minimize(nodes, found)), pytrace=False)


@pytest.mark.soak
@pytest.mark.usefixtures("each_route")
def test_results_under_rqlite_run_equal_sqlites(app, monkeypatch, sqlite_program):
    monkeypatch.chdir(app.directory)
    subprocess.check_call(["cc", "-o", "lines", HERE / "sqlite_lines.c", "-lsqlite3"])
    comparison = Comparison("run", lambda _: Lines(*app.command(["./lines", "app.db"], [])), "./lines", sqlite_program)
    for seed, rng in comparison.seeds(ROUNDS):
        if found := comparison.difference(app.nodes, generate(rng, 100)):
            pytest.fail(report(seed, *comparison.minimize(app.nodes, found)), pytrace=False)
    assert not app.uses_replica or app.reads()["local"] > 0


@pytest.mark.soak
@pytest.mark.exhaustive("rqlited")
def test_after_a_leader_kill_a_statement_gives_sqlites_result_or_an_error(comparison, brisk, cluster):
    nodes = list(cluster.start(3).alive())
    for seed, rng in comparison.seeds(max(1, ROUNDS // 8)):
        # No scripts: the error of a script does not say which of its statements were applied.
        steps, outcomes = comparison.expect(generate(rng, 120, scripts=False))
        kills, may_fail, at = rng.sample(range(15, 80), 2), set(), 0
        with comparison.start(nodes) as pair:
            while at < len(steps):
                if at in kills:
                    killed, may_fail = cluster.leader().kill(), {0, 1}
                    cluster.leader()
                    killed.start()
                    cluster.leader()
                index, actual = steps[at][0], pair.send(*steps[at])
                if not matches(outcomes[at], actual):
                    assert index in may_fail and re.search("lost|aborted", actual.error), report(seed, steps[:at + 1], outcomes[at], actual)
                    # The statement must have had no effect. As an application would, continue on a new connection.
                    may_fail.remove(index)
                    pair.send(index, RECONNECT)
                    steps, outcomes = comparison.expect([*steps[:at], (index, RECONNECT), *steps[at + 1:]])
                at += 1
