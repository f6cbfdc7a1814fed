"""A program that worked with a release gives the same results and stores the same rows with this build.

Each seeded program runs on the released server with its client, on this server with that client, and on this server with its own.
SEED is the first seed, and ROUNDS the number of programs for each release.
"""
import os
import random
import sqlite3
import tempfile
from collections import namedtuple
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
from conftest import ROOT, RQLITED
from connection_adapters import CLIENTS, literals
from connection_scripts import JOB_ROWS, JOBS, Backlog, LeaderChange, add_events, generate
from release_runner import Runner
from releases import EIGHTH, FIFTH, RECENT, SEVENTH, SIXTH, build, released_binary
from test_same_as_sqlite import SEED, Comparison, sqlite_program  # noqa: F401 (fixture)

ROUNDS = int(os.environ.get("ROUNDS", "24"))
STORED = "the stored rows"
Difference = namedtuple("Difference", "seed client setup steps released candidate")


def is_in_arrival_order(step, outcome):
    if not isinstance(step, Backlog) or outcome.error:
        return False
    with closing(sqlite3.connect(":memory:")) as db:
        db.executescript(";".join(JOBS + [call.sql for call in step.calls]))
        return outcome.rows == literals(db.execute(JOB_ROWS))


# Intended differences: the release, a test of the step and its new outcome, and the reason.
CORRECTIONS = [
    (EIGHTH, is_in_arrival_order, "v1.4.0 reordered one user's overlapping writes; -write-order=any still does"),
]


def is_break(release, step, released, candidate):
    """A step that failed may now succeed, provided that it stores nothing else. Otherwise its error stays the same."""
    if released == candidate:
        return False
    if released.error and not candidate.error:
        return isinstance(step, Backlog) and not is_in_arrival_order(step, candidate)
    return not any(release == corrected and applies(step, candidate) for corrected, applies, _ in CORRECTIONS)


def checkout(release):
    return str(Path(build(release, "rqlite")).parents[2])


@pytest.fixture
def first_break(directory, sqlite_program):  # noqa: F811 (fixture)
    def search(release, setups, seeds, clients=CLIENTS, tree=None):
        """setups: by name, the server and the clients' checkout of each candidate. tree replaces the release's clients."""
        with ExitStack() as stack:
            runners = [stack.enter_context(closing(Runner(server, tree, tempfile.mkdtemp(dir=directory))))
                       for server, tree in [(released_binary(release), tree or checkout(release)), *setups.values()]]
            for seed in seeds:
                print(f"SEED={seed}")
                rng, client = random.Random(f"{release} {seed}"), clients[seed % len(clients)]
                program = add_events(rng, *Comparison(client, None, sqlite_program).expect(generate(rng, 40)))
                at_follower, steps = rng.random() < 0.5, [*program, STORED]
                for runner in runners:
                    runner.start(client, at_follower, program)
                released, *candidates = [runner.outcomes() for runner in runners]
                for setup, outcomes in zip(setups, candidates, strict=True):
                    for at, step in enumerate(steps):
                        if is_break(release, step, released[at], outcomes[at]):
                            return Difference(seed, client, setup, steps[:at + 1], released[at], outcomes[at])
        return None
    return search


def report(found):
    return "\n".join([f"SEED={found.seed} ROUNDS=1: {found.client}, {found.setup}", *(f"  {step}" for step in found.steps),
                      f"release:   {found.released}", f"candidate: {found.candidate}"])


@pytest.mark.parametrize("release", RECENT)
def test_programs_of_a_release_keep_their_results_and_rows(first_break, release):
    setups = {"the released client": (RQLITED, checkout(release)), "the current client": (RQLITED, ROOT)}
    if found := first_break(release, setups, range(SEED, SEED + ROUNDS)):
        pytest.fail(report(found), pytrace=False)


def test_the_reordering_of_v1_4_is_found(first_break):
    found = first_break(SEVENTH, {"v1.4.0": (released_binary(EIGHTH), checkout(SEVENTH))}, range(1, 200), ["rqlited"])
    assert is_in_arrival_order(found.steps[-1], found.released) and not found.candidate.error, report(found)


@pytest.mark.soak
def test_the_refusal_of_v1_2_after_a_lost_temp_table_is_found(first_break):
    found = first_break(FIFTH, {"v1.2.0": (released_binary(SIXTH), ROOT)}, range(1, 500), ["rqlited"], ROOT)
    print(report(found))
    assert any(isinstance(step, LeaderChange) for step in found.steps)
    assert not found.released.error and "TEMP" in found.candidate.error
