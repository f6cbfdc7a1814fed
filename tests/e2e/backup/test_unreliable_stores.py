"""Backups and restores while S3 or GCS fails [backup-config#retries]. Every endpoint is a mock on the loopback interface.

SEED and ROUNDS replay or lengthen the random test; the timing of its threads is not replayed."""
import collections
import email.utils
import json
import os
import random
import re
import signal
import subprocess
import threading
import time
from pathlib import Path

import pytest

import buckets
import conftest
from certificates import openssl
from conftest import Answer, wait_until
from test_backups import (
    counter,
    fill,
    last_words,
    metric,
    times,
    values_in,
    wait_backed_up,
    wait_count,
    wait_failure,
)
from test_history import SEED, Backup, Model

ROUNDS = int(os.environ.get("ROUNDS") or 25)
KEEP_ONE_BASE = {"keep_for": "0s", "keep_bases": 1}
S3_ONLY = pytest.mark.parametrize("backup", ["s3"], indirect=True)


class BucketBackup(Backup):
    def __init__(self, directory, bucket):
        self.bucket, self.objects_in_store = bucket, bucket.server.buckets[bucket.bucket]
        bucket.name = "db"
        super().__init__(directory)

    def config(self, sub=None, **settings):
        return super().config(type=self.bucket.type, sub=self.bucket.sub(**sub or {}), **settings)

    def names(self, ending=""):
        with self.bucket.server.lock:
            return [name for name in self.objects_in_store.names if name.endswith(ending)]

    def add(self, names):
        with self.bucket.server.lock:
            self.objects_in_store.add_all(names, (b"", {"put-at": "", "ETag": '"0"', "generation": "1"}))

    def listings(self):
        return sum("prefix=" in target for _, target, _ in self.bucket.seen)

    def start_aged(self, node, n, bases=1, **settings):
        """Start a node whose chain has n more objects before its base, one a second. Only their names are real."""
        def name(history, number, kind):
            when = time.strftime("%Y%m%dT%H%M%S", time.gmtime(first_second + number))
            return (f"db.history/{history}-{number:010}-{when}.000000000Z-1-1-{min(number - 1, 1)}-{0:016}-{0:08}-{0:08}-"
                    f"{number:016x}-{number - 1:016x}.{kind}")

        first_second, self.bucket.server.page_size = int(time.time()) - n - 1, 1000
        placeholder = name("f" * 16, n + 1, "log")  # a new chain is numbered after it
        self.add([placeholder])
        model = Model().begin(node.start(*self.flags))
        wait_backed_up(node)
        node.stop()
        self.objects_in_store.remove(placeholder)
        history = self.names()[0].split("/")[1][:16]
        self.add(name(history, number, "log" if number > bases else "base") for number in range(1, n + 1))
        model.write(node.start("-auto-backup", self.config(**settings)))
        return model


@pytest.fixture(scope="module")
def gcs_key(tmp_path_factory):
    path = str(tmp_path_factory.mktemp("gcs") / "key.pem")
    openssl("genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048", "-out", path)
    return path


@pytest.fixture(params=["s3", "gcs"])
def backup(request, directory):
    if request.param == "s3":
        bucket = buckets.S3(buckets.S3Double())
    else:
        bucket = buckets.Gcs(buckets.GcsDouble(request.getfixturevalue("gcs_key")), directory)
    yield BucketBackup(directory, bucket)
    bucket.close()
    bucket.server.close()


def refuse(status, wanted=lambda q: True, headers=None):
    return lambda q, pass_on: Answer(status, headers or {}, b"") if wanted(q) else pass_on()


class Outage:
    """From the first wanted request on, all requests get 503 for so long."""

    def __init__(self, seconds, wanted=lambda q: True):
        self.seconds, self.wanted, self.end, self.refused = seconds, wanted, None, 0

    def __call__(self, q, pass_on):
        if self.end is None and self.wanted(q):
            self.end = time.monotonic() + self.seconds
        if self.end is None or time.monotonic() >= self.end:
            return pass_on()
        self.refused += 1
        return buckets.s3_error(503, "SlowDown")


def one_in_five():
    """Every fifth request fails, in turns with a status, a reset and a lost response."""
    requests = iter(range(1, 1 << 30))

    def answer(q, pass_on):
        turn, rest = divmod(next(requests), 5)
        return pass_on() if rest else [lambda: Answer(500, {}, b""), lambda: None, lambda: pass_on() and None][turn % 3]()
    return answer


def back_up(node, backup, writes=3):
    model = Model().begin(node.start(*backup.flags))
    for _ in range(writes):
        wait_backed_up(node)
        model.write(node)
    wait_backed_up(node)
    return model


def status(node):
    return node.get("/status").json["auto_backups"]


def is_part(q):
    return q.method == "PUT" and ("partNumber" in q.query or "upload_id" in q.query) and len(q.body) > 0


def write_large_table(node, backup):
    """Large enough for a multipart upload. Returns the flags for one."""
    megabytes = 11 if backup.bucket.type == "s3" else 17
    model = Model().begin(node.start(), ballast=megabytes << 20)
    model.write(node)
    return model, {"sub": {"part_size": 5 << 20}, "no_compress": True}


# --- retries -------------------------------------------------------------------------------------


@pytest.mark.exhaustive
@pytest.mark.parametrize("seconds", [2, pytest.param(20, marks=pytest.mark.soak)])
def test_a_restore_continues_after_an_outage(backup, make_node, seconds):
    old = make_node()
    model = back_up(old, backup)
    old.stop()
    for restore in (backup.restore,
                    lambda: dict(make_node().start("-auto-restore", backup.config(timeout=None)).query("SELECT k, v FROM t"))):
        backup.bucket.seen = []
        backup.bucket.fault = outage = Outage(seconds, lambda q: q.path.endswith(".log"))
        assert restore() == model.rows
        assert 0 < outage.refused < 20
        assert sum(re.search(r"\.base($|\?alt)", target) is not None for _, target, _ in backup.bucket.seen) == 1


@pytest.mark.exhaustive
@pytest.mark.soak("gcs-*", "s3-20")
@pytest.mark.parametrize("seconds", [2, pytest.param(20, marks=pytest.mark.soak)])
def test_a_base_continues_after_an_outage(backup, node, seconds):
    model, settings = write_large_table(node, backup)
    stored, outage = [], Outage(seconds, lambda q: is_part(q) and stored)
    backup.bucket.fault = lambda q, pass_on: outage(q, lambda: is_part(q) and stored.append(len(q.body)) or pass_on())
    wait_backed_up(node.restart("-auto-backup", backup.config(**settings)))
    assert outage.refused > 0 and counter(node, "num_uploads_fail") == 0 and "last_error" not in status(node)
    assert sum(stored) == len(backup.bucket.get(*backup.names(".base")))
    assert backup.restore() == model.rows


@pytest.mark.soak
@pytest.mark.exhaustive("s3")
def test_a_base_and_a_restore_finish_although_one_request_in_five_fails(backup, node):
    model, settings = write_large_table(node, backup)
    backup.bucket.fault = one_in_five()
    node.restart("-auto-backup", backup.config(**settings))
    for _ in range(5):
        wait_backed_up(node)
        model.write(node)
    wait_backed_up(node)
    assert counter(node, "num_uploads_fail") == 0
    node.stop()
    assert backup.restore() == model.rows


@pytest.mark.exhaustive
@pytest.mark.parametrize("backup, form", [("s3", "seconds"), ("gcs", "date")], indirect=["backup"])
def test_retry_after_is_obeyed(backup, node, form):
    model, arrivals = back_up(node, backup, 1), []
    node.stop()

    def throttle(q, pass_on):
        arrivals.append(time.time())
        value = "2" if form == "seconds" else email.utils.formatdate(arrivals[0] + 3, usegmt=True)
        return pass_on() if arrivals[1:] else Answer(429, {"Retry-After": value}, b"")
    backup.bucket.fault = throttle
    assert backup.restore() == model.rows and arrivals[1] - arrivals[0] >= 1.9


def test_a_stop_does_not_wait_for_a_retry(backup, node):
    back_up(node, backup, 0)
    throttled = threading.Event()
    backup.bucket.fault = lambda q, pass_on: throttled.set() or Answer(503, {"Retry-After": "3600"}, b"")
    fill(node)
    assert throttled.wait(conftest.PATIENCE)
    assert "upload service shutting down" in node.stop().log()


@pytest.mark.exhaustive
def test_status_shows_a_request_that_is_being_retried(backup, node):
    model = back_up(node, backup, 0)
    backup.bucket.fault = refuse(503)
    model.write(node)
    wait_failure(node, "HTTP 503")
    node.wait_log("retrying a request to")
    assert metric(node, "backup_consecutive_failures") == 1
    backup.bucket.fault = None
    wait_backed_up(node)
    assert "last_error" not in status(node) and counter(node, "num_uploads_fail") == 0


@pytest.mark.soak
@pytest.mark.exhaustive("s3")
def test_status_drops_a_failure_while_its_upload_continues(backup, node):
    def hold_read_back(q, pass_on):
        if backup.bucket.is_download(q):
            reading.set()
            over.wait()
        return refusals(q, pass_on)

    settings, reading, over = write_large_table(node, backup)[1], threading.Event(), threading.Event()
    refusals, backup.bucket.fault = times(3, is_part, refuse(503)), hold_read_back
    node.restart("-auto-backup", backup.config(**settings))
    assert reading.wait(conftest.PATIENCE) and "retrying a request to" in node.log()
    shown = status(node).get("last_error"), metric(node, "backup_consecutive_failures")
    over.set()
    assert shown == (None, 0)


@pytest.mark.exhaustive
@S3_ONLY
@pytest.mark.parametrize("method", ["HEAD", "PUT"])
def test_a_former_leader_does_not_replace_a_newer_backup(method, backup, cluster, directory):
    def hold(q, pass_on):
        held.set()
        over.wait()
        return Answer(503, {}, b"")

    def stored():
        return values_in(backup.bucket.get(), directory)

    held, over = threading.Event(), threading.Event()
    path = backup.config(mode="full", no_read_back=True)
    cluster.start(2, "-auto-backup", path, *conftest.CALM)
    old, new = cluster.leader(), cluster.follower()
    backup.bucket.fault = times(1, lambda q: q.method == method and counter(old, "num_provider_provides", "store"), hold)
    fill(old, 1)
    assert held.wait(conftest.PATIENCE)
    wait_until(lambda: old.post("/leader", {"id": new.id}) and cluster.leader() is new, "the transfer")
    fill(new, 2)
    wait_backed_up(new)
    assert stored() == [1, 2]
    over.set()
    time.sleep(1)  # in which no retry is to happen
    assert stored() == [1, 2] and counter(old, "num_uploads_ok") == 0


@pytest.mark.exhaustive
@S3_ONLY
def test_a_restore_waits_for_its_timeout_only_once(backup, node):
    backup.bucket.fault = refuse(503)
    assert "HTTP 503" in last_words(node, "-auto-restore", backup.config(timeout="2s"))
    assert node.log().count("retrying a request") <= 1


@S3_ONLY
def test_a_restore_handles_a_signal_while_it_retries_its_first_request(backup, node, directory):
    throttled = threading.Event()
    backup.bucket.fault = lambda q, pass_on: throttled.set() or Answer(503, {"Retry-After": "3600"}, b"")
    command = [node.program, "restore", "-from", backup.path, os.path.join(directory, "new")]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as restore:
        assert throttled.wait(conftest.PATIENCE)
        restore.terminate()
        assert "rqlited restore: " in restore.communicate()[1] and restore.returncode == -signal.SIGTERM


@pytest.mark.parametrize("fault", ["missing bucket", "wrong key"])
def test_a_permanent_failure_is_not_retried(backup, fault):
    backup.path = backup.config({"bucket": "missing"} if fault == "missing bucket" else {})
    backup.bucket.fault = refuse(403, lambda q: fault == "wrong key")
    said = backup.refusal("-until", 1)
    assert "HTTP 40" in said and "endpoint" not in said and backup.listings() == 1


@pytest.mark.soak
@S3_ONLY
def test_a_request_gets_a_third_attempt_although_two_took_a_minute(backup, node):
    backup.bucket.fault = times(2, backup.bucket.is_upload, refuse(503, headers={"Retry-After": "60"}))
    fill(node.start(*backup.flags), 1)
    wait_backed_up(node, 60 + conftest.PATIENCE)
    assert counter(node, "num_uploads_fail") == 0


@pytest.mark.soak
@S3_ONLY
def test_a_store_that_stays_down_ends_a_restore_with_its_error(backup, node):
    backup.bucket.fault = refuse(503)
    assert "HTTP 503" in last_words(node, "-auto-restore", backup.config(timeout=None))
    assert len(backup.bucket.seen) < 30


@pytest.mark.exhaustive
@pytest.mark.soak("*-True")
@pytest.mark.parametrize("backup, large", [("s3", True), ("gcs", False), ("gcs", True)], indirect=["backup"])
def test_an_upload_that_the_store_does_not_confirm_is_repeated(backup, large, node):
    def ends_upload(q):
        if backup.bucket.type == "s3":
            return q.method == "POST" and "uploadId" in q.query
        return backup.bucket.is_upload(q) and len(q.body) < 16 << 20

    settings = write_large_table(node, backup)[1] if large else fill(node.start(), 1) or {}
    backup.bucket.fault = blank = times(1, ends_upload, lambda q, pass_on: Answer(200, {}, b" \n "))
    wait_backed_up(node.restart("-auto-backup", backup.config(mode="full", no_read_back=True, **settings)))
    assert blank.left == [0] and backup.names() == ["db"]


@pytest.mark.exhaustive
@S3_ONLY
def test_a_completion_with_another_root_element_is_a_confirmation(backup, node):
    def rename(q, pass_on):
        return pass_on() and Answer(200, {}, b"<CompleteMultipartUploadOutput><ETag>1</ETag></CompleteMultipartUploadOutput>")

    settings = write_large_table(node, backup)[1]
    backup.bucket.fault = times(1, lambda q: q.method == "POST" and "uploadId" in q.query, rename)
    wait_backed_up(node.restart("-auto-backup", backup.config(mode="full", no_read_back=True, **settings)))
    assert counter(node, "num_uploads_fail") == 0


# --- credentials ---------------------------------------------------------------------------------


@pytest.mark.exhaustive
@S3_ONLY
@pytest.mark.parametrize("source, code", [("web identity", 503), ("web identity", 400), ("container", 503), ("instance", 503)])
def test_temporary_keys_outlast_their_source_until_they_are_rejected(source, code, backup, node, directory):
    def issue(q):
        if down:
            down.append(q)
            return Answer(code, {}, b"")
        fields = {"AccessKeyId": list(s3.keys)[0], "SecretAccessKey": "secret", "Token": "session", "SessionToken": "session"}
        body = "".join(f"<{k}>{v}</{k}>" for k, v in fields.items()) if q.method == "POST" else json.dumps(fields)
        return Answer(200, {}, b"word" if q.path.endswith(("/token", "credentials/")) else body.encode())

    s3, down, service = backup.bucket, [], buckets.Web(issue)
    url, token = f"http://127.0.0.1:{service.port}", Path(directory, "token")
    token.write_text("proof")
    env = {"web identity": {"AWS_ROLE_ARN": "arn:role", "AWS_WEB_IDENTITY_TOKEN_FILE": str(token)},
           "container": {"AWS_CONTAINER_CREDENTIALS_FULL_URI": url + "/keys"}, "instance": {}}[source]
    s3.keys = {"first": ("secret", "session")}
    node.start("-auto-backup", backup.config({"access_key_id": "", "secret_access_key": ""}, mode="full"),
               env={**{k: v for k, v in os.environ.items() if not k.startswith("AWS_")}, "HOME": directory,
                    "AWS_EC2_METADATA_SERVICE_ENDPOINT": url, "AWS_ENDPOINT_URL_STS": url, **env})
    fill(node, 1)
    wait_backed_up(node)
    down.append(None)
    s3.fault = times(1, s3.is_upload, refuse(403))  # makes the refresh due, as two minutes would
    fill(node, 2)
    wait_backed_up(node)
    assert len(down) > 1
    s3.keys = {"second": ("secret", "session")}
    fill(node, 3)
    wait_failure(node, "credentials" if source == "instance" else f"HTTP {code}")
    down.clear()
    wait_backed_up(node)
    service.close()


@pytest.mark.exhaustive
@pytest.mark.parametrize("backup", ["gcs"], indirect=True)
def test_a_token_outlasts_its_source_until_it_is_rejected(backup, node):
    gcs = backup.bucket
    gcs.token_seconds = 100  # so its renewal is always due
    model = back_up(node, backup, 0)
    gcs.token = lambda q: Answer(503, {}, b"")
    model.write(node)
    wait_backed_up(node)
    gcs.tokens = []
    model.write(node)
    wait_failure(node, "logging in: HTTP 503")
    del gcs.token
    wait_backed_up(node)
    assert counter(node, "num_uploads_fail") == 0


# --- listings ------------------------------------------------------------------------------------


@S3_ONLY
def test_a_listing_without_continuation_tokens_continues_by_marker(backup, node):
    def version_1(q, pass_on):
        a = pass_on()
        return Answer(a.status, a.headers, re.sub(b"<NextContinuationToken>.*</NextContinuationToken>", b"", a.body))

    backup.bucket.fault = lambda q, pass_on: version_1(q, pass_on) if backup.bucket.is_listing(q) else pass_on()
    model = back_up(node, backup, 9)
    model.write(node.restart())
    wait_backed_up(node)
    assert backup.restore() == model.rows and counter(node, "num_uploads_fail") == 0 and len(backup.names(".base")) == 1


@S3_ONLY
def test_a_bucket_in_the_endpoint_is_reported_while_uploads_continue(backup, make_node):
    bucket, settings = backup.bucket.bucket, {"mode": "full", "timestamp": True}
    wrong = {"endpoint": f"{backup.bucket.url}/{bucket}"}
    node = make_node().start("-auto-backup", backup.config(wrong, **settings))
    for value in (1, 2):
        fill(node, value)
        wait_backed_up(node)
        wait_count(node, "num_uploads_skipped", counter(node, "num_uploads_skipped"))
        assert '"endpoint"' in status(node)["last_error"] and metric(node, "backup_consecutive_failures") > 0
    node.wait_log("a restore cannot find them")
    node.stop()
    assert f'put "{bucket}/" before' in last_words(make_node(), "-auto-restore", backup.config(wrong, **settings))
    assert make_node().start("-auto-restore", backup.config({"path": bucket + "/db"}, **settings)).one("SELECT sum(v) FROM t") == 3


@pytest.mark.exhaustive
@S3_ONLY
def test_a_fixed_name_works_with_a_bucket_in_the_endpoint(backup, make_node):
    path = backup.config({"endpoint": f"{backup.bucket.url}/{backup.bucket.bucket}"}, mode="full")
    node = make_node().start("-auto-backup", path)
    fill(node, 1)
    wait_backed_up(node)
    assert "last_error" not in status(node)
    assert make_node().start("-auto-restore", path).one("SELECT v FROM t") == 1


@pytest.mark.exhaustive
def test_timestamped_backups_list_only_newer_names(backup, node):
    backup.add(f"2020010100{minute:02}00_db" for minute in range(40))
    fill(node.start("-auto-backup", backup.config(mode="full", timestamp=True)), 1)
    wait_backed_up(node)
    backup.add(["22000101000000_db"])
    before = backup.listings()
    fill(node, 2)
    wait_backed_up(node)
    assert backup.listings() - before == 1 and backup.names()[-1] == "22000101000001_db"


@pytest.mark.exhaustive
@pytest.mark.soak("*-650000", "gcs-20000")
@pytest.mark.parametrize("objects", [20000, pytest.param(650000, marks=pytest.mark.soak)])
def test_no_failure_makes_a_round_list_the_whole_backup(backup, node, objects):
    model, bucket = backup.start_aged(node, objects, interval="100ms"), backup.bucket
    wait_backed_up(node, 10 * conftest.PATIENCE)
    before = backup.listings()
    bucket.fault = Outage(2)
    model.write(node)
    wait_backed_up(node)
    for fault in refuse(403), lambda q, pass_on: pass_on() and Answer(403, {}, b""):
        bucket.fault = times(1, bucket.is_upload, fault)
        model.write(node)
        wait_backed_up(node)
    assert counter(node, "num_uploads_fail") == 2 and backup.listings() - before < 10
    bucket.fault = None
    assert backup.restore() == model.rows and len(set(name.split("-")[1] for name in backup.names())) == len(backup.names())


@pytest.mark.exhaustive
@pytest.mark.soak("s3")
def test_a_scan_of_many_pages_notices_a_missing_base(backup, node):
    model = back_up(node, backup, 10)
    with backup.bucket.server.lock:
        backup.objects_in_store.remove(backup.objects_in_store.names[0])
    wait_until(lambda: model.write(node) or backup.names(".base"), "another base")
    wait_backed_up(node)
    assert backup.restore() == model.rows and len(backup.names(".base")) == 1


# --- deletions -----------------------------------------------------------------------------------


@pytest.mark.soak
@pytest.mark.exhaustive("s3-503")
@pytest.mark.parametrize("code", [403, 503])
def test_refused_deletions_are_the_only_fault_in_status(backup, node, code):
    backup.bucket.fault = refuse(code, lambda q: q.method == "DELETE")
    model = backup.start_aged(node, 100, **KEEP_ONE_BASE)
    wait_failure(node, "cannot be removed")
    began = int(time.time())
    for _ in range(3):
        model.write(node)
        wait_backed_up(node)
        assert status(node)["last_error"] == f"all is uploaded, but what is old cannot be removed: HTTP {code}"
    assert metric(node, "backup_last_success_timestamp_seconds") >= began - 1
    assert metric(node, "backup_consecutive_failures") > 0 and counter(node, "num_uploads_fail") == 0
    backup.bucket.fault = None
    wait_until(lambda: "last_error" not in status(node), "the deletions")
    assert len(backup.names(".base")) == 1 and backup.restore() == model.rows


def test_uploads_and_a_stop_do_not_wait_for_a_deletion(backup, node):
    deleting, over = threading.Event(), threading.Event()
    backup.bucket.fault = lambda q, pass_on: deleting.set() or over.wait() and None if q.method == "DELETE" else pass_on()
    model = backup.start_aged(node, 10, **KEEP_ONE_BASE)
    assert deleting.wait(conftest.PATIENCE)
    model.write(node)
    wait_backed_up(node)
    assert "upload service shutting down" in node.stop().log()
    over.set()
    assert sum(method == "DELETE" for method, _, _ in backup.bucket.seen) == 1


# --- everything at once --------------------------------------------------------------------------


class Unreliable:
    """Seeded faults. A burst fails several requests in a row, and "rejected" ones are not retried."""
    FAULTS = ("burst", "reset", "lost", "cut", "slow", "rejected", "stored but rejected")

    def __init__(self, bucket):
        self.bucket, self.random, self.lock = bucket, random.Random(SEED), threading.Lock()
        self.burst, self.rejects, self.counts = 0, True, collections.Counter()

    def choose(self, q):
        if self.burst == 0 and q.method == "DELETE" and self.random.random() < 0.3:
            return "locked"
        fault = "burst" if self.burst else self.random.choice(self.FAULTS) if self.random.random() < 0.12 else None
        if fault == "burst":
            self.burst = self.burst - 1 if self.burst else self.random.randrange(3)
        return None if fault and "rejected" in fault and not self.rejects else fault

    def __call__(self, q, pass_on):
        with self.lock:
            fault, share, code = self.choose(q), self.random.random(), self.random.choice([429, 500, 502, 503, 504])
            self.counts[fault] += 1
        if fault in ("burst", "locked", "rejected"):
            return Answer({"burst": code, "locked": 403, "rejected": 403}[fault], {}, b"")
        if fault == "reset":
            return None
        time.sleep(share / 2 if fault == "slow" else 0)
        a = pass_on()
        if fault == "stored but rejected":
            return Answer(400, {}, b"")
        return None if fault == "lost" else (a, int(share * len(a.body))) if fault == "cut" else a


@pytest.mark.soak
def test_every_moment_that_status_reported_is_restored(backup, node):
    """Only the synthetic start of the chain expires, because keep_bases covers the rest."""
    print(f"replay with SEED={SEED} ROUNDS={ROUNDS}")
    backup.bucket.fault = refuse(403, lambda q: q.method == "DELETE")
    model = backup.start_aged(node, 4 * ROUNDS + 40, bases=4 * ROUNDS + 40, delta_interval="500ms", base_interval="2s",
                              keep_for="0s", keep_bases=4 * ROUNDS)
    faults = backup.bucket.fault = Unreliable(backup.bucket)
    backup.bucket.server.page_size = 20
    for _ in range(ROUNDS):
        model.write(node, model.random.randrange(1, 4))
        if model.random.random() < 0.5:
            wait_backed_up(node)
        if model.random.random() < 0.1:
            node.kill().start()
    wait_backed_up(node)
    node.kill()
    print(faults.counts)
    backup.bucket.fault = None
    for moment in model.moments[1:]:
        assert backup.restore("-until", moment.index) == moment.rows, moment.index
    backup.bucket.fault, faults.rejects = faults, False
    assert backup.restore() == model.rows


@pytest.mark.exhaustive
@S3_ONLY
def test_a_chain_of_the_previous_release_is_continued_and_restored(backup, node, previous_release):
    current, node.program = node.program, previous_release
    model = back_up(node, backup)
    node.program, backup.bucket.fault = current, one_in_five()
    node.restart("-auto-backup", backup.config(delta_interval="100ms"))
    for _ in range(3):
        model.write(node)
        wait_backed_up(node)
    node.stop()
    backup.bucket.fault = None
    assert len({name.split("-")[0] for name in backup.names()}) == 1
    for moment in model.moments[1:]:
        assert backup.restore("-until", moment.index) == moment.rows
