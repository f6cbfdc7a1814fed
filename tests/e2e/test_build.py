"""What the build does with a SQLite that our additions do not fit, and with mistakes in them (deploy/build/build-sqlite)."""
import os
import pathlib
import re
import shutil
import subprocess

import pytest

from conftest import ROOT

SQLITE = pathlib.Path(ROOT, "build", "sqlite")
pytestmark = pytest.mark.skipif(not (SQLITE / "sqlite3.c").exists(), reason="built with the system's SQLite")


@pytest.fixture
def tree(tmp_path):
    """A copy of what SQLite is built from, which has the version that is known to fit."""
    for part in ("core/db/sql", "core/base", "tests/lib"):
        shutil.copytree(os.path.join(ROOT, part), tmp_path / part)
    (tmp_path / "s").mkdir()
    shutil.copy(SQLITE / "sqlite3.c", tmp_path / "s")
    set_version(tmp_path, re.search(r"^FITS=(.*)", (tmp_path / "deploy/build/build-sqlite").read_text(), re.M)[1])
    yield tmp_path
    shutil.rmtree(tmp_path)


def set_version(tree, version):
    (tree / "s/sqlite3.h").write_text('#define SQLITE_VERSION        "%s"\n' % version)


def change(path, old, new):
    text = path.read_bytes()
    assert old.encode() in text
    path.write_bytes(text.replace(old.encode(), new.encode()))


def build(tree, ci=""):
    """The compiler only looks at it."""
    done = subprocess.run(["bash", "deploy/build/build-sqlite", "s", "cc", "-fsyntax-only", *(SQLITE / "flags").read_text().split()],
                          cwd=tree, env={**os.environ, "CI": ci}, stderr=subprocess.PIPE, text=True, check=False)
    return done.returncode, done.stderr


def test_a_later_sqlite_that_does_not_fit_gives_a_node_with_a_warning_and_fails_the_tests(tree):
    set_version(tree, "3.999.0")
    change(tree / "s/sqlite3.c", "if( nCheck==2 ){", "if( 2==nCheck ){")
    change(tree / "s/sqlite3.c", "multiSelectCollSeq", "multiSelectOrder")
    status, said = build(tree)
    assert status == 0 and (tree / "s/plain").exists()
    assert "WARNING: SQLite 3.999.0 does not fit" in said and "PRAGMA optimize" in said and "multiSelectCollSeq()" in said
    status, said = build(tree, ci="1")
    assert status == 1 and "SQLite 3.999.0 does not fit" in said and "PRAGMA optimize" in said


def test_a_mistake_in_our_additions_fails_the_build(tree):
    change(tree / "core/db/sql/sqlite/views.c", "sqliteViewResetAll(", "sqliteViewResetNone(")
    status, said = build(tree)
    assert status == 1 and "sqliteViewResetNone" in said and "the mistake is in core/db/sql/sqlite" in said


def test_a_later_sqlite_that_has_fitted_once_is_not_blamed(tree):
    set_version(tree, "3.999.0")
    for source in (tree / "core/db/sql/sqlite").glob("*.c"):  # no comment matters
        source.write_text(re.sub(r"/\*.*?\*/", "", source.read_text(), flags=re.S))
    assert build(tree) == (0, "")
    change(tree / "deploy/build/patch-sqlite", "multiSelectCollSeq", "multiSelectCollSec")
    status, said = build(tree)
    assert status == 1 and "multiSelectCollSec()" in said and "the mistake is in" in said
