"""The launcher refuses servers that do not report their generation: they can lose updates, or hide a recovery."""
import socket
import struct
import threading
from contextlib import suppress

import pytest
from build_parts import forwarder
from pages_hosts import empty_site  # noqa: F401 (fixture)

DATA, HEADERS, SETTINGS = 0, 1, 4
END_STREAM, END_HEADERS = 1, 4


def frame(kind, flags, stream, body):
    return struct.pack(">IBI", len(body) << 8 | kind, flags, stream) + body


def header(name, value):
    return b"\0" + b"".join(bytes([len(text)]) + text.encode() for text in (name, value))


def serve(peer, status):
    """Ends each call with this gRPC status, after an empty message if it is 0."""
    with suppress(OSError), peer, peer.makefile("rb") as file:
        file.read(24)
        peer.sendall(frame(SETTINGS, 0, 0, b""))
        while head := file.read(9):
            word, flags, stream = struct.unpack(">IBI", head)
            file.read(word >> 8)
            if (word & 255, flags) == (DATA, END_STREAM):
                peer.sendall(frame(HEADERS, END_HEADERS, stream, header(":status", "200") + header("content-type", "application/grpc"))
                             + (b"" if status else frame(DATA, 0, stream, bytes(5)))
                             + frame(HEADERS, END_HEADERS | END_STREAM, stream, header("grpc-status", str(status))))


def accept(listener, status, dropped):
    with suppress(OSError):
        for _ in range(dropped):
            listener.accept()[0].close()
        while True:
            threading.Thread(target=serve, args=(listener.accept()[0], status), daemon=True).start()


@pytest.mark.parametrize("status, dropped", [(0, 0), (12, 0), (0, 1)], ids=["no-generation", "no-identify", "starts-later"])
@pytest.mark.parametrize("mode", ["pages", "forwarding"])
def test_the_program_does_not_start_with_an_old_server(empty_site, mode, status, dropped):  # noqa: F811
    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=accept, args=(listener, status, dropped), daemon=True).start()
        launcher = [empty_site.launcher, "--pages", "--app", "app.db"] if mode == "pages" else [forwarder()]
        done = empty_site.operator.outside(*launcher, "--nodes", f"127.0.0.1:{listener.getsockname()[1]}", "--timeout", "1s",
                                           "--db", "app.db", "echo", "started", status=125)
        listener.shutdown(socket.SHUT_RDWR)
    assert not done.stdout and "too old" in done.stderr and "upgrade" in done.stderr
