"""Automatic backups of a cluster that stores pages [pages#ownership]."""
import json
import os

import pytest
from conftest import wait_until
from pages_hosts import SHORT_LEASE, SQLITE3, empty_site  # noqa: F401 (fixture)

# ruff: noqa: F811 (fixtures are imported)


def counter(node, name):
    return node.get("/debug/vars").json["uploader"][name]


def wait_renewal_and_rounds(node):
    beat = node.one("SELECT beat FROM _rqlite_apps")
    wait_until(lambda: node.one("SELECT beat FROM _rqlite_apps") > beat, "a renewal")
    rounds = counter(node, "num_uploads_skipped")
    wait_until(lambda: counter(node, "num_uploads_skipped") > rounds + 1, "idle rounds")


@pytest.mark.parametrize("mode", ["full", "incremental"])
def test_an_idle_owner_causes_no_upload_and_its_backup_is_taken_over(make_node, directory, empty_site, mode):
    config = os.path.join(directory, "backup.json")
    with open(config, "w", encoding="ascii") as f:
        json.dump({"type": "file", "mode": mode, "interval": "10ms", "sub": {"dir": directory + "/store", "name": "db"}}, f)
    node = make_node().start("-auto-backup", config, "-auto-vacuum-int", "100ms")
    empty_site.nodes = [node]
    owner = empty_site.create().start(flags=SHORT_LEASE)
    owner.connect("INSERT INTO t VALUES(1)")

    def is_quiet():
        before = counter(node, "num_uploads_ok")
        for _ in range(2):
            wait_renewal_and_rounds(node)
        return counter(node, "num_uploads_ok") == before

    wait_until(is_quiet, "renewals without an upload")
    applied = node.get("/status?key=store.db_applied_index").json
    wait_until(lambda: int(node.get("/status?key=auto_backups.last_index").json) >= applied, "last_index to include the renewals")
    owner.crash()
    node.kill()
    empty_site.nodes = [make_node("2").start("-auto-restore", config)]
    assert empty_site.host().run(SQLITE3, "app.db", "INSERT INTO t VALUES(2); SELECT v FROM t").stdout == "1\n2\n"
