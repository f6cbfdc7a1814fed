"""Some volumes, such as SMB shares, refuse to change a file's mode."""
import os
import sqlite3
import subprocess

import pytest
from conftest import BIN, PATIENCE, SANITIZED
from test_adoption import assert_rows, unpack
from test_healing import build_library, snapshot

pytestmark = pytest.mark.skipif(SANITIZED, reason="a sanitizer's runtime must be the first library")


@pytest.fixture
def env(directory):
    return os.environ | {"LD_PRELOAD": build_library("no_chmod", directory)}


def test_a_node_on_disk_starts_and_rebuilds_its_file(node, env):
    node.start("-on-disk", env=env).execute("CREATE TABLE t(x)", "INSERT INTO t VALUES(1)")
    snapshot(node)
    node.kill()
    os.unlink(node.in_data("db.sqlite"))
    assert node.start(env=env).query("SELECT x FROM t") == [[1]]


def test_a_directory_of_rqlite_is_adopted(node, env):
    facts = unpack(node, "v10-stopped")
    assert_rows(node.start(env=env), facts)


def test_the_shell_writes_a_backup(node, env, directory):
    node.start().execute("CREATE TABLE t(x)", "INSERT INTO t VALUES(1)")
    path = os.path.join(directory, "backup.db")
    subprocess.run([os.path.join(BIN, "rqlite"), f"{node.host}:{node.http}", f".backup {path}"], env=env, check=True,
                   stdin=subprocess.DEVNULL, timeout=PATIENCE)
    backup = sqlite3.connect(path)
    assert backup.execute("SELECT x FROM t").fetchall() == [(1,)]
    backup.close()
