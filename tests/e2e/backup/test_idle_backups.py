"""An idle database leaves the backup store alone [backup#automatic-backups]."""
import pytest
from test_backups import (  # noqa: F401 (fixtures)
    config,
    counter,
    fill,
    s3,
    s3_server,
    wait_backed_up,
    wait_count,
)

# ruff: noqa: F811 (fixtures are imported)
MODES = [{"mode": "full"}, {"mode": "incremental", "delta_interval": "1ms", "defer_renewals": True}]
RENEWAL = "UPDATE _rqlite_apps SET beat = beat + 1"


def wait_idle_rounds(node, n):
    wait_count(node, "num_uploads_skipped", counter(node, "num_uploads_skipped") + n)


@pytest.mark.exhaustive
@pytest.mark.parametrize("settings", MODES, ids=["full", "incremental"])
def test_an_idle_leader_checks_the_store_ever_less_often(s3, config, node, settings):
    fill(node.start("-auto-backup", config(s3, interval="5ms", **settings)), "a")
    wait_backed_up(node)
    wait_idle_rounds(node, 2)
    before = len(s3.seen)
    wait_idle_rounds(node, 60)
    assert len(s3.seen) - before < 20


@pytest.mark.soak
@pytest.mark.parametrize("settings", MODES, ids=["full", "incremental"])
def test_only_lease_renewals_are_not_uploaded(s3, config, node, settings):
    def uploads_after(*statements):
        before = counter(node, "num_uploads_ok")
        node.write(*statements)
        wait_idle_rounds(node, 2)
        return counter(node, "num_uploads_ok") - before

    fill(node.start("-auto-backup", config(s3, interval="5ms", **settings)), "a")
    node.write("CREATE TABLE _rqlite_apps(name PRIMARY KEY, beat) WITHOUT ROWID")
    for change in [["INSERT INTO _rqlite_apps VALUES('app', 0)"], [RENEWAL, "UPDATE t SET v = 'b'"], [RENEWAL, "DELETE FROM t"]]:
        assert uploads_after(*change) > 0
        uploads_after(RENEWAL)  # an incremental backup may confirm its last object
        assert uploads_after(RENEWAL) == uploads_after(RENEWAL) == 0
