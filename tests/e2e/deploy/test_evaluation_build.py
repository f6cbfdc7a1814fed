"""A build with unpatched SQLite is labelled, and stays away from production data."""
import os
import pathlib
import subprocess

import pytest

from conftest import ROOT, RQLITED, VARIANT
from releases import FIRST, SECOND, backup_config, files, rows, unpack


@pytest.fixture(scope="module")
def evaluation():
    path = f"build/{VARIANT}/tests/rqlited-system-sqlite"
    subprocess.run(["make", "VARIANT=" + VARIANT, path], cwd=ROOT, check=True, stdout=subprocess.DEVNULL)
    return os.path.join(ROOT, path)


def check_refused(node, program):
    before = files(node.data)
    node.program = program
    assert node.launch().wait_end() == 1
    assert "needs the pinned SQLite" in node.log() and "SQLITE_SRC" in node.log()
    assert files(node.data) == before


@pytest.mark.exhaustive
def test_only_an_evaluation_build_is_labelled(node, evaluation):
    for program in (evaluation, RQLITED):
        node.program = program
        node.start()
        version = subprocess.run([program, "-version"], capture_output=True, text=True, check=True).stderr
        status = node.get("/status").json["store"]["sqlite3"].get("warning", "")
        for label in ("plain SQLite, without rqlited's additions", "EVALUATION BUILD"):
            assert [label in text for text in (version, status, node.log())] == [program == evaluation] * 3
        node.stop()


@pytest.mark.exhaustive
@pytest.mark.parametrize("kind", ["memory-clean", "memory-killed", "disk-clean", "disk-killed"])
def test_a_released_directory_is_refused_untouched(node, directory, evaluation, kind):
    unpack(f"{SECOND}-{kind}", directory)
    node.data = f"{directory}/1"
    check_refused(node, evaluation)


def test_an_evaluation_directory_opens_in_both_builds_until_production_takes_it(node, evaluation):
    node.program = evaluation
    node.start().execute("CREATE TABLE t AS SELECT 7")
    assert node.kill().start().one("SELECT * FROM t") == 7
    assert "upgrade" not in node.get("/status").json
    node.program = RQLITED
    assert node.kill().start().one("SELECT * FROM t") == 7
    assert "before-upgrade" in node.get("/status").json["upgrade"]["warning"]
    check_refused(node.kill(), evaluation)


def test_a_directory_of_the_first_release_opens(node, directory, evaluation):
    expected = unpack(f"{FIRST}-memory-clean", directory)
    node.program, node.data = evaluation, f"{directory}/1"
    assert rows(node.start()) == expected


def test_an_evaluation_directory_without_an_engine_file_opens(node, evaluation):
    engine = pathlib.Path(node.in_data("engine"))
    node.program = evaluation
    node.start().execute("CREATE TABLE t(a)")
    node.stop()
    engine.unlink()
    node.start().execute("INSERT INTO t VALUES(7)")
    node.kill()
    engine.unlink()
    check_refused(node, evaluation)  # a log tail does not show who wrote it
    assert f"echo plain > {engine}" in node.log()
    engine.write_text("plain\n")
    assert node.start().one("SELECT * FROM t") == 7


def test_a_released_incremental_backup_is_refused(directory, evaluation):
    unpack(f"{SECOND}-backup", directory)
    before = files(f"{directory}/store")
    done = subprocess.run([evaluation, "restore", "-from", backup_config(directory), f"{directory}/new"],
                          capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "the incremental backup needs the pinned SQLite" in done.stderr
    assert files(f"{directory}/new") == {} and files(f"{directory}/store") == before


@pytest.mark.parametrize("which", [0, 1], ids=["leads", "joins"])
def test_evaluation_and_production_nodes_refuse_each_other(make_node, evaluation, which):
    leader, joiner = nodes = make_node("1"), make_node("2")
    nodes[which].program = evaluation
    leader.start()
    assert joiner.launch("-join", f"127.0.0.1:{leader.raft}", "-join-attempts", "1").wait_end() == 1
    assert "cannot be in a cluster with production builds" in joiner.log()
    assert list(leader.get("/nodes?nonvoters").json) == ["1"]
