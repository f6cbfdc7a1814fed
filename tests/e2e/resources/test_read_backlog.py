"""Reads that queue behind a busy reader."""
import select
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest
from conftest import read_all, wait_until
from recovery import metric
from test_entries_that_end_nodes import Boom

DELAY = "rqlite_sqlite_read_queue_delay_seconds"


def send_read(node):
    client = socket.create_connection((node.host, node.http), timeout=60)
    client.sendall(b"GET /db/query?q=SELECT+7 HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
    return client


@pytest.mark.exhaustive
def test_abandoned_reads_are_dropped_and_reported_and_a_half_closed_one_is_served(node, directory):
    def queue():
        return node.get("/status?key=store.read_queue").json

    boom = Boom(directory)
    node.start("-db-max-ro-conns", "1", *boom.flags)
    boom.arm()
    with ThreadPoolExecutor() as pool:
        pool.submit(node.post, "/db/query", ["SELECT boom('held')"])
        try:
            wait_until(lambda: "boom" in node.get("/db/activity").text, "the first read")
            patient, *impatient = (send_read(node) for _ in range(5))
            wait_until(lambda: queue()["waiting"] == 5, "the queue")
            node.wait_log("reads are overloaded")
            assert "docs/guides/runbooks/overload.md" in node.log()
            assert metric(node, DELAY) >= 1
            patient.shutdown(socket.SHUT_WR)
            for client in impatient:
                client.close()
            wait_until(lambda: queue()["waiting"] == 1, "the abandoned reads to be dropped")
            assert metric(node, "rqlite_sqlite_reads_abandoned_total") == 4
        finally:
            boom.disarm()
    with patient:
        response = read_all(patient)
    assert response.startswith(b"HTTP/1.1 200 OK\r\n") and b"[[7]]" in response


@pytest.mark.exhaustive
def test_a_half_closed_read_that_delays_no_other_is_served(node, directory):
    def wait_delay(seconds):
        wait_until(lambda: metric(node, DELAY) > seconds or select.select([client], [], [], 0)[0], "the read to wait")

    boom = Boom(directory)
    node.start("-db-max-ro-conns", "1", *boom.flags)
    boom.arm()
    with ThreadPoolExecutor() as pool:
        pool.submit(node.post, "/db/query", ["SELECT boom('held')"])
        try:
            wait_until(lambda: "boom" in node.get("/db/activity").text, "the first read")
            client = send_read(node)
            wait_delay(0.3)
            client.shutdown(socket.SHUT_WR)
            wait_delay(0.7)
        finally:
            boom.disarm()
    with client:
        assert b"[[7]]" in read_all(client)
