"""The test network applies the faults that other tests rely on. Only lower bounds on time are asserted."""
import os
import socket
import subprocess
import sys
import threading
import time

import pytest
from conftest import PATIENCE, read_all, wait_until
from namespaces import SlowDisk


def connect(a, b):
    with b.entered(), socket.create_server((b.address, 0)) as server, a.entered():
        return socket.create_connection(server.getsockname(), PATIENCE), server.accept()[0]


def transfer_seconds(a, b, size):
    sender, receiver = connect(a, b)
    data, start = os.urandom(size), time.monotonic()
    with sender, receiver:
        threading.Thread(target=lambda: (sender.sendall(data), sender.shutdown(socket.SHUT_WR))).start()
        assert read_all(receiver) == data
    return time.monotonic() - start


def assert_dropped(net, a, b, sender, receiver):
    before = net.dropped_packets(a, b)
    sender.send(b"x")
    wait_until(lambda: net.dropped_packets(a, b) > before, "a dropped packet")
    with pytest.raises(BlockingIOError):
        receiver.recv(1, socket.MSG_DONTWAIT)


def test_links_delay_limit_and_lose_packets(net):
    a, b = net.host(), net.host()
    net.shape(rtt_ms=100)
    assert transfer_seconds(a, b, 1) >= 0.05
    net.shape(mbit=40, queue_ms=2)
    assert transfer_seconds(a, b, 1_000_000) >= 0.2
    assert net.delivered_bytes(a, b) > 1_000_000
    net.shape(loss=0.03)
    transfer_seconds(b, a, 1_000_000)
    assert net.dropped_packets(b, a) > 0
    transfer_seconds(net.local, a, 1_000_000)
    assert net.dropped_packets(net.local) == 0


def test_connection_survives_a_cut_but_not_a_firewall(net):
    a, b = net.host(), net.host()
    sender, receiver = connect(a, b)
    with sender, receiver:
        net.cut(a)
        assert_dropped(net, a, b, sender, receiver)
        net.restore()
        assert receiver.recv(1) == b"x"
        net.drop_established(a, b)
        assert_dropped(net, a, b, sender, receiver)
    sender, receiver = connect(a, b)
    with sender, receiver:
        time.sleep(0.2)
        net.forget_idle(a, seconds=0.1)
        assert_dropped(net, a, b, sender, receiver)


def test_slow_disk_changes_while_the_program_runs(directory):
    disk = SlowDisk(os.path.join(directory, "delay"))
    script = "import os, time\nprint(flush=True)\ninput()\nt = time.monotonic()\nos.fdatasync(1)\nprint(time.monotonic() - t)"
    with subprocess.Popen(disk.command([sys.executable, "-c", script]), stdin=subprocess.PIPE, stdout=subprocess.PIPE) as p:
        p.stdout.readline()
        disk.set(200)
        assert float(p.communicate(b"\n")[0]) >= 0.2


def test_nodes_run_on_their_own_hosts(net, net_cluster):
    first, second = net_cluster.start(2, sync_ms=0).nodes
    second.write("CREATE TABLE t AS SELECT 1")
    first.wait_rows("SELECT * FROM t", [[1]])
    assert net.delivered_bytes(first, second) > 0
