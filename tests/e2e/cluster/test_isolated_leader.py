"""What a leader reports when the network silently drops its packets."""
import contextlib

import pytest
from proxy import Network

TIMEOUTS = [f"-raft-{name}-timeout=500ms" for name in ("heartbeat", "election", "leader-lease")]


@pytest.mark.soak
def test_an_isolated_leader_names_the_unreachable_voters(cluster):
    with contextlib.closing(Network()) as network:
        join = []
        for name in "123":
            node = cluster.make_node(name)
            address = f"127.0.0.1:{network.add(name, node.raft)}"
            cluster.nodes.append(node.start("-raft-adv-addr", address, *join, *TIMEOUTS))
            join = join or ["-join", address]
        cluster.wait_voters(3)
        leader = cluster.leader()
        network.isolate(leader.id)
        leader.wait_log("the other voters are no majority")
        assert "enough voters respond" not in leader.log()
        cluster.kill()
