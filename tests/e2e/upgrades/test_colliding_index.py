"""A unique index of v2.0.0 whose values collide in the current SQLite loses no row, however its data arrives."""
import json
from pathlib import Path

import pytest
import releases
from conftest import run, wait_until
from released_indexes import DAYS, load_backup
from releases import PINNED_SQLITE, TWELFTH

pytestmark = pytest.mark.exhaustive


def from_the_directory(node, directory):
    node.data = f"{directory}/1"
    node.start()


def by_a_load(node, directory):
    assert "rows collide" in load_backup(node.start(), directory).json["warning"]


def by_a_full_auto_restore(node, directory):
    config = Path(directory, "full.json")
    config.write_text(json.dumps({"version": 1, "type": "file", "sub": {"dir": directory, "name": "backup.db"}}))
    node.start("-auto-restore", str(config))


def by_an_incremental_auto_restore(node, directory):
    node.start("-auto-restore", releases.backup_config(directory))


def by_the_restore_command(node, directory):
    status, out, err = run("restore", "-from", releases.backup_config(directory), node.data)
    assert status == 0, out + err
    node.start()


def by_a_dump_before_the_switch(node, directory):
    response = node.start("-keep-sqlite").post("/db/load", Path(directory, "dump.sql").read_bytes())
    assert response.status == 200 and "error" not in response.text, response
    node.restart("-keep-sqlite=false")


@pytest.mark.parametrize("end, arrive", [("stop", from_the_directory), *(("kill", arrive) for arrive in (
    from_the_directory, by_a_load, by_a_full_auto_restore, by_an_incremental_auto_restore, by_the_restore_command, by_a_dump_before_the_switch))])
def test_every_row_arrives_and_the_index_is_reported(node, directory, end, arrive):
    releases.unpack(f"{TWELFTH}-indexes-colliding-{end}", directory)
    arrive(node, directory)
    for _ in range(2):
        assert node.one("SELECT sqlite_version()") == PINNED_SQLITE
        wait_until(lambda: "one_a_day" in node.get("/status?key=store.sqlite3.wrong_indexes").text, "the index to be reported")
        assert node.query("SELECT d FROM shift ORDER BY rowid") == DAYS
        assert node.query("SELECT d FROM shift WHERE date(d) = '2026-01-02' ORDER BY d") == DAYS[:2]
        assert node.query("SELECT d FROM shift INDEXED BY by_day WHERE date(d) = '2026-01-06'") == DAYS[2:]
        node.kill().start()
    node.execute("DROP INDEX one_a_day")
    assert node.one("PRAGMA integrity_check") == "ok"
