"""With the default timeouts, a long, thin or lossy link causes no election and fails no request that it can carry."""
import time

import pytest
from activity import background
from conftest import wait_until
from directory_hosts import create, stored, use_directory
from pages_hosts import SHORT_LEASE, empty_site  # noqa: F401
from traffic import database_image, repeating
from wan import every_variant, variant, wan  # noqa: F401

KB, MB = 1000, 1_000_000
THIN = {"rtt_ms": 20, "mbit": 10}
ROWS = {
    "100B-2ms-1000mbit": (100, {"rtt_ms": 2, "mbit": 1000}),
    "100B-400ms-2mbit": (100, {"rtt_ms": 400, "mbit": 2}),
    "100B-400ms-loss": (100, {"rtt_ms": 400, "mbit": 100, "loss": 0.01}),
    "100KB-250ms-100mbit": (100 * KB, {"rtt_ms": 250, "mbit": 100}),
    "100KB-80ms-loss": (100 * KB, {"rtt_ms": 80, "mbit": 100, "loss": 0.01}),
    "1MB-20ms-2mbit": (MB, {"rtt_ms": 20, "mbit": 2}),
    "1MB-80ms-100mbit": (MB, {"rtt_ms": 80, "mbit": 100}),
    "1MB-80ms-loss": (MB, {"rtt_ms": 80, "mbit": 100, "loss": 0.01}),
    "1MB-400ms-2mbit": (MB, {"rtt_ms": 400, "mbit": 2}),
    "1MB-400ms-100mbit": (MB, {"rtt_ms": 400, "mbit": 100}),
    "1MB-shared-20mbit": (MB, {"mbit": 20, "shared": True}),
    "10MB-2ms-1000mbit": (10 * MB, {"rtt_ms": 2, "mbit": 1000}),
    "10MB-20ms-10mbit": (10 * MB, THIN),
    "10MB-400ms-1000mbit": (10 * MB, {"rtt_ms": 400, "mbit": 1000}),
}


@pytest.mark.soak
@pytest.mark.exhaustive("1MB-80ms-100mbit-mixed")
@every_variant
@pytest.mark.parametrize("profile", ROWS)
def test_rows_commit_without_an_election(wan, profile):
    size, link = ROWS[profile]
    leader, follower, *_ = wan.start(**link)
    writes = 1 if size >= MB else 5
    for node in leader, follower:
        client = wan.client(node)
        for _ in range(writes):
            client.write(size)
        client.read()
    wan.check()
    assert leader.query("SELECT count(*), sum(length(a)) FROM t") == [[2 * writes, 2 * writes * size]]


@pytest.mark.soak
@every_variant
def test_row_that_takes_longer_than_any_idle_timeout_commits(wan):
    leader, *_ = wan.start(rtt_ms=20, mbit=2)
    with repeating(*(wan.client(node).read for node in wan.nodes)):
        wan.client(leader, "timeout=120s").write(10 * MB)
    wan.check()


@pytest.mark.soak
@every_variant
def test_concurrent_large_writes_cross_each_link_once(wan):
    leader, *followers = wan.start(**THIN)
    clients = [wan.client(leader) for _ in range(3)]
    for finish in [background(lambda client: [client.write(400 * KB) for _ in range(3)], client) for client in clients]:
        finish()
    wan.check()
    for follower in followers:
        assert 9 * 400 * KB > 0.85 * wan.net.delivered_bytes(leader, follower)


@pytest.mark.soak("follower-leases", "*-five", "*-mixed", "*-tls", "follower-plain", "leader-leases")
@every_variant
@pytest.mark.parametrize("entry", ["leader", "follower"])
def test_linearizable_reads_overtake_a_large_write(wan, variant, entry):
    leader, follower, *_ = wan.start(rtt_ms=20, mbit=4)
    source, target = (leader, follower) if entry == "leader" else (follower, leader)
    readers = [wan.client(node) for node in wan.nodes]
    before = wan.net.delivered_bytes(source, target)
    finish = background(wan.client(source).write, 900 * KB)
    wait_until(lambda: wan.net.delivered_bytes(source, target) > before + 50 * KB, "the write to be under way")
    for read in [background(reader.read) for reader in readers]:
        read()
    delivered = wan.net.delivered_bytes(source, target) - before
    finish()
    wan.check()
    assert delivered < 900 * KB


@pytest.mark.soak
@every_variant
def test_leader_survives_a_pause_shorter_than_the_heartbeat_timeout(wan):
    leader, *_ = wan.start(rtt_ms=80, mbit=100)
    for _ in range(8):
        leader.freeze()
        time.sleep(0.4)
        leader.wake()
        wan.client(leader).write()
    wan.check()


TRANSFER_LINKS = {"20ms-10mbit": THIN, "20ms-2mbit": {"rtt_ms": 20, "mbit": 2}, "400ms-100mbit": {"rtt_ms": 400, "mbit": 100},
                  "40ms-loss": {"rtt_ms": 40, "mbit": 100, "loss": 0.01}}
every_transfer_link = pytest.mark.parametrize("link", TRANSFER_LINKS)


def small_requests(wan):
    return repeating(*(action for node in wan.nodes[:2] for action in (wan.client(node).write, wan.client(node).read)))


def fill(wan, leader, size):
    """Stores random bytes, which each node generates from the entry's seed."""
    leader.execute(f"CREATE TABLE loaded AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {size // (100 * KB)}) "
                   "SELECT randomblob(100000 + i - i) FROM n")
    wan.cluster.wait_same("SELECT count(*) FROM loaded")


@pytest.mark.soak
@every_variant
@every_transfer_link
@pytest.mark.parametrize("entry", ["leader", "follower"])
def test_load_beside_small_requests(wan, link, entry):
    leader, follower, *_ = wan.start(**TRANSFER_LINKS[link])
    with small_requests(wan):
        wan.client(leader if entry == "leader" else follower, "timeout=120s").load(database_image(5 * MB))
    wan.check()
    assert wan.cluster.wait_same("SELECT sum(length(a)) FROM loaded") == [[5 * MB]]


@pytest.mark.soak
def test_small_writes_do_not_wait_for_most_of_a_load(wan):
    leader, follower, _ = wan.start(rtt_ms=20, mbit=5)
    writer, waited_bytes = wan.client(leader), []

    def write():
        before = wan.net.delivered_bytes(leader, follower)
        writer.write()
        waited_bytes.append(wan.net.delivered_bytes(leader, follower) - before)

    with repeating(write):
        wan.client(leader, "timeout=120s").load(database_image(8 * MB))
    wan.check()
    assert max(waited_bytes) < 2 * MB


@pytest.mark.soak
@every_variant
@every_transfer_link
def test_forwarded_backup_beside_small_requests(wan, link):
    leader, follower, *_ = wan.start(**TRANSFER_LINKS[link])
    fill(wan, leader, 5 * MB)
    before = wan.net.delivered_bytes(leader, follower)
    with small_requests(wan):
        backup = wan.client(follower, "timeout=120s").request("/db/backup")
    wan.check()
    assert min(len(backup), wan.net.delivered_bytes(leader, follower) - before) > 5 * MB


@pytest.mark.soak
def test_large_forwarded_write_overtakes_a_forwarded_backup(wan):
    leader, follower, _ = wan.start(rtt_ms=20, mbit=10)
    fill(wan, leader, 8 * MB)
    before = wan.net.delivered_bytes(leader, follower)
    finish = background(wan.client(follower, "timeout=120s").request, "/db/backup")
    wait_until(lambda: wan.net.delivered_bytes(leader, follower) > before + MB, "the backup to be under way")
    wan.client(follower).write(40 * KB)
    delivered = wan.net.delivered_bytes(leader, follower) - before
    finish()
    wan.check()
    assert delivered < 4 * MB


@pytest.mark.soak
@every_variant
@every_transfer_link
def test_join_by_snapshot_beside_small_requests(wan, link):
    leader, *_ = wan.start(**TRANSFER_LINKS[link])
    fill(wan, leader, 5 * MB)
    wan.client(leader).write()
    assert leader.post("/snapshot?trailing_logs=1").status in (200, 204)
    with small_requests(wan):
        joiner = wan.add()
        joiner.wait_rows("SELECT count(*) FROM loaded", [[50]])
        wan.cluster.wait_voters(wan.size + 1)
    wan.check()
    assert 5 * MB < wan.net.delivered_bytes(leader, joiner) < 10 * MB


@pytest.mark.soak
@pytest.mark.parametrize(("size", "mbit"), [(2 * MB, 10), (15 * MB, 20)], ids=["2MB-10mbit", "15MB-20mbit"])
def test_owner_keeps_its_lease_while_a_large_file_commits(wan, empty_site, size, mbit):
    leader, *_ = wan.start(rtt_ms=20, mbit=mbit)
    site = wan.attach(use_directory(empty_site))
    owner = create(site)
    with leader.machine.entered():
        worker = owner.start(flags=SHORT_LEASE).connect()
    worker.evaluate(f"os.system('head -c {size} /dev/urandom >data/upload')")
    worker("INSERT INTO t VALUES('upload')")
    wan.check()
    worker("INSERT INTO t VALUES('still running')")
    assert stored(site) == {"app.db": ["upload", "still running"], "upload": (owner / "data/upload").read_bytes()}
