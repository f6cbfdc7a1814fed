"""A launcher whose cluster is far away, or behind a thin link."""
import pytest
from conftest import wait_until
from directory_hosts import create, export, rows, shell, use_directory
from far_clients import sockets_of
from pages_hosts import empty_site  # noqa: F401


@pytest.fixture
def far_site(empty_site, monkeypatch):  # noqa: F811
    """Its launchers reach the nodes at their hosts' addresses."""
    host_type = type(empty_site.operator)
    command = host_type.command

    def with_addresses(host, words, flags):
        line = command(host, words, flags)
        line[line.index("--nodes") + 1] = ",".join(f"{node.host}:{node.http}" for node in empty_site.nodes)
        return line
    monkeypatch.setattr(host_type, "command", with_addresses)
    return use_directory(empty_site)


@pytest.mark.exhaustive
@pytest.mark.soak("250-2s")
@pytest.mark.parametrize("rtt_ms,lease", [(250, "2s"), (550, "5s")])
def test_a_far_launcher_connects(net, net_cluster, far_site, rtt_ms, lease):
    far_site.nodes, far = [net_cluster.add()], net.host()
    host = create(far_site)
    net.shape(rtt_ms=rtt_ms)
    with far.entered():
        host.start(flags=["--lease", lease]).connect("INSERT INTO t VALUES(1)")
    assert rows(export(far_site) / "app.db") == [1]


@pytest.mark.soak
def test_a_lease_that_is_too_short_for_the_distance_is_named(net, net_cluster, far_site):
    far_site.nodes, far = [net_cluster.add()], net.host()
    host = create(far_site)
    net.shape(rtt_ms=600)
    with far.entered():
        host.start(flags=["--lease", "1s"])
    host.wait_log("so raise --lease")


@pytest.mark.exhaustive
def test_a_large_file_is_uploaded_on_several_connections_at_once(net, net_cluster, far_site):
    far_site.nodes, far = [net_cluster.add()], net.host()
    host = create(far_site)
    net.shape(rtt_ms=20)
    with far.entered():
        worker = host.start().connect()
    net.shape(rtt_ms=20, mbit=1)
    shell(worker, "head -c 5000000 /dev/urandom > ../upload; mv ../upload .")
    wait_until(lambda: sum(int(line.split()[1]) > 0 for line in sockets_of(far, far_site.nodes[0].machine)) >= 5, "five uploads")
    net.shape()
    worker("INSERT INTO t VALUES(1)")
    assert (export(far_site) / "upload").read_bytes() == (host / "data/upload").read_bytes()


@pytest.mark.soak
@pytest.mark.parametrize("place", ["apart", "leader", "follower"])
def test_the_owner_keeps_its_lease_while_20_mb_cross_10_mbit(net, net_cluster, far_site, place):
    leader = net_cluster.start(3).leader()
    far_site.nodes = [net_cluster.follower() if place == "follower" else leader]
    here = net.host() if place == "apart" else far_site.nodes[0].machine
    host = create(far_site)
    net.shape(here, rtt_ms=80, mbit=10)
    with here.entered():
        worker = host.start(flags=["--lease", "5s"]).connect()
    worker.socket.settimeout(180)
    shell(worker, "head -c 20000000 /dev/urandom > upload")
    worker("INSERT INTO t VALUES(1)")
    assert host.stop() in (0, 143, -15) and "lease" not in host.log()
    assert (export(far_site) / "upload").read_bytes() == (host / "data/upload").read_bytes()
