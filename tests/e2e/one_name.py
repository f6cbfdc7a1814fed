"""Nodes behind one DNS name, as with a headless Service: the same ports on different loopback addresses."""
import subprocess
from pathlib import Path

import certificates
import pytest
from conftest import free_ports

NAME = "db.test"


class OneName:
    """Its certificate is valid for the name only. Commands see it through a private /etc/hosts."""

    def __init__(self, directory, make_node):
        self.make_node, self.hosts_file = make_node, Path(directory, "hosts")
        self.http, self.raft = free_ports(2)
        self.address = f"{NAME}:{self.http}"
        self.ca = certificates.Authority(directory)
        self.pair = self.ca.issue("node", sans="DNS:" + NAME)
        self.n_hosts = 0
        self.publish()
        if subprocess.run(["env", *self.command("true")], capture_output=True, check=False).returncode:
            pytest.skip("no namespaces can be made here")

    def command(self, *words):
        return ["unshare", "--map-root-user", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', self.hosts_file, *words]

    def publish(self, *nodes):
        """Replace the name's addresses in one write, so that no lookup sees an empty file."""
        self.hosts_file.touch()
        with self.hosts_file.open("r+", encoding="ascii") as file:
            file.write("".join(f"{node.host} {NAME}\n" for node in nodes).ljust(500, "\n"))

    def new_host(self):
        self.n_hosts += 1
        return f"127.0.1.{15 + self.n_hosts}"  # the same distance from 127.0.0.1, so that resolvers keep their order

    def start_cluster(self, n, *flags):
        nodes = []
        for i in range(n):
            node = self.make_node(str(i + 1))
            node.host, node.http, node.raft, node.context = self.new_host(), self.http, self.raft, self.ca.context()
            node.context.check_hostname = False
            join = ["-join", f"{nodes[0].host}:{self.raft}"] if nodes else []
            nodes.append(node.start("-http-cert", self.pair.cert, "-http-key", self.pair.key, "-raft-addr", f"{node.host}:{self.raft}",
                                    *join, *flags))
        return nodes

    def start_without_leader(self, *flags):
        node, other = self.start_cluster(2, *flags)
        other.kill()
        node.wait_readyz("[+]leader does not exist")
        return node

    def move(self, node):
        """Restart a node with its HTTP port on a new address."""
        node.stop().host = self.new_host()
        node.start()


@pytest.fixture
def one_name(directory, make_node, brisk):
    return OneName(directory, make_node)
