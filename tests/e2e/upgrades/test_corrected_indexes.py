"""Indexes that hold v1.5.0's values of instr() and trim() are rebuilt, and its log entries keep their results."""
import subprocess

import pytest
import releases
from conftest import RQLITED, wait_until
from released_indexes import FILE_LOOKUPS, REWRITE, RIGHT, load_backup, unpack
from releases import NINTH

pytestmark = pytest.mark.soak


@pytest.mark.exhaustive("kill")
@pytest.mark.parametrize("end", ["kill", "stop"])
def test_an_upgrade_rebuilds_them_without_a_write(node, directory, end):
    unpack(NINTH, end, node, directory).start().wait_rows(FILE_LOOKUPS, RIGHT)
    assert node.query("SELECT stored FROM file") == [[0], [0], [2]]
    assert node.query("SELECT * FROM t") == []
    node.execute(*REWRITE)
    assert node.one("PRAGMA integrity_check") == "ok"
    assert node.restart().query(FILE_LOOKUPS) == RIGHT
    assert "rebuilt indexes" not in node.log()


def test_a_loaded_backup_has_them_rebuilt(node, directory):
    releases.unpack(f"{NINTH}-indexes-stop", directory)
    assert load_backup(node.start(), directory).status == 200
    assert node.query(FILE_LOOKUPS) == RIGHT


def test_a_unique_index_whose_rows_now_collide_is_reported(node, directory):
    unpack(NINTH, "colliding", node, directory).start().wait_rows(FILE_LOOKUPS, RIGHT)
    for _ in range(2):
        wait_until(lambda: "collides" in node.get("/status?key=store.sqlite3.wrong_indexes").text, "the index to be reported")
        assert node.restart().one("SELECT count(*) FROM u NOT INDEXED") == 2


@pytest.mark.parametrize("kind", ["full", "incremental"])
def test_a_backup_whose_rows_now_collide_is_restored_whole(node, directory, kind):
    releases.unpack(f"{NINTH}-indexes-colliding", directory)
    if kind == "full":
        assert "rows collide" in load_backup(node.start(), directory).json["warning"]
    else:
        subprocess.run([RQLITED, "restore", "-from", releases.backup_config(directory), node.data], check=True)
        node.start()
    for _ in range(2):
        wait_until(lambda: "collides" in node.get("/status?key=store.sqlite3.wrong_indexes").text, "the index to be reported")
        node.wait_rows(FILE_LOOKUPS, RIGHT)
        assert node.kill().start().one("SELECT count(*) FROM u NOT INDEXED") == 2
    node.execute("DROP INDEX collides")
    assert node.one("PRAGMA integrity_check") == "ok"
