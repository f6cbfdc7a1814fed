"""Release fixtures (releases.py) with adoptions of rqlite's directories: a finished one, and two that a kill interrupted."""
import os
import signal
import tempfile
import zlib

import releases
import test_adoption
import test_adoption_cluster
from conftest import Cluster, Node


def checksums(node):
    return {name: zlib.crc32(data or b"") for name, data in test_adoption.contents(node).items()}


def place(node, directory):
    """A ballot holds the members' addresses, which are as long as those in rqlite's stored log."""
    node.host, node.http, node.raft = f"127.0.48.{node.id[-1]}", 4001, 4002
    node.data = f"{directory}/{node.id}"
    return node


def make_single(program, name, is_interrupted):
    with tempfile.TemporaryDirectory() as directory:
        node = place(Node(directory, "node1"), directory)
        node.program = program
        rows = test_adoption.unpack(node, "v10-killed-merging")["rows"]
        files, status = checksums(node), None
        if is_interrupted:
            test_adoption_cluster.launch_until(node, 1, "-P", node.in_data("wsnapshots"))
            assert node.wait_end() == -signal.SIGKILL and os.path.exists(node.in_data("adoption.tmp"))
        else:
            node.start().execute("CREATE TABLE later AS SELECT 1")
            rows["SELECT * FROM later"] = [[1]]
            status = node.get("/status").json["adoption"]
            node.kill()
        assert test_adoption_cluster.is_fenced(node)
        releases.pack(name, directory, {"rows": rows, "files": {node.id: files}, "flags": node.flags, "status": status}, [node.id])


def make_vote(program, name):
    """Node 1 has voted for node 2, which was killed before its own fence. Node 3 never started."""
    with tempfile.TemporaryDirectory() as directory:
        cluster = Cluster(lambda node_id: place(Node(directory, node_id), directory))
        rows = test_adoption_cluster.unpack(cluster, test_adoption_cluster.DEPOSED)["rows"]
        files = {node.id: checksums(node) for node in cluster.nodes}
        voter, winner = cluster[1], cluster[2]
        voter.program = winner.program = program
        voter.launch()
        test_adoption_cluster.launch_until(winner, 1, "-P", winner.in_data("adoption.tmp", "raft.db"))
        assert winner.wait_end() == -signal.SIGKILL
        assert os.path.exists(voter.kill().in_data("adoption-vote"))
        releases.pack(name, directory, {"rows": rows, "files": files, "flags": voter.flags}, list(files))


def make(program, release):
    make_single(program, f"{release}-adoption-finished", False)
    make_single(program, f"{release}-adoption-interrupted", True)
    make_vote(program, f"{release}-adoption-vote")
