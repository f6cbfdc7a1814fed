"""A cluster of three that loses two nodes, whose third is recovered alone, and whose lost nodes return."""
import json
import os
import re
import shutil

from conftest import free_ports, wait_until

REFUSAL = "was replaced by a recovery"
CONTESTED = "was recovered while the others had a quorum"


def launch_recovery(node, members):
    """`members` has the Raft port of each ID."""
    os.makedirs(node.in_data("raft"), exist_ok=True)
    with open(node.in_data("raft", "peers.json"), "w", encoding="ascii") as file:
        json.dump([{"id": name, "address": f"127.0.0.1:{port}"} for name, port in members.items()], file)
    node.launch("-raft-snap", "8192")  # any flag, to drop -join


def wait_recovery(node):
    wait_until(lambda: not os.path.exists(node.in_data("raft", "peers.json")), "the recovery")


def recover(*nodes):
    """Recover stopped nodes as one cluster. Return the first."""
    for node in nodes:
        launch_recovery(node, {each.id: each.raft for each in nodes})
    for node in nodes:
        node.wait_ready()
    return nodes[0]


def recover_offline(node):
    """Recover a stopped node alone, without contact to its cluster: a first attempt replaces the members that it knows."""
    launch_recovery(node, {node.id: node.raft, "absent": free_ports(1)[0]})
    wait_recovery(node)
    node.kill()
    assert "had not lost its quorum" not in recover(node).log()
    return node


def stop_level(nodes):
    """Stop the nodes of a cluster, once each has all of its writes."""
    index = max(node.get("/status").json["store"]["raft"]["commit_index"] for node in nodes)
    wait_until(lambda: all(node.get("/status").json["store"]["raft"]["last_log_index"] >= index for node in nodes), "equal logs")
    for node in nodes:
        node.freeze()
    for node in nodes:
        node.kill()


def stop_level_one(cluster, node):
    """Stop one node once it has all writes, and wait for a leader among the others."""
    index = cluster.leader().get("/status").json["store"]["raft"]["commit_index"]
    wait_until(lambda: node.get("/status").json["store"]["raft"]["last_log_index"] >= index, "equal logs")
    node.kill()
    return cluster.leader()


def rejoin_empty(node, via):
    shutil.rmtree(node.data)
    return node.start("-join", f"127.0.0.1:{via.raft}")


def recover_again(*nodes):
    """The runbook's "Returning to the old cluster", for running nodes."""
    nodes[0].write("DROP TABLE IF EXISTS no_such_table")
    stop_level(nodes)
    return recover(*nodes)


def save_images(nodes, name):
    """Leaves the nodes stopped, as restore_images() does."""
    stop_level(nodes)
    for node in nodes:
        shutil.copytree(node.data, f"{node.data}-{name}")


def restore_images(nodes, name):
    for node in nodes:
        if node.alive():
            node.kill()
        shutil.rmtree(node.data)
        shutil.copytree(f"{node.data}-{name}", node.data)


def lose_two(cluster):
    """Return the lost nodes, which are down, and the recovered one. The lost ones have all earlier writes."""
    stop_level(cluster.nodes)
    return cluster.nodes[:2], recover(cluster[3])


def revive(nodes):
    for node in nodes:
        node.launch()
    for node in nodes:
        node.wait_ready()


def health(node):
    return node.get("/status").json["store"].get("health", {})


def wait_health(nodes, **expected):
    wait_until(lambda: all(expected.items() <= health(node).items() for node in nodes), f"the health {expected}")


def metric(node, name):
    found = re.search(rf"^{name} (\S+)$", node.get("/metrics").text, re.MULTILINE)
    return found and float(found[1])
