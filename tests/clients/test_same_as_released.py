"""A program that worked with a release gives the same results and stores the same rows with this build.

Each seeded program runs on the released server with its client, on this server with that client, and on this server with its own.
SEED is the first seed, and ROUNDS the number of programs. The fixed programs of ordinary_*.py run in the same way.
"""
import itertools
import json
import operator
import os
import random
import re
import sqlite3
import tempfile
from collections import Counter, namedtuple
from contextlib import ExitStack, closing
from functools import partial

import ordinary_clients
import ordinary_http
import pytest
from conftest import ROOT, RQLITED, Cluster
from connection_adapters import CLIENTS, literals
from connection_scripts import JOB_ROWS, JOBS, Backlog, add_events, generate
from ordinary_clients import checkout
from release_runner import Runner
from releases import LATEST, released_binary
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
CORRECTIONS = []
# Parts of the latest release's errors that are now worded differently. The beginnings, which programs match, are not among them.
REWORDED = {
    # A script stops at a lost transaction, so it cannot say ROLLBACK.
    "is done, and nothing is run until you say ROLLBACK": "was done, because of the error before",
    " ERR! the transaction was rolled back, as there was no COMMIT": "",
}


def reworded(text):
    for old, new in REWORDED.items():
        text = text.replace(old, new)
    return text


def is_break(release, step, released, candidate):
    """A step that failed may now succeed, provided that it stores nothing else. Otherwise its error stays the same."""
    if candidate in (released, released._replace(error=reworded(released.error))):
        return False
    if released.error and not candidate.error:
        return isinstance(step, Backlog) and not is_in_arrival_order(step, candidate)
    if released.error.startswith("transaction lost") and candidate.error.startswith("the transaction was aborted"):
        return False  # an earlier step has reported the loss, which only a correction allows
    return not any(release == corrected and applies(step, candidate) for corrected, applies, _ in CORRECTIONS)


@pytest.fixture
def first_break(directory, sqlite_program):  # noqa: F811 (fixture)
    def search(release, setups, seeds):
        """setups: by name, the server and the clients' checkout of each candidate."""
        with ExitStack() as stack:
            runners = [stack.enter_context(closing(Runner(server, tree, tempfile.mkdtemp(dir=directory))))
                       for server, tree in [(released_binary(release), checkout(release)), *setups.values()]]
            for seed in seeds:
                print(f"SEED={seed}")
                rng, client = random.Random(f"{release} {seed}"), CLIENTS[seed % len(CLIENTS)]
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


@pytest.mark.soak
def test_programs_of_the_previous_release_keep_their_results_and_rows(first_break):
    setups = {"the released client": (RQLITED, checkout(LATEST)), "the current client": (RQLITED, ROOT)}
    if found := first_break(LATEST, setups, range(SEED, SEED + ROUNDS)):
        pytest.fail(report(found), pytrace=False)


def without_additions(old, new):
    """The new JSON as the release had it: without error_v2, and with the release's counters where it has none."""
    if isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        return list(map(without_additions, old, new, strict=True))
    if not isinstance(old, dict) or not isinstance(new, dict):
        return new
    counters = {} if COUNTERS & new.keys() else {key: old[key] for key in old if key in COUNTERS}
    kept = {key: without_additions(old.get(key), value) for key, value in new.items() if key != "error_v2"}
    return counters | kept | ({"error_v2": old["error_v2"]} if "error_v2" in old and "error_v2" in new else {})


def is_as_in_rqlite_v10_11(old, new):
    def parse(text):
        """The JSON object with the text around it."""
        start, end = text.index("{"), text.rindex("}") + 1
        body = re.sub(r'(": ?)#', r"\g<1>0", text[start:end]).replace("\\x", "x")
        return [text[:start], json.loads(body, parse_float=lambda digits: f"real {digits}"), text[end:]]

    try:
        before, after = parse(old), parse(new)
    except ValueError:
        return False
    return before != after and json.dumps(before) == json.dumps(without_additions(before, after))


COUNTERS = {"last_insert_id", "rows_affected"}
# Intended differences from the latest release in the fixed programs: a pattern of the label, the new result or a test of the old and the
# new one, and the reason.
CORRECTED_RESULTS = [
    (r"^/status\.http\.(idempotency_keys|nofk)$", "(missing)", "all nodes of a cluster have these features"),
    (r"", is_as_in_rqlite_v10_11, "a failed statement has error_v2, and one that changes no row has no counters"),
    (r"""SELECT 9e999"\]' .*: (status|Content-Type|X-Content-Type-Options)$""", lambda _, new: new in ("200", "application/json; charset=utf-8", "(missing)"),
     "an infinite value fails no read"),
    (r"SELECT 9e999", '{"results":[{"columns":["9e999"],"types":["real"],"values":[["Infinity"]]}]}', "the same"),
    (r"^/db/load.* '(INSERT INTO log.*)?': status$", "400", "a load that fails or is empty gets 400"),
    (r"^/db/load ''(: X-Rqlite-Served-By)?$", lambda _, new: new == "(missing)" or new.startswith("the body is empty"), "the same"),
    (r"^(UPDATE|INSERT OR IGNORE|ALTER|CREATE|DROP|PRAGMA|ANALYZE|VACUUM)\b",
     lambda old, new: new == "[]" and re.fullmatch(r"\[(\(0, '(last_insert_id|rows_affected)', '\d+'\)(, )?)+\]", old),
     "over gRPC too, a statement that changes no row has no counters"),
    (r"^/debug/vars\.cmdline", "(missing)", "flags can hold secrets"),
    (r"^'\.mode csv\\nSELECT c0", lambda old, new: new == old.replace(r"\n,,,\n", r'\n,,,""\n'), ".import skips a row of bare separators"),
    (r"^'\.mode csv\\n\.import rows", r"(0, b'2 rows imported\n', b'')", "spaces around a value cause no warning"),
]
ORDINARY_CLIENTS = {
    **{module: partial(ordinary_clients.python, module) for module in ("rqlited", "rqlite_tx", "grpc")},
    **{f"c-{api}": partial(ordinary_clients.c, api) for api in ("connection", "calls")},
    **{name: getattr(ordinary_clients, name) for name in ("go", "jdbc", "shell", "launcher")},
}


@pytest.fixture
def transcript(make_node, tmp_path):
    def record(server, program, size=1, flags=(), has_users=False):
        """Runs the program at the last node of a new cluster. Returns its results and the stored values, by label and occurrence."""
        def make(node_id):
            node = make_node(node_id)
            node.program, node.login = server, "all:p:ss" if has_users else None
            return node

        if has_users:
            (tmp_path / "users.json").write_text(json.dumps(ordinary_http.USERS))
            flags = [*flags, "-auth", tmp_path / "users.json", "-join-as", "all", "-http-allow-origin", "https://app.example"]
        cluster = Cluster(make).start(size, *flags)
        pairs = list(program(cluster[size]))
        assert pairs
        pairs += ordinary_http.file_contents("stored", cluster[1].get("/db/backup").body)
        cluster.kill()
        ports = {str(getattr(node, kind)): f"{kind}{node.id}" for node in cluster.nodes for kind in ("http", "raft")}
        results, seen = {}, Counter()
        for label, result in pairs:
            seen[label] += 1
            results[label, seen[label]] = re.sub(r"127\.0\.0\.1:(\d+)", lambda found: ports.get(found[1], found[0]), str(result))
        return results
    return record


def assert_same(released, candidate, setup="this server"):
    """Only the release's labels count, so a build may add headers, metrics, options and keys of /status."""
    differences = []
    for (label, occurrence), old in released.items():
        new = candidate.get((label, occurrence), "(missing)")
        if new in (old, reworded(old)):
            continue
        if not any(re.search(pattern, label) and (result(old, new) if callable(result) else new == result) for pattern, result, _ in CORRECTED_RESULTS):
            start = max(0, sum(itertools.takewhile(bool, map(operator.eq, old, new, strict=False))) - 80)
            differences.append(f"{label} (#{occurrence})\n  release:   {old[start:start + 240]!r}\n  candidate: {new[start:start + 240]!r}")
    if differences:
        pytest.fail("\n".join([f"{len(differences)} of {len(released)} results differ with {setup}", *differences[:10]]), pytrace=False)


@pytest.mark.soak("*-follower", "statements-flags")
@pytest.mark.parametrize("name, deployment", [
    *itertools.product(["statements", "options", "transactions", "backups", "streams", "administration", "permissions", "libsql"], ["leader", "follower"]),
    ("statements", "flags"), ("monitoring", "leader")])
def test_ordinary_requests_keep_their_responses_and_stored_values(transcript, previous_release, name, deployment):
    size, flags = {"leader": (1, []), "follower": (2, ["-on-disk"]), "flags": (1, ["-fk", "-http-error-v2"])}[deployment]
    assert_same(*(transcript(server, getattr(ordinary_http, name), size, flags, name == "permissions") for server in (previous_release, RQLITED)))


@pytest.mark.soak("rqlite_tx", "c-calls", "shell", "grpc", "jdbc")
@pytest.mark.parametrize("client", ORDINARY_CLIENTS)
def test_ordinary_calls_of_a_client_keep_their_results_and_stored_values(transcript, previous_release, tmp_path, client):
    def run(server, release):
        return transcript(server, lambda node: ORDINARY_CLIENTS[client](node, release, tmp_path), has_users=client == "jdbc")

    released = run(previous_release, LATEST)
    assert "fiona" in released["stored: people", 1]
    assert_same(released, run(RQLITED, LATEST), "the released client")
    if client not in ("grpc", "rqlite_tx"):  # the current stubs may have further fields, and only the release has rqlite_tx
        assert_same(released, run(RQLITED, None), "the current client")
