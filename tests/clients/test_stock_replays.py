"""A new leader reserves time for replays only if a transaction may need it."""
import time
from contextlib import closing

import grpc
import pytest
import rqlited
from conftest import wait_until
from stock_stubs import RunConnection, abrupt_end, with_old_node  # noqa: F401 (a fixture)

pytestmark = pytest.mark.usefixtures("abrupt_end")

RESERVED_S, LINGER_S = 1, 0.1
INSERT = "INSERT INTO t DEFAULT VALUES"


def start(cluster):
    leader = cluster.start().leader()
    leader.execute("CREATE TABLE t(id INTEGER PRIMARY KEY)")
    return leader


def transfer(cluster, leader, successor=None):
    assert leader.post("/leader?wait=true", successor and {"id": successor.id}).status == 200


def crash(cluster, leader):
    leader.kill()


def refusals(cluster, **options):
    """Writes once, and returns how often a reservation refused that."""
    errors = []

    def written():
        try:
            return RunConnection(cluster.leader(), heartbeat=True, **options)(INSERT).codes == [0]
        except grpc.RpcError as error:
            errors.append(error.details())
            return False

    wait_until(written, "a write")
    return sum("the leader has just changed" in error for error in errors)


@pytest.mark.parametrize("change", [transfer, crash])
def test_writes_do_not_wait_after_the_last_transaction_has_ended(cluster, change):
    leader = start(cluster)
    db, reader = RunConnection(leader, heartbeat=True), RunConnection(leader, heartbeat=True)
    db("BEGIN", INSERT)
    db("COMMIT")
    reader("BEGIN", "SELECT * FROM t")
    if change is crash:
        ended = time.monotonic()
        wait_until(lambda: db(INSERT) and time.monotonic() > ended + 2 * LINGER_S, "the notice to expire")
        db(INSERT)
    change(cluster, leader)
    assert refusals(cluster) == 0


def test_a_client_that_cannot_write_causes_no_reservation(cluster):
    leader = start(cluster)
    assert not any(RunConnection(leader, heartbeat=True, replay=True, query_only=True)("BEGIN", "SELECT * FROM t").codes)
    transfer(cluster, leader)
    assert refusals(cluster) == 0


def test_a_client_that_never_replays_causes_no_reservation(cluster):
    leader = start(cluster)
    db = RunConnection(leader, heartbeat=True, never_replays=True)
    assert not any(db("BEGIN", INSERT).codes)
    db()
    transfer(cluster, leader)
    assert refusals(cluster) == 0


def test_the_python_driver_causes_no_reservation(cluster):
    leader = start(cluster)
    with closing(rqlited.connect(f"{leader.host}:{leader.http}")) as db:
        db.execute(INSERT)
        transfer(cluster, leader)
        assert refusals(cluster) == 0


def test_a_client_that_never_replays_ignores_a_reservation(cluster):
    leader = start(cluster)
    assert not any(RunConnection(leader, heartbeat=True)("BEGIN", INSERT).codes)
    transfer(cluster, leader)
    assert refusals(cluster, never_replays=True) == 0


def assert_reserved(cluster, change, *statements):
    leader = start(cluster)
    assert not any(RunConnection(leader, heartbeat=True)("BEGIN", *statements).codes)
    began = time.monotonic()
    change(cluster, leader)
    refusals(cluster)
    assert time.monotonic() - began >= RESERVED_S - 0.01


@pytest.mark.soak("transfer", "temp")
@pytest.mark.parametrize("change, statement", [(transfer, INSERT), (crash, INSERT), (transfer, "CREATE TEMP TABLE x(v)")],
                         ids=["transfer", "crash", "temp"])
def test_writes_wait_if_a_transaction_has_just_written(cluster, change, statement):
    assert_reserved(cluster, change, statement)
