"""Three nodes of rqlite in another time zone, with mutual TLS, are adopted [time-zone#coming-from-rqlite-or-sqlite].

RQLITE_PEER names its binary."""
import os
import signal

import pytest
from certificates import Authority
from conftest import RQLITED, wait_until
from test_adoption import PEER
from test_adoption_live import is_v7, launch, make_nodes, stop
from test_peer_certificates import KUBERNETES

pytestmark = [pytest.mark.soak, pytest.mark.usefixtures("brisk"), pytest.mark.skipif(not PEER, reason="needs rqlite in RQLITE_PEER")]

ZONE = "Asia/Tokyo"
SCHEMA = ["CREATE TABLE t(n, at DEFAULT (unixepoch()), local DEFAULT (datetime('now', 'localtime')), given)",
          "CREATE TABLE audit(n, day)",
          "CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO audit VALUES(new.n, date('2026-07-01 23:30', 'localtime')); END"]
INSERT = "INSERT INTO t(n, given) VALUES(?, datetime('2026-07-02 08:30', 'utc'))"
ROWS = "SELECT * FROM t JOIN audit USING(n) ORDER BY n"
LOCAL_VALUES = "SELECT unixepoch(local) - at, given, day FROM t JOIN audit USING(n)"
IN_TOKYO = [9 * 3600, "2026-07-01 23:30:00", "2026-07-02"]


@pytest.mark.parametrize("how", ["SIGTERM", "SIGKILL"])
def test_every_value_is_kept_and_the_next_timestamp_is_local(cluster, directory, how):
    if is_v7():
        pytest.skip("needs -node-verify-client")
    ca = Authority(directory)
    pair = ca.issue("node", extensions=KUBERNETES, rsa=True)
    nodes = make_nodes(cluster)
    for node in nodes:
        node.environment = os.environ | {"TZ": ZONE}
        node.flags += ["-node-cert", pair.cert, "-node-key", pair.key, "-node-ca-cert", ca.cert, "-node-verify-client",
                       "-raft-snap-int", "1h"]
    launch(PEER, *nodes)
    for node in nodes:
        node.wait_ready()
    nodes[0].execute(*SCHEMA, params="?norwtime")  # or rqlite would replace the defaults' 'now' with a constant
    for n in range(100):
        if n == 50:  # so the rows are partly in a snapshot, and partly in the log
            assert all(node.post("/snapshot").status in (200, 204) for node in nodes)
        nodes[n % 3].execute([INSERT, n])
    assert nodes[0].query(LOCAL_VALUES) == [IN_TOKYO] * 100
    # On rqlite, each node evaluates a default by its own clock. So any one node's rows may be kept.
    for node in nodes:
        wait_until(lambda node=node: len(node.query(ROWS, params="?level=none")) == 100, "every row")
    copies = {node: node.query(ROWS, params="?level=none") for node in nodes}

    stop(getattr(signal, how), *nodes)
    launch(RQLITED, *nodes)
    verdicts = {node: node.wait_ready().get("/status").json["adoption"] for node in nodes}
    source, = (node for node in nodes if verdicts[node]["verdict"] != "received")
    assert (verdicts[source]["verdict"], verdicts[source]["warnings"]) == ("equal", [])
    assert cluster.wait_same(ROWS) == copies[source]

    for n, node in enumerate(nodes, 100):
        node.write([INSERT, n])
    assert cluster.wait_same(LOCAL_VALUES) == [IN_TOKYO] * 103
