"""A rolling upgrade from v1.3.0 to v1.6.0, v1.0.0 and the last release that cannot cancel writes, under every kind of write."""
import pytest

from activity import CANCELLED, background, cancel, wait_listed
from conftest import PATIENCE, wait_until
from releases import EIGHTH, FOURTH, MODES, NINTH, SEVENTH, TENTH, THIRD, released_binary
from test_old_build import CALM, NEW, SCHEMA, Writer, add, check_equal, lead, upgrade_under_writes

LONG = 400_000  # rows of over 10 steps each, which passes the gate [cancellation#protocol]
ENDLESS = -1


def insert(value, length=1):
    """Inserts one row, however long it runs."""
    return (f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {length}) "
            f"INSERT INTO t(v) SELECT {value!r} FROM n WHERE i = 1")


class MixedWriter(Writer):
    """Stays with a kind of write until one is acknowledged, so any 30 acknowledgements include every kind."""

    def __init__(self, node):
        super().__init__(node)
        self.keys = []
        self.kinds = [self.plain, self.keyed, self.queued, self.transaction] * 7 + [self.long, self.long_transaction]

    def plain(self, n):
        return super().send(n)

    def long(self, n):
        return self.node.post("/db/execute", [insert(n, LONG)])

    def queued(self, n):
        return self.node.post("/db/execute?queue&wait", [insert(n)])

    def keyed(self, n):
        """Also retries the first and the latest attempt, which another build may have applied."""
        self.keys[1:] = [*self.keys[1:][-1:], n]
        return [self.node.post("/db/execute", [insert(key)], headers={"Idempotency-Key": str(key)}) for key in self.keys][-1]

    def transaction(self, n, length=1):
        opened = self.node.post("/db/request?tx", [insert(-n, length)])
        if not opened.outcome or "error" in opened.outcome[0]:
            return None
        return self.node.post("/db/request?tx=" + opened.json["tx"], [f"UPDATE t SET v = {n} WHERE v = {-n}", "COMMIT"])

    def long_transaction(self, n):
        return self.transaction(n, LONG)

    def send(self, n):
        return self.kinds[len(self.acked) % len(self.kinds)](n)


def cancel_an_endless_write(cluster):
    def upgraded():
        rules = cluster.leader().get("/status").json["store"]["rules"]
        return rules["in_use"] == rules["newest"]

    wait_until(upgraded, "the new state machine version")
    response = background(cluster[1].post, "/db/execute", [insert("endless", ENDLESS)])
    assert cancel(cluster[2], wait_listed(cluster[3], "endless")) == 202
    assert response().results == [{"error": CANCELLED}]
    check_equal(cluster)
    assert cluster[1].query("SELECT * FROM t WHERE v = 'endless'") == []


@pytest.mark.soak
@pytest.mark.parametrize("release, kind, order, end", [
    (THIRD, "memory", (1, 2, 3), "stop"), (THIRD, "disk", (3, 2, 1), "kill"),
    (FOURTH, "memory", (3, 2, 1), "kill"), (FOURTH, "disk", (1, 2, 3), "kill"),
    (SEVENTH, "memory", (1, 2, 3), "kill"), (SEVENTH, "disk", (3, 2, 1), "kill"),
    (EIGHTH, "memory", (3, 2, 1), "kill"), (EIGHTH, "disk", (1, 2, 3), "kill"),
    (NINTH, "memory", (1, 2, 3), "kill"), (NINTH, "disk", (3, 2, 1), "kill"),
    (TENTH, "memory", (3, 2, 1), "kill"), (TENTH, "disk", (1, 2, 3), "kill")])
def test_e7_every_acknowledged_write_is_applied_once_on_every_node(cluster, brisk, release, kind, order, end):
    upgrade_under_writes(cluster, released_binary(release), MODES[kind], order, end, writer_type=MixedWriter)
    assert cluster[1].query("SELECT v FROM t WHERE v < 0") == [], "a transaction was partly applied"
    cancel_an_endless_write(cluster)


@pytest.mark.soak
@pytest.mark.parametrize("leader, status", [(1, 503), (2, 202)], ids=["old_leader", "new_leader"])
def test_a_running_write_is_cancelled_only_once_all_members_are_upgraded(cluster, leader, status):
    old = add(cluster, released_binary(THIRD), *CALM)
    old.execute(*SCHEMA)
    for _ in range(2):
        add(cluster, NEW, *CALM, via=old)
    cluster.wait_secret()
    lead(cluster, cluster[leader])
    check_equal(cluster)
    warning, = cluster[3].get("/db/activity?timeout=60s").json["warnings"]
    assert warning.endswith("1: its release cannot list or cancel statements")

    def committed():
        return cluster[leader].get("/status").json["store"]["raft"]["commit_index"]

    before = committed()
    # The released binary is unoptimised, so it takes several times longer over this write than the new one.
    response = background(cluster[3].post, f"/db/execute?tag=mine&timeout={PATIENCE}s", [insert("long", 3 * LONG), insert("next")])
    wait_until(lambda: committed() > before, "the write in the log")
    assert cluster[3].ask("DELETE", "/db/activity?tag=mine").status == status
    assert [result.get("rows_affected") for result in response().results] == [1, 1]

    # A cancel that overtakes its write may stop it. Either way, the response says what every node did.
    expected = [["long"], ["next"]]
    for tag, headers in [("plain", {}), ("keyed", {"Idempotency-Key": "k"})]:
        assert cluster[3].ask("DELETE", "/db/activity?tag=" + tag).status == status
        if CANCELLED not in cluster[3].post("/db/execute?tag=" + tag, [insert(tag)], headers=headers).text:
            expected.append([tag])
    assert (["plain"] in expected) == (cluster[leader] is old)
    check_equal(cluster)
    assert old.query("SELECT v FROM t WHERE v NOT NULL ORDER BY id") == expected

    old.program = NEW
    old.restart()
    cancel_an_endless_write(cluster)
