"""Without TLS, the launcher sends its password only to a peer that speaks HTTP/2."""
import contextlib
import os
import socket
import subprocess

from conftest import BIN, PATIENCE

PREFACE, HEADERS = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", 1


def frame_types(data):
    while data:
        yield data[3]
        data = data[9 + int.from_bytes(data[:3], "big"):]


def test_a_silent_peer_gets_no_request():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(PATIENCE)
        command = [os.path.join(BIN, "rqlite-run"), "--nodes", f"127.0.0.1:{listener.getsockname()[1]}", "--user", "app:s3cret", "--timeout", "0",
                   "--lease", "1s", "--status"]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as launcher, contextlib.closing(listener.accept()[0]) as peer:
            peer.settimeout(PATIENCE)
            received = b"".join(iter(lambda: peer.recv(4096), b""))
            assert received.startswith(PREFACE) and HEADERS not in frame_types(received[len(PREFACE):])
            assert "may require --tls" in launcher.communicate(timeout=PATIENCE)[1] and launcher.returncode == 125
