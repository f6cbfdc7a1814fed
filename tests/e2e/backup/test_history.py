"""Incremental backups, and restoring to any moment (docs/reference/backup-config.md), against a model of what was acknowledged when.

The store is a directory: what differs in S3 and GCS is tested in test_backups.py.  SEED changes writes and moments;
HISTORY_MB=1000 measures a database of that size, and HISTORY_KILLS=30 ends so many leaders under load.
"""
import collections
import contextlib
import datetime
import hashlib
import http.client
import itertools
import json
import os
import random
import re
import shutil
import socket
import sqlite3
import struct
import subprocess
import tempfile
import threading
import time
import zlib

import pytest

from conftest import run, wait_until
from test_entries_that_end_nodes import boom  # noqa: F401 (a fixture)

SEED = int(os.environ.get("SEED") or 1)
QUICK = ("-raft-timeout", "300ms", "-raft-election-timeout", "300ms", "-raft-leader-lease-timeout", "200ms",
         "-join-interval", "200ms", "-join-attempts", "300")  # with such timeouts there is often no leader to join
Moment = collections.namedtuple("Moment", "index time rows")
Link = collections.namedtuple("Link", "name history number begin end kind")


def rfc3339(ns):
    when = datetime.datetime.fromtimestamp(ns // 10**9, datetime.timezone.utc)
    return when.strftime("%Y-%m-%dT%H:%M:%S") + ".%09dZ" % (ns % 10**9)


class Backup:
    """A store and its configuration file."""

    def __init__(self, directory, name="store", **settings):
        self.directory, self.dir = directory, os.path.join(directory, name)
        self.objects = os.path.join(self.dir, "db.history")
        self.path = self.config(**settings)
        self.flags = ("-auto-backup", self.path)
        os.mkdir(self.dir + "-itself")
        self.point_at(self.dir + "-itself")

    def point_at(self, path):
        os.symlink(path, self.dir + "-next")
        os.rename(self.dir + "-next", self.dir)

    def config(self, **settings):
        fd, path = tempfile.mkstemp(".json", dir=self.directory)
        with open(fd, "w", encoding="ascii") as f:
            json.dump({"type": "file", "mode": "incremental", "interval": "20ms", "timeout": "10m",
                       "sub": {"dir": self.dir, "name": "db"}, **settings}, f)
        return path

    def links(self, kind=None):
        names = os.listdir(self.objects) if os.path.isdir(self.objects) else []
        found = [Link(n, p[0], int(p[1]), int(p[3]), int(p[4]), n.rpartition(".")[2])
                 for n in sorted(names) if not n.startswith(".") for p in [n.split("-")]]
        return [link for link in found if kind in (None, link.kind)]

    def histories(self):
        return {link.history for link in self.links()}

    def file(self, link):
        return os.path.join(self.objects, link.name)

    def wait(self, model):
        """Until the model's newest moment is in the store, and an object vouches for the one that has it."""
        last = model.moments[-1]
        wait_until(lambda: any(link.kind == "log" and link.begin == link.end >= last.index and
                               link.name.split("-")[2] >= model.begun for link in self.links()), "an upload")

    def try_restore(self, *flags):
        """What was said, and the rows; None if it was refused."""
        into = tempfile.mkdtemp(dir=self.directory)
        status, out, err = run("restore", "-from", self.path, *map(str, flags), into)
        try:
            if status != 0:
                assert status == 1 and not set(os.listdir(into)) - {"extensions"}, err
                return err, None
            assert "the effect hash is the cluster's" in out
            with contextlib.closing(sqlite3.connect(os.path.join(into, "restored.sqlite"))) as db:
                assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
                return out + err, dict(db.execute("SELECT k, v FROM t"))
        finally:
            shutil.rmtree(into)

    def restore(self, *flags):
        said, rows = self.try_restore(*flags)
        assert rows is not None, said
        return rows

    def refusal(self, *flags):
        said, rows = self.try_restore(*flags)
        assert rows is None, said
        return said

    def check(self, moments):
        """Each by its index or by its time, in turns."""
        for i, m in enumerate(moments):
            assert self.restore("-until", m.time if i % 2 else m.index) == m.rows, m[:2]

    def listing(self):
        status, out, err = run("restore", "-from", self.path, "-list")
        assert status == 0, err
        return out


class Model:
    """The table t after each write.  A moment's time is after its answer, and before the next write."""

    def __init__(self, rows=None):
        self.random = random.Random(SEED)
        self.rows, self.moments, self.begun = dict(rows or {}), [], ""

    def send(self, node, path, body):
        """Again if nobody knows what became of it."""
        headers = {"Idempotency-Key": os.urandom(8).hex()} if "execute" in path else {}
        self.begun = re.sub("[-:]", "", rfc3339(time.time_ns()))

        def done():
            answer = node.post(path, body, headers=headers)
            return answer.status == 200 and "error" not in answer.json and answer
        answer = wait_until(done, "a write")
        assert not any("error" in r for r in answer.results), answer
        index = answer.json.get("raft_index") or node.get("/status").json["store"]["db_applied_index"]
        self.moments.append(Moment(index, rfc3339(time.time_ns()), dict(self.rows)))

    def execute(self, node, *statements):
        self.send(node, "/db/execute?raft_index&transaction", list(statements))

    def begin(self, node, backup=None, ballast=1):
        """With so many bytes that no delta has: until the deltas outgrow them there is one base."""
        self.execute(node, "CREATE TABLE t(k INTEGER PRIMARY KEY, v TEXT, chance, made)", "CREATE INDEX i ON t(v)",
                     "CREATE TABLE ballast AS SELECT randomblob(%d)" % ballast)
        if backup:
            backup.wait(self)
        return self

    def write(self, node, n=1):
        for _ in range(n):
            k = self.random.randrange(200)
            if self.random.random() < 0.2 and self.rows:
                k = self.random.choice(sorted(self.rows))
                self.rows = {key: v for key, v in self.rows.items() if not k <= key < k + 5}
                self.execute(node, ["DELETE FROM t WHERE k >= ? AND k < ?", k, k + 5])
            else:
                self.rows[k] = "%x" % self.random.getrandbits(self.random.randrange(8, 8000))
                self.execute(node, ["REPLACE INTO t VALUES(?, ?, random(), julianday('now'))", k, self.rows[k]])

    def at(self, index):
        return [m for m in self.moments if m.index <= index][-1].rows

    def sample(self, n):
        """Not the first, which is before the base, nor the last, whose time may be after the end."""
        return self.random.sample(self.moments[1:-1], min(n, len(self.moments) - 2))

    def steps(self, node, backup, steps, n=3):
        for _ in range(steps):
            self.write(node, n)
            backup.wait(self)


def counter(node, name):
    return node.get("/debug/vars").json["uploader"][name]


def snapshot_without_log(node):
    wait_until(lambda: node.post("/snapshot?trailing_logs=1").status in (200, 204), "a snapshot")


@contextlib.contextmanager
def outage(backup, node):
    """A file has the directory's place."""
    failed = counter(node, "num_uploads_fail")
    backup.point_at(backup.path)
    wait_until(lambda: counter(node, "num_uploads_fail") > failed, "a round that fails")
    yield
    backup.point_at(backup.dir + "-itself")


# --- objects, as core/backup/incremental/object.c draws them --------------------------------------------


def read_blocks(path):
    with open(path, "rb") as f:
        assert f.read(8) == b"RQHIST\1\0"
        while True:
            stored, plain, _ = struct.unpack("<III", f.read(12))
            if stored == 0:
                return
            yield f.read(stored) if stored == plain else zlib.decompress(f.read(stored))


def crc32c(data):
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
    return crc ^ 0xffffffff


def forge(backup, link, old, new):
    """Other content, with checksums that fit."""
    out, total = b"RQHIST\1\0", bytes(32)
    for block in read_blocks(backup.file(link)):
        block = block.replace(old, new)
        frame = struct.pack("<III", len(block), len(block), crc32c(block))
        total = hashlib.sha256(total + frame + hashlib.sha256(block).digest()).digest()
        out += frame + block
    parts = link.name.split("-")
    parts[9] = total[7::-1].hex()
    os.unlink(backup.file(link))
    with open(os.path.join(backup.objects, "-".join(parts)), "wb") as f:
        f.write(out + bytes(12) + total)


# --- any moment ------------------------------------------------------------------------------


@pytest.mark.soak
def test_fifty_random_moments_are_as_the_model_says(node, directory):
    backup = Backup(directory, delta_interval="150ms")
    model = Model().begin(node.start("-on-disk", *backup.flags), backup)
    while len(model.moments) < 150 or len(backup.links("base")) < 2 or len(backup.links("delta")) < 2:
        model.steps(node, backup, 1, model.random.randrange(1, 15))
        node.query("SELECT 1", params="?level=strong")
    backup.check(model.sample(50))
    assert backup.restore() == model.rows
    assert len(backup.histories()) == 1 and "gap" not in backup.listing()
    assert "it begins later" in backup.refusal("-until", "2001-01-01T01:00:00+01:00")
    assert re.search("it ends before.*The last good point is", backup.refusal("-until", "2201-01-01T00:00:00Z"))


def test_a_moment_whose_hash_the_node_had_forgotten_is_compared_all_the_same(node, directory):
    backup = Backup(directory)
    model = Model().begin(node.start(*backup.flags), backup)
    node.stop().flags = []
    model.write(node.start(), 10)
    node.restart(*backup.flags)  # from a snapshot, which has only the last hash
    model.steps(node, backup, 1)
    backup.check(model.moments[4:8])
    assert len(backup.links("base")) == 1


@pytest.mark.soak
def test_leaders_go_on_where_the_last_one_stopped(cluster, directory):
    backup = Backup(directory, delta_interval="50ms")
    model = Model().begin(cluster.add(*QUICK, *backup.flags), backup, 2000000)  # alone: two leaders might make a first base each
    cluster.start(3, *QUICK, *backup.flags)
    bases = backup.links("base")
    for how in ("kill", "suspend", "step down"):
        old = cluster.leader()
        model.write(old, 5)
        other = next(n for n in cluster.nodes if n is not old)
        if how == "kill":
            old.kill()
        elif how == "suspend":
            old.freeze()
            wait_until(lambda: cluster.leader_id(other) not in ("", old.id), "another leader")
        else:
            old.post("/leader?wait=true")
        model.steps(other, backup, 2)
        if how == "kill":
            old.start()
        old.wake()
    backup.check(model.sample(10))
    assert backup.restore() == model.rows
    assert backup.links("base") == bases and backup.links("delta") and "gap" not in backup.listing()


@pytest.mark.exhaustive
def test_two_leaders_that_go_on_from_the_same_object_spoil_nothing(cluster, directory):
    """The first one's last uploads arrive when the second has made its own."""
    late, backup = Backup(directory, "late", delta_interval="1ns"), Backup(directory)
    first = cluster.add(*late.flags)
    model = Model().begin(first, late)
    shutil.copytree(late.objects, backup.objects, ignore=shutil.ignore_patterns(".*"))
    model.steps(first, late, 4)
    second = cluster.add(*backup.flags)
    cluster.wait_voters(2)
    wait_until(lambda: first.ask("DELETE", "/remove", {"id": first.id}).status == 200 or
               first.id not in cluster.members(second), "the first to go")
    first.kill()
    model.steps(second, backup, 1)
    shutil.copytree(late.objects, backup.objects, ignore=shutil.ignore_patterns(".*"), dirs_exist_ok=True)
    model.steps(second, backup, 2)
    numbers = [link.number for link in backup.links()]
    assert len(backup.histories()) == 1 and len(set(numbers)) < len(numbers)
    backup.check(model.sample(8))
    assert backup.restore() == model.rows


def test_loads_are_moments_as_others(node, directory):
    backup = Backup(directory)
    model = Model().begin(node.start(*backup.flags), backup)
    model.write(node, 2)
    path = os.path.join(directory, "load.sqlite")
    model.rows = {k: "%05d" % k * 400 for k in range(1000, 1600)}  # several entries
    with contextlib.closing(sqlite3.connect(path)) as db, db:
        db.execute("CREATE TABLE t(k INTEGER PRIMARY KEY, v TEXT, chance, made)")
        db.executemany("INSERT INTO t(k, v) VALUES(?, ?)", model.rows.items())
    with open(path, "rb") as f:
        model.send(node, "/db/load", f.read())
    loaded = model.moments[-1]
    model.rows[5000] = "by a script"
    model.send(node, "/db/load", "INSERT INTO t(k, v) VALUES(5000, 'by a script');")
    model.execute(node, "DELETE FROM t WHERE k = 9999")
    model.send(node, "/db/execute?raft_index", ["VACUUM"])
    model.steps(node, backup, 1, 1)
    backup.check(model.moments[1:-1])
    assert backup.restore("-until", loaded.index - 1) == model.moments[2].rows


def test_an_entry_that_was_skipped_is_skipped_again(node, directory):
    backup = Backup(directory)
    model = Model().begin(node.start(*backup.flags), backup)
    index = model.moments[-1].index + 1
    client = node.connect()
    client.request("POST", "/db/execute", json.dumps([
        "INSERT INTO t(k, v) VALUES(777, 'never')",
        "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c) INSERT INTO t(k) SELECT max(i) FROM c"]))
    wait_until(lambda: int(node.get("/status").json["store"]["raft"]["commit_index"]) >= index, "the entry")
    client.close()
    node.kill()
    status, out, err = run("-skip-entry", str(index), node.data)
    assert status == 0, out + err
    model.steps(node.start(), backup, 1)
    said, rows = backup.try_restore()
    assert rows == model.rows and "entry %d is skipped" % index in said


# --- what is lost ----------------------------------------------------------------------------


@pytest.mark.soak
def test_whichever_object_is_lost_or_damaged_a_restore_is_right_or_names_the_gap(node, directory):
    backup = Backup(directory)
    model = Model().begin(node.start(*backup.flags), backup, 200000)
    model.steps(node, backup, 2)
    model.steps(node.restart("-auto-backup", backup.config(delta_interval="1ns")), backup, 1, 1)
    model.steps(node.restart(*backup.flags), backup, 1)
    node.stop()
    links = backup.links()
    assert {link.kind for link in links} == {"base", "delta", "log"}
    for i, link in enumerate(links):
        with open(backup.file(link), "rb") as f:
            good = f.read()
        at = model.random.randrange(8, len(good))
        spoilt = good[:at] if i % 2 else good[:at] + bytes([good[at] ^ 4]) + good[at + 1:]
        for content in (None, spoilt):
            os.unlink(backup.file(link)) if content is None else write_file(backup.file(link), content)
            for flags, rows in ((), model.rows), (("-until", link.end), model.at(link.end)):
                said, got = backup.try_restore(*flags)
                if got is not None:
                    assert got == rows and not (flags and link.kind == "base"), (link, said)
                    continue
                assert link.kind == "base" or link.begin < link.end, (link, said)
                assert re.search(r"objects? (up to |\d+ to )?%d .*(missing|corrupt)" % link.number, said), (link, said)
                if link.kind == "base":
                    assert "There is no earlier good point" in said
                    continue
                moment, entry = re.search(r"The last good point is (\S+) \(entry (\d+)\)", said).groups()
                assert int(entry) == link.begin and backup.restore("-until", moment) == model.at(link.begin)
        write_file(backup.file(link), good)
    newest = [link for link in links if link.begin < link.end][-1]
    os.unlink(backup.file(newest))
    assert "with entries %d to %d" % (newest.begin + 1, newest.end) in backup.refusal()
    assert re.search(r"gap: (object|objects \d+ to) %d " % newest.number, backup.listing())  # a number may be unused


def write_file(path, content):
    with open(path, "wb") as f:
        f.write(content)


def test_the_leader_mends_a_history_that_has_lost_its_base(node, directory):
    backup = Backup(directory)
    model = Model().begin(node.start(*backup.flags), backup)
    model.steps(node, backup, 1)
    os.unlink(backup.file(backup.links("base")[0]))
    wait_until(lambda: backup.links("base"), "another base")
    assert backup.restore() == model.rows


def test_a_restore_that_comes_to_another_hash_says_so(node, directory):
    backup = Backup(directory)
    model = Model().begin(node.start(*backup.flags), backup)
    model.execute(node, "INSERT INTO t(k, v) VALUES(1, 'genuine')")
    backup.wait(model)
    node.stop()
    links, index = backup.links(), model.moments[-1].index
    os.unlink(backup.file(links[-1]))  # which knows the checksum of the genuine one
    forge(backup, links[-2], b"genuine", b"forgery")
    assert re.search(r"entry %d in object \d+ comes to the effect hash .* had SQLite 3\..*until entry %d, the last good"
                     % (index, index - 1), backup.refusal())


def test_entries_that_need_an_extension_are_restored_only_with_it(node, directory, boom):
    backup = Backup(directory)
    model = Model().begin(node.start(*boom.flags, *backup.flags), backup)
    model.rows[1] = "fault"
    model.execute(node, "INSERT INTO t(k, v) VALUES(1, boom('fault'))")
    backup.wait(model)
    assert "and other extensions" in backup.refusal()
    assert backup.restore(*boom.flags) == model.rows


def test_a_store_that_is_down_stops_no_write_and_costs_no_moment(node, directory):
    backup = Backup(directory)
    model = Model().begin(node.start("-raft-snap", "4", "-raft-snap-int", "20ms", *backup.flags), backup)
    with outage(backup, node):
        for _ in range(3):
            model.write(node, 10)
            wait_until(lambda: node.post("/snapshot").status in (200, 204), "a snapshot")
        assert node.get("/status").json["auto_backups"]["last_error"]
    model.steps(node, backup, 1, 1)
    assert "gap" not in backup.listing()
    backup.check(model.sample(4))


def test_entries_that_left_the_log_before_their_upload_are_a_gap_with_a_delta_behind_it(node, directory):
    backup = Backup(directory)
    model = Model().begin(node.start(*backup.flags), backup)
    model.steps(node, backup, 1)
    before = model.moments[-1]
    with outage(backup, node):
        model.write(node, 10)
        snapshot_without_log(node)
    after = model.moments[-1]
    wait_until(lambda: backup.links("delta"), "a delta")
    model.steps(node, backup, 1)
    for until in (model.moments[8].index, model.moments[8].time):
        assert re.search(r"entries %d to %d had left the log.*last good point is \S+ \(entry %d\); the next good one is"
                         % (before.index + 1, after.index, before.index), backup.refusal("-until", until))
    backup.check([before, model.moments[-2], after])
    node.wait_log("had left the log before they could be uploaded")
    assert len(backup.links("base")) == 1 and backup.listing().count("  from ") == 2


def test_a_store_that_never_answers_holds_neither_files_nor_the_node(node, directory):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        path = Backup(directory).config(type="s3", sub={
            "endpoint": "http://127.0.0.1:%d" % silent.getsockname()[1], "bucket": "b", "path": "db", "region": "r",
            "access_key_id": "a", "secret_access_key": "s"})
        model = Model().begin(node.start("-auto-backup", path, env={**os.environ, "no_proxy": "*"}))
        silent.settimeout(60)
        with silent.accept()[0]:
            model.write(node, 20)
            snapshot_without_log(node)
            assert not [name for name in os.listdir(node.in_data("scratch")) if "history" in name]
            node.stop()


# --- other clusters --------------------------------------------------------------------------


@pytest.mark.exhaustive
def test_a_restored_cluster_backs_up_to_the_same_place(make_node, directory):
    backup = Backup(directory)
    old = make_node().start(*backup.flags)
    before = Model().begin(old, backup)
    before.steps(old, backup, 2)
    old.stop()
    (first,), kept, moment = backup.histories(), set(backup.links()), before.moments[3]
    new = make_node().start("-auto-restore", backup.config(until=moment.time), *backup.flags)
    assert dict(new.query("SELECT k, v FROM t")) == moment.rows
    wait_until(lambda: len(backup.histories()) == 2, "another history")
    after = Model(moment.rows)
    after.steps(new, backup, 1, 6)
    assert kept < set(backup.links()) and backup.restore() == after.rows
    for m in before.moments[4], after.moments[2]:
        assert backup.restore("-until", m.time) == m.rows
    again = make_node().launch("-auto-restore", backup.config(until=moment.time, continue_on_failure=True))
    assert again.wait_end() == 1 and 'add "history": "%s"' % first in again.log()
    assert "nothing of it is restored" in backup.try_restore("-until", moment.time)[0]
    index = before.moments[-2].index
    assert "may both be meant" in backup.refusal("-until", index)
    third = make_node().start("-auto-restore", backup.config(until=index, history=first))
    assert dict(third.query("SELECT k, v FROM t")) == before.at(index)
    fourth = make_node().launch("-auto-restore", backup.config(until="2201-01-01T00:00:00Z"))
    assert fourth.wait_end() == 1 and "The last good point is" in fourth.log()


def test_a_node_begins_with_the_directory_that_was_restored(make_node, directory):
    backup = Backup(directory)
    old, new = make_node().start(*backup.flags), make_node("other")
    model = Model().begin(old, backup)
    model.steps(old, backup, 1)
    status, _, err = run("restore", "-from", backup.path, old.data)
    assert status == 1 and "is not empty" in err
    assert run("restore", "-from", backup.path, "-until", model.moments[2].time, new.data)[0] == 0
    for flags in ("-join", "127.0.0.1:1"), ("-bootstrap-expect", "3", "-disco-mode", "dns"):  # another node might lead
        assert new.launch(*flags).wait_end() == 1 and "Start it once without" in new.log().splitlines()[-1]
    new.flags = []
    assert dict(new.start().query("SELECT k, v FROM t")) == model.moments[2].rows
    new.execute("DELETE FROM t")
    assert not os.path.exists(new.in_data("restored.sqlite")) and new.restart().query("SELECT * FROM t") == []


@pytest.mark.parametrize("how", ["peers.json", "an old copy of the disk"])
def test_a_cluster_with_another_past_begins_another_history(node, directory, how):
    backup, image = Backup(directory), os.path.join(directory, "image")
    before = Model().begin(node.start(*backup.flags), backup)
    before.steps(node, backup, 1)
    shutil.copytree(node.stop().data, image)
    after = Model(before.rows)
    after.random.seed(SEED + 1)
    before.steps(node.start(), backup, 1)
    shutil.rmtree(node.stop().data)
    os.rename(image, node.data)
    if how == "peers.json":
        os.makedirs(node.in_data("raft"), exist_ok=True)
        write_file(node.in_data("raft", "peers.json"), b'[{"id": "1", "address": "127.0.0.1:%d"}]' % node.raft)
    node.flags = []
    after.write(node.start(), 8)  # beyond the end of the history, by other entries
    node.restart(*backup.flags)
    wait_until(lambda: len(backup.histories()) == 2, "another history")
    after.steps(node, backup, 1)
    assert backup.restore() == after.rows
    for m in before.moments[-2], after.moments[-2]:
        assert backup.restore("-until", m.time) == m.rows


def test_a_leader_that_cannot_tell_whose_a_history_is_adds_nothing_to_it(cluster, directory):
    """It has its data by a snapshot, and that is of an old copy of the disk."""
    backup, image = Backup(directory), os.path.join(directory, "image")
    first = cluster.add(*backup.flags)
    before = Model().begin(first, backup)
    shutil.copytree(first.stop().data, image)
    before.steps(first.start(), backup, 1)
    shutil.rmtree(first.stop().data)
    os.rename(image, first.data)
    first.flags, after, (history,), links = [], Model(), backup.histories(), backup.links()
    after.write(first.start(), 8)
    snapshot_without_log(first)
    second = cluster.add(*backup.flags)

    def uploads():
        first.post("/leader", {"id": second.id})
        return backup.links() != links
    wait_until(uploads, "an upload", pause=0.1)
    assert [link for link in backup.links() if link.history == history] == links


@pytest.mark.exhaustive
def test_what_is_old_goes_by_count_and_by_age(make_node, directory):
    backup = Backup(directory, base_interval="1ns", keep_for="0s", keep_bases=2)
    other = make_node().start(*backup.flags)
    Model().begin(other, backup)
    other.stop()
    (foreign,), first = backup.histories(), make_node().start(*backup.flags)
    model = Model().begin(first, backup)
    first.stop()
    ancestor, = backup.histories() - {foreign}
    node = make_node().start("-auto-restore", backup.config(history=ancestor), *backup.flags)
    model = Model(model.rows)
    model.steps(node, backup, 4, 1)

    def bases():
        return [link for link in backup.links("base") if link.history not in (foreign, ancestor)]
    wait_until(lambda: len(bases()) == 2, "two bases")
    assert {foreign, ancestor} < backup.histories() and backup.restore() == model.rows
    node.restart("-auto-backup", backup.config(base_interval="1ns", keep_for="1h", keep_bases=1))
    model.steps(node, backup, 2, 1)
    assert len(bases()) == 4
    node.restart("-auto-backup", backup.config(keep_for="1ms", keep_bases=1))
    wait_until(lambda: len(bases()) == 1 and [link for link in backup.links() if link.history != foreign][0] == bases()[0]
               and ancestor not in backup.histories(), "one base")
    node.wait_log("old objects of history " + ancestor)
    assert foreign in backup.histories()
    assert backup.restore("-history", bases()[0].history) == model.rows and "gap" not in backup.listing()


def test_neither_passwords_nor_the_secret_nor_addresses_reach_the_store(cluster, directory):
    backup, users = Backup(directory, delta_interval="1ns"), os.path.join(directory, "users.json")
    write_file(users, b'[{"username": "ada", "password": "her-own-password", "perms": ["all"]},'
                      b' {"username": "*", "perms": ["status", "ready", "join"]}]')
    first = cluster.add("-auth", users, *backup.flags)
    first.login = "ada:her-own-password"
    model = Model().begin(first, backup)
    second = cluster.add("-auth", users, "-join-as", "ada", *backup.flags)
    second.login = first.login
    cluster.wait_secret()
    model.steps(second, backup, 1)
    everything = b"".join(block for link in backup.links() for block in read_blocks(backup.file(link)))
    with open(first.in_data("cluster-secret"), encoding="ascii") as f:
        secrets = re.findall("[0-9a-f]{32,}", f.read())
    assert secrets and b"REPLACE INTO t" in everything
    for secret in (b"her-own-password", b"127.0.0.1", *map(str.encode, secrets), *map(bytes.fromhex, secrets)):
        assert secret not in everything


@pytest.mark.parametrize("settings, words, status, text", [
    ({}, ("-until", "14:32", "x"), 1, "a time with its zone"),
    ({}, ("-until", "2026-02-30T00:00:00Z", "x"), 1, "a time with its zone"),
    ({}, ("-until", "", "x"), 2, "-until is empty"),
    ({"until": "$NOT_SET"}, ("x",), 1, '"until" is empty'),
    ({"history": ""}, ("x",), 1, '"history" is empty'),
    ({"untill": "7"}, ("-list",), 1, 'write "until"'),
    ({}, ("-list",), 1, "there is no incremental backup"),
    ({"mode": "full"}, ("-list",), 1, 'does not say "mode": "incremental"'),
    ({"mode": "full"}, ("x",), 1, "unpack it with gunzip for /db/load"),
    ({}, (), 2, "Usage: rqlited restore"),
])
def test_what_cannot_be_restored_is_said(directory, settings, words, status, text):
    backup = Backup(directory, **settings)
    got, _, err = run("restore", "-from", backup.path, *words, cwd=directory)
    assert got == status and text in err


# --- long ones -------------------------------------------------------------------------------


@pytest.mark.soak
def test_no_moment_is_lost_while_leaders_are_killed_and_suspended_under_load(cluster, directory):
    backup, rnd = Backup(directory, interval="100ms", delta_interval="700ms", base_interval="10s"), random.Random(SEED)
    cluster.start(3, *QUICK, "-raft-snap", "50", "-raft-snap-int", "100ms", *backup.flags)
    model = Model().begin(cluster.leader(), backup, 500000)
    written, keys, over = [], itertools.count(1000), threading.Event()

    def write():
        while not over.is_set():
            k, sent = next(keys), time.time_ns()
            try:
                answer = random.choice(cluster.nodes).post(
                    "/db/execute?raft_index", [["INSERT INTO t VALUES(?, hex(randomblob(40)), 0, 0)", k]], timeout=2)
                written.append((k, answer.json["raft_index"], sent, time.time_ns()))
            except (OSError, ValueError, KeyError, http.client.HTTPException):
                time.sleep(0.01)

    def go_on():
        n = len(written) + rnd.randrange(20, 400)
        wait_until(lambda: len(written) > n, "writes")

    writers = [threading.Thread(target=write, daemon=True) for _ in range(3)]
    for w in writers:
        w.start()
    try:
        for _ in range(int(os.environ.get("HISTORY_KILLS") or 5)):
            go_on()
            old = cluster.leader()
            if rnd.random() < 0.5:
                old.kill()
                go_on()
                old.start()
            else:
                old.freeze()
                n = len(written) + 5
                wait_until(lambda: len(written) > n, "another leader")
                old.wake()
    finally:
        over.set()
    for w in writers:
        w.join()
    model.steps(cluster.leader(), backup, 1, 1)
    print("\n%d writes; %s" % (len(written), backup.listing()))
    assert len(backup.histories()) == 1 and "gap" not in backup.listing()
    for _, index, _, moment in rnd.sample(written, 25):
        rows = backup.restore("-until", index)
        assert all((k in rows) == (i <= index) for k, i, _, _ in written)
        rows = backup.restore("-until", rfc3339(moment))
        assert all(k in rows for k, _, _, answered in written if answered <= moment)
        assert not any(k in rows for k, _, sent, _ in written if sent > moment + 10**6)


@pytest.mark.soak
def test_a_hundredth_of_a_large_database_costs_a_hundredth(node, directory):
    rows, backup = int(os.environ.get("HISTORY_MB") or 50) * 3900, Backup(directory, interval="1s")
    text = "printf('%08d shipped to customer %d by the usual way; %s %.120c', i, i % 9973, hex(randomblob(32)), '.')"

    def seconds(what):
        begun = time.monotonic()
        what()
        return time.monotonic() - begun

    def report(what, links):
        size = sum(os.path.getsize(backup.file(link)) for link in links)
        took = [line.rpartition(" ")[2] for line in node.log().splitlines() if "completed auto upload" in line]
        print("%s: %.1f MB, %.2f %% of the database; rounds took %s" % (what, size / 1e6, size * 100 / whole, took))
        return size / whole

    def uploaded(kind, n):
        wait_until(lambda: len(backup.links(kind)) == n and backup.links()[-1].begin == backup.links()[-1].end and
                   backup.links()[-1].kind == "log", "a " + kind, 3600, 0.2)

    node.start("-on-disk").execute("CREATE TABLE t(k INTEGER PRIMARY KEY, v TEXT)")
    for first in range(0, rows, 39000):
        node.execute("WITH RECURSIVE c(i) AS (SELECT %d UNION ALL SELECT i + 1 FROM c LIMIT 39000) "
                     "INSERT INTO t SELECT i, %s FROM c" % (first, text))
    snapshot_without_log(node)
    whole = os.path.getsize(node.in_data("db.sqlite"))
    node.restart("-on-disk", *backup.flags)
    uploaded("base", 1)
    report("\nbase of %.0f MB" % (whole / 1e6), backup.links())
    before = set(backup.links())
    node.stop().start("-on-disk")
    for first in range(0, rows, 10000):  # 100 neighbours in each 10,000, with their new values in the entries
        answer = node.post("/db/execute?raft_index&transaction", [
            ["UPDATE t SET v = substr(v, 1, 48) || ? || substr(v, 113) WHERE k = ?", os.urandom(32).hex(), k]
            for k in range(first, first + 100)])
    index = answer.json["raft_index"]
    node.restart("-on-disk", *backup.flags)
    wait_until(lambda: counter(node, "num_uploads_ok") >= 2, "the entries", 3600, 0.2)
    assert report("1 % of the rows, as entries", set(backup.links()) - before) < 0.03
    node.restart("-on-disk", "-auto-backup", backup.config(interval="1s", delta_interval="1ns"))
    uploaded("delta", 1)
    assert report("and as a delta, after a restart", backup.links("delta")) < 0.03
    node.execute("UPDATE t SET v = upper(v) WHERE k % 10000 BETWEEN 5000 AND 5099", timeout=3600)
    uploaded("delta", 2)
    assert report("another 1 %, as a delta", backup.links("delta")[1:]) < 0.03
    node.stop()
    os.sync()
    copy, into = os.path.join(directory, "copy"), os.path.join(directory, "into")
    print("copying the file: %.1f s" % seconds(lambda: subprocess.run(
        ["sh", "-c", 'cp --reflink=never "$0" "$1" && sync "$1"', node.in_data("db.sqlite"), copy], check=True)))
    print("restoring to a moment: %.1f s" % seconds(
        lambda: print(*run("restore", "-from", backup.path, "-until", str(index), into, timeout=3600))))
    with contextlib.closing(sqlite3.connect(os.path.join(into, "restored.sqlite"))) as db:
        assert db.execute("SELECT count(*) FROM t").fetchall() == [(rows,)]


@pytest.mark.soak
def test_the_log_stays_bounded_however_long_the_store_is_down(node, directory):
    backup = Backup(directory, interval="1s")
    model = Model().begin(node.start("-on-disk", "-raft-snap-int", "1s", *backup.flags), backup)
    node.execute("CREATE TABLE large(k INTEGER PRIMARY KEY, b)")
    most = 0
    with outage(backup, node):
        for _ in range(800):
            node.execute("REPLACE INTO large VALUES(1, x'%s')" % os.urandom(1 << 20).hex())
            most = max(most, int(subprocess.run(["du", "-sm", node.data], capture_output=True, check=False).stdout.split()[0]))
    print("\nthe data directory had %d MiB at most" % most)
    assert most < 600
    model.steps(node, backup, 1)
    assert backup.restore() == model.rows and "had left the log" in backup.listing()
