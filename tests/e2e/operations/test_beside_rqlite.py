"""A node does no harm to rqlite's nodes, and explains a directory that rqlite has used."""
import http.server
import os
import shutil
import socket
import subprocess
import threading

import pytest
from conftest import PATIENCE, read_all


class Rqlite(http.server.BaseHTTPRequestHandler):
    """Responds as rqlite v7 does, and records each POST."""

    def do_GET(self):
        self.send_response(200)
        self.send_header("X-RQLITE-VERSION", "v7.21.4")
        self.send_header("Content-Length", "2")
        self.end_headers()
        self.wfile.write(b"{}")

    def do_POST(self):
        self.server.posts.append(self.path)
        self.do_GET()

    def log_message(self, *_):
        pass


@pytest.mark.parametrize("service", [b"\1", b"\2"])
def test_the_raft_port_sends_nothing_to_rqlite(node, service):
    with socket.create_connection((node.host, node.start().raft), PATIENCE) as connection:
        connection.sendall(service + bytes(8))
        assert read_all(connection) == b""
    node.wait_log("perhaps a node of another implementation")


@pytest.mark.parametrize("flags", [[], ["-bootstrap-expect", "3"]], ids=["join", "bootstrap"])
def test_a_node_does_not_ask_rqlite_to_admit_it(node, flags):
    with http.server.HTTPServer(("127.0.0.1", 0), Rqlite) as server:
        server.posts = []
        threading.Thread(target=server.serve_forever, daemon=True).start()
        node.launch("-join", f"http://127.0.0.1:{server.server_port}", *flags).wait_log("runs rqlite v7.21.4")
        node.kill()
        server.shutdown()
    assert server.posts == []


def test_a_directory_in_which_rqlite_was_started_names_the_file_to_move(node):
    node.start().execute("CREATE TABLE t(v)")
    open(node.stop().in_data("raft.db"), "wb").close()
    assert node.launch().wait_end() == 1 and "move raft.db out" in node.log()
    os.unlink(node.in_data("raft.db"))
    assert node.start().one("SELECT count(*) FROM t") == 0


def test_a_directory_of_another_user_names_both_users(node, directory):
    if os.geteuid() != 0:
        pytest.skip("needs root, to change users")
    os.makedirs(node.data)
    for path in directory, os.path.dirname(node.data), node.data:
        os.chmod(path, 0o755)
    node.program = shutil.copy(node.program, directory)
    done = subprocess.run(node.command(), user=1000, group=1000, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 1 and "belongs to user 0, and this process runs as user 1000" in done.stderr
