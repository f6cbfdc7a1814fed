"""Every node reports what endangers the cluster, and stops when it is repaired."""
import os
import subprocess
import time

import certificates
import pytest
from conftest import wait_until
from recovery import health, lose_two, metric, revive, wait_health
from test_clocks import clocks, library  # noqa: F401 (fixtures)
from test_full_disks import small_disk  # noqa: F401 (fixture)
from test_grafana import holds, scrape

DAY = 24 * 3600
WELL = {"voters": 3, "spare_voters": 1, "missing_voters": [], "full_voters": [], "wrong_clocks": [], "split": False}

pytestmark = pytest.mark.usefixtures("brisk")


def test_all_nodes_report_a_missing_voter_and_a_replica_is_no_spare(cluster):
    cluster.start(2).add("-raft-non-voter")
    wait_health(cluster.nodes, voters=2, spare_voters=0, missing_voters=[])
    voter = cluster.add()
    wait_health(cluster.nodes, **WELL)
    voter.kill()
    wait_health(cluster.alive(), spare_voters=0, missing_voters=[voter.id])
    assert [metric(node, "rqlite_cluster_spare_voters") for node in cluster.alive()] == [0, 0, 0]
    voter.start()
    wait_health(cluster.nodes, **WELL)


@pytest.mark.exhaustive
def test_a_wrong_clock_is_named_whether_or_not_it_leads(cluster, clocks):  # noqa: F811
    for node, seconds in (cluster.leader(), 30), (cluster.follower(), -3600):
        clock = clocks[cluster.nodes.index(node)]
        clock.ahead(seconds)
        wait_health(cluster.nodes, wrong_clocks=[node.id], spare_voters=1)
        assert metric(node, "rqlite_cluster_wrong_clocks") == 1
        clock.ahead(0)
        wait_health(cluster.nodes, **WELL)


@pytest.mark.soak
def test_a_full_voter_is_no_spare_and_is_named_when_no_leader_can_be_elected(small_disk, cluster):  # noqa: F811
    cluster.start(2)
    small = small_disk(cluster.make_node("3"))
    cluster.nodes.append(small.start("-on-disk", "-join", f"127.0.0.1:{cluster[1].raft}"))
    wait_health(cluster.nodes, **WELL)
    subprocess.run(["dd", "if=/dev/zero", "of=" + small.in_data("filler"), "bs=4k"], capture_output=True, check=False)
    cluster[1].write("CREATE TABLE t AS SELECT 1 AS v")

    def is_behind():
        """It first uses the space that it has reserved."""
        cluster[1].write(["INSERT INTO t VALUES (?)", os.urandom(500_000).hex()])
        return metric(cluster[1], 'rqlite_raft_peer_lag_entries{peer="3"}') > 5

    wait_until(is_behind, "the full voter to fall behind")
    wait_health(cluster.nodes, spare_voters=0, full_voters=["3"])
    cluster.leader().kill()
    survivor = cluster.alive()[0]
    survivor.wait_readyz("the disk or memory of voter 3 is full")
    assert "peers.json" not in survivor.get("/readyz").text
    os.remove(small.in_data("filler"))
    survivor.write("INSERT INTO t VALUES (2)")
    wait_health(cluster.alive(), spare_voters=0, full_voters=[])


@pytest.mark.soak
def test_both_sides_report_a_split_until_one_stops(cluster):
    old, recovered = lose_two(cluster.start(3))
    wait_health([recovered], voters=1, split=False)
    revive(old)
    wait_health(cluster.nodes, split=True)
    assert metric(recovered, "rqlite_cluster_split") == 1
    for node in old:
        node.kill()
    wait_health([recovered], split=False)


def test_the_first_certificate_to_expire_is_reported_until_it_is_replaced(cluster, directory):
    ca = certificates.Authority(directory)
    pairs = [ca.issue("long", days=25), ca.issue("short", days=2)]
    for pair in pairs:
        cluster.add("-node-cert", pair.cert, "-node-key", pair.key, "-node-ca-cert", ca.cert)

    def wait_days(days):
        wait_until(lambda: all(round(health(node).get("certificate_seconds", 0) / DAY) == days for node in cluster.nodes), f"{days} days")

    wait_days(2)
    written = metric(cluster[1], "rqlite_wal_written_bytes_total")
    assert f"certificate /CN=short in {pairs[1].cert} expires at" in cluster[2].log() and " expires at" not in cluster[1].log()
    listed = cluster[2].get("/status").json["certificates"]
    assert [(each["port"], each["file"], round((each["expires_unix"] - time.time()) / DAY)) for each in listed] == [
        ("raft", pairs[1].cert, 2), ("raft", ca.cert, 30)]
    assert metric(cluster[2], 'rqlite_tls_certificate_expiry_timestamp_seconds{.*subject="/CN=short".*}') == listed[0]["expires_unix"]
    ca.issue("longer", days=9).install(pairs[1])
    cluster[2].wait_log("certificate /CN=longer in ")
    ca.issue("longest", days=90).install(pairs[1])
    wait_days(25)
    assert metric(cluster[1], "rqlite_wal_written_bytes_total") == written, "reports are not logged"


@pytest.mark.soak
def test_a_rolling_restart_fires_no_alert_about_health(cluster, directory):
    """Each state that the restart shows is taken to last for a minute."""
    cluster.start(3)
    states = []
    for node in cluster.nodes:
        node.stop()
        wait_health(cluster.alive(), missing_voters=[node.id], wrong_clocks=[], split=False)
        states.append(scrape(cluster.nodes))
        node.start()
        wait_health(cluster.nodes, **WELL)
        states.append(scrape(cluster.nodes))
    names = {name for state in states for samples in state.values() for name, _ in samples or () if name.startswith("rqlite_cluster_")}
    assert "rqlite_cluster_spare_voters" in names
    rows = [{"series": f'{name}{{job="rqlite",instance="{node.id}"}}',
             "values": " ".join(str((state[node.id] or {}).get((name, ()), "stale")) for state in states)}
            for name in names for node in cluster.nodes]
    holds(directory, rows, 'absent_over_time(ALERTS{alertstate="firing", alertname!="RqliteTargetsGone"}[1h])',
          'count_over_time(ALERTS{alertname="RqliteNoSpareVoter", alertstate="pending"}[1h])')
