"""The raw socket helpers accept a reset at any moment, and never mistake silence for a close."""
import select
import socket
import struct

import pytest
from conftest import PATIENCE, exchange


@pytest.fixture
def sockets():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        with socket.create_connection(listener.getsockname(), PATIENCE) as client, listener.accept()[0] as server:
            yield client, server


@pytest.mark.parametrize("data", [b"", b"more"])
def test_a_reset_before_the_request_ends_keeps_the_response(sockets, data):
    client, server = sockets
    server.sendall(b"refused")
    server.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    server.close()
    reset = select.poll()
    reset.register(client, select.POLLHUP)
    assert reset.poll(PATIENCE * 1000)
    assert exchange(client, data, half_close=True) == b"refused"


def test_a_connection_that_stays_open_is_an_error(sockets):
    client, _ = sockets
    client.settimeout(0.01)
    with pytest.raises(TimeoutError):
        exchange(client, b"request")
