"""A statement that starts on an event loop's thread does not block that loop."""
import http.client
import json
import os
import select

import pytest

from conftest import SANITIZED

COUNT = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT ?) SELECT count(*) FROM n"


def connect(node):
    return http.client.HTTPConnection("127.0.0.1", node.http, timeout=30)


def send(connection, path, *statement):
    connection.request("POST", path, json.dumps([statement]), {"Content-Type": "application/json"})


def run(connection, path, *statement):
    send(connection, path, *statement)
    result = json.load(connection.getresponse())["results"][0]
    assert "error" not in result
    return result


@pytest.mark.parametrize("size", [1, 3])
@pytest.mark.parametrize("path, sql", [("/db/query", COUNT), ("/db/query?level=linearizable", COUNT),
                                       ("/db/execute", "INSERT INTO t " + COUNT)], ids=["read", "linearizable", "write"])
def test_others_are_served_when_a_short_statement_becomes_endless(cluster, size, path, sql):
    cluster.start(size, "-db-max-write-time", "1h")
    leader = cluster.leader()
    leader.execute("CREATE TABLE t(a)")
    lone = connect(leader)
    for _ in range(20):
        run(lone, path, sql, 1)
    send(lone, path, sql, -1)
    others = [connect(leader) for _ in range(2 * os.cpu_count())]  # reaches every gateway thread
    for other in others * 5:
        assert run(other, "/db/query?level=none", "SELECT 7")["values"] == [[7]]
    assert leader.get("/status").status == 200  # needs the node's loop
    assert not select.select([lone.sock], [], [], 0)[0]
    cluster.kill()


@pytest.mark.exhaustive
@pytest.mark.soak("3")
@pytest.mark.parametrize("size", [1, 3])
def test_a_client_reads_its_writes_while_loops_change_threads(cluster, size):
    cluster.start(size)
    leader = cluster.leader()
    leader.execute("CREATE TABLE t(a)")
    lone, total = connect(leader), 0
    for i in range(200):
        rows = 20000 if i % 20 == 0 else i + 1  # the large ones cause a takeover
        total += rows
        assert run(lone, "/db/execute", "INSERT INTO t " + COUNT, rows)["last_insert_id"] == i + 1
        path = ("/db/query", "/db/request", "/db/query?level=linearizable")[i % 3]
        assert run(lone, path, "SELECT sum(a) FROM t")["values"] == [[total]]


@pytest.mark.skipif(SANITIZED, reason="sanitizers reserve address space of their own")
def test_standby_stacks_leave_address_space_for_the_database(node):
    node.start(command=["prlimit", "--as=%d" % (320 << 20), *node.command()])
    node.execute("CREATE TABLE t(a)")
    for client in [connect(node) for _ in range(4)]:
        for rows in (20000, 1, 1):  # a takeover, then a new standby
            run(client, "/db/query", COUNT, rows)
    for _ in range(12):
        node.execute("INSERT INTO t VALUES(zeroblob(1000000))")
    assert node.one("SELECT count(*) FROM t") == 12
