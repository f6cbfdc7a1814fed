"""An application under rqlite-run keeps its own zone on a cluster in another one [time-zone]."""
import os

import pytest
from run_fixtures import launcher  # noqa: F401 (a fixture)

LOCAL = "datetime('2026-07-01 23:30', 'localtime')"


@pytest.mark.parametrize("zone, local", [("UTC", "2026-07-01 23:30:00"), ("America/New_York", "2026-07-01 19:30:00")])
@pytest.mark.parametrize("flags", [[], ["-time-zone=Asia/Tokyo"]], ids=["host", "flag"])
def test_the_applications_zone_wins(launcher, node, zone, local, flags):
    node.environment = os.environ | {"TZ": "Asia/Tokyo"}
    launcher.nodes = [node.start(*flags)]
    launcher.env["TZ"] = zone
    db = launcher.connect()
    db(f"CREATE TABLE t(a, b DEFAULT ({LOCAL}))", f"CREATE TABLE copy AS SELECT {LOCAL}", f"INSERT INTO t(a) VALUES({LOCAL})")
    node.execute(f"INSERT INTO t(a) VALUES({LOCAL})")
    db("BEGIN", f"INSERT INTO t(a) VALUES({LOCAL})", "COMMIT")
    assert db(f"SELECT {LOCAL}, * FROM copy") == [(local, local)]
    assert node.one(f"SELECT {LOCAL}") == "2026-07-02 08:30:00"
    assert node.kill().start().query("SELECT * FROM t") == [[local] * 2, ["2026-07-02 08:30:00"] * 2, [local] * 2]
