"""-auto-backup and -auto-restore, with S3, GCS and a directory, and with stores that fail [backup].

BACKUP_MB is the size of the large database, OUTAGE_SECONDS how long a store is down at least."""
import gzip
import http.client
import json
import os
import re
import shutil
import sqlite3
import ssl
import tempfile
import threading
import time

import pytest

import buckets
from certificates import self_signed
from conftest import CALM, PATIENCE, SANITIZED, Answer, wait_until
from proxy import Network
from test_disk_faults import disk, library  # noqa: F401 (fixtures)
from unit_program import run_unit_program

BACKUP_MB = int(os.environ.get("BACKUP_MB", "17"))
OUTAGE_SECONDS = int(os.environ.get("OUTAGE_SECONDS", "0"))


def serve(start):
    path = tempfile.mkdtemp(prefix="rqlite-e2e-")
    try:
        server = start(path)
        yield server
        server.close()
    finally:
        shutil.rmtree(path, ignore_errors=True)


@pytest.fixture(scope="module")
def s3_server():
    yield from serve(buckets.s3_server)


@pytest.fixture(scope="module")
def gcs_server():
    yield from serve(buckets.gcs_server)


@pytest.fixture
def s3(s3_server):
    bucket = buckets.S3(s3_server)
    yield bucket
    bucket.close()


@pytest.fixture
def gcs(gcs_server, directory):
    bucket = buckets.Gcs(gcs_server, directory)
    yield bucket
    bucket.close()


@pytest.fixture
def file(directory):
    return buckets.Directory(directory)


@pytest.fixture(params=["s3", "gcs", "file"])
def store(request):
    return request.getfixturevalue(request.param)


@pytest.fixture(params=["s3", "gcs"])
def bucket(request):
    return request.getfixturevalue(request.param)


@pytest.fixture
def network():
    n = Network()
    yield n
    n.close()


@pytest.fixture
def config(directory):
    """A function that writes a file for either flag."""
    def write(store, sub=None, **more):
        fd, path = tempfile.mkstemp(".json", dir=directory)
        with open(fd, "w", encoding="utf-8") as f:
            json.dump({"version": 1, "type": store.type, "interval": "100ms", "timeout": "%ds" % (10 * PATIENCE),
                       "sub": store.sub(**sub or {}), **more}, f)
        return path
    return write


def counter(node, name, of="uploader"):
    return node.get("/debug/vars").json[of][name]


def wait_count(node, name, more_than=0):
    wait_until(lambda: counter(node, name) > more_than, name, pause=0.03)


def metric(node, name):
    return float(re.search(r"^rqlite_%s (\S+)$" % name, node.get("/metrics").text, re.M)[1])


def wait_backed_up(node, timeout=PATIENCE):
    """All that was written so far is in the store; its index."""
    index = node.get("/status").json["store"]["db_applied_index"]
    try:
        wait_until(lambda: int(node.get("/status").json["auto_backups"]["last_index"]) >= index, "a backup", timeout, 0.03)
    except AssertionError as e:
        raise AssertionError("%s: %s" % (e, node.log()[-2000:])) from None
    return index


def wait_failure(node, text):
    wait_until(lambda: text in node.get("/status").json["auto_backups"].get("last_error", ""), text, pause=0.03)


def fill(node, *values):
    node.write("CREATE TABLE IF NOT EXISTS t(v)", *(["INSERT INTO t VALUES(?)", v] for v in values))


def values_in(body, directory):
    with tempfile.NamedTemporaryFile(dir=directory) as f:
        f.write(gzip.decompress(body) if body[:2] == b"\x1f\x8b" else body)
        f.flush()
        db = sqlite3.connect(f.name)
        try:
            assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
            return [v for v, in db.execute("SELECT v FROM t")]
        finally:
            db.close()


def database(directory, script="CREATE TABLE t(v); INSERT INTO t VALUES('old')", megabytes=0):
    with tempfile.NamedTemporaryFile(dir=directory) as f:
        db = sqlite3.connect(f.name)
        db.executescript("PRAGMA synchronous=OFF;" + script)
        if megabytes:
            db.execute("CREATE TABLE large(b)")
            db.executemany("INSERT INTO large VALUES(zeroblob(?))", [(1 << 20,)] * megabytes)
        db.commit()
        db.close()
        return f.read()


def last_words(node, *flags):
    """Of a node that does not start."""
    assert node.launch(*flags).wait_end() == 1, node.log()
    return node.log().splitlines()[-1]


def times(n, wanted, fault):
    """A fault for the first n requests of some kind."""
    left = [n]

    def answer(q, pass_on):
        if not wanted(q) or left[0] == 0:
            return pass_on()
        left[0] -= 1
        return fault(q, pass_on)
    answer.left = left
    return answer


# --- when all goes well --------------------------------------------------------------------------


@pytest.mark.soak("gcs")
@pytest.mark.exhaustive
def test_a_bucket_keeps_what_a_store_promises(bucket, config, directory):
    run_unit_program("backup/store/test_store", directory, timeout=5 * PATIENCE, STORE_CONFIG=config(bucket))


@pytest.mark.quick("file")
def test_what_is_backed_up_is_restored(store, config, make_node, directory):
    flags = ["-auto-backup", config(store), "-auto-restore", config(store, continue_on_failure=True)]
    first = make_node().start(*flags)
    wait_count(first, "num_uploads_skipped")
    assert store.get() is None  # nothing was written
    status = first.get("/status").json["auto_backups"]
    assert status == {"upload_destination": status["upload_destination"], "upload_interval": "100ms", "last_index": "0",
                      "last_upload_time": "0001-01-01T00:00:00Z", "last_upload_duration": "0s"}
    first.wait_log("starting upload to %s every 100ms" % status["upload_destination"])
    began = int(time.time())
    fill(first, 1, "two")
    assert str(wait_backed_up(first)) == store.id()
    wait_count(first, "num_uploads_ok")
    assert values_in(store.get(), directory) == [1, "two"]
    assert gzip.decompress(store.get())[18:20] == b"\2\2"
    assert counter(first, "last_upload_bytes") == len(store.get())
    assert metric(first, "backup_enabled") == 1
    wait_until(lambda: metric(first, "backup_last_success_timestamp_seconds") >= began, "a round that began since", pause=0.03)

    first.restart().wait_log("auto-restore requested, but data already exists in %s, skipping" % first.data)
    wait_count(first, "num_uploads_skipped")
    assert (counter(first, "num_uploads_skipped_id"), counter(first, "num_uploads_ok")) == (1, 0)
    store.delete()  # and nothing is written that would make a new one
    wait_count(first, "num_uploads_ok")
    first.stop().wait_log("upload service shutting down")

    second = make_node().start("-on-disk", *flags)
    assert second.query("SELECT v FROM t") == [[1], ["two"]]
    assert counter(second, "num_auto_restores", "store") == counter(second, "num_downloads_ok", "downloader") == 1
    assert second.get("/status").json["auto_restore"] == {"state": "restored"}
    assert not [f for _, _, files in os.walk(second.data) for f in files if "auto-restore" in f]
    fill(second, 3)
    second.kill().start()
    assert second.query("SELECT v FROM t") == [[1], ["two"], [3]]


@pytest.mark.exhaustive
def test_incremental_ones_are_kept_in_buckets_too(bucket, config, make_node):
    """All else about them is in test_history.py."""
    path = config(bucket, mode="incremental")
    old = make_node().start("-auto-backup", path)
    fill(old, "in the base")
    wait_backed_up(old)
    fill(old, "in an entry")
    index = wait_backed_up(old)
    fill(old, "too late")
    wait_backed_up(old)
    new = make_node().start("-auto-restore", config(bucket, mode="incremental", until=index))
    assert new.query("SELECT v FROM t") == [["in the base"], ["in an entry"]]


def test_backups_with_a_time_in_their_names_and_the_newest_of_them(file, config, make_node, directory):
    node = make_node().start("-auto-backup", config(file, timestamp=True, vacuum=True, no_compress=True))
    assert metric(node, "backup_interval_seconds") == 0.1
    fill(node, 1)
    wait_backed_up(node)
    node.stop()
    noted = json.loads(file.get("METADATA.json"))
    name = os.path.basename(noted["name"])
    assert re.fullmatch(r"20\d{12}_db\.gz", name) and set(noted) == {"id", "timestamp", "name"}
    assert sorted(os.listdir(file.dir)) == [name, "METADATA.json"] and os.stat(noted["name"]).st_mode & 0o777 == 0o600
    assert file.get(name)[:20] == b"SQLite format 3\0\x10\0\1\1"
    with open(os.path.join(file.dir, "20200101000000_db.gz"), "wb") as f:
        f.write(database(directory))
    for how in (config(file, {"name": None}), config(file, timestamp=True)):
        restored = make_node().start("-auto-restore", how)
        assert restored.one("SELECT v FROM t") == 1
    assert metric(restored, "backup_enabled") == 0 and "auto_backups" not in restored.get("/status").json


def test_the_same_index_of_another_cluster_is_not_the_same_backup(file, config, make_node, directory):
    for value in ("first", "other"):
        node = make_node().start("-auto-backup", config(file))
        fill(node, value)
        wait_backed_up(node)
        node.stop()
        assert values_in(file.get(), directory) == [value]


def set_aside(node):
    return re.findall(r"it was set aside as .*(\.replaced-[0-9a-f]{8})", node.log())


@pytest.mark.quick("file")
def test_a_new_cluster_sets_the_backup_of_another_aside_once(store, config, make_node, directory):
    good = gzip.compress(database(directory))
    store.put(good)
    node = make_node().start("-auto-backup", config(store))
    fill(node, 1)
    node.wait_log("it was set aside as")
    wait_backed_up(node)
    suffix, = set_aside(node)
    assert store.get(store.name + suffix) == good and values_in(store.get(), directory) == [1]
    fill(node.restart(), 2)
    wait_backed_up(node)
    node.stop()
    assert set_aside(node) == []
    restored = make_node().start("-auto-backup", config(store), "-auto-restore", config(store))
    fill(restored, 3)
    wait_backed_up(restored)
    restored.stop()
    assert set_aside(restored) == [] and values_in(store.get(), directory) == [1, 2, 3]


def kept(store, directory, *nodes):
    """The rows of each backup that they have set aside."""
    return [values_in(store.get(store.name + suffix), directory) for node in nodes for suffix in set_aside(node)]


def test_an_old_copy_of_the_disk_sets_the_backup_aside_however_much_it_has_written(file, config, node, directory):
    flags = ["-auto-backup", config(file)]
    fill(node.start(*flags), "old")
    wait_backed_up(node)
    shutil.copytree(node.stop().data, node.data + ".old")
    fill(node.start(), "precious")
    wait_backed_up(node)
    shutil.rmtree(node.stop().data)
    os.rename(node.data + ".old", node.data)
    node.flags = []
    node.start()
    for n in range(10):
        fill(node, n)
    wait_backed_up(node.restart(*flags))
    assert kept(file, directory, node) == [["old", "precious"]]


def test_a_node_knows_its_own_backup_when_the_log_has_gone_on(file, config, node):
    flags = ["-auto-backup", config(file)]
    fill(node.start(*flags), 1)
    wait_backed_up(node)
    node.kill().flags = []
    fill(node.start(), 2)
    assert node.post("/snapshot?trailing_logs=1").status == 200
    wait_backed_up(node.kill().start(*flags))
    assert set_aside(node) == []


def test_a_cluster_does_not_take_its_own_backup_for_another_s_when_the_leader_changes(file, config, cluster):
    cluster.start(3, "-auto-backup", config(file))
    for node in cluster.nodes:
        node.wait_log("starting upload to")
    for n in range(3):
        if n == 2:
            cluster.leader().stop()
        fill(cluster.leader(), *range(5))
        index = max(node.get("/status").json["store"]["db_applied_index"] for node in cluster.alive())
        wait_until(lambda: any(metric(node, "backup_last_index") >= index for node in cluster.alive()), "a backup", pause=0.03)
    assert [set_aside(node) for node in cluster.nodes] == [[], [], []]


def test_two_clusters_on_one_path_lose_no_backup(file, config, make_node, directory):
    """Neither index nor size tells theirs apart."""
    first, second = (make_node().start("-auto-backup", config(file, no_compress=True)) for _ in range(2))
    fill(first, 1)
    fill(second, 2)
    wait_until(lambda: [2] in kept(file, directory, first) and [1] in kept(file, directory, second), "each to keep the other's",
               pause=0.03)


@pytest.mark.exhaustive
def test_what_has_taken_the_place_of_the_restored_backup_is_set_aside(s3, config, node, directory):
    s3.put(database(directory))
    other = database(directory, "CREATE TABLE t(v); INSERT INTO t VALUES('new')")  # as many bytes
    s3.fault = times(1, s3.is_download, lambda q, pass_on: (pass_on(), s3.put(other))[0])
    wait_backed_up(node.start("-auto-restore", config(s3), "-auto-backup", config(s3)))
    assert kept(s3, directory, node) == [["new"]] and values_in(s3.get(), directory) == ["old"]


@pytest.mark.exhaustive
def test_a_backup_that_comes_during_the_upload_is_set_aside(s3, config, node, directory):
    node.start("-auto-backup", config(s3))
    for value in ("where there was none", "over its own"):
        other = database(directory, "CREATE TABLE t(v); INSERT INTO t VALUES('%s')" % value)
        s3.fault = times(1, lambda q: s3.is_upload(q) and q.path.endswith(s3.name),
                         lambda q, pass_on, other=other: s3.put(other) or pass_on())
        fill(node, 1)
        wait_backed_up(node)
        assert [value] in kept(s3, directory, node)


@pytest.mark.exhaustive
@pytest.mark.parametrize("status", [400, 412, 501])
def test_a_store_that_refuses_all_conditions_gets_its_backups(status, s3, config, node, directory):
    s3.fault = lambda q, pass_on: (buckets.s3_error(status, "No") if {"if-match", "if-none-match"} & set(q.headers)
                                   else pass_on())
    node.flags = ["-auto-backup", config(s3)]
    for n in (1, 2):
        fill(node.start(), n)
        wait_backed_up(node)
        assert counter(node, "num_uploads_fail") == 0
        node.stop()
    assert values_in(s3.get(), directory) == [1, 2]


@pytest.mark.exhaustive
def test_a_backup_that_cannot_be_set_aside_stays(s3, config, node, directory):
    s3.put(database(directory))
    s3.fault = times(-1, lambda q: s3.is_upload(q) and ".replaced-" in q.path, lambda *_: buckets.s3_error(403, "AccessDenied"))
    fill(node.start("-auto-backup", config(s3)), 1)
    wait_failure(node, "keeping what another cluster may have left")
    assert values_in(s3.get(), directory) == ["old"]


@pytest.mark.exhaustive
def test_keys_for_the_one_object_alone_go_on_working(s3, config, node, directory):
    s3.put(database(directory))
    s3.fault = lambda q, pass_on: buckets.s3_error(403, "AccessDenied") if ".replaced-" in q.path else pass_on()
    fill(node.start("-auto-backup", config(s3)), 1)
    wait_backed_up(node)
    assert values_in(s3.get(), directory) == [1]
    copy, = re.findall(r"it was saved as (\S+)", node.log())
    assert os.path.dirname(copy) == node.data
    node.restart()
    with open(copy, "rb") as f:
        assert values_in(f.read(), directory) == ["old"]


@pytest.mark.exhaustive
def test_a_group_that_begins_anew_with_the_same_names_is_another_cluster(file, config, cluster, directory):
    launch_group(cluster, "-auto-backup", config(file))
    for value in ("precious", "other"):
        for node in cluster.nodes:
            node.wait_ready()
        fill(cluster.leader(), value)
        wait_until(lambda: file.get() and value in values_in(file.get(), directory), "a backup", pause=0.03)
        for node in cluster.nodes:
            shutil.rmtree(node.kill().data)
        for node in cluster.nodes if value == "precious" else ():
            node.launch()
    assert [values_in(file.get(n), directory) for n in os.listdir(file.dir) if ".replaced-" in n] == [["precious"]]


@pytest.mark.quick("file-kind0-\"timestamp\": true")
@pytest.mark.parametrize("kind,words", [({"timestamp": True}, '"timestamp": true'), ({"mode": "incremental"}, '"mode": "incremental"')])
def test_an_old_backup_beside_a_newer_one_of_another_kind_is_refused(store, kind, words, config, make_node, directory):
    store.put(database(directory))
    node = make_node().start("-auto-backup", config(store, **kind))
    fill(node, "new")
    wait_backed_up(node)
    node.stop()
    new = make_node()
    assert "To restore it, set " + words in last_words(new, "-auto-restore", config(store, continue_on_failure=True))
    assert new.start("-auto-restore", config(store, **kind)).one("SELECT v FROM t") == "new"
    if store.type == "file":
        os.utime(store.path, (time.time() + 60,) * 2)
        assert "To restore it, leave out" in last_words(make_node(), "-auto-restore", config(store, **kind))


def test_a_backup_is_not_older_for_having_arrived_after_the_second_in_its_name(file, config, node, directory):
    for name, at in (("db.gz", 0.5), ("20200101000000_db.gz", 1.2)):
        file.path = os.path.join(file.dir, name)
        file.put(database(directory))
        os.utime(file.path, (1577836800 + at,) * 2)
    assert 'set "timestamp": true' in last_words(node, "-auto-restore", config(file))


@pytest.mark.exhaustive
def test_an_old_backup_is_restored_by_its_whole_name_and_by_keys_that_cannot_list(s3, config, make_node, directory):
    s3.put(database(directory))
    s3.name = "a b+c/20200101000000_db.gz"
    s3.put(database(directory))
    assert make_node().start("-auto-restore", config(s3)).one("SELECT v FROM t") == "old"
    s3.fault = lambda q, pass_on: buckets.s3_error(403, "AccessDenied") if "list-type" in q.query else pass_on()
    node = make_node().start("-auto-restore", config(s3, {"path": buckets.S3.name}, comment="x", _timeout="1s"))
    assert node.one("SELECT v FROM t") == "old"
    node.wait_log("cannot determine whether there is a newer backup")
    node.wait_log('unknown keys, which are ignored: "comment"')


@pytest.mark.exhaustive
def test_an_empty_database_is_not_backed_up_to_a_store_that_does_not_answer(s3, config, node):
    s3.fault = lambda q, pass_on: Answer(500, {}, b"")
    wait_failure(node.start("-auto-backup", config(s3)), "HTTP 500")
    assert metric(node, "backup_last_success_timestamp_seconds") == 0


def test_a_restore_that_is_skipped_for_a_log_without_effect_has_failed(file, config, node, directory):
    file.put(database(directory))
    node.start("-raft-snap", "0").post("/db/execute", ["INSERT INTO t VALUES(1)"])
    node.kill().start("-auto-restore", config(file))
    wait_until(lambda: metric(node, "restore_failed") == 1, "a failure", pause=0.03)
    assert "the database is empty" in node.get("/status").json["auto_restore"]["error"]


def peak_memory(node):
    with open("/proc/%d/status" % node.process.pid, encoding="ascii") as f:
        return int(re.search(r"VmHWM:\s+(\d+) kB", f.read())[1]) << 10


@pytest.mark.soak
def test_a_large_one_goes_in_parts_and_comes_back_though_connections_break(bucket, config, make_node):
    node = make_node().start("-on-disk")
    node.execute("CREATE TABLE t(v)")
    for _ in range(BACKUP_MB):
        node.execute("INSERT INTO t VALUES(randomblob(1 << 20))")
    sums = "SELECT count(*), sum(length(v)), group_concat(hex(substr(v, -3))) FROM t"
    wanted = node.query(sums)
    cut = times(2, bucket.is_download, lambda q, pass_on: (pass_on(), 1000000))
    lost = times(1, lambda q: bucket.is_upload(q) and len(q.body) > 1000, lambda q, pass_on: pass_on() and None)
    bucket.fault = lambda q, pass_on: cut(q, lambda: lost(q, pass_on))
    node.restart("-on-disk", "-auto-backup", config(bucket, {"part_size": 5 << 20}, no_compress=BACKUP_MB < 100))
    before = peak_memory(node)
    wait_backed_up(node, 10 * PATIENCE)
    assert SANITIZED or peak_memory(node) - before < 32 << 20
    assert counter(node, "num_uploads_fail") == 0 and cut.left == lost.left == [0]
    assert sum(method == "PUT" for method, _, _ in bucket.seen) > 2
    assert [h["range"] for _, _, h in bucket.seen if "range" in h] == ["bytes=1000000-", "bytes=2000000-"]
    node.stop()
    restored = make_node().launch("-on-disk", "-auto-restore", config(bucket)).wait_ready(10 * PATIENCE)
    assert restored.query(sums) == wanted


@pytest.mark.exhaustive
def test_a_bucket_is_asked_by_its_own_host_name_and_only_if_its_certificate_is_trusted(s3_server, config, make_node, directory):
    pair = self_signed(directory, "store", sans="DNS:*.s3.localhost")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pair.cert, pair.key)
    s3 = buckets.S3(s3_server, context)
    s3.put(database(directory))
    sub = {"endpoint": "s3.localhost:%d" % s3.port, "force_path_style": False}
    env = {k: v for k, v in os.environ.items() if not k.lower().endswith("_proxy")}
    node = make_node().launch("-auto-restore", config(s3, sub), env=env)
    assert node.wait_end() == 1 and "certificate" in node.log().splitlines()[-1]
    assert node.start("-auto-restore", config(s3, {**sub, "ca_cert_file": pair.cert}), env=env).one("SELECT v FROM t") == "old"
    s3.close()


@pytest.mark.exhaustive
@pytest.mark.parametrize("source", ["environment", "file", "web identity", "container", "instance"])
def test_keys_are_found_where_amazons_programs_find_them(source, s3, config, node, directory):
    def keys(q):
        if q.method == "POST" and b"RoleArn=arn%3Arole&" in q.body and q.body.endswith(b"WebIdentityToken=proof"):
            return Answer(200, {}, b"<R><AccessKeyId>lent</AccessKeyId><SecretAccessKey>for now</SecretAccessKey>"
                                   b"<SessionToken>session</SessionToken></R>")
        if (q.method, q.path) == ("PUT", "/latest/api/token"):
            return Answer(200, {}, b"proof")
        if "proof" not in (q.headers.get("authorization"), q.headers.get("x-aws-ec2-metadata-token")):
            return Answer(401, {}, b"")
        return Answer(200, {}, b"role\n" if q.path.endswith("/") else
                      b'{"AccessKeyId":"lent","SecretAccessKey":"for now","Token":"session"}')

    web, path = buckets.Web(keys), os.path.join(directory, "secret")
    url = "http://127.0.0.1:%d" % web.port
    with open(path, "w", encoding="ascii") as f:
        f.write("proof\n" if source != "file" else "[default]\naws_access_key_id=no\naws_secret_access_key=no\n[ours]\r\n"
                "aws_access_key_id = lent\r\naws_secret_access_key= for now\naws_session_token=session")
    env = {"environment": {"AWS_ACCESS_KEY_ID": "lent", "AWS_SECRET_ACCESS_KEY": "for now", "AWS_SESSION_TOKEN": "session"},
           "file": {"AWS_SHARED_CREDENTIALS_FILE": path, "AWS_PROFILE": "ours"},
           "web identity": {"AWS_ROLE_ARN": "arn:role", "AWS_WEB_IDENTITY_TOKEN_FILE": path, "AWS_ENDPOINT_URL_STS": url},
           "container": {"AWS_CONTAINER_CREDENTIALS_FULL_URI": url + "/keys", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": path},
           "instance": {"AWS_EC2_METADATA_SERVICE_ENDPOINT": url}}[source]
    s3.keys = {"lent": ("for now", "session")}
    node.start("-auto-backup", config(s3, {"access_key_id": "", "secret_access_key": ""}),
               env={**{k: v for k, v in os.environ.items() if not k.startswith("AWS_")}, "HOME": directory,
                    "AWS_EC2_METADATA_SERVICE_ENDPOINT": url + "/unused", **env})
    fill(node, 1)
    wait_backed_up(node)
    web.close()


# --- stores that fail ----------------------------------------------------------------------------


@pytest.mark.exhaustive
def test_a_backup_that_fails_says_so_and_the_next_one_makes_up_for_it(bucket, config, node, directory):
    node.start("-auto-backup", config(bucket))
    bucket.fault = times(2, bucket.is_upload, lambda q, pass_on: Answer(503, {}, b""))
    fill(node, 1)
    wait_backed_up(node)
    assert counter(node, "num_uploads_fail") == 0  # it is retried

    def rotten(q, pass_on):
        a = pass_on()
        return Answer(a.status, a.headers, a.body[:-1] + bytes([a.body[-1] ^ 1]))

    faults = [("HTTP 400", bucket.is_upload, lambda q, pass_on: Answer(400, {}, b"\xff\0<junk")),
              ("reading the object back", bucket.is_upload, lambda q, pass_on: Answer(200, {}, b"{}")),
              ("differs from what was sent", bucket.is_download, rotten)]
    for n, (text, wanted, fault) in enumerate(faults, 2):
        index = metric(node, "backup_last_index")
        bucket.fault = times(-1, wanted, fault)
        fill(node, n)
        wait_failure(node, text)
        assert metric(node, "backup_consecutive_failures") > 0 and metric(node, "backup_last_index") == index
        bucket.fault = None
        wait_backed_up(node)
        assert values_in(bucket.get(), directory) == list(range(1, n + 1))
    node.wait_log("failed to upload to ")
    assert metric(node, "backups_failed_total") >= 3 and metric(node, "backup_consecutive_failures") == 0


@pytest.mark.exhaustive
def test_wrong_keys_are_told_but_not_shown(s3, config, make_node):
    wrong = config(s3, {"secret_access_key": "$OUR_SECRET"})
    node = make_node().start("-auto-backup", wrong, env=dict(os.environ, OUR_SECRET="hunter2"))
    fill(node, 1)
    wait_failure(node, "HTTP 403: SignatureDoesNotMatch")
    assert "hunter2" not in node.log() + node.get("/status").text + node.get("/debug/vars").text
    assert metric(node, "backup_last_upload_timestamp_seconds") == 0
    assert "InvalidAccessKeyId" in last_words(make_node(), "-auto-restore", config(s3, {"access_key_id": "other"}))
    assert "NoSuchBucket" in last_words(make_node(), "-auto-restore", config(s3, {"bucket": "other"}))


@pytest.mark.exhaustive
def test_keys_that_may_only_write_need_that_said(s3, config, node, directory):
    s3.fault = lambda q, pass_on: pass_on() if s3.is_upload(q) else buckets.s3_error(403, "AccessDenied")
    fill(node.start("-auto-backup", config(s3)), 1)
    wait_failure(node, 'set "no_read_back"')
    fill(node.restart("-auto-backup", config(s3, no_read_back=True)), 2)
    wait_backed_up(node)
    wait_count(node, "num_uploads_skipped", counter(node, "num_uploads_skipped"))
    assert counter(node, "num_uploads_fail") == 0 and values_in(s3.get(), directory) == [1, 2]


@pytest.mark.exhaustive
def test_uploads_to_gcs_name_the_customer_managed_key(gcs, config, node):
    key = "projects/p/locations/eu/keyRings/r/cryptoKeys/k"
    for wrong, words in (key + "/cryptoKeyVersions/1", "must be projects/"), ("k", "must be projects/"), ("$UNSET", "is empty"):
        assert '"kms_key_name" ' + words in last_words(node, "-auto-backup", config(gcs, {"kms_key_name": wrong}))
    fill(node.start("-auto-backup", config(gcs, {"kms_key_name": key})), 1)
    wait_backed_up(node)
    uploads = [target for _, target, _ in gcs.seen if "uploadType=" in target]
    assert uploads and all(target.endswith("&kmsKeyName=" + key.replace("/", "%2F")) for target in uploads)
    assert "unknown keys" not in node.log()


@pytest.mark.exhaustive
def test_a_token_is_kept_until_it_is_refused(gcs, config, node):
    node.start("-auto-backup", config(gcs))
    fill(node, 1)
    wait_backed_up(node)
    assert len(gcs.tokens) == 1
    gcs.known, gcs.tokens = False, []
    wait_failure(node, "logging in: HTTP 400: Invalid JWT Signature")
    gcs.known = True
    fill(node, 2)
    wait_backed_up(node)


@pytest.mark.exhaustive
def test_a_store_that_is_down_slow_or_silent_holds_up_nobody(s3, config, make_node, network, directory):
    how = config(s3, {"endpoint": "http://127.0.0.1:%d" % network.add("store", s3.port)})
    node = make_node().start("-auto-backup", how)
    network.refuse("*", "store")
    fill(node, 1)
    node.wait_log("retrying a request to")
    success, end = metric(node, "backup_last_success_timestamp_seconds"), time.monotonic() + OUTAGE_SECONDS
    while time.monotonic() < end:
        node.execute("UPDATE t SET v = 1")
        time.sleep(0.1)
    assert metric(node, "backup_last_success_timestamp_seconds") == success
    network.slow("*", "store", 20000)
    wait_backed_up(node)
    assert values_in(s3.get(), directory) == [1]

    asked, over = threading.Event(), threading.Event()
    s3.fault = lambda q, pass_on: asked.set() or over.wait() and None
    assert asked.wait(PATIENCE)
    fill(node, 2)
    node.stop()
    assert 'not done within the "timeout" of 200ms' in last_words(make_node(), "-auto-restore", config(s3, timeout="200ms"))
    waiting = make_node().launch("-auto-restore", how)
    waiting.wait_log("initiating download")
    assert waiting.get("/readyz").status == 503
    waiting.stop()
    over.set()


@pytest.mark.exhaustive
def test_parts_of_an_upload_that_failed_are_dropped(s3, config, node):
    s3.fault = lambda q, pass_on: (Answer(200, {}, buckets.s3_error(200, "InternalError").body)
                                   if q.method == "POST" and "uploadId" in q.query else pass_on())
    node.start("-auto-backup", config(s3, {"part_size": 5 << 20}, no_compress=True))
    node.execute("CREATE TABLE t AS SELECT zeroblob(5 << 20) AS v")
    wait_failure(node, "InternalError")
    s3.fault = lambda q, pass_on: buckets.s3_error(400, "InvalidPart") if q.method == "POST" else pass_on()
    wait_failure(node, "InvalidPart")
    assert s3.get() is None and any(method == "DELETE" and "uploadId=" in target for method, target, _ in s3.seen)


@pytest.mark.soak
def test_the_next_leader_backs_up_when_one_is_killed_in_the_middle(s3, config, cluster, network, directory):
    cluster.start(3, "-auto-backup", config(s3, {"endpoint": "http://127.0.0.1:%d" % network.add("store", s3.port)},
                                            no_compress=True))
    fill(cluster.leader(), 1)
    wait_until(s3.get, "the first backup", pause=0.1)
    network.slow("*", "store", 50000)
    before = network.counts()["?", "store"]
    cluster.leader().write("INSERT INTO t VALUES(zeroblob(4 << 20))")
    wait_until(lambda: network.counts()["?", "store"] > before + 30000, "a part of the upload", pause=0.03)
    cluster.leader().kill()
    assert values_in(s3.get(), directory) == [1]
    network.reset()
    network.heal()
    wait_until(lambda: len(s3.get() or "") > 4 << 20, "the next backup", pause=0.1)
    assert values_in(s3.get(), directory) == [1, bytes(4 << 20)]


# --- restores that fail --------------------------------------------------------------------------


def test_what_is_no_whole_database_never_makes_a_node_ready(file, config, make_node, directory):
    good = database(directory, "CREATE TABLE t(v); INSERT INTO t VALUES('old'); CREATE TABLE u AS SELECT zeroblob(9000)")
    packed = gzip.compress(good)
    node, how = make_node(), config(file)
    assert "failed to download auto-restore file: dir:" in last_words(node, "-auto-restore", how)
    for body, words in [(b"", "not a valid SQLite file: it is empty"),
                        (gzip.compress(b""), "not a valid SQLite file: it is empty"),
                        (b"<html>" * 100, "failed to preload auto-restore data"),
                        (good[:-4096], "it is cut off"),
                        (packed[:-1], "it is cut off"),
                        (packed[:-8] + bytes(4) + packed[-4:], "it is corrupt"),
                        (database(directory, "CREATE TABLE t(v); DROP TABLE t"), "without any table"),
                        (good[:4096] + b"\xff" * 4096 + good[8192:], "failed to auto-restore from")]:
        file.put(body)
        assert words in last_words(node)
    file.put(packed)  # the same data directory is still good for it
    assert node.start().one("SELECT v FROM t") == "old"


@pytest.mark.exhaustive
def test_a_node_that_goes_on_without_its_backup_says_so(bucket, config, node):
    node.start("-auto-restore", config(bucket, continue_on_failure=True))
    assert "HTTP 404" in node.wait_log(", continuing with node startup anyway")
    assert node.get("/status").json["auto_restore"]["state"] == "failed" and metric(node, "restore_failed") == 1
    assert counter(node, "num_downloads_fail", "downloader") == 1


@pytest.mark.exhaustive
def test_halves_of_two_backups_are_not_put_together(s3, config, node, directory):
    def replace(q, pass_on):
        a = pass_on()
        s3.put(database(directory, "CREATE TABLE t(v); INSERT INTO t VALUES('new')"))
        return a, 4096

    s3.put(database(directory))
    s3.fault = times(1, s3.is_download, replace)
    assert "replaced during the download" in last_words(node, "-auto-restore", config(s3))


def test_bad_files_end_the_start_before_anything_is_made(file, config, node, directory):
    missing = os.path.join(directory, "missing")
    assert last_words(node, "-auto-backup", missing).endswith(
        "failed to start auto-backups: failed to read auto-backup file: open %s: no such file or directory" % missing)
    assert "failed to parse auto-backup file: invalid interval" in last_words(node, "-auto-backup", config(file, interval=None))
    assert "/proc/nowhere" in last_words(node, "-auto-backup", config(file, {"dir": "/proc/nowhere"}))
    assert "private_key" in last_words(node, "-auto-backup", config(
        file, {"bucket": "b", "credentials_path": config(file, client_email="a", private_key="b")}, type="gcs"))
    assert "failed to read auto-restore file" in last_words(node, "-auto-restore", missing)
    assert "cannot be used when joining" in last_words(node, "-auto-restore", config(file), "-join", "127.0.0.1:1")
    assert not os.path.exists(node.data)


# --- restoring a cluster -------------------------------------------------------------------------


def launch_group(cluster, *flags):
    cluster.nodes = [cluster.make_node(str(i)) for i in (1, 2, 3)]
    for node in cluster.nodes:
        node.launch("-bootstrap-expect", "3", "-join", ",".join("127.0.0.1:%d" % n.raft for n in cluster.nodes), *flags)


@pytest.mark.exhaustive
def test_a_restore_undoes_no_write_and_a_node_that_lost_its_disk_brings_back_no_old_data(file, config, cluster, directory):
    file.put(database(directory, megabytes=4))
    launch_group(cluster, "-auto-restore", config(file))

    def written():
        try:
            a = cluster[1].post("/db/execute", ["CREATE TABLE IF NOT EXISTS early(v)"])
        except OSError:
            return False
        return a.status == 200 and a.json.get("results") and "error" not in a.json["results"][0]

    wait_until(written, "the first write")
    for node in cluster.nodes:
        assert node.wait_ready().one("SELECT v FROM t", params="?level=none") == "old"
    assert sum(counter(n, "num_auto_restores", "store") for n in cluster.nodes) <= 1
    cluster[1].write("UPDATE t SET v = 'new'")
    lost = cluster.follower().stop()
    shutil.rmtree(lost.data)
    lost.start().wait_log("not performing auto-restore")
    assert cluster.wait_same("SELECT v, (SELECT count(*) FROM early) FROM t") == [["new", 0]]


@pytest.mark.soak
def test_a_restore_is_finished_though_who_began_it_is_killed(file, config, cluster, directory):
    file.put(gzip.compress(database(directory, megabytes=BACKUP_MB), 1))
    launch_group(cluster, "-auto-restore", config(file))

    def loading():
        for node in cluster.nodes:
            try:
                if "now leader, auto-restoring" in node.log() and (
                        node.get("/status").json["store"]["raft"]["last_log_index"] > 6):
                    return node
            except (OSError, http.client.HTTPException):
                pass
        return None

    killed = wait_until(loading, "a restore", 10 * PATIENCE).kill()
    for node in [*cluster.alive(), killed]:
        (node.launch() if node is killed else node).wait_ready(10 * PATIENCE)
        assert node.one("SELECT count(*) FROM large", params="?level=none") == BACKUP_MB


def test_a_restore_that_may_still_be_taken_back_is_no_data_yet(file, config, node, directory):
    """Were it skipped for such a log, this node might lead an empty cluster later, and look well."""
    file.put(database(directory))
    node.start("-auto-restore", config(file), "-raft-snap", "0").kill()
    node.start().wait_log("data already exists")
    node.kill()
    os.unlink(node.in_data("applied"))  # as if the end of the load had only been written
    assert node.start().one("SELECT v FROM t") == "old"
    assert "initiating download" in node.log() and "auto-restored successfully" not in node.log()


@pytest.mark.soak
def test_the_others_wait_as_long_as_the_leader_restores(file, config, cluster, disk, directory):  # noqa: F811
    file.put(database(directory))
    flags = ["-auto-restore", config(file), "-bootstrap-expect", "3"]
    cluster.nodes = [cluster.make_node(name) for name in "123"]
    flags += ["-join", ",".join("127.0.0.1:%d" % n.raft for n in cluster.nodes)]
    disk.fail("read", "HANG", "/scratch/load")
    for node in cluster.nodes:
        node.launch(*flags, env=disk.env()).wait_log("initiating download")
    first = wait_until(lambda: next((n for n in cluster.nodes if "auto-restoring" in n.log()), None), "a restore")
    time.sleep(3)  # in which nothing is to happen
    assert all(n.get("/readyz").status == 503 for n in cluster.nodes)
    first.kill()
    disk.heal()
    for node in cluster.alive():
        assert node.wait_ready().one("SELECT v FROM t", params="?level=none") == "old"


def test_a7_a_member_that_has_founded_a_cluster_by_mistake_replaces_no_backup(file, config, node):
    fill(node.start(), "its own")
    node.stop()
    with open(node.in_data("disowned"), "w", encoding="ascii") as f:  # see test_identity.py for how it comes to that
        f.write("is a member of another cluster")
    node.launch("-auto-backup", config(file)).wait_log("is now Leader")
    time.sleep(1)  # ten rounds, in which nothing is to happen
    assert node.get("/readyz").status == 503 and counter(node, "num_uploads_ok") == 0


def test_a_group_needs_its_store_only_while_it_is_empty(file, config, cluster, directory):
    launch_group(cluster, "-auto-restore", config(file))
    ended = wait_until(lambda: next((n for n in cluster.nodes if not n.alive()), None), "a leader to end")
    assert ended.wait_end() == 1 and "failed to download auto-restore file" in ended.log().splitlines()[-1]
    assert not any("auto-restored" in n.log() or "not performing" in n.log() for n in cluster.nodes)
    for node in cluster.nodes:
        if node.process:
            node.kill()
        node.flags = node.flags[:-2]
        node.launch()
    for node in cluster.nodes:
        node.wait_ready()
    fill(cluster.leader(), "new")
    lost = cluster.follower().stop()
    shutil.rmtree(lost.data)
    assert lost.start(*lost.flags, "-auto-restore", config(file)).one("SELECT v FROM t", params="?level=none") == "new"


def test_a_node_does_not_wait_for_ever_for_a_leader_that_has_no_backup(file, config, cluster, directory):
    file.put(database(directory))
    first = cluster.add(*CALM)  # if the other came to lead, it would restore
    late = cluster.make_node("2").launch("-bootstrap-expect", "2", "-auto-restore", config(file),
                                         "-join", "127.0.0.1:%d" % first.raft, *CALM)
    late.wait_log("the leader has restored nothing, and the database is empty")
    assert late.wait_ready().get("/status").json["auto_restore"]["state"] == "failed" and metric(late, "restore_failed") == 1


@pytest.mark.soak
def test_the_first_round_does_not_wait_for_a_long_interval(node, file, config):
    node.start("-auto-backup", config(file, interval="24h"))
    node.wait_log("the first round is in 5m0s")
