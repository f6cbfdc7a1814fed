"""Several processes change a directory at random, while launchers and nodes are killed and paused. The next owner's tree
must be one that killing the program could have left. SEED and ROUNDS replay or lengthen a run."""
import contextlib
import os
import random
import signal
import time

import pytest
from conftest import wait_until
from directory_hosts import RULES_OF_THE_MODEL, create, fail_over, listing, use_directory
from directory_model import File, Plan, is_possible
from pages_hosts import PYTHON, Failed, Stopped, empty_site  # noqa: F401 (fixture)

PROCESSES = "p0", "p1", "p2"
LEASE = "--lease", "8s"
RUNNER = """
import glob, mmap, os, sqlite3, time
def connect(path):
    return sqlite3.connect(path, isolation_level=None, timeout=120)
def copy(source, target):
    with open(source, "rb") as old, open(target, "wb") as new:
        new.write(old.read())
progress = os.open(LOG, os.O_WRONLY | os.O_APPEND)
for statement in ["pass", *STATEMENTS]:
    exec(statement)
    os.write(progress, b"%f\\n" % time.monotonic())
"""
SEED_DATABASE = """if 1:
    import os, sqlite3
    db = sqlite3.connect('seed.db', isolation_level=None)
    db.executescript('PRAGMA journal_mode=WAL; CREATE TABLE t AS SELECT 1 v; PRAGMA wal_checkpoint(TRUNCATE); INSERT INTO t VALUES(2)')
    os._exit(0)"""


def summary(found):
    return {path: (len(value), value[:12]) if isinstance(value, bytes) else value for path, value in found.items()}


class Run:
    def __init__(self, site, cluster, rng, focus):
        self.site, self.cluster, self.rng, self.focus = site, cluster, rng, focus
        site.directory.chmod(0o777)
        site.operator.outside("sh", "-c", 'cd ..; exec "$@"', "sh", PYTHON, "-c", SEED_DATABASE)
        self.hosts = [create(site, "".join(f"mkdir {top}; cp app.db {top}/main.db; " for top in PROCESSES) + "rm app.db"), site.host()]
        for host in self.hosts:
            host.start(flags=LEASE)
        self.owner, self.found = self.find_owner(self.hosts)

    def find_owner(self, hosts):
        """Returns it with each process's part of its directory, which no process has used yet."""
        def find():
            assert all(host.process.poll() is None for host in hosts), "a launcher has exited"
            return next((host for host in hosts if host.try_worker()), None)

        owner = wait_until(find, "an owner")
        assert sorted(os.listdir(owner / "data")) == list(PROCESSES)
        return owner, [listing(owner / "data" / top) for top in PROCESSES]

    def start_plans(self, plans):
        self.logs, self.workers = [self.site.directory / f"{top}.progress" for top in PROCESSES], []
        for plan, log in zip(plans, self.logs, strict=True):
            log.unlink(missing_ok=True)
            log.touch()
            log.chmod(0o666)
            self.workers.append(self.owner.try_worker())
            self.workers[-1].program = f"LOG, STATEMENTS = {str(log)!r}, {plan.statements!r}\n{RUNNER}"
        for worker in self.workers:
            worker.send(f"exec({worker.program!r}, kept := {{}})")

    def wait_for(self, workers, *errors):
        for worker in workers:
            with contextlib.suppress(Stopped, *errors):
                worker.receive()

    def disturb_others(self):
        kind, standby = self.rng.random(), next(host for host in self.hosts if host is not self.owner)
        if kind < 0.15:
            node = self.rng.choice(self.cluster.nodes)
            node.kill()
            node.start()
        elif kind < 0.3:
            node = self.rng.choice(self.cluster.nodes)
            node.freeze()
            time.sleep(self.rng.random() / 3)
            node.wake()
        elif kind < 0.6:
            standby.crash()
            standby.start(flags=LEASE)

    def round(self):
        rng, old = self.rng, self.owner
        restores, fault = rng.random() < 0.4, rng.choice([signal.SIGKILL] * 5 + [signal.SIGSTOP, signal.SIGTERM])
        if self.focus:
            restores, fault = False, signal.SIGTERM if self.focus == "leave_file_open" else signal.SIGKILL
        plans = [Plan(rng, old / "data" / top, found, restores).fill(2 * (top == "p0") if self.focus else 6, self.focus)
                 for top, found in zip(PROCESSES, self.found, strict=True)]
        if fault == signal.SIGTERM:
            plans[0].leave_file_open()
        else:  # mostly just after a barrier, before any other publication can hide what it left out
            number = rng.choice(plans[0].barriers if plans[0].barriers and rng.random() < 0.8 else range(1, len(plans[0].statements) + 1))
            del plans[0].statements[number:], plans[0].states[number + 1:]
            plans[0].barriers = [each for each in plans[0].barriers if each <= number]
            plans[0].tree = plans[0].states[-1]
            plans[0].step(f"os.kill({old.process.pid}, {fault:d})")
        self.start_plans(plans)
        if not self.focus:
            self.disturb_others()
        self.wait_for(self.workers if fault == signal.SIGTERM else self.workers[:1])
        stops, others = old.log().count("stopped the program"), [host for host in self.hosts if host is not old]
        if fault == signal.SIGTERM:
            old.stop()
        elif fault == signal.SIGKILL:
            fail_over(self.cluster.nodes[0], old)
        else:
            self.cluster.nodes[0].write("UPDATE _rqlite_apps SET lease_ms = 0")
        if fault != signal.SIGSTOP:
            self.wait_for(self.workers[1:] if fault == signal.SIGKILL else [], Failed)  # calls fail once the launcher is gone
            if rng.random() < 0.5:  # it may be the next owner too
                others.append(old.start(flags=LEASE))
        self.owner, self.found = self.find_owner(others)
        if fault == signal.SIGSTOP:
            old.process.send_signal(signal.SIGCONT)
            wait_until(lambda: old.log().count("stopped the program") > stops, "the deposed owner to stand by")
        elif old not in others:
            old.start(flags=LEASE)
        self.check(plans, has_exited=fault == signal.SIGTERM)
        for worker in self.site.workers:
            worker.close()
        self.site.workers.clear()

    def check(self, plans, has_exited):
        done = [[float(line) for line in log.read_text().split()] or [0] for log in self.logs]
        for plan, times in zip(plans, done, strict=True):
            if has_exited and len(times) == len(plan.states):
                for file in plan.states[-1].values():
                    if isinstance(file, File):
                        file.versions, file.is_open = file.versions[-1:], False
                plan.barriers.append(len(plan.statements))
        if not is_possible(plans, self.found, done):
            for plan, found, times in zip(plans, self.found, done, strict=True):
                print(*enumerate(plan.statements[:len(times)], 1), summary(found), f"fits: {list(plan.moments(found, times))}", sep="\n")
            raise AssertionError("killing the program could not have left this directory")


@pytest.fixture
def play(brisk, cluster, empty_site):
    def run(seed, rounds, focus=None):
        print(f"SEED={seed}")
        game = Run(empty_site, cluster, random.Random(seed), focus)
        for _ in range(rounds):
            game.round()

    cluster.start(3)
    use_directory(empty_site).nodes = cluster.nodes
    return run


@pytest.mark.exhaustive
@pytest.mark.soak("2", "3")
@pytest.mark.parametrize("seed", [int(os.environ["SEED"])] if os.environ.get("SEED") else range(1, 4))
def test_the_next_owner_has_a_state_that_a_kill_could_have_left(play, seed):
    play(seed, int(os.environ.get("ROUNDS") or (6 if seed == 1 else 20)))


@pytest.mark.soak
@pytest.mark.parametrize("rule", RULES_OF_THE_MODEL)
def test_a_mistake_in_a_barrier_rule_is_caught(play, empty_site, rule):
    """The full mix catches each too, but in minutes, because other processes' barriers hide most gaps."""
    empty_site.use_mistake(rule)
    with pytest.raises(AssertionError, match="could not have left"):
        play(1, 1000, RULES_OF_THE_MODEL[rule])
