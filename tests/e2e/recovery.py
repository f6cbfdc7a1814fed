"""A cluster of three that loses two nodes, whose third is recovered alone, and whose lost nodes return."""
import json
import os
import re

from conftest import wait_until

REFUSAL = "was replaced by a recovery"


def recover(node):
    """Recover a stopped node as a cluster of its own."""
    os.makedirs(node.in_data("raft"), exist_ok=True)
    with open(node.in_data("raft", "peers.json"), "w", encoding="ascii") as file:
        json.dump([{"id": node.id, "address": f"127.0.0.1:{node.raft}"}], file)
    return node.start("-raft-snap", "8192")  # any flag, to drop -join


def lose_two(cluster):
    """Return the lost nodes, which are down, and the recovered one. The lost ones have all earlier writes."""
    index = cluster.leader().get("/status").json["store"]["raft"]["commit_index"]
    wait_until(lambda: all(node.get("/status").json["store"]["raft"]["last_log_index"] >= index for node in cluster.nodes), "equal logs")
    cluster.kill()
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
