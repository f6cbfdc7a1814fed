"""Patches that do not apply or compile fail the build (deploy/build/build-sqlite)."""
import os
import pathlib
import shutil
import subprocess

import pytest

from conftest import ROOT

SQLITE = pathlib.Path(ROOT, "build", "sqlite")
pytestmark = pytest.mark.skipif(not (SQLITE / "sqlite3.c").exists(), reason="built with the system's SQLite")


@pytest.fixture
def tree(tmp_path):
    """A copy of what SQLite is built from, which has the version that is known to fit."""
    for part in ("core/db/sql", "core/base", "deploy/build"):
        shutil.copytree(os.path.join(ROOT, part), tmp_path / part)
    shutil.copytree(SQLITE / "misc", tmp_path / "s/misc")
    shutil.copy(SQLITE / "sqlite3.c", tmp_path / "s")
    yield tmp_path
    shutil.rmtree(tmp_path)


def change(path, old, new):
    text = path.read_bytes()
    assert old.encode() in text
    path.write_bytes(text.replace(old.encode(), new.encode()))


def build(tree):
    """The compiler only looks at it."""
    done = subprocess.run(["bash", "deploy/build/build-sqlite", "s", "cc", "-fsyntax-only", *(SQLITE / "flags").read_text().split()],
                          cwd=tree, stderr=subprocess.PIPE, text=True, check=False)
    return done.returncode, done.stderr


@pytest.mark.soak
def test_a_patch_that_does_not_apply_fails_the_build(tree):
    change(tree / "s/sqlite3.c", "if( nCheck==2 ){", "if( 2==nCheck ){")
    change(tree / "s/sqlite3.c", "multiSelectCollSeq", "multiSelectOrder")
    status, said = build(tree)
    assert status == 1 and "PRAGMA optimize" in said and "multiSelectCollSeq()" in said


@pytest.mark.soak
def test_a_mistake_in_our_additions_fails_the_build(tree):
    change(tree / "core/db/sql/sqlite/views.c", "sqliteViewResetAll(", "sqliteViewResetNone(")
    status, said = build(tree)
    assert status == 1 and "sqliteViewResetNone" in said
