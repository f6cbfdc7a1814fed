"""No read through rqlite-run --replica is stale or goes back in time, whatever happens to the nodes."""
import mmap
import shutil
import sqlite3
from contextlib import closing

import chaos
import pytest
from conftest import PATIENCE, wait_until
from run_fixtures import PROGRAMS, PYTHON, costly, launcher  # noqa: F401 (fixture)


class Site:
    """Three voters and a read replica with leases, and a reader of the files of the last two."""

    def __init__(self, cluster, launcher):
        self.cluster, self.launcher = cluster.start(3), launcher
        self.leader = cluster.wait_leader()
        self.voter, self.other = cluster.followers(self.leader)
        self.replica = cluster.make()
        self.replica.start(*cluster.flags, "-raft-non-voter", *cluster.join_flags(self.replica))
        self.leader.write("CREATE TABLE t(id INTEGER PRIMARY KEY, x)", "INSERT INTO t VALUES(1, 0)")
        with (launcher.directory / "floors").open("w+b") as file:
            file.truncate(24)
            self.floors = memoryview(mmap.mmap(file.fileno(), 0)).cast("q")
        launcher.uses_replica = True
        for slot, holder in enumerate([self.voter, self.replica], 1):
            launcher.nodes = [self.leader, self.other, holder]
            launcher.start(PYTHON, PROGRAMS / "fresh_reads.py", str(slot))

    def wait(self, condition, what):
        wait_until(lambda: condition() or any(each.poll() for each in self.launcher.started), what)
        assert not any(each.poll() for each in self.launcher.started)

    def write(self, count=20):
        for _ in range(count):
            self.other.write("UPDATE t SET x = x + 1")
            self.floors[0] += 1
        self.wait(lambda: min(self.floors) == self.floors[0], "reads of the last write")

    def wait_local(self):
        def counts():
            return [int(path.read_text().split()[1]) for path in self.launcher.reports]

        self.write()
        before = counts()
        self.wait(lambda: all(now > old + 500 for now, old in zip(counts(), before, strict=True)), "local reads")
        self.write()


def pause(site):
    site.voter.pause()
    site.replica.pause()


def kill(site):
    site.voter.kill()
    site.replica.kill()


def kill_leader(site):
    site.leader.kill()


def restart(site):
    site.voter.restart()


def partition(site):
    site.cluster.network.partition([site.voter.id, site.replica.id], [site.leader.id, site.other.id])


def install_snapshot(site):
    partition(site)
    site.write(200)


def wipe(site):
    shutil.rmtree(site.replica.kill().data)
    site.replica.start()


def load(site):
    with closing(sqlite3.connect(":memory:")) as db:
        db.executescript("CREATE TABLE other(a); CREATE TABLE t(x, id); INSERT INTO t VALUES(1000, 1)")
        assert site.leader.post("/db/load", db.serialize(), headers={"Content-Type": "application/octet-stream"}).status == 200
    site.floors[0] = 1000


@pytest.mark.parametrize("fault", [partition, *map(costly, [pause, kill, kill_leader, restart, install_snapshot, wipe, load])])
def test_reads_stay_fresh_and_become_local_again(directory, launcher, fault):
    # A deposed leader may serve a stale read over the network, so no pause may cause an election.
    calm = [f"-raft-{name}-timeout=4s" for name in ("heartbeat", "election", "leader-lease")]
    with closing(chaos.Cluster(directory, [*calm, *chaos.SNAPSHOTS, "-on-disk", "-read-lease=500ms"])) as cluster:
        site = Site(cluster, launcher)
        site.wait_local()
        fault(site)
        site.write()
        cluster.mend()
        site.wait_local()
        if fault is install_snapshot:
            site.replica.wait_log("received snapshot")
        for reader in launcher.started:
            print(file=reader.stdin, flush=True)
            assert reader.wait(PATIENCE) == 0
        print(launcher.reads())
