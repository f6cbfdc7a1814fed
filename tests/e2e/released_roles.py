"""A release fixture (releases.py): a killed cluster in which two members have roles that contradict their flags."""
import tempfile
from pathlib import Path

import releases
from conftest import CALM, Cluster, Node, wait_until

JOIN = ["-join", f"{releases.HOSTS[0]}:4102"]
FLAGS = {"1": [], "2": JOIN, "3": [*JOIN, "-raft-non-voter"]}


def make(program, name):
    with tempfile.TemporaryDirectory() as directory:
        cluster = Cluster(None)
        for node_id, flags in FLAGS.items():
            node = releases.place(Node(directory, node_id), directory)
            node.program, node.timeouts = program, CALM
            cluster.nodes.append(node.start(*flags))
        assert cluster[1].post("/promote", {"id": "3"}).status == 200
        assert cluster[1].post("/demote", {"id": "2"}).status == 200
        wait_until(lambda: all(Path(node.in_data("role")).exists() for node in cluster.nodes[1:]), "the stored roles")
        cluster[1].execute(*releases.SCHEMA, *releases.WRITES, errors=True)
        cluster.wait_same("SELECT * FROM gaps")
        expected = releases.rows(cluster[1])
        cluster.kill()
        releases.pack(name, directory, expected, FLAGS)
