"""-cdc-config: the leader sends what has changed to an endpoint, at least once [cdc]."""
import base64
import http.server
import json
import os
import random
import re
import ssl
import subprocess
import threading
import time

import pytest

from certificates import Authority
from conftest import PATIENCE, die_with_us, run, wait_until
from followers import WHOLE, Copy, Stream, Writer
from test_disk_faults import disk, library  # noqa: F401 (fixtures)

QUICK = {"max_batch_delay": "1ms", "high_watermark_interval": "10ms", "transmit_min_backoff": "10ms"}


class Endpoint(http.server.ThreadingHTTPServer):
    """Takes a batch if answer(path) is 2xx; that may also be (status, location), or None for a broken connection."""

    daemon_threads = True

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_POST(self):  # pylint: disable=invalid-name
            length = int(self.headers["Content-Length"])
            body = self.rfile.read(length)
            answer = self.server.answer(self.path) if len(body) == length else None
            self.server.asked.append(self.headers)
            if answer is None:
                self.close_connection = True
                return
            status, location = answer if isinstance(answer, tuple) else (answer, "")
            if status // 100 == 2:
                self.server.bodies.append(body)
            self.wfile.write(b"HTTP/1.1 %d -\r\nLocation: %s\r\nContent-Length: 0\r\n\r\n" % (status, location.encode()))

        def log_message(self, *_):
            pass

    def __init__(self, tls=None):
        super().__init__(("127.0.0.1", 0), self.Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = "%s://127.0.0.1:%d/hook" % ("https" if tls else "http", self.server_port)
        self.answer, self.asked, self.bodies = lambda path: 200, [], []
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def handle_error(self, *_):
        pass  # a node was killed

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def says(self, answer):
        self.answer = lambda path: answer

    def groups(self):
        """Without doubles, as the documents tell to drop them."""
        last, groups = (0, 0), []
        for group in (g for body in list(self.bodies) for g in json.loads(body)["payload"]):
            if (group["index"], group.get("position", 0)) > last:
                last = group["index"], group.get("position", 0)
                groups.append(group)
        return groups

    def wait_index(self, index):
        wait_until(lambda: self.bodies and json.loads(self.bodies[-1])["payload"][-1]["index"] >= index, "entry %d at the endpoint" % index)
        return self.groups()

    def ids(self):
        return [e["new_row_id"] for g in self.groups() for e in g["events"]]


@pytest.fixture
def endpoint():
    with Endpoint() as e:
        yield e


def configured(directory, url, **more):
    path = os.path.join(directory, "cdc.json")
    with open(path, "w", encoding="utf-8") as f:
        json.dump({"endpoint": url, **QUICK, **more}, f)
    return "-cdc-config", path


def write(node, *statements, params=""):
    answer = node.post("/db/execute?raft_index" + params, list(statements))
    assert not any("error" in r for r in answer.results), answer
    return answer.json["raft_index"]


def status(node):
    return node.get("/status").json["cdc"]


def counter(node, name, group="cdc.service"):
    return node.get("/debug/vars").json[group][name]


def wait_marked(node, index):
    """On a follower, or by its log."""
    wait_until(lambda: status(node)["highwater_mark"] >= index, "the mark at %d" % index)


# --- what is sent ----------------------------------------------------------------------------


def test_a_batch_has_the_form_of_the_reference(node, directory, endpoint):
    node.start(*configured(directory, endpoint.url.replace("//", "//ann:s%40cret@"), service_id="svc"))
    node.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, n, b)", "CREATE TABLE w(k PRIMARY KEY, v) WITHOUT ROWID")
    endpoint.wait_index(write(node, "INSERT INTO t VALUES(1, 'c', x'00ff'), (2, 'b', NULL)"))
    index = write(node, "UPDATE t SET id = 9 WHERE id = 2", "DELETE FROM t WHERE id = 1", "INSERT INTO w VALUES('k', 1.0)", params="&transaction")
    group = endpoint.wait_index(index)[-1]
    assert endpoint.bodies[-1].decode() == (
        '{"service_id":"svc","node_id":"1","payload":[{"index":%d,"commit_timestamp":%d,"events":['
        '{"op":"UPDATE","table":"t","new_row_id":9,"old_row_id":2,"before":{"b":null,"id":2,"n":"b"},"after":{"b":null,"id":9,"n":"b"}},'
        '{"op":"DELETE","table":"t","old_row_id":1,"before":{"b":"AP8=","id":1,"n":"c"}},'
        '{"op":"INSERT","table":"w","after":{"k":"k","v":1}}]}]}' % (index, group["commit_timestamp"]))
    assert abs(group["commit_timestamp"] / 1000 - time.time()) < 3600
    assert endpoint.asked[-1]["Content-Type"] == "application/json"
    assert base64.b64decode(endpoint.asked[-1]["Authorization"].split()[1]) == b"ann:s@cret"
    wait_marked(node, index)
    assert status(node) == {"dir": node.in_data("changes"), "fifo": {"has_next": False, "length": 0}, "highwater_mark": index,
                            "is_leader": True, "node_id": "1", "service_id": "svc", "sink": endpoint.url.replace("//", "//***@")}
    assert node.get("/status").json["store"]["cdc"] == {"enabled": True, "registered": True}
    assert counter(node, "num_events_tx_ok") == 5
    assert "service started with ID svc, node ID 1" in node.log() and "now leader, starting CDC" in node.log()
    assert "cret" not in node.log() + node.get("/status").text + node.get("/debug/vars").text


def test_each_commit_is_a_group_and_nothing_undone_is_sent(node, directory, endpoint):
    node.start(*configured(directory, endpoint.url, max_batch_size=2, row_ids_only=True))
    node.execute("CREATE TABLE t(id INTEGER PRIMARY KEY)")
    node.post("/db/execute", ["INSERT INTO t VALUES(1)", "INSERT INTO t VALUES(7), (1)", "BEGIN; DELETE FROM t; ROLLBACK",
                              "INSERT INTO t VALUES(2); INSERT INTO t VALUES(3)", "BEGIN", "INSERT INTO t VALUES(4)",
                              "INSERT INTO t VALUES(5)", "COMMIT", "INSERT INTO t VALUES(6)"])
    assert node.post("/db/load", "INSERT INTO t VALUES(8);").status == 200
    groups = endpoint.wait_index(write(node, "INSERT INTO t VALUES(9)"))
    assert [(g.get("position"), [e["new_row_id"] for e in g["events"]]) for g in groups] == [
        (None, [1]), (1, [2]), (2, [3]), (3, [4, 5]), (4, [6]), (2**31 - 1, []), (None, [9])]
    assert groups[5]["gap"] == {"from": groups[5]["index"], "to": groups[5]["index"]}, "the load's rows are not sent"
    assert len({g["index"] for g in groups}) == 3 and groups[0]["events"] == [{"op": "INSERT", "table": "t", "new_row_id": 1}]
    assert max(len(json.loads(b)["payload"]) for b in endpoint.bodies) == 2


def test_a_batch_waits_to_be_full(node, directory, endpoint):
    node.start(*configured(directory, endpoint.url, max_batch_size=3, max_batch_delay=3600 * 10 ** 9)).execute("CREATE TABLE t(a)")
    endpoint.wait_index([write(node, "INSERT INTO t VALUES(1)") for _ in range(7)][5])
    assert [len(json.loads(b)["payload"]) for b in endpoint.bodies] == [3, 3] and status(node)["fifo"]["has_next"]


@pytest.mark.parametrize("exact, sent", [(False, b'{"a":"Infinity","b":"-Infinity"}'), (True, b'{"a":9e999,"b":-9e999}')], ids=["default", "exact"])
def test_an_infinite_value_is_sent_as_rqlite_sends_it(node, directory, endpoint, exact, sent):
    node.start(*configured(directory, endpoint.url, exact_values=True) if exact else ("-cdc-config", endpoint.url)).execute("CREATE TABLE t(a, b)")
    endpoint.wait_index(write(node, "INSERT INTO t VALUES(9e999, -9e999)"))
    assert sent in b"".join(endpoint.bodies)


def test_tables_are_chosen_and_the_schema_is_sent_if_wanted(node, directory, endpoint):
    node.start(*configured(directory, endpoint.url, table_filter=r"^us(er)?s$|é[\w-.]$", schema_changes=True, exact_values=True))
    for table in "users", "users2", "cafés", "Users_":
        write(node, "CREATE TABLE %s(a, b)" % table, "INSERT INTO %s VALUES(2.0, x'01')" % table)
    node.post("/db/load", "DELETE FROM users;")
    events = [e for g in endpoint.wait_index(write(node, "ALTER TABLE users ADD c")) for e in g["events"]]
    assert [e.get("table", e["op"]) for e in events] == ["DDL", "users", "DDL", "DDL", "cafés", "DDL", "LOAD", "DDL"]
    assert b'{"a":2.0,"b":[1]}' in b"".join(endpoint.bodies)
    wait_marked(node, write(node, "DELETE FROM users2"))  # though nothing is sent


@pytest.mark.parametrize("pattern, chosen", [
    (r"^[\pL-_]+$|(?i)^\p{Lu}+2$", ["users", "Users_", "a-b", "users2"]), (r"^[[:lower:]-_]+$", ["users", "a-b"]),
    (r"^(?i:\p{Lu})\p{Ll}+$", ["users"]), (r"^((?i)a)?\p{Lu}", ["Users_"]), (r"(?i)^[\p{Ll}](?-i)\p{Lu}|^\Q\p{Lu}\E|_", ["Users_"])])
def test_unicode_classes_match_as_in_re2(node, directory, endpoint, pattern, chosen):
    node.start(*configured(directory, endpoint.url, table_filter=pattern + "|^last1$"))
    for table in "users", "Users_", "a-b", "users2", "last1":
        index = write(node, 'CREATE TABLE "%s"(a)' % table, 'INSERT INTO "%s" VALUES(1)' % table)
    assert [e["table"] for g in endpoint.wait_index(index) for e in g["events"]] == [*chosen, "last1"]


def test_a_filter_that_would_backtrack_for_ever_chooses_rightly(node, directory, endpoint):
    node.start(*configured(directory, endpoint.url, table_filter="^([a-z]+_?)+_pub$|^x.$"))
    node.post("/db/load", b"PRAGMA foreign_keys=OFF;\nCREATE TABLE x\xff(a); CREATE TABLE door(a);"
              b"CREATE TRIGGER g AFTER INSERT ON door BEGIN INSERT INTO x\xff VALUES(1); END", headers={"Content-Type": "text/plain"})
    node.execute("INSERT INTO door VALUES(1)")  # only a dump may have such a name
    for table in "customer_payment_card_tokens_backup", "long_" * 100 + "pub_b", "long_" * 100 + "pub":
        index = write(node, "CREATE TABLE %s(a)" % table, "INSERT INTO %s VALUES(1)" % table)
    assert [e["table"] for g in endpoint.wait_index(index) for e in g["events"]] == ["x\ufffd", table]


def test_standard_output_gets_a_line_for_each_batch(node):
    with subprocess.Popen(node.command("-cdc-config", "STDOUT"), stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
                          preexec_fn=die_with_us) as node.process:
        node.wait_ready().execute("CREATE TABLE t(a)", "INSERT INTO t VALUES('x\ny')")
        line = next(line for line in node.process.stdout if line.startswith(b"{"))
        assert json.loads(line)["payload"][0]["events"][0]["after"] == {"a": "x\ny"} and status(node)["sink"] == "stdout"
        node.stop()


@pytest.mark.exhaustive
def test_a_large_commit_is_not_held_in_memory(node, directory, endpoint):
    node.start("-on-disk", *configured(directory, endpoint.url, transmit_timeout="%ds" % PATIENCE)).execute("CREATE TABLE t(a)")
    endpoint.answer = lambda path: (307, "/moved") if path == "/hook" else 200
    index = write(node, "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 2000) INSERT INTO t SELECT zeroblob(9000) FROM c")
    assert len(endpoint.wait_index(index)[0]["events"]) == 2000 and len(endpoint.bodies[0]) > 24e6


# --- an endpoint that fails ------------------------------------------------------------------


@pytest.mark.parametrize("answer, said", [(500, "status 500"), (304, "status 304"), (None, "error sending HTTP request"),
                                          ((307, "/hook"), "error sending HTTP request"), ("slow", "error sending HTTP request")])
def test_a_batch_is_sent_until_it_is_taken(node, directory, endpoint, answer, said):
    taken = threading.Event()
    endpoint.answer = (lambda path: taken.wait(PATIENCE) and None) if answer == "slow" else lambda path: answer
    node.start(*configured(directory, endpoint.url, transmit_timeout="200ms" if answer == "slow" else "60s",
                           transmit_retry_policy="ExponentialRetryPolicy", transmit_max_backoff="40ms"))
    node.execute("CREATE TABLE t(a)")
    index = [write(node, "INSERT INTO t VALUES(1)") for _ in range(30)][-1]
    wait_until(lambda: counter(node, "retries") >= 2, "attempts")
    if answer in (None, "slow"):
        time.sleep(int(os.environ.get("OUTAGE_SECONDS", 0)))
    assert said in status(node)["last_error"] and 1 <= node.log().count(said) <= 1 + int(os.environ.get("OUTAGE_SECONDS", 0)) // 10
    assert "\nrqlite_cdc_waiting_batches 0" not in (page := node.get("/metrics").text) and "\nrqlite_cdc_waiting_batches " in page
    endpoint.says(202)
    taken.set()
    endpoint.wait_index(index)
    assert endpoint.ids() == list(range(1, 31))
    wait_until(lambda: "last_error" not in status(node), "no error")


def test_every_2xx_acknowledges_a_batch(node, directory, endpoint):
    node.start(*configured(directory, endpoint.url)).execute("CREATE TABLE t(a)")
    for code in (201, 204, 299):
        endpoint.says(code)
        endpoint.wait_index(write(node, "INSERT INTO t VALUES(1)"))
    assert counter(node, "retries") == 0


def test_with_a_limit_of_attempts_a_batch_is_dropped(node, directory, endpoint):
    endpoint.says(503)
    node.start(*configured(directory, endpoint.url, transmit_max_retries=3)).execute("CREATE TABLE t(a)", "INSERT INTO t VALUES(1)")
    wait_until(lambda: counter(node, "dropped_failed_to_send") == 1, "a batch that is dropped")
    assert len(endpoint.asked) == 3 and "after 3 retries, last error: HTTP request failed with status 503" in node.log()
    endpoint.says(200)
    endpoint.wait_index(write(node, "INSERT INTO t VALUES(2)"))
    assert endpoint.ids() == [2]


def test_what_waits_outlives_snapshots_and_restarts_and_what_was_taken_stays_so(node, mode, directory, endpoint):
    node.start("-changes-max-size=1", *configured(directory, endpoint.url), *["-on-disk"] * (mode == "disk")).execute("CREATE TABLE t(a)")
    index = write(node, "INSERT INTO t VALUES(1)")
    wait_until(lambda: node.get("/status").json["store"]["raft"]["applied_index"] > index and status(node)["highwater_mark"] == index, "the mark")
    endpoint.says(500)
    for end in node.kill, node.stop, node.kill:
        write(node, "INSERT INTO t VALUES(zeroblob(200000))")
        assert node.post("/snapshot?trailing_logs=1").status == 200
        index = write(node, "INSERT INTO t VALUES(1)")
        end()
        node.start()
    endpoint.says(200)
    endpoint.wait_index(index)
    assert endpoint.ids() == list(range(1, 8)) and not any("gap" in g for g in endpoint.groups())
    wait_until(lambda: write(node, "UPDATE t SET a = 2 WHERE rowid = 1") and len(os.listdir(node.in_data("changes"))) == 1, "room again")


def test_beyond_its_limit_the_oldest_is_given_up_and_the_endpoint_is_told(node, directory, endpoint):
    endpoint.says(500)
    node.start("-changes-max-size=0", *configured(directory, endpoint.url, max_queue_size=1 << 20)).execute("CREATE TABLE t(a)")
    indexes = [write(node, "INSERT INTO t VALUES(zeroblob(100000))") for _ in range(40)]
    node.wait_log("the changes of entries")
    assert Stream(node).status == 501
    assert sum(os.path.getsize(node.in_data("changes", f)) for f in os.listdir(node.in_data("changes"))) <= 1 << 20
    endpoint.says(200)
    groups = endpoint.wait_index(indexes[-1])
    gaps = [g for g in groups if "gap" in g]
    assert gaps and all(g["events"] == [] and g["index"] == g["gap"]["to"] < indexes[-5] for g in gaps)
    assert [g["index"] for g in groups if "gap" not in g] == [i for i in indexes if not any(g["gap"]["from"] <= i <= g["index"] for g in gaps)]
    assert counter(node, "dropped_cdc_events", "db") == len(gaps)


def test_what_a_full_disk_could_not_keep_is_told_as_a_gap(node, directory, endpoint, disk):  # noqa: F811
    endpoint.says(500)
    node.start(*configured(directory, endpoint.url), env=disk.env()).execute("CREATE TABLE t(a)")
    disk.fail("write", "ENOSPC", "/changes/")
    indexes = [write(node, "INSERT INTO t VALUES(zeroblob(100000))") for _ in range(10)]
    disk.heal()
    indexes += [write(node, "INSERT INTO t VALUES(1)") for _ in range(3)]
    endpoint.says(200)
    groups = endpoint.wait_index(indexes[-1])
    gaps = [g["gap"] for g in groups if "gap" in g]
    assert gaps and gaps[-1]["to"] < indexes[-2]
    assert [g["index"] for g in groups if "gap" not in g] == [i for i in indexes if not any(g["from"] <= i <= g["to"] for g in gaps)]


def test_a_batch_that_waits_to_be_full_is_not_given_up_with_the_feed(node, directory, endpoint):
    node.start("-changes-max-size=0", *configured(directory, endpoint.url, max_queue_size=1 << 20, max_batch_delay="1h", max_batch_size=2))
    node.execute("CREATE TABLE t(a)")
    endpoint.wait_index(write(node, *["INSERT INTO t VALUES(1)"] * 3))  # the third is read with those, and waits
    groups = endpoint.wait_index(index := write(node, "INSERT INTO t VALUES(zeroblob(3000000))"))
    assert endpoint.ids() == [1, 2, 3] and groups[-1]["gap"]["to"] == index


def test_a_gap_within_an_entry_is_no_double(node, directory, endpoint):
    endpoint.says(500)
    node.start("-changes-max-size=0", *configured(directory, endpoint.url, max_queue_size=1 << 20)).execute("CREATE TABLE t(a)")
    index = write(node, *["INSERT INTO t VALUES(zeroblob(4000))"] * 100)
    wait_until(lambda: endpoint.asked, "an attempt")
    last = [write(node, "INSERT INTO t VALUES(zeroblob(100000))") for _ in range(7)][-1]
    endpoint.says(200)
    assert [g["gap"]["to"] for g in endpoint.wait_index(last) if "gap" in g] == [index]


def test_a_recovery_is_told_as_a_gap_since_writes_may_be_lost(node, directory, endpoint):
    wait_marked(node, write(node.start(*configured(directory, endpoint.url)), "CREATE TABLE t(a)", "INSERT INTO t VALUES(1)"))
    node.stop()
    with open(node.in_data("raft", "peers.json"), "w", encoding="ascii") as f:
        json.dump([{"id": node.id, "address": "127.0.0.1:%d" % node.raft}], f)
    assert ["gap" in g for g in endpoint.wait_index(write(node.start(), "INSERT INTO t VALUES(2)"))] == [False, True, False]


def test_tls_is_as_the_file_says(node, directory):
    ca = Authority(directory, "ca")
    theirs, ours = ca.issue("theirs", sans="DNS:hook.example"), ca.issue("ours")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(theirs.cert, theirs.key)
    tls.load_verify_locations(ca.cert)
    tls.verify_mode = ssl.CERT_REQUIRED
    mine = {"cert_file": ours.cert, "key_file": ours.key}
    with Endpoint(tls) as endpoint:
        node.start(*configured(directory, endpoint.url, tls={"ca_cert_file": ca.cert, **mine})).execute("CREATE TABLE t(a)", "INSERT INTO t VALUES(1)")
        node.wait_log("error sending HTTP request")
        assert not endpoint.bodies
        for more in {"ca_cert_file": ca.cert, "server_name": "hook.example"}, {"insecure_skip_verify": True}:
            node.restart(*configured(directory, endpoint.url, tls={**mine, **more}))
            endpoint.wait_index(write(node, "INSERT INTO t VALUES(1)"))
        assert endpoint.ids() == [1, 2, 3]


# --- clusters --------------------------------------------------------------------------------


def test_the_next_leader_goes_on_at_the_mark(cluster, directory, endpoint, brisk):
    leader = cluster.start(3, *configured(directory, endpoint.url)).leader()
    leader.execute("CREATE TABLE t(a)")
    marked = write(leader, "INSERT INTO t VALUES(1)")
    for node in cluster.nodes:
        wait_marked(node, marked)
    endpoint.says(500)
    index = write(leader, "INSERT INTO t VALUES(2)")
    leader.kill()
    del endpoint.bodies[:]
    endpoint.says(200)

    def from_successor():
        """The endpoint may still read a request that the old leader sent before it was killed."""
        return [batch for batch in map(json.loads, list(endpoint.bodies)) if batch["node_id"] != leader.id]

    wait_until(from_successor, "a batch from the new leader")
    assert [(g["index"], e["new_row_id"]) for g in from_successor()[0]["payload"] for e in g["events"]] == [(index, 2)]


@pytest.mark.exhaustive
@pytest.mark.parametrize("away", [False, pytest.param(True, marks=pytest.mark.soak)], ids=["here", "away-for-long"])
def test_a_leader_that_was_sent_a_snapshot_has_older_changes_from_others(cluster, directory, endpoint, away):
    flags = configured(directory, endpoint.url, max_batch_size=50)
    leader = cluster.start(1, *flags).leader()
    leader.execute("CREATE TABLE t(a)")
    endpoint.wait_index(write(leader, "INSERT INTO t VALUES(1)"))
    endpoint.says(500)
    for _ in range(10):
        write(leader, *["INSERT INTO t VALUES(zeroblob(9000))"] * 20)
    assert leader.post("/snapshot?trailing_logs=1").status == 200
    new = [cluster.add(*flags), cluster.add(*flags)][0]
    cluster.wait_voters(3)
    if away:
        leader.kill()
        new, endpoint.asked = cluster.leader(), []
        wait_until(lambda: len(endpoint.asked) > 1, "attempts to tell of a gap", 60 + PATIENCE)
        leader.start()
        wait_until(lambda: int(endpoint.asked[-1]["Content-Length"]) > 9000, "attempts with the changes")
    else:
        wait_until(lambda: leader.post("/leader?wait", {"id": new.id}) and cluster.leader() is new, "the new node to lead")
    assert new.get("/db/changes?since=4").status == 410
    index = write(new, "INSERT INTO t VALUES(1)")
    endpoint.says(200)
    assert not any("gap" in g for g in endpoint.wait_index(index)) and endpoint.ids() == list(range(1, 203))


def test_what_the_leader_cannot_read_it_has_from_another(cluster, directory, endpoint, disk):  # noqa: F811
    endpoint.says(500)
    flags = configured(directory, endpoint.url)
    leader = cluster.make_node("1").start(*flags, env=disk.env())
    cluster.make_node("2").start("-join", "127.0.0.1:%d" % leader.raft, *flags)
    leader.execute("CREATE TABLE t(a)")
    disk.fail("read", "EIO", "/changes/")
    index = [write(leader, "INSERT INTO t VALUES(zeroblob(50000))") for _ in range(10)][-1]
    endpoint.says(200)
    assert not any("gap" in g for g in endpoint.wait_index(index)) and endpoint.ids() == list(range(1, 11))


def test_a_member_delivers_while_its_join_waits(cluster, directory, endpoint, brisk):
    cluster.start(2, "-join-interval", "1h", *configured(directory, endpoint.url))
    cluster.wait_voters(2)
    cluster[1].kill()
    cluster[2].kill().launch()
    wait_until(lambda: "sleeping" in cluster[2].log(), "a join that has failed")
    cluster[1].start()
    wait_until(lambda: cluster[1].post("/leader?wait", {"id": "2"}) and cluster.leader() is cluster[2], "the second to lead")
    cluster[2].write("CREATE TABLE t(a)", "INSERT INTO t VALUES(1)")
    wait_until(lambda: endpoint.ids() == [1], "the row")
    cluster[2].wait_log("node HTTP API available")  # nor does it sleep on
    cluster[2].stop()
    assert "stepping down as Leader before shutdown" in cluster[2].log()


def test_entries_that_have_changed_nothing_are_no_gap_and_do_not_wait(cluster, directory, endpoint):
    flags = configured(directory, endpoint.url)
    old = cluster.start(1, *flags).leader()
    endpoint.wait_index(index := write(old, "CREATE TABLE t(a)", "INSERT INTO t VALUES(1)"))
    wait_until(lambda: not status(old)["fifo"]["has_next"] and old.get("/status").json["store"]["raft"]["applied_index"] > index, "the mark")
    assert old.post("/snapshot?trailing_logs=1").status == 200
    new = [cluster.add(*flags), cluster.add(*flags)]
    cluster.wait_voters(3)
    for node in *new, new[0].restart():
        node.wait_rows("SELECT * FROM t", [[1]])
        wait_until(lambda n=node: not status(n)["fifo"]["has_next"], "nothing to wait")
    old.kill()
    assert not any("gap" in g for g in endpoint.wait_index(write(cluster.leader(), "INSERT INTO t VALUES(2)"))) and endpoint.ids() == [1, 2]


class Consumer:
    """Makes a Copy of what an endpoint takes.  Only after a load it asks for the rows there are."""

    def __init__(self, cluster, endpoint):
        self.cluster, self.endpoint, self.copy = cluster, endpoint, Copy()
        self.last, self.changes = (0, 0), 0

    def take_rows(self, at_least):
        with Stream(self.cluster.leader(), WHOLE + "&snapshot=1") as s:
            index = s.status == 200 and self.copy.take_rows(s)
        self.last = (index or 0, float("inf"))
        return self.last[0] >= at_least

    def catch_up(self):
        while self.endpoint.bodies:
            for group in json.loads(self.endpoint.bodies.pop(0))["payload"]:
                assert "gap" not in group
                if (group["index"], group.get("position", 0)) <= self.last:
                    continue
                self.last, rows = (group["index"], group.get("position", 0)), self.copy.rows
                if self.copy.apply(group):
                    self.changes += self.copy.rows - rows
                else:
                    wait_until(lambda g=group: self.take_rows(g["index"]), "the rows behind a load")
        return self.last[0]


@pytest.mark.soak
def test_a_copy_is_equal_through_kills_of_leaders_and_of_the_endpoint(cluster, directory, endpoint, brisk):
    wanted, seed = int(os.environ.get("CHANGES", 500)), int(os.environ.get("SEED", 1))
    rand, kills = random.Random(seed), 0
    cluster.start(3, "-raft-snap=200", "-raft-snap-int=200ms",
                  *configured(directory, endpoint.url, schema_changes=True, exact_values=True, high_watermark_interval="300ms"))
    writer, consumer = Writer(cluster.nodes, seed, loads=min(0.005, 20 / wanted)).set_up(), Consumer(cluster, endpoint)
    while consumer.changes < wanted or kills < 2:
        endpoint.answer = lambda path: rand.choice([200] * 5 + [500, None])
        for _ in range(50):
            writer.step()
        consumer.catch_up()
        endpoint.says(None)
        for _ in range(30):
            writer.step()
        leader = cluster.leader()
        leader.kill()
        kills += 1
        cluster.leader().post("/snapshot?trailing_logs=1")  # so that the other is often sent one
        leader.start()
    endpoint.says(200)
    last = writer.mark()
    wait_until(lambda: consumer.catch_up() >= last, "the last entry", 10 * PATIENCE)
    consumer.copy.check(cluster.leader())
    print("%d changes, %d leaders killed" % (consumer.changes, kills))


# --- the configuration -----------------------------------------------------------------------


@pytest.mark.parametrize("keys, said", [
    ({"tableFilter": "a"}, 'write "table_filter"'), ({"table-filter": "a"}, 'write "table_filter"'), ({"row_id_only": True}, 'write "row_ids_only"'),
    ({"ca_cert_file": "a"}, "wrong level"), ({"tls": {"row_ids_only": True}}, "wrong level"),
    ({"endpoint": "ftp://x"}, 'cdc: unsupported scheme "ftp"'), ({"endpoint": ""}, "endpoint must be"), ({"endpoint": "http://"}, "no host"),
    ({"max_batch_size": "3"}, "max_batch_size"), ({"max_batch_delay": "soon"}, "max_batch_delay"), ({"transmit_retry_policy": 2}, "linear"),
    ({"tls": {"ca_cert_file": "/nowhere"}}, "/nowhere"), ({"tls": 1}, "tls"),
    *(({"table_filter": p}, 'invalid regexp "%s": ' % p) for p in ("(", r"a\v", r"(a)\1", "a(?=b)", "a++", r"[\b]", "a{,2}", "(*ANY)", r"\h", "(?x)a"))])
def test_a_wrong_configuration_ends_the_start(directory, keys, said):
    code, _, log = run(*configured(directory, "stdout", **keys), os.path.join(directory, "data"))
    assert code == 1 and "failed to create CDC Service: failed to create CDC config: " in log and said in log, log
    assert not os.path.exists(os.path.join(directory, "data"))


def test_a_token_in_the_address_is_sent_and_not_shown(node, endpoint):
    endpoint.answer = lambda path: 500 if len(endpoint.asked) == 0 else 200 if path == "/hook?token=se,cret" else 404
    endpoint.wait_index(write(node.start("-cdc-config", endpoint.url + "?token=se,cret"), "CREATE TABLE t(a)", "INSERT INTO t VALUES(1)"))
    assert "cret" not in node.log() + node.get("/status").text + node.get("/debug/vars").text


@pytest.mark.parametrize("address, taken", [
    ("u:SEC,RET@127.0.0.1:1/h", True), ("SECRET@127.0.0.1:1", True), ("u:SEC@RET@[::1]:1/@h?SECRET", True), ("localhost/h?to=a@b&key=SECRET", True),
    ("me@127.0.0.1:1/SECRET@127.0.0.1:2/x", True),
    ("u:SECRET?x@127.0.0.1:1", False), ("u:123/SECRET@127.0.0.1:1", False), ("u:SEC#RET@127.0.0.1:1", False)])
def test_no_secret_of_the_address_is_shown(node, directory, address, taken):
    if taken:
        shown = node.start("-cdc-config", "http://" + address).get("/status").text + node.get("/debug/vars").text + node.log()
    else:
        code, _, shown = run("-cdc-config", "http://" + address, os.path.join(directory, "data"))
        assert code == 1 and "in a password, write" in shown
    assert not re.search(r"\bSEC(RET)?\b|\bRET\b", shown)


def test_what_is_odd_but_right_is_taken(node, directory):
    node.start(*configured(directory, "stdout", table_filter=r"(?i)(?P<n>[]+(?[:alpha:]\d]+?)\Q(?=\E\pL\x41\z", max_batch_size=-1,
                           transmit_timeout=0, transmit_max_retries=None, transmit_retry_policy=1, comment=3))
    assert 'the key "comment" is not known' in node.log() and node.log().count("is not known") == 1
