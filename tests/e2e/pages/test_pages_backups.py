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


def write_config(directory, **settings):
    config = os.path.join(directory, "backup.json")
    with open(config, "w", encoding="ascii") as f:
        json.dump({"type": "file", "interval": "10ms", "sub": {"dir": directory + "/store", "name": "db"}, **settings}, f)
    return config


def wait_last_index(node):
    applied = node.get("/status?key=store.db_applied_index").json
    wait_until(lambda: int(node.get("/status?key=auto_backups.last_index").json) >= applied, "last_index to include the renewals")
    return applied


@pytest.mark.exhaustive
def test_a_moment_at_which_the_owner_was_idle_can_be_restored(make_node, directory, empty_site):
    node = make_node().start("-auto-backup", write_config(directory, mode="incremental"))
    empty_site.nodes = [node]
    owner = empty_site.create().start(flags=SHORT_LEASE)
    owner.connect("INSERT INTO t VALUES(1)")
    for _ in range(2):
        wait_renewal_and_rounds(node)
    moment = wait_last_index(node)
    owner.crash()
    node.kill()
    empty_site.nodes = [make_node("2").start("-auto-restore", write_config(directory, mode="incremental", until=moment))]
    assert empty_site.stored() == [1]


@pytest.mark.soak
@pytest.mark.exhaustive("full")
@pytest.mark.parametrize("settings", [{"mode": "full"}, {"mode": "incremental", "defer_renewals": True}], ids=["full", "incremental"])
def test_an_idle_owner_causes_no_upload_and_its_backup_is_taken_over(make_node, directory, empty_site, settings):
    config = write_config(directory, **settings)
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
    wait_last_index(node)
    owner.crash()
    node.kill()
    empty_site.nodes = [make_node("2").start("-auto-restore", config)]
    assert empty_site.host().run(SQLITE3, "app.db", "INSERT INTO t VALUES(2); SELECT v FROM t").stdout == "1\n2\n"
