"""A cluster of v1.0.0 whose node 3 lags behind the others' snapshots. releases.py writes it."""
import os
import tempfile
from pathlib import Path

import releases
from conftest import CALM, Cluster, Node


def make(release, end):
    """Nodes 1 and 2 also have writes after their snapshots. end is "clean" or "killed"."""
    with tempfile.TemporaryDirectory() as directory:
        cluster = Cluster(None)
        for i in "123":
            node = releases.place(Node(directory, i), directory)
            node.program, node.timeouts = releases.released_binary(release), CALM
            cluster.nodes.append(node.start(*(["-join", f"{releases.HOSTS[0]}:4102"] if i != "1" else [])))
        cluster.wait_voters(3)
        cluster.wait_secret()
        cluster[1].execute(*releases.SCHEMA)
        cluster.wait_same("SELECT name FROM sqlite_schema")
        cluster[3].stop()
        # A snapshot deletes only whole segments of the log.
        while len(list(Path(cluster[1].data, "wal").glob("*.seg"))) < 2:
            cluster[1].execute(["DELETE FROM sums WHERE v = ?", os.urandom(40000).hex()])
        for takes_snapshots in True, False:
            for sql in releases.WRITES:
                cluster[1].execute(sql, errors=True)
            cluster.wait_same("SELECT * FROM gaps")
            for node in cluster.alive() if takes_snapshots else ():
                assert node.post("/snapshot?trailing_logs=1").status == 200
        expected = releases.rows(cluster[1])
        if end == "killed":
            cluster.kill()
        for node in reversed(cluster.alive()):
            node.stop()
        releases.pack(f"{release}-cluster-{end}", directory, expected, "123")


def unpack(name, cluster, directory):
    """Gives the cluster its three nodes, which are not started. Returns the expected rows."""
    cluster.nodes += [releases.place(cluster.make_node(i), directory) for i in "123"]
    expected = releases.unpack(name, directory)
    for node in cluster.nodes:  # which would otherwise run on a copy, and wait for all voters
        os.unlink(node.in_data("wal", "place-id"))
    return expected
