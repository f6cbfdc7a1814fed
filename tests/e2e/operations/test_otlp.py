"""-otlp-endpoint: metrics for an OpenTelemetry collector."""
import json
import os
import socket
import struct
import subprocess
import time
import uuid

import pytest

import toolbox
from certificates import Authority
from conftest import E2E, PATIENCE, die_with_us, free_ports, read_all, run, wait_until

FAILED = "error exporting metrics: "
OFTEN, NEVER = ("-otlp-metrics-interval", "50ms"), ("-otlp-interval", "1h")


class Push:
    def __init__(self, line):
        assert line["unknown_bytes"] == 0
        (whole,) = line["request"]["resourceMetrics"]
        (scope,) = whole["scopeMetrics"]
        self.client, self.seconds_left, self.metadata = line["client"], line["seconds_left"], line["metadata"]
        self.resource = {a["key"]: a["value"]["stringValue"] for a in whole["resource"]["attributes"]}
        self.metrics = {m["name"]: m for m in scope["metrics"]}
        assert (len(self.resource), len(self.metrics)) == (len(whole["resource"]["attributes"]), len(scope["metrics"]))

    def point(self, name):
        m = self.metrics[name]
        (point,) = (m.get("sum") or m["gauge"])["dataPoints"]
        return point

    def value(self, name):
        return int(self.point(name)["asInt"])

    def form(self, name):
        m = self.metrics[name]
        if "sum" in m:
            assert m["sum"]["aggregationTemporality"] == "AGGREGATION_TEMPORALITY_CUMULATIVE"
        return "gauge" if "gauge" in m else "counter" if m["sum"].get("isMonotonic") else "sum", m.get("unit", "")


class Collector:
    """otlp_collector.py.  It tells nodes apart by their IDs."""

    def __init__(self, directory):
        python = toolbox.python_with("otlp", "grpcio", "opentelemetry-proto")
        self.ca, self.path = Authority(directory), os.path.join(directory, "requests")
        pair = self.ca.issue("collector", sans="IP:127.0.0.1")
        self.process = subprocess.Popen([python, os.path.join(E2E, "otlp_collector.py"), self.path,
                                         self.ca.cert, pair.cert, pair.key], stdout=subprocess.PIPE, preexec_fn=die_with_us)
        self.ports = json.loads(self.process.stdout.readline())

    def at(self, port, host="127.0.0.1"):
        return "-otlp-endpoint", "%s:%d" % (host, self.ports[port])

    def pushes(self, node):
        with open(self.path, encoding="utf-8") as f:
            return [Push(json.loads(line)) for line in f if line.endswith("\n") and node.id in line]

    def wait(self, node, n=1):
        return wait_until(lambda: self.pushes(node)[n - 1:], "%d pushes" % n)[0]


@pytest.fixture(scope="module")
def collector(tmp_path_factory):
    c = Collector(str(tmp_path_factory.mktemp("collector")))
    with c.process:
        yield c
        c.process.kill()


@pytest.fixture
def node(make_node):
    return make_node(uuid.uuid4().hex)


def with_attributes(text):
    return dict(os.environ, OTEL_RESOURCE_ATTRIBUTES=text)


def failures(node):
    return [line.partition(FAILED)[2] for line in node.log().splitlines(keepends=True)
            if line.startswith("[otlp-metrics] ") and FAILED in line and line.endswith("\n")]


# --- what is sent --------------------------------------------------------------------------------


@pytest.mark.exhaustive
def test_the_last_push_has_every_number_of_debug_vars(node, collector):
    before = time.time_ns()
    node.start(*collector.at("clear"), "-otlp-insecure", *NEVER)
    node.execute("CREATE TABLE t(x)", "INSERT INTO t VALUES(1)")
    variables = {"rqlite.%s.%s" % (group, key): value for group, values in node.get("/debug/vars").json.items()
                 if group != "memstats" for key, value in values.items()}
    node.wait_log("node HTTP API available")
    log = node.stop().log()
    (push,) = collector.pushes(node)
    assert FAILED not in log and log.endswith("rqlite server stopped\n")
    assert push.seconds_left <= 5
    assert set(push.metrics) == set(variables) | {"process.cpu.time", "process.memory.usage"}
    for name in "rqlite.http.executions", "rqlite.http.execute_stmts_rx", "rqlite.http.num_readyz":
        assert push.value(name) == variables[name] > 0
    for name in variables:
        point, counts = push.point(name), push.form(name)[0] == "counter"
        assert set(point) == {"asInt", "timeUnixNano"} | ({"startTimeUnixNano"} if counts else set()), name
        assert not counts or push.value(name) >= variables[name]
    point = push.point("rqlite.http.executions")
    assert before < int(point["startTimeUnixNano"]) < int(point["timeUnixNano"]) < time.time_ns()
    assert 0 < push.point("process.cpu.time")["asDouble"] < PATIENCE
    assert push.value("process.memory.usage") > 1 << 20
    forms = {
        "process.cpu.time": ("counter", "s"),
        "process.memory.usage": ("sum", "By"),
        "rqlite.store.num_snapshots": ("counter", ""),
        "rqlite.store.fsm_apply_duration_us": ("gauge", "us"),
        "rqlite.store.auto_vacuum_duration": ("gauge", "ms"),
        "rqlite.snapshot.plan.checkpoint_duration_ms": ("gauge", "ms"),
        "rqlite.cdc.service.fifo_size": ("gauge", ""),
        "rqlite.cdc.service.num_bytes_tx": ("counter", ""),
        "rqlite.db.precompact_wal_size": ("gauge", "By"),
        "rqlite.db.compacted_wal_size": ("gauge", "By"),
        "rqlite.db.wal.compact_frames_ratio": ("gauge", "1"),
        "rqlite.db.wal.compact_frames_input": ("gauge", ""),
        "rqlite.db.wal.compact_frames_output": ("gauge", ""),
        "rqlite.snapshot.persist_size": ("gauge", "By"),
        "rqlite.snapshot.reap_snapshots": ("gauge", ""),
        "rqlite.snapshot.reap_wals": ("gauge", ""),
        "rqlite.snapshot.reap_total": ("counter", ""),
        "rqlite.uploader.last_upload_bytes": ("gauge", "By"),
        "rqlite.uploader.total_upload_bytes": ("counter", "By"),
    }
    assert {name: push.form(name) for name in forms} == forms


@pytest.mark.exhaustive
@pytest.mark.parametrize("for_metrics, expected", [("", {"api-key": "hunter2==", "authorization": "Basic a,b"}),
                                                   ("tenant=7", {"tenant": "7"})])
def test_headers_come_from_the_environment(node, collector, for_metrics, expected):
    general = "api-key=replaced,API-key=hunter2==, Authorization = Basic%20a%2Cb ,,Token: hunter2,bad name=hunter2,split=hunter2%0D%0Ax: y,te=hunter2"
    node.start(*collector.at("clear"), "-otlp-insecure", *OFTEN,
               env=dict(os.environ, OTEL_EXPORTER_OTLP_HEADERS=general, OTEL_EXPORTER_OTLP_METRICS_HEADERS=for_metrics))
    assert {k: v for k, v in collector.wait(node).metadata.items() if k not in ("user-agent", "accept", "content-length")} == expected
    assert node.log().count("ignoring an OTLP header") == (0 if for_metrics else 4)
    assert "hunter2" not in node.log() + node.get("/status").text


@pytest.mark.exhaustive
def test_pushes_come_in_each_interval_and_count_from_the_start(node, collector):
    flag, address = collector.at("clear")
    node.start(flag, address, "-otlp-insecure", *OFTEN)
    assert node.wait_log("reporting metrics to %s every 50ms" % address).startswith("[otlp-metrics] ")
    assert node.get("/status").json["otlp_metrics"] == {"endpoint": address, "insecure": True, "interval": "50ms",
                                                        "no_verify": False, "running": True}
    collector.wait(node)
    for n in 1, 2:
        node.query("SELECT 1")
        wait_until(lambda n=n: collector.pushes(node)[-1].value("rqlite.http.queries") == n, "the query in a push")
    assert len({p.point("rqlite.http.queries")["startTimeUnixNano"] for p in collector.pushes(node)}) == 1
    assert not failures(node)


def test_without_an_endpoint_there_is_nothing_of_it(node):
    assert "otlp_metrics" not in node.start().get("/status").json
    assert "otlp-metrics" not in node.stop().log()


@pytest.mark.exhaustive
def test_the_resource_names_the_node_and_has_what_the_environment_adds(node, collector):
    node.start(*collector.at("clear", host=""), "-otlp-insecure", *OFTEN, env=with_attributes(
        "region=us, team = a%2Cb%3d%C3%A4+ ,region=eu,,alone,=x,empty=,sum=1=1,odd=%zz%00%4,latin=%E4,service.name=other"))
    version = node.get("/status").json["build"]["version"]
    assert collector.wait(node).resource == {
        "service.name": "rqlite", "service.version": version, "service.instance.id": node.id,
        "telemetry.sdk.name": "rqlited", "telemetry.sdk.language": "c", "telemetry.sdk.version": version,
        "region": "eu", "team": "a,b=ä+", "empty": "", "sum": "1=1", "odd": "%zz%00%4", "latin": "?"}


# --- TLS -----------------------------------------------------------------------------------------


@pytest.mark.exhaustive
def test_a_collector_is_trusted_by_its_ca_or_unseen(node, collector):
    for n, flags in enumerate([("-otlp-ca-cert", collector.ca.cert), ("-otlp-no-verify",)], 1):
        node.start(*collector.at("tls"), *NEVER, *flags).wait_log("reporting metrics")
        status = node.get("/status").json["otlp_metrics"]
        assert (status["insecure"], status["no_verify"]) == (False, n == 2)
        assert not failures(node.stop())
        assert len(collector.pushes(node)) == n


@pytest.mark.exhaustive
@pytest.mark.parametrize("case", ["system's CAs", "another CA", "another name", "no certificate", "clear text there",
                                  "clear text here"])
def test_nothing_is_sent_where_tls_does_not_fit(node, collector, directory, case):
    trusting = ("-otlp-ca-cert", collector.ca.cert)
    flags, said = {
        "system's CAs": (collector.at("tls"), "certificate"),
        "another CA": ((*collector.at("tls"), "-otlp-ca-cert", Authority(directory, "other").cert), "certificate"),
        "another name": ((*collector.at("tls", host="localhost"), *trusting), "localhost"),
        "no certificate": ((*collector.at("mutual"), *trusting), ""),
        "clear text there": (collector.at("clear"), ""),
        "clear text here": ((*collector.at("tls"), "-otlp-insecure"), ""),
    }[case]
    assert said in node.start(*flags, *OFTEN).wait_log(FAILED)
    assert not collector.pushes(node)


@pytest.mark.exhaustive
def test_the_node_shows_its_certificate_as_it_is_now(node, collector):
    pair = collector.ca.issue("first")
    node.start(*collector.at("mutual"), "-otlp-ca-cert", collector.ca.cert, "-otlp-cert", pair.cert, "-otlp-key", pair.key,
               *OFTEN)
    assert collector.wait(node).client == ["first"]
    collector.ca.issue("second").install(pair)
    wait_until(lambda: collector.pushes(node)[-1].client == ["second"], "the new certificate")


def test_files_that_are_of_no_use_end_the_start(directory):
    ca, data = Authority(directory), os.path.join(directory, "data")
    a, b = ca.issue("a"), ca.issue("b")
    for flags in ("-otlp-ca-cert", a.key), ("-otlp-cert", a.cert, "-otlp-key", b.key):
        status, _, said = run("-otlp-endpoint", "localhost:4317", *flags, data)
        assert status == 1 and "failed to start OTLP metrics: " in said, said
        assert not os.path.exists(data)


# --- collectors that fail ------------------------------------------------------------------------


@pytest.mark.exhaustive
@pytest.mark.parametrize("answer, said", [
    ("refusal", "rpc error: code = ResourceExhausted desc = 100% voll, überall"),
    ("late refusal", "rpc error: code = Unavailable desc = not now"),
    ("part", "3 data points rejected: too old")])
def test_what_a_collector_refuses_is_logged_and_not_repeated(node, collector, answer, said):
    node.start(*collector.at("clear"), "-otlp-insecure", *NEVER, env=with_attributes("answer=" + answer))
    node.wait_log("reporting metrics")
    assert failures(node.stop()) == [said + "\n"]
    assert len(collector.pushes(node)) == 1


def test_a_collector_that_is_not_there_costs_a_line_for_each_attempt(node):
    node.start("-otlp-endpoint", "127.0.0.1:%d" % free_ports(1)[0], *OFTEN)
    assert "connect" in wait_until(lambda: failures(node)[2:], "three attempts")[0]
    node.execute("CREATE TABLE t(x)")
    node.stop()


@pytest.fixture
def listener(node):
    """Where the node, which is started, pushes to."""
    with socket.create_server(("127.0.0.1", 0)) as s:
        s.settimeout(PATIENCE)
        node.start("-otlp-endpoint", "127.0.0.1:%d" % s.getsockname()[1], "-otlp-insecure", *OFTEN)
        yield s


DATA, HEADERS, RST_STREAM, SETTINGS, END_STREAM, END_HEADERS = 0, 1, 3, 4, 1, 4


def frame(kind, flags, payload, stream=1):
    return struct.pack(">I", len(payload))[1:] + struct.pack(">BBI", kind, flags, stream) + payload


def headers(fields, end=0):
    """Each as a literal of less than 127 bytes (RFC 7541, 6.2.2)."""
    return frame(HEADERS, END_HEADERS | end, b"".join(
        b"\0" + b"".join(bytes([len(text)]) + text.encode() for text in field) for field in fields.items()))


def message(data, compressed=0):
    return struct.pack(">BI", compressed, len(data)) + data


def answer_of(*parts, status="0"):
    return (headers({":status": "200"}) + b"".join(frame(DATA, 0, part) for part in parts) +
            headers({"grpc-status": status} if status else {"other": "x"}, END_STREAM))


def take_request(listener):
    """The connection of the next push, once all of that has come."""
    s = listener.accept()[0]
    s.settimeout(PATIENCE)
    with s.makefile("rb") as f:
        assert f.read(24).startswith(b"PRI * HTTP/2.0")
        s.sendall(frame(SETTINGS, 0, b"", 0))
        while True:
            head = f.read(9)
            f.read(int.from_bytes(head[:3], "big"))
            if head[3] == DATA and head[4] & END_STREAM:
                return s


def test_whatever_a_collector_answers_is_one_line_of_the_log(node, listener):
    for n, (answer, said) in enumerate([
            (b"HTTP/1.1 400 Bad Request\r\n\r\n", ""),
            (b"", ""),
            (headers({":status": "200"}) + frame(RST_STREAM, 0, b"\0\0\0\2"), ""),
            (headers({":status": "502"}, END_STREAM), "no status of gRPC: HTTP 502"),
            (headers({":status": "307", "location": "/", "grpc-status": "0"}, END_STREAM), "HTTP 307"),
            (answer_of(message(b""), status=None), "no status of gRPC: HTTP 200"),
            (answer_of(status="17"), "code = Unknown"),
            (answer_of(status="-1"), "code = Unknown"),
            (headers({":status": "200", "grpc-status": "13", "grpc-message": "a%0A[store] b%1B%FF%"}, END_STREAM),
             "code = Internal desc = a"),
            (answer_of(), "not one uncompressed message"),
            (answer_of(b"\0\0"), "not one uncompressed message"),
            (answer_of(b"\0\xff\xff\xff\xff"), "not one uncompressed message"),
            (answer_of(message(b""), message(b"")), "not one uncompressed message"),
            (answer_of(message(b"", compressed=1)), "not one uncompressed message"),
            (answer_of(message(b"\x0a\x7f")), "its response cannot be read"),
            (answer_of(message(b"\x0a\x00" * 8000)), "its response cannot be read"),
            (answer_of(message(b"\x0a\x0f\x08\x01\x12\x0ba\n[store] b")), "1 data points rejected: a"),
            (answer_of(*[bytes(16000)] * 5), "the response has more than 65536 bytes")]):
        with take_request(listener) as s:
            s.sendall(answer)
            if not answer:
                s.shutdown(socket.SHUT_WR)
            line = wait_until(lambda n=n: failures(node)[n:], "the line for %r" % answer[:80])[0]
        assert said in line and line[:-1].isprintable(), (answer[:80], line)
    with take_request(listener) as s:  # and a good one, in pieces, is none
        s.sendall(answer_of(b"\0\0", b"\0\0\0"))
        read_all(s)
    with take_request(listener):
        assert len(failures(node)) == n + 1 and "\n[store] b" not in node.log()
        node.execute("CREATE TABLE t(x)")


@pytest.mark.exhaustive
def test_a_collector_that_hangs_holds_up_the_shutdown_for_one_push_and_nothing_else(node, listener):
    with take_request(listener):
        node.execute("CREATE TABLE t(x)")
        assert node.get("/status").json["otlp_metrics"]["running"]
        node.process.terminate()
        node.wait_log("store closed")
        began = time.monotonic()
        with take_request(listener):  # the last one
            assert node.wait_end() == 0
        assert time.monotonic() - began < 9  # 5 s, and room for a busy machine; other pushes have 10
    after = node.log().partition("store closed")[2]
    assert FAILED in after and "canceled" not in after and "rqlite server stopped" in after, after


@pytest.mark.soak
def test_a_push_that_hangs_is_given_up_for_the_next(node, listener):
    with take_request(listener), take_request(listener):
        assert "timed out" in failures(node)[0]
