"""The records that a release's launcher kept of a recovery, of the owners and of problems still apply."""
import os

import pytest
import releases
from conftest import wait_until
from pages_hosts import SQLITE3, USER, empty_site  # noqa: F401 (fixture)
from recovery import REFUSAL
from released_records import RECORD, status
from releases import SEVENTH, since

# ruff: noqa: F811 (fixtures are imported)

pytestmark = pytest.mark.parametrize("release", since(SEVENTH))


def unpack(release, site, node, data):
    """Start the node on one of the fixture's directories. Returns the expected records and the former owner."""
    expected = releases.unpack(f"{release}-records", site.directory)
    node.data = str(site.directory / data)
    site.nodes = [node.start()]
    host = site.host()
    for path in (site.directory / "owner").iterdir():
        path.rename(host / path.name)
        if USER:
            os.lchown(host / path.name, USER["user"], USER["group"])
    # The record applies only to the addresses that it lists, and the port differs in each run.
    lineage, _ = expected["record"].splitlines()
    (host / RECORD).write_text(f"{lineage}\n127.0.0.1:{node.http}\n")
    return expected, host


@pytest.mark.soak("6291d62c", "86b68da1", "a70785c4", "64a59647")
def test_the_history_of_owners_continues(empty_site, node, release):
    expected, host = unpack(release, empty_site, node, "1")
    assert len(expected["history"]) == 3 and status(empty_site)["history"] == expected["history"]
    assert "files_set_aside" in node.one("SELECT reports FROM _rqlite_apps")
    assert host.run(SQLITE3, "app.db", "SELECT v FROM t").stdout.split() == ["before", "after"]
    history = status(empty_site)["history"]
    assert history[:3] == expected["history"] and len(history) == 4


def test_the_cluster_from_before_a_recorded_recovery_is_refused(empty_site, node, release):
    _, host = unpack(release, empty_site, node, "1-before")
    wait_until(lambda: REFUSAL in host.run("true", flags=["--timeout", "1s"], status=125).stderr, "the refusal")
