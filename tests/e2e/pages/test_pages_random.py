"""Random transactions under --pages, with a fault in the middle of many commits. SEED and ROUNDS replay or lengthen a run.

After every step, the cluster's copy is rebuilt and compared with a plain database."""
import contextlib
import os
import random
import select
import signal
import sqlite3
import subprocess

import pytest
from conftest import ROOT, freeze_process, wait_until
from directory_hosts import RULES_OF_CASES, RULES_OF_THE_MODEL
from pages_gate import Gate
from pages_hosts import Failed, Stopped, empty_site, query  # noqa: F401 (fixture)

FILES = {"main": "app.db", "aux": "aux.db"}
SCHEMA = "CREATE TABLE t(id INTEGER PRIMARY KEY, v)", "CREATE TABLE beat AS SELECT 0 n"
ROWS = "SELECT id, v FROM {}t"
# A spurious change of owner is one more fault, so the lease can be short.
LEASE = "--lease", "2s"
RULES = ["commit-frame", "discarded-frames", "journal-unlink", "journal-truncate", "journal-zero", "header-page-count", "super-journal",
         "super-journal-rollback", "staging", "discard-staged", "fence"]
MODES = "WAL", "DELETE", "TRUNCATE", "PERSIST"
# These rules apply in one journal mode only.
MODE_OF_RULE = {"journal-unlink": "DELETE", "journal-truncate": "TRUNCATE", "journal-zero": "PERSIST"}


def change(rng, name, large=False):
    first = rng.randrange(40)
    size = rng.choice([10, 700, 5000])
    value = f"printf('%.{size}c', '{rng.choice('abcdefgh')}') || {rng.randrange(10**9)}"
    if large:  # more than one request can hold
        return f"REPLACE INTO {name}.t VALUES(-1, printf('%.4500000c', '{rng.choice('abcdefgh')}'))"
    return rng.choice([
        f"WITH n(i) AS (SELECT {first} UNION ALL SELECT i + 1 FROM n LIMIT {rng.choice([1, 3, 30])}) REPLACE INTO {name}.t SELECT i, {value} FROM n",
        f"REPLACE INTO {name}.t VALUES({first}, {value})",
        f"UPDATE {name}.t SET v = {value} WHERE id % 3 = {rng.randrange(3)}",
        f"DELETE FROM {name}.t WHERE id < 0 OR id > {first}"])


def script(rng, mode, has_large_row):
    name, kind = rng.choice(list(FILES)), rng.random()
    if has_large_row:
        return [f"DELETE FROM {has_large_row}.t WHERE id < 0"]
    if kind < 0.1:
        return [change(rng, name, large=True)]
    if kind < 0.25:
        layout = [f"PRAGMA {name}.page_size = {rng.choice([512, 1024, 4096, 65536])}", f"PRAGMA {name}.auto_vacuum = {rng.randrange(2)}"]
        return [*(layout if mode != "WAL" else []), f"VACUUM {name}"]
    if kind < 0.3:
        return [f"PRAGMA wal_checkpoint({rng.choice(['PASSIVE', 'RESTART', 'TRUNCATE'])})"]
    body = []
    for each in [name] if kind < 0.5 else list(FILES):
        for _ in range(rng.randint(1, 3)):
            step = [change(rng, each) for _ in range(rng.randint(1, 2))]
            body += rng.choice([step, step, ["SAVEPOINT s", *step, "ROLLBACK TO s"], ["SAVEPOINT s", *step, "RELEASE s"]])
    return ["BEGIN", *body, "ROLLBACK" if kind > 0.93 else "COMMIT"]


def apply(state, statements):
    """The rows of both files after the statements, according to plain SQLite."""
    with contextlib.closing(sqlite3.connect(":memory:", isolation_level=None)) as db:
        db.execute("ATTACH ':memory:' AS aux")
        for name, rows in zip(FILES, state, strict=False):
            db.execute(SCHEMA[0].replace(" t(", f" {name}.t("))
            db.executemany(f"INSERT INTO {name}.t VALUES(?, ?)", rows)
        for statement in statements:
            db.execute(statement)
        return [db.execute(ROWS.format(name + ".")).fetchall() for name in FILES]


class Run:
    def __init__(self, site, cluster, rng):
        self.site, self.cluster, self.rng = site, cluster, rng
        self.state, self.possible, self.mode = [[], []], [[[], []]], "DELETE"
        self.owner = self.worker = None
        self.hosts = [site.create(*SCHEMA), site.host()]
        for host in self.hosts:
            host.gate = Gate(cluster.nodes)
            host.ports = host.gate.ports
            host.start(flags=LEASE)

    def check(self, state):
        is_possible = state in self.possible  # which pytest would print in full
        assert is_possible, "the rows are not those of an acknowledged or pending transaction"

    def check_cluster(self):
        out = self.site.export()
        self.check([query(out / name, ROWS.format("")) for name in FILES.values()])

    def connect(self, hosts):
        def find():
            assert all(host.process.poll() is None for host in hosts), "a launcher has exited"
            return next(((host, worker) for host in hosts if (worker := host.try_worker())), None)

        self.owner, self.worker = wait_until(find, "an owner")
        self.worker.evaluate("connect('app.db')")

    def disconnect(self):
        if self.worker:
            with contextlib.suppress(Stopped):
                self.worker.evaluate("os._exit(0)")
            self.worker.close()
        self.worker = None

    def settle(self):
        """Connects again, and finds the outcome of a pending transaction in one that is acknowledged."""
        def attempt():
            self.disconnect()
            with contextlib.suppress(Stopped):
                self.connect(self.hosts)
                if self.mode != "WAL":  # SQLite rolls back one file at a time
                    self.worker("SELECT count(*) FROM t")
                    self.check_cluster()
                self.worker("ATTACH 'aux.db' AS aux", f"PRAGMA journal_mode = {self.mode}", "PRAGMA main.cache_size = 4",
                            f"PRAGMA wal_autocheckpoint = {self.rng.choice([20, 1000])}", "BEGIN")
                state = [self.worker(f"UPDATE {name}.beat SET n = n + 1", ROWS.format(name + ".")) for name in FILES]
                self.worker("COMMIT")
                self.check(state)
                self.state, self.possible = state, [state]
                self.check_cluster()
                return True
            return False

        wait_until(attempt, "an acknowledged transaction", pause=0)

    def kill_worker(self):
        with contextlib.suppress(ProcessLookupError):
            os.kill(self.worker.pid, signal.SIGKILL)
        self.disconnect()

    def kill_launcher(self):
        self.owner.process.kill()
        self.owner.process.wait()
        self.check_cluster()
        self.owner.gate.open()
        self.owner.start(flags=LEASE)

    def kill_host(self):
        self.owner.crash()
        self.check_cluster()
        self.owner.start(flags=LEASE)

    def kill_node(self):
        killed = self.rng.choice([self.cluster.leader(), self.cluster.follower()]).kill()
        self.owner.gate.open()
        killed.start()

    def lose_response(self):
        self.owner.gate.open(lose_response=True)

    def partition(self, pause=False):
        """The held request arrives only after another host has taken over."""
        deposed, worker = self.owner, self.worker
        deposed.gate.cut()
        if pause:
            freeze_process(deposed.process.pid)
        self.connect([host for host in self.hosts if host is not deposed])
        out = self.site.export()
        taken_over = [query(out / name, ROWS.format("")) for name in FILES.values()]
        self.check(taken_over)
        self.possible = [taken_over]
        deposed.gate.open()
        if pause:
            deposed.process.send_signal(signal.SIGCONT)
        self.check_cluster()
        self.disconnect()
        self.worker = worker

    def pause(self):
        self.partition(pause=True)

    def step(self):
        rng, gate = self.rng, self.owner.gate
        large = next((name for name, rows in zip(FILES, self.state, strict=False) if rows and rows[0][0] < 0), None)
        statements = script(rng, self.mode, large)
        fault = rng.choices([None, self.kill_worker, self.lose_response, self.kill_launcher, self.kill_host, self.kill_node, self.partition,
                             self.pause], [16, 12, 2, 1, 1, 1, 1, 1])[0]
        passes = rng.choice([0, 0, 0, 1])
        before, after = self.state, apply(self.state, statements)
        if not fault:
            passes = None
        if "4500000" in statements[0] and fault:
            fault, passes = rng.choice([self.kill_host, self.kill_launcher, self.kill_worker]), 1
        print(self.mode, fault and fault.__name__, passes, [statement[:60] for statement in statements])
        # Only a super-journal makes a transaction on two files atomic.
        self.possible = [before, after] + ([[before[0], after[1]], [after[0], before[1]]] if self.mode == "WAL" else [])
        gate.hold_write(after=passes)
        self.worker.send(f"sql(*{statements!r})")
        wait_until(lambda: gate.is_holding or select.select([self.worker.socket], [], [], 0.002)[0], "a commit", pause=0)
        if gate.is_holding:
            self.check_cluster()
            fault()
        if fault != self.lose_response:
            gate.open()
        try:
            if not self.worker:
                raise Stopped
            self.worker.receive()
        except (Stopped, Failed) as error:
            assert isinstance(error, Stopped) or fault == self.kill_launcher, error
            gate.open()
            return self.settle()
        gate.open()
        self.check(after)  # fails if a deposed owner has acknowledged it
        self.state, self.possible = after, [after]
        self.check_cluster()
        return self.settle() if fault in (self.kill_launcher, self.kill_host, self.partition, self.pause) else None

    def run(self, rounds, all_modes):
        modes = []
        for number in range(rounds):
            if number % 8 == 0:
                modes = modes or self.rng.sample(all_modes, len(all_modes))
                self.mode = modes.pop()
                self.settle()
            self.step()


@pytest.fixture
def play(brisk, cluster, empty_site):
    def run(seed, rounds, modes=MODES):
        print(f"SEED={seed}")
        runs.append(Run(empty_site, cluster, random.Random(seed)))
        runs[-1].run(rounds, modes)

    runs = []
    cluster.start(3)
    empty_site.nodes, empty_site.files = cluster.nodes, list(FILES.values())
    yield run
    for host in runs[0].hosts if runs else ():
        host.gate.close()


@pytest.mark.soak
@pytest.mark.parametrize("seed", [int(os.environ["SEED"])] if os.environ.get("SEED") else range(1, 5))
def test_the_rebuilt_files_hold_every_acknowledged_commit(play, seed):
    play(seed, int(os.environ.get("ROUNDS") or 32))


@pytest.mark.soak
@pytest.mark.parametrize("rule", RULES)
def test_a_mistake_in_a_commit_rule_is_caught(play, empty_site, rule):
    empty_site.use_mistake(rule)
    with pytest.raises((AssertionError, sqlite3.DatabaseError)) as caught:
        play(1, 1000, [MODE_OF_RULE[rule]] if rule in MODE_OF_RULE else MODES)
    print(caught.value)
    assert "waited" not in str(caught.value)


def test_every_commit_rule_has_a_mistake():
    found = subprocess.check_output(["grep", "-rhoP", r'rules_hold\("\K[^"]+', os.path.join(ROOT, "clients/run")], text=True)
    with open(os.path.join(ROOT, "tests/unit/clients/run/test_directory.c")) as unit_test:
        words = unit_test.read().split('"')
    elsewhere = set(found.split()) & set(words)
    assert set(found.split()) == {*RULES, *RULES_OF_THE_MODEL, *RULES_OF_CASES, *elsewhere}
