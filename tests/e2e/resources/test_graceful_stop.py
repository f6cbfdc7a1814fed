"""A graceful stop under load keeps the leader reachable, and stores queued writes [reads-and-writes#queued-writes]."""
import contextlib
import http.client
import itertools
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from conftest import wait_until
from test_entries_that_end_nodes import Boom
from test_write_order import JSON, stored
from write_backlog import COSTLY, SMALL

pytestmark = pytest.mark.exhaustive
SLOW = "INSERT INTO load SELECT boom('20ms') FROM (VALUES (1), (2), (3), (4), (5))"


@contextlib.contextmanager
def steady_backlog(leader, node):
    """25 clients keep 2.5 s of writes waiting. Yields the list of their statuses."""
    statuses, done = [], threading.Event()

    def write():
        with contextlib.suppress(OSError, http.client.HTTPException):
            while not done.is_set():
                statuses.append(node.post(JSON, [SLOW]).status)

    leader.execute("CREATE TABLE load(v)")
    with ThreadPoolExecutor(25) as pool:
        for _ in range(25):
            pool.submit(write)
        try:
            wait_until(lambda: leader.get("/status").json["store"]["write_backlog"]["work_seconds"] > 2, "the backlog")
            yield statuses
        finally:
            done.set()


def stop_all(cluster):
    for node in cluster.nodes:
        node.process.send_signal(signal.SIGTERM)


def restart_all(cluster, flags):
    assert [node.wait_end() for node in cluster.nodes] == [0, 0, 0]
    assert not any("given up" in node.log() for node in cluster.nodes)
    for node in cluster.nodes:
        node.launch(*flags)
    cluster[1].wait_ready()


@pytest.mark.soak
def test_a_leader_whose_backlog_is_refilled_steps_down_before_it_closes_its_port(cluster, directory):
    leader, follower = cluster.start(3, *Boom(directory).flags).leader(), cluster.follower()
    with steady_backlog(leader, follower) as statuses:
        log = leader.stop().log()
    assert log.index("stepping down as Leader") < log.index("closing HTTP service")
    assert set(statuses) == {200}


def test_a_leader_does_not_wait_for_queued_writes_with_its_http_port_closed(cluster):
    leader, follower = cluster.start(3).leader(), cluster.follower()
    leader.execute("CREATE TABLE t(name)")
    assert follower.post(JSON + "?queue&wait", [SMALL % 0]).status == 200
    leader.process.send_signal(signal.SIGTERM)
    while_closed = 0
    while "stepping down as Leader" not in leader.log():
        assert follower.post(JSON + "?queue&wait", [SMALL % 0]).status == 200
        while_closed += "closing HTTP service" in leader.log()
        time.sleep(0.2)
    assert while_closed < 12 and leader.wait_end() == 0


@pytest.mark.soak
def test_stopping_the_whole_cluster_stores_all_queued_writes(cluster, directory):
    flags = Boom(directory).flags
    cluster.start(3, *flags).leader().execute("CREATE TABLE t(name)")
    follower = cluster.follower()
    for i in range(60):  # With an option, each is a batch of its own.
        assert follower.post("/db/execute?queue&db_timeout=1m", [COSTLY % i]).status == 200
    wait_until(lambda: all(node.query("SELECT 1 FROM t", params="?level=none") for node in cluster.nodes), "the first batch")
    stop_all(cluster)
    restart_all(cluster, flags)
    assert stored(cluster[1], 60) == list(range(60))


@pytest.mark.soak
def test_a_waiting_leader_queues_no_writes_that_its_stopping_followers_could_not_store(cluster):
    leader = cluster.add("-raft-priority", "5")
    cluster.start(3).leader().execute("CREATE TABLE t(name)")

    def count_accepted():
        with contextlib.suppress(OSError, http.client.HTTPException):
            for i in itertools.count():
                if leader.post(JSON + "?queue", [SMALL % i]).status != 200:
                    break
                time.sleep(0.02)
        return i

    with ThreadPoolExecutor(1) as pool:
        accepted = pool.submit(count_accepted)
        try:
            wait_until(lambda: all(node.query("SELECT 1 FROM t", params="?level=none") for node in cluster.nodes), "the first batch")
        finally:
            stop_all(cluster)
    restart_all(cluster, [])
    assert stored(leader, accepted.result())[:accepted.result()] == list(range(accepted.result()))


@pytest.mark.parametrize("flags", [["-raft-priority", "10"], pytest.param(["-raft-shutdown-stepdown=false"], marks=pytest.mark.soak)],
                         ids=["priority", "no-stepdown"])
def test_a_stopping_leader_takes_queued_writes_while_it_is_ready(cluster, flags):
    leader = cluster.add(*flags)
    cluster.start(3).leader().execute("CREATE TABLE t(name)")
    assert leader.post(JSON + "?queue&wait", [SMALL % 0]).status == 200
    leader.process.send_signal(signal.SIGTERM)
    accepted = 1
    with contextlib.suppress(OSError, http.client.HTTPException):  # its port has closed
        while (response := leader.post(JSON + "?queue", [SMALL % accepted])).status == 200:
            accepted += 1
        assert leader.get("/readyz").status != 200, response
    assert leader.wait_end() == 0
    assert stored(cluster.leader(), accepted)[:accepted] == list(range(accepted))


@pytest.mark.soak
def test_followers_stay_for_queued_writes_that_wait_behind_other_writes(cluster, directory):
    flags = Boom(directory).flags
    leader, follower = cluster.start(3, *flags).leader(), cluster.follower()
    leader.execute("CREATE TABLE t(name)")
    assert leader.post(JSON + "?queue&wait", [SMALL % 0]).status == 200
    with contextlib.ExitStack() as stack:
        for _ in range(25):
            stack.enter_context(contextlib.closing(leader.connect())).request("POST", JSON, f'["{SLOW.replace("load", "t")}"]')
        assert leader.post(JSON + "?queue", [SMALL % "last"]).status == 200
        wait_until(lambda: follower.query("SELECT count(*) FROM t", params="?level=none")[0][0] > 60, "over a second of other writes")
        stop_all(cluster)
        restart_all(cluster, flags)
    assert leader.query("SELECT 1 FROM t WHERE name = 'last'", params="?level=strong") == [[1]]
