"""Backups and restores with a store that takes many intervals for a base (core/backup/incremental/backup-chains.md#slow-stores)."""
import contextlib
import gzip
import json
import os
import socket
import sqlite3
import threading
import time

import pytest

import conftest
from buckets import S3, S3Double, s3_error
from conftest import BRISK, Answer, wait_until
from test_history import Backup, Link, Model

ALWAYS_A_BASE = {"base_interval": "1ns", "keep_for": "0s", "keep_bases": 1}


class Held:
    """One request, which waits until the test lets it end."""

    def __init__(self, method, kind):
        self.method, self.kind, self.name = method, kind, None
        self.released, self.answer = threading.Event(), None

    def wait(self):
        wait_until(lambda: self.name, "a %s of a %s" % (self.method, self.kind))

    def release(self, answer=None):
        """The store gets the request, unless an answer is given."""
        self.answer = answer
        self.released.set()


class SlowBackup(Backup):
    def __init__(self, directory):
        self.bucket, self.holds, self.lock = S3(S3Double()), [], threading.Lock()
        self.bucket.fault = self.answer
        super().__init__(directory)

    def config(self, **settings):
        return super().config(type="s3", sub=self.bucket.sub(path="db"), **settings)

    def links(self, kind=None):
        with self.bucket.server.lock:
            names = sorted(name.partition("/")[2] for name in self.bucket.server.buckets[self.bucket.bucket])
        found = [Link(n, p[0], int(p[1]), int(p[3]), int(p[4]), n.rpartition(".")[2]) for n in names for p in [n.split("-")]]
        return [link for link in found if kind in (None, link.kind)]

    def hold(self, method, kind):
        self.holds.append(Held(method, kind))
        return self.holds[-1]

    def answer(self, q, pass_on):
        with self.lock:
            held = next((h for h in self.holds if not h.name and q.method == h.method and q.path.endswith("." + h.kind)), None)
            if held:
                held.name = q.path.rpartition("/")[2]
        if held:
            held.released.wait()
        return held and held.answer or pass_on()

    def write(self, model, node, n=3):
        """Each write reaches the store before the next is made."""
        for _ in range(n):
            model.write(node)
            wait_until(lambda: self.links()[-1].end >= model.moments[-1].index, "a log")

    def has(self, name):
        return name in [link.name for link in self.links()]


@pytest.fixture
def backup(directory):
    slow = SlowBackup(directory)
    yield slow
    for held in slow.holds:
        held.release(s3_error(400, "Over"))
    slow.bucket.close()
    slow.bucket.server.close()


def hold_next_image(node, backup, method, kind, **settings):
    """A node with a stored base is restarted with these settings, and the request for its next image is held."""
    model = Model().begin(node.start(*backup.flags), backup, 200000)
    held = backup.hold(method, kind)
    model.write(node.restart("-auto-backup", backup.config(**settings)))
    held.wait()
    return model, held


@pytest.mark.soak
@pytest.mark.quick("base")
@pytest.mark.parametrize("method, kind, settings", [
    pytest.param("PUT", "base", ALWAYS_A_BASE, id="base"),
    pytest.param("GET", "base", ALWAYS_A_BASE, id="read-back"),
    pytest.param("PUT", "delta", {"delta_interval": "1ns"}, id="delta"),
    pytest.param("GET", "base", {"delta_interval": "1ns"}, id="download-for-a-delta")])
def test_logs_continue_during_an_image(node, backup, method, kind, settings):
    model, held = hold_next_image(node, backup, method, kind, **settings)
    first = backup.links()[0]
    backup.write(model, node)
    wait_until(lambda: int(node.get("/status").json["auto_backups"]["last_index"]) >= model.moments[-1].index, "the status")
    assert backup.restore() == model.rows and backup.links()[0] == first and "gap" not in backup.listing()
    backup.check(model.moments[1:-1])
    held.release()
    node.wait_log("has a new " + ("delta" if "delta_interval" in settings else "base"))
    model.steps(node, backup, 1, 1)
    wait_until(lambda: backup.has(first.name) != (settings is ALWAYS_A_BASE), "the old base to expire")
    node.stop()
    assert backup.restore() == model.rows and len(backup.histories()) == 1


@pytest.mark.soak
def test_logs_continue_while_a_base_is_compressed(node, backup):
    model = Model().begin(node.start(*backup.flags), backup)
    node.execute("CREATE TABLE large AS SELECT hex(randomblob(5000000))")
    held = backup.hold("PUT", "base")
    node.restart("-auto-backup", backup.config(base_interval="1ns"))

    def log_passed_an_unfinished_base():
        nonlocal held
        model.write(node)
        if not held.name:
            return False
        backup.write(model, node, 1)
        if int(held.name.split("-")[1]) + 1 not in [link.number for link in backup.links()]:
            return True
        earlier, held = held, backup.hold("PUT", "base")
        earlier.release()
        return False
    wait_until(log_passed_an_unfinished_base, "an unused number", pause=0.005)
    assert backup.restore() == model.rows
    backup.hold("PUT", "base")
    held.release()
    wait_until(lambda: backup.has(held.name), "the base")
    for link in backup.links():
        if link.name < held.name:
            assert backup.bucket.own("DELETE", "/db.history/" + link.name).status == 204
    assert backup.restore() == model.rows


@pytest.mark.soak
def test_a_base_that_fails_its_read_back_displaces_no_good_one(node, backup):
    model, held = hold_next_image(node, backup, "GET", "base", **ALWAYS_A_BASE)
    first, again = backup.links()[0], backup.hold("PUT", "base")
    backup.write(model, node)
    assert backup.bucket.own("PUT", "/db.history/" + held.name, b"corrupt").status == 200
    held.release()
    again.wait()
    backup.write(model, node, 1)
    assert backup.has(first.name) and backup.restore() == model.rows


def test_the_first_base_of_a_chain_precedes_its_logs(make_node, backup):
    """Logs without a base would be the newest chain, and no restore would succeed."""
    old = make_node().start(*backup.flags)
    model = Model().begin(old, backup)
    model.steps(old, backup, 1)
    old.stop()
    links, held = backup.links(), backup.hold("PUT", "base")
    new = make_node().start(*backup.flags)
    other = Model().begin(new)
    held.wait()
    other.write(new, 30)
    new.stop()
    assert backup.links() == links and backup.restore() == model.rows


@pytest.mark.soak
@pytest.mark.parametrize("kind", ["base", "delta"])
def test_a_node_that_is_killed_during_an_image_leaves_a_whole_chain(node, backup, kind):
    model, held = hold_next_image(node, backup, "PUT", kind, **{kind + "_interval": "1ns"})
    backup.write(model, node)
    node.kill()
    held.release(s3_error(400, "Over"))
    assert backup.restore() == model.rows
    model.steps(node.start("-auto-backup", backup.config(delta_interval="1ns")), backup, 2, 1)
    assert len(backup.links("base")) == (2 if kind == "base" else 1) and backup.links("delta")
    assert backup.restore() == model.rows and "gap" not in backup.listing()
    backup.check(model.moments[1:-1])


@pytest.mark.soak
@pytest.mark.parametrize("kind", ["base", "delta"])
def test_an_image_may_arrive_after_those_of_the_next_leader(cluster, backup, kind):
    old = cluster.add()
    old.stop()
    model, held = hold_next_image(old, backup, "PUT", kind, **{kind + "_interval": "1ns"})
    backup.write(model, old)
    new = cluster.add("-auto-backup", backup.config(delta_interval="1ns"))
    cluster.wait_voters(2)
    wait_until(lambda: old.post("/leader?wait=true", {"id": new.id}).status == 200, "a transfer")
    model.steps(new, backup, 2, 1)
    held.release()
    wait_until(lambda: backup.has(held.name), "the late image")
    assert backup.restore() == model.rows
    model.steps(new, backup, 1, 1)
    wait_until(lambda: len(backup.links("base")) > 1, "a base")
    backup.check(model.moments[1:-1])
    assert len(backup.histories()) == 1 and "gap" not in backup.listing()


@pytest.mark.soak
@pytest.mark.parametrize("kind", ["base", "delta"])
def test_the_previous_release_restores_and_continues_the_chain(make_node, backup, previous_release, monkeypatch, kind):
    """A voter of that release keeps the cluster at a state machine version that it can apply."""
    node, old = make_node("1"), make_node("2")
    current, node.program, old.program = node.program, previous_release, previous_release
    monkeypatch.setattr(conftest, "RQLITED", previous_release)
    model = Model().begin(node.start(*backup.flags), backup, 200000)
    old.start("-join", "127.0.0.1:%d" % node.raft, *backup.flags)
    wait_until(lambda: node.get("/nodes").json.get(old.id, {}).get("voter"), "two voters")

    def transfer(to):
        wait_until(lambda: old.post("/leader?wait=true", {"id": to.id}) and
                   to.get("/status").json["store"]["raft"]["state"] == "Leader", "a transfer")
    node.program, held = current, backup.hold("PUT", kind)
    node.restart(*BRISK, "-auto-backup", backup.config(**{kind + "_interval": "1ns"}))
    transfer(node)
    model.write(node)
    held.wait()
    backup.write(model, node)
    assert backup.restore() == model.rows
    transfer(old)
    model.steps(old, backup, 1)
    assert backup.restore() == model.rows
    held.release()
    wait_until(lambda: backup.has(held.name), "the image")
    model.steps(old, backup, 1)
    assert backup.restore() == model.rows and len(backup.histories()) == 1
    backup.check(model.moments[1:-1])


@pytest.mark.soak
def test_logs_continue_while_old_objects_are_deleted(node, backup):
    model = Model().begin(node.start(*backup.flags), backup)
    backup.write(model, node, 30)
    methods = []

    def slow_deletes(q, pass_on):
        methods.append(q.method)
        time.sleep(0.02 * (q.method == "DELETE"))
        return pass_on()
    backup.bucket.fault = slow_deletes
    old = set(backup.links())
    node.restart("-auto-backup", backup.config(**ALWAYS_A_BASE))
    wait_until(lambda: model.write(node) or not old & set(backup.links()), "the deletions")
    node.stop()
    deletes = [i for i, method in enumerate(methods) if method == "DELETE"][:len(old)]
    assert "PUT" in methods[deletes[0]:deletes[-1]]


@pytest.mark.soak
@pytest.mark.parametrize("next_base", ["slow", "refused", "corrupt"])
def test_deletions_continue_when_bases_run_back_to_back(node, backup, next_base):
    model = Model().begin(node.start(*backup.flags), backup)
    backup.write(model, node, 20)
    old, good = set(backup.links()), backup.hold("PUT", "base")
    node.restart("-auto-backup", backup.config(**ALWAYS_A_BASE))
    good.wait()
    backup.write(model, node, 1)
    if next_base == "slow":
        backup.hold("PUT", "base")

    def answer(q, pass_on):
        time.sleep(0.03 * (q.method == "DELETE"))
        if q.path.endswith(".base") and not q.path.endswith(good.name):
            if (next_base, q.method) == ("refused", "PUT"):
                return s3_error(400, "Refused")
            if (next_base, q.method) == ("corrupt", "GET"):
                got = pass_on()
                return Answer(got.status, got.headers, bytes(len(got.body)))
        return backup.answer(q, pass_on)
    backup.bucket.fault = answer
    good.release()
    wait_until(lambda: model.write(node) or not old & set(backup.links()), "the deletions")
    backup.write(model, node)
    assert backup.has(good.name) and node.log().count("has a new base") <= 2
    if next_base != "corrupt":
        assert backup.restore() == model.rows


# --- which chain is restored -----------------------------------------------------------------


def test_a_restore_does_not_take_the_chain_of_an_empty_cluster_unasked(make_node, directory):
    backup = Backup(directory)

    def run_cluster(*flags, rows=None):
        before, node = backup.histories(), make_node().start(*backup.flags, *flags)
        model = Model().begin(node) if rows is None else Model(rows)
        model.write(node)
        wait_until(lambda: backup.histories() != before, "a new chain")
        model.steps(node, backup, 1, 1)
        node.stop()
        return (backup.histories() - before).pop(), model.rows, node.log()

    restore = ("-auto-restore", backup.path)
    first, rows, _ = run_cluster()
    second, good_rows, _ = run_cluster(*restore, rows=rows)
    assert "skipping" not in backup.try_restore()[0]
    empty, rows, _ = run_cluster()
    refused = make_node().launch("-auto-restore", backup.config(continue_on_failure=True))
    assert refused.wait_end() == 1
    for said in refused.log(), backup.refusal():
        assert "newest history " + empty in said and "not known to continue history " + second in said
    assert backup.restore("-history", empty) == rows
    _, good_rows, log = run_cluster("-auto-restore", backup.config(history=second), rows=good_rows)
    said, rows = backup.try_restore()
    assert rows == good_rows and "skipping" not in log
    assert [h for h in (first, second, empty) if "skipping history " + h in said] == [empty]


def test_the_chain_of_a_manual_restore_causes_no_warning(make_node, directory):
    backup, new = Backup(directory), make_node("new")
    old = make_node().start(*backup.flags)
    Model().begin(old, backup)
    old.stop()
    assert conftest.run("restore", "-from", backup.path, new.data)[0] == 0
    new.start(*backup.flags)
    wait_until(lambda: len(backup.histories()) == 2, "a new chain")
    said, rows = backup.try_restore()
    assert rows == {} and "skipping" not in said


# --- deadlines -------------------------------------------------------------------------------


@contextlib.contextmanager
def trickling_store(directory, body, seconds, **settings):
    """Yields the flags to restore from a bucket whose object takes so long. With None, it stops after the headers."""
    def serve(client):
        with client, client.makefile("rb") as requests, contextlib.suppress(OSError):
            while line := requests.readline():
                while requests.readline().strip():
                    pass
                reply = b"<ListBucketResult></ListBucketResult>" if b"list-type" in line else body
                client.sendall(b'HTTP/1.1 200 OK\r\nETag: "1"\r\nContent-Length: %d\r\n\r\n' % len(reply))
                if reply is not body:
                    client.sendall(reply)
                elif seconds:
                    for at in range(len(body)):
                        time.sleep(seconds / len(body))
                        client.sendall(body[at:at + 1])

    def accept():
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=serve, args=(server.accept()[0],), daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as server:
        threading.Thread(target=accept, daemon=True).start()
        port = server.getsockname()[1]
        path = os.path.join(directory, "restore-%d.json" % port)
        with open(path, "w", encoding="ascii") as f:
            json.dump({"type": "s3", **settings, "sub": {"endpoint": "http://127.0.0.1:%d" % port, "bucket": "b", "path": "db",
                                                         "region": "r", "access_key_id": "a", "secret_access_key": "s"}}, f)
        yield "-auto-restore", path
        server.shutdown(socket.SHUT_RDWR)


@pytest.mark.soak
def test_without_a_timeout_only_silence_ends_a_restore(make_node, directory):
    with contextlib.closing(sqlite3.connect(":memory:")) as db:
        db.execute("CREATE TABLE t AS SELECT 42")
        body = gzip.compress(db.serialize())
    with trickling_store(directory, body, 33) as slow, trickling_store(directory, body, None) as silent, \
            trickling_store(directory, body, 33, timeout="2s") as limited:
        nodes = [make_node().launch(*flags) for flags in (slow, silent, limited)]
        assert nodes[0].wait_ready().query("SELECT * FROM t") == [[42]]
        assert nodes[1].wait_end() == 1 and "no byte came or went for 30000 ms" in nodes[1].log()
        assert 'not done within the "timeout" of 30s: ' in nodes[1].log() and 'no "timeout" is set' in nodes[1].log()
        assert nodes[2].wait_end() == 1 and 'not done within the "timeout" of 2s' in nodes[2].log()
        assert 'no "timeout" is set' not in nodes[2].log()
