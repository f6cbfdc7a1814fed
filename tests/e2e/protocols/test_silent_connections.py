"""Keepalive, streams whose reader is gone, and deadlines during a transfer."""
import re
import subprocess
import time

import frames
import pytest
from conftest import PATIENCE, wait_until
from far_clients import line_client, sockets_of, wait_keepalive
from followers import Stream
from test_librqlite import compiled, tree  # noqa: F401
from test_shell import RQLITE


@pytest.fixture
def server(net_cluster):
    return net_cluster.add("-http-stall-timeout", "1s")


def test_both_ends_of_the_shells_connection_have_keepalive(net, server):
    far = net.host()
    with far.popen([RQLITE, "-H", server.host, "-p", str(server.http)], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as shell:
        shell.stdin.write(b"SELECT 1;\n")
        shell.stdin.flush()
        wait_keepalive(far, server.machine)


@pytest.mark.exhaustive
def test_both_ends_of_the_c_clients_connection_have_keepalive(net, server, tree):  # noqa: F811
    far = net.host()
    with line_client(far, [compiled(tree, "transfer"), f"{server.host}:{server.raft}", "60000"]) as run:
        run("SELECT 1")
        wait_keepalive(far, server.machine)


@pytest.mark.soak
def test_a_late_response_passes_a_firewall_that_forgets_idle_connections(net, net_cluster):
    node, far = net_cluster.add("-write-queue-timeout", "25s"), net.host()
    node.write("CREATE TABLE t(v)")
    net.forget_idle(far, seconds=20)
    with far.entered():
        assert node.post("/db/execute?queue&wait&timeout=60s", ["INSERT INTO t VALUES(1)"], timeout=45).status == 200


@pytest.mark.soak
def test_a_stream_ends_if_its_reader_is_gone_but_not_if_it_pauses(net, server):
    server.write("CREATE TABLE t(v)")
    gone, paused = net.host(), net.host()
    with gone.entered():
        lost = Stream(server)
    with paused.entered():
        kept = Stream(server, window=2048)
    server.write("INSERT INTO t VALUES(hex(randomblob(5000)))")  # closes that window
    net.cut(gone)
    server.write("INSERT INTO t VALUES('last')")
    wait_until(lambda: not sockets_of(server.machine, gone), "the end of the abandoned connection")
    time.sleep(6)  # another heartbeat, at which the paused reader is checked
    assert sockets_of(server.machine, paused)
    while "last" not in str(message := kept.message()):
        assert message is not None
    lost.close()
    kept.close()


@pytest.mark.soak
def test_an_idle_timeout_spares_a_response_that_is_still_arriving(net, net_cluster):
    """The response fits into the socket's buffer, and the client sends a frame for each part."""
    node, far = net_cluster.add("-http-idle-timeout", "1s"), net.host()
    net.shape(rtt_ms=20, mbit=1, queue_ms=20_000)
    with node.machine.entered(), open("/proc/sys/net/ipv4/tcp_wmem", "w", encoding="ascii") as limits:
        limits.write("4096 4000000 4000000")
    node.restart("-http-idle-timeout", "1s")
    with far.entered():
        client = frames.Client(node.http, (4).to_bytes(2, "big") + (1 << 24).to_bytes(4, "big"), node.host)
    with client:
        client.send(frames.frame(frames.WINDOW_UPDATE, 0, 0, (1 << 24).to_bytes(4, "big")))
        client.get(1, "/db/query?q=SELECT+hex(zeroblob(700000))")
        _, last = client.until(lambda kind, flags, *_: client.send(frames.frame(frames.PING, 0, 0, bytes(8))) and
                               kind == frames.DATA and flags & frames.END_STREAM)
    assert last


@pytest.mark.exhaustive
def test_the_shell_names_its_timeout_when_a_result_is_cut_short(net, server):
    far = net.host()
    net.shape(mbit=1)
    done = far.run([RQLITE, "-H", server.host, "-p", str(server.http), "-t", "3s"], input="SELECT hex(zeroblob(5000000));\n",
                   capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert re.search(r"\d+ bytes had arrived, but -t limits the whole request", done.stderr)


@pytest.mark.exhaustive
def test_the_c_client_names_its_timeout_when_a_result_is_cut_short(net, net_cluster, tree):  # noqa: F811
    node, far = net_cluster.add(), net.host()
    net.shape(mbit=1)
    with line_client(far, [compiled(tree, "transfer"), f"{node.host}:{node.raft}", "3000"]) as run, \
            pytest.raises(AssertionError, match="timeout_ms limits the whole call"):
        run("SELECT 1, zeroblob(5000000)")


def test_an_http2_upload_may_have_8_mb_in_flight(node):
    node.start()
    with frames.Client(node.http) as client:
        client.send(frames.frame(frames.HEADERS, frames.END_HEADERS, 1, frames.request("/db/query", "POST")),
                    frames.frame(frames.DATA, 0, 1, b" " * 16000))
        earlier, last = client.until(lambda kind, _, stream, __: (kind, stream) == (frames.WINDOW_UPDATE, 1))
    credit = [(stream, int.from_bytes(payload, "big")) for kind, _, stream, payload in [*earlier, last] if kind == frames.WINDOW_UPDATE]
    assert {stream for stream, size in credit if size >= 8_000_000} == {0, 1}
