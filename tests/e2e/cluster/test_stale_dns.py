"""A member restarts at a new IP address, while the others still resolve its name to the old one."""
import socket
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
from conftest import wait_until
from one_name import one_name  # noqa: F401
from proxy import Network

TIMEOUTS = [word for name in ("heartbeat", "election", "leader-lease") for word in (f"-raft-{name}-timeout", "500ms")]
OLD, NEW = "127.0.1.16", "127.0.0.1"  # loopback connections come from the latter


@pytest.fixture
def restart_at(one_name, cluster):
    """Starts three nodes. Returns the third, and a function that restarts it with its Raft port on an IP address."""
    def start(node, *flags):
        node.launch(command=one_name.command(*node.command(*TIMEOUTS, *flags)))
        return node

    def start_member(ip):
        return start(member, "-join", f"127.0.0.1:{cluster[1].raft},127.0.0.1:{cluster[2].raft}",
                     "-raft-addr", f"{ip}:{member.raft}", "-raft-adv-addr", f"pod.test:{member.raft}")

    Path(one_name.hosts_file).write_text(f"{OLD} pod.test\n", encoding="ascii")
    cluster.nodes = [cluster.make_node(name) for name in "123"]
    start(cluster[1]).wait_ready()
    start(cluster[2], "-join", f"127.0.0.1:{cluster[1].raft}").wait_ready()
    member = cluster[3]
    start_member(OLD).wait_ready()
    cluster.wait_voters(3)
    cluster[1].write("CREATE TABLE t(v)")
    return member, start_member


@pytest.mark.parametrize("old_address", ["refuses", "is silent"])
def test_leader_reaches_a_member_at_the_address_from_which_it_called(cluster, restart_at, old_address):
    member, start = restart_at
    member.stop()
    with ExitStack() as stack:
        if old_address == "is silent":  # a listener with a full queue drops connection attempts
            stack.enter_context(socket.create_server((OLD, member.raft), backlog=0))
            filler = stack.enter_context(socket.socket())
            filler.setblocking(False)
            filler.connect_ex((OLD, member.raft))
        cluster[1].write("INSERT INTO t VALUES (1)")
        start(NEW).wait_ready().wait_rows("SELECT v FROM t", [[1]])
        cluster.wait_voters(3)  # other connections than Raft's reach it too


@pytest.mark.exhaustive
def test_unreached_member_of_a_healthy_cluster_does_not_advise_recovery(restart_at):
    member, start = restart_at
    member.stop()
    start("127.0.1.17")  # as behind NAT: neither its name nor its source address leads there
    wait_until(lambda: "peers.json" in member.log() or "has not reached" in member.log(), "a diagnosis")
    assert "peers.json" not in member.log()
    member.wait_readyz(f"has not reached this node at pod.test:{member.raft} yet")


@pytest.fixture
def pods(one_name, cluster):
    """Starts three nodes whose names always resolve to OLD. Returns a function that starts one on an IP address."""
    def start(node, ip):
        name = f"pod{cluster.nodes.index(node) + 1}.test"
        join = [] if node is cluster[1] else ["-join", f"pod1.test:{cluster[1].raft}"]
        node.launch(command=one_name.command(*node.command(*TIMEOUTS, *join, "-raft-addr", f"{ip}:{node.raft}",
                                                           "-raft-adv-addr", f"{name}:{node.raft}")))
        return node

    Path(one_name.hosts_file).write_text(f"{OLD} pod1.test pod2.test pod3.test\n", encoding="ascii")
    cluster.nodes = [cluster.make_node(name) for name in "123"]
    for node in cluster.nodes:
        start(node, OLD).wait_ready()
    cluster.wait_voters(3)
    return start


def test_members_that_have_both_moved_find_each_other_through_a_third(cluster, pods):
    def second_leads():
        cluster.leader().post("/leader", {"id": "2"})
        return cluster.leader() is cluster[2]

    pods(cluster[2].stop(), NEW).wait_ready()
    wait_until(second_leads, "the leader to move")
    pods(cluster[3].stop(), NEW).wait_ready()
    assert cluster.leader() is cluster[2]


@pytest.mark.exhaustive
def test_no_recovery_is_advised_while_a_voter_reports_a_leader(cluster):
    with closing(Network()) as network:
        join = []
        for name in "123":
            node = cluster.make_node(name)
            address = f"127.0.0.1:{network.add(name, node.raft)}"
            cluster.nodes.append(node.start("-raft-adv-addr", address, *join, *TIMEOUTS))
            join = join or ["-join", address]
        cluster.wait_voters(3)
        network.cut("1", "3")
        network.cut("3", "1")
        cluster[3].wait_readyz("node 1 is running but has not reached this node")
        assert "peers.json" not in cluster[3].log()


@pytest.mark.exhaustive
def test_no_recovery_is_advised_while_dns_may_be_stale_for_all(cluster, pods):
    cluster.kill()
    for node in cluster.nodes:
        pods(node, NEW)
    for node in cluster.nodes:
        node.wait_readyz("DNS caches")
        assert "peers.json" not in node.log()
