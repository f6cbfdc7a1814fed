"""A rolling upgrade from the previous release, under every kind of write."""
import pytest

from activity import CANCELLED, background, cancel, wait_listed
from releases import MODES
from test_old_build import Writer, check_equal, upgrade_under_writes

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
    response = background(cluster[1].post, "/db/execute", [insert("endless", ENDLESS)])
    assert cancel(cluster[2], wait_listed(cluster[3], "endless")) == 202
    assert response().results == [{"error": CANCELLED}]
    check_equal(cluster)
    assert cluster[1].query("SELECT * FROM t WHERE v = 'endless'") == []


@pytest.mark.soak
@pytest.mark.parametrize("kind, order, end", [("memory", (1, 2, 3), "stop"), ("memory", (3, 2, 1), "kill"), ("disk", (1, 2, 3), "kill")])
def test_e7_every_acknowledged_write_is_applied_once_on_every_node(cluster, brisk, previous_release, kind, order, end):
    upgrade_under_writes(cluster, previous_release, MODES[kind], order, end, writer_type=MixedWriter)
    assert cluster[1].query("SELECT v FROM t WHERE v < 0") == [], "a transaction was partly applied"
    cancel_an_endless_write(cluster)
