"""Problems of the cluster, as launchers and --status report them."""
import json
import os
from pathlib import Path

import pytest
from certificates import Authority, bundle
from conftest import wait_until
from pages_hosts import empty_site, site  # noqa: F401 (fixtures)
from problem_signals import LEASE, exported, filled, listed, metric, mount_small_disk, start, status, wait_check, wait_end, wait_start
from recovery import lose_two, revive
from test_clocks import Clock, library  # noqa: F401 (fixture)

pytestmark = pytest.mark.exhaustive
MIB = 1 << 20


def run_on(site, nodes, flags=()):
    """Returns an owner and a ready standby."""
    site.nodes = nodes
    owner = start(site.create(), flags=flags)
    owner.connect()
    standby = start(site.host(), flags=flags)
    wait_check(site, 0)
    return owner, standby


def ready_processes(site):
    """The process IDs of the owner and the ready standbys."""
    found = status(site)[1]
    hosts = [found["owner"], *(each["host"] for each in found["standbys"] if each["ready"])]
    return {int(host.split()[-1]) for host in hosts if host}


def write_users(path, password):
    Path(f"{path}.new").write_text(json.dumps([{"username": "wiki", "password": password, "perms": ["query", "execute"]},
                                               {"username": "reader", "password": "r", "perms": ["query"]},
                                               {"username": "*", "perms": ["ready", "status", "join"]}]))
    os.rename(f"{path}.new", path)


@pytest.mark.soak
def test_a_rolling_restart_raises_no_problem(empty_site, cluster):
    hosts = run_on(empty_site, cluster.start(3).nodes)
    for node in cluster.nodes:
        node.stop()
        assert status(empty_site)[1]["problems"] == []
        node.start()
    for host in 2 * hosts:
        host.stop()
        start(host)
        # A stopped standby stays listed as ready until its next launcher reports, so --check alone could pass too early.
        wait_until(lambda: ready_processes(empty_site) == {each.process.pid for each in hosts}, "both launchers", pause=0.3)
        assert status(empty_site)[1]["problems"] == []
    assert status(empty_site, "--strict")[0] == 0 and not any(exported(host) or " [" in host.log() for host in hosts)


def test_two_voters_are_a_warning_until_a_third_joins(empty_site, cluster):
    owner, _ = run_on(empty_site, cluster.start(2).nodes)
    found = wait_start(owner, "no_spare_voter")
    assert found["host"] is None and "only 2 voters" in found["detail"]
    assert (status(empty_site)[0], status(empty_site, "--strict")[0]) == (0, 4)
    cluster.start(3)
    wait_end(owner, "no_spare_voter")
    assert status(empty_site, "--strict")[0] == 0


@pytest.mark.soak
def test_a_full_voter_is_named(request, empty_site, cluster):
    cluster.start(2)
    small = cluster.make_node("3")
    mount_small_disk(request, small.data, "80m")
    cluster.nodes.append(small.start("-join", f"127.0.0.1:{cluster[1].raft}"))
    cluster.wait_voters(3)
    owner, _ = run_on(empty_site, cluster.nodes[::-1])
    with filled(small.data, leaving=MIB):
        assert "voter 3 is full" in wait_start(owner, "no_spare_voter")["detail"]
        assert status(empty_site, "--nodes", f"127.0.0.1:{small.http}")[0] == 0 and "cluster_full" not in owner.log()
    wait_end(owner, "no_spare_voter")


def test_a_full_cluster_is_a_failure_although_it_stores_no_report(request, empty_site, node):
    mount_small_disk(request, node.data, "80m")
    owner, _ = run_on(empty_site, [node.start("-on-disk")])
    with filled(node.data, leaving=4 * MIB):
        assert wait_start(owner, "cluster_full")["level"] == "failure"
        assert status(empty_site)[0] == 3
    wait_end(owner, "cluster_full")
    wait_check(empty_site, 0)


@pytest.mark.soak
@pytest.mark.parametrize("ahead", [60, -3600])
def test_the_status_does_not_believe_the_leaders_clock(empty_site, cluster, library, directory, ahead):
    clocks, users = {}, f"{directory}/users.json"
    write_users(users, "w")
    for name in "123":
        node = cluster.make_node(name)
        clocks[node] = Clock(library, f"{directory}/clock{name}")
        join = ["-join", f"127.0.0.1:{cluster[1].raft}"] if cluster.nodes else []
        cluster.nodes.append(node.start("-auth", users, *join, env=clocks[node].env()))
    cluster.wait_voters(3)
    empty_site.flags = ["--user", "wiki:w"]
    owner, standby = run_on(empty_site, cluster.nodes, LEASE)
    leader = cluster.leader()
    clocks[leader].ahead(ahead)
    assert f"node {leader.id}" in wait_start(owner, "clock_skew")["detail"]
    for user in "wiki:w", "reader:r":
        wait_check(empty_site, 0, "--user", user)
        assert listed(empty_site, "clock_skew", "--user", user)
    standby.crash()
    owner.crash()
    for user in "wiki:w", "reader:r":
        wait_until(lambda user=user: (found := status(empty_site, "--user", user))[0] == 2 and not found[1]["standbys"], "both to be dropped", pause=0.5)
    start(owner, flags=LEASE)
    wait_until(lambda: "clock_skew" in exported(owner), "the new launcher's metric")
    clocks[leader].ahead(0)
    wait_end(owner, "clock_skew")


@pytest.mark.soak
def test_a_certificate_is_a_warning_in_its_last_weeks(empty_site, node, directory):
    authority = Authority(directory)
    served, own, later = authority.issue("served", days=5), authority.issue("own", days=10), authority.issue("later")
    node.context = authority.context()
    empty_site.nodes = [node.start("-http-cert", served.cert, "-http-key", served.key)]
    trusted = bundle(f"{directory}/bundle.pem", Authority(directory, "unused").expired_copy(), authority.cert)
    files = [empty_site.install(path) for path in (trusted, own.cert, own.key)]
    files[2].chmod(0o644)
    empty_site.flags = ["--ca-cert", files[0]]
    owner = start(empty_site.create())
    assert "node 1 expires soon" in wait_start(owner, "certificate_expiring")["detail"]
    assert "launcher_certificate_expiring" not in owner.log()
    standby = start(empty_site.host(), flags=["--client-cert", files[1], "--client-key", files[2]])
    assert wait_start(standby, "launcher_certificate_expiring")["host"].endswith(f"process {standby.process.pid}")
    assert 0.5 < metric(standby, "certificate_lifetime_left_ratio") <= 1
    wait_start(standby, "certificate_expiring")
    later.install(served)
    wait_end(owner, "certificate_expiring")
    files[1].write_text(Path(later.cert).read_text())
    files[2].write_text(Path(later.key).read_text())
    wait_end(standby, "launcher_certificate_expiring")


def test_a_wrong_password_shows_in_the_log_and_the_metric(empty_site, node, directory):
    users, file = f"{directory}/users.json", empty_site.directory / "wiki.user"
    write_users(users, "old")
    file.write_text("wiki:old\n")
    empty_site.flags = ["--user-file", file]
    hosts = run_on(empty_site, [node.start("-auth", users)])
    write_users(users, "new")
    for host in hosts:
        host.wait_log(" [credentials_refused: ")
        assert "credentials_refused" in exported(host)
    file.write_text("wiki:new\n")
    for host in hosts:
        wait_end(host, "credentials_refused")
    wait_check(empty_site, 0)


@pytest.mark.soak
def test_a_split_is_a_warning_until_the_old_nodes_stop(empty_site, cluster):
    old, recovered = lose_two(cluster.start(3))
    owner, _ = run_on(empty_site, [recovered])
    revive(old)
    wait_start(owner, "cluster_split")
    for node in old:
        node.kill()
    wait_end(owner, "cluster_split")
