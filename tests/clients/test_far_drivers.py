"""The Python and Go drivers and statement forwarding behind a slow link."""
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
from conftest import wait_until
from far_clients import IDLE, MBIT, PATIENT, SCHEMA, TRANSFERS, check_keeps_lease, line_client, sockets_of, wait_keepalive
from run_fixtures import PROGRAMS, PYTHON, Launcher
from test_go_driver import SOURCE, go


@pytest.fixture(scope="module")
def go_transfer(tmp_path_factory):
    program = tmp_path_factory.mktemp("go") / "transfer"
    go(SOURCE, "build", "-buildvcs=false", "-o", program, "./transfer")
    return program


@pytest.fixture(params=["python", "go", "forwarding"])
def connect(request, tmp_path):
    """Comes before the network, which cannot reach a package registry."""
    program = request.getfixturevalue("go_transfer") if request.param == "go" else None

    def start(host, node):
        address = f"{node.host}:{node.http}"
        if request.param != "forwarding":
            return line_client(host, [program, address] if program else [sys.executable, PROGRAMS / "transfer.py", address])
        launcher = Launcher(tmp_path)
        command = launcher.command([PYTHON, PROGRAMS / "transfer.py"], [])
        command[command.index("--nodes") + 1] = address
        return line_client(host, command, cwd=tmp_path, env=launcher.env)
    return start


@pytest.mark.soak("*-upload", "python-download", "go-download")
@pytest.mark.parametrize("transfer", TRANSFERS)
def test_a_transfer_keeps_the_lease(connect, net, net_cluster, transfer):
    leader, far = net_cluster.add(*IDLE, *PATIENT), net.host()
    leader.write(*SCHEMA)
    net.shape(rtt_ms=20, mbit=MBIT)
    with connect(far, leader) as run:
        check_keeps_lease(leader, run, transfer)


@pytest.mark.soak("forwarding", "python")
def test_an_upload_behind_a_long_queue_is_sent_once(connect, net, net_cluster):
    """The queue takes longer to drain than the clients wait for a ping."""
    node, far = net_cluster.add(), net.host()
    node.write(*SCHEMA)
    net.shape(rtt_ms=20, mbit=1, queue_ms=10_000)
    with connect(far, node) as run:
        run("SELECT 1")
        before = received_bytes(node)
        run("INSERT INTO big VALUES(?)", 900_000)
        assert received_bytes(node) - before < 1_200_000


def test_connections_have_keepalive(connect, net, net_cluster):
    node, far = net_cluster.add(), net.host()
    with connect(far, node) as run:
        run("SELECT 1")
        wait_keepalive(far, node.machine)


@pytest.mark.soak("forwarding", "go")
def test_a_result_that_is_being_read_may_have_2_mb_in_flight(connect, net, net_cluster):
    node, far = net_cluster.add(), net.host()
    net.shape(rtt_ms=200)
    with connect(far, node) as run, ThreadPoolExecutor() as pool:
        rows = pool.submit(run, "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 400) SELECT i, zeroblob(60000) FROM n")
        unacknowledged = []
        wait_until(lambda: unacknowledged.extend(int(line.split()[1]) for line in sockets_of(node.machine, far)) or rows.done(), "the rows")
    assert rows.result() == 400 and max(unacknowledged) > 2_000_000


def received_bytes(node):
    with open(f"/proc/{node.process.pid}/net/dev", encoding="ascii") as table:
        return next(int(line.split()[1]) for line in table if "tun0" in line)
