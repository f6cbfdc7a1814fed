"""tests/lib/lint skips a file that passed clang-tidy, but only until one of its inputs changes."""
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from conftest import ROOT

pytestmark = [pytest.mark.exhaustive, pytest.mark.skipif(not shutil.which("clang-tidy-22"), reason="make lint installs clang-tidy")]
CONFIGURATION = "Checks: '-*,misc-redundant-expression{}'\nWarningsAsErrors: '*'\n"
SOURCE = """#include "a.h"
int f(int a, int b) { return a == b; }
int g(int a) { return a == a; } // NOLINT
#ifdef WRONG
int h(int a) { return a == a; }
#endif
"""


@pytest.fixture(autouse=True)
def tree(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("RQLITED_CACHE", "cache")
    Path("tests/lib").mkdir(parents=True)
    for name, text in {"tests/lib/lint-exempt.txt": "", ".clang-tidy": CONFIGURATION.format(""), "a.c": SOURCE, "a.h": ""}.items():
        Path(name).write_text(text)
    assert passes()


def passes(flags=""):
    return subprocess.run([sys.executable, Path(ROOT, "tests/lib/lint"), "a.c"], env=dict(os.environ, LINT_CFLAGS=flags),
                          check=False).returncode == 0


def test_an_unchanged_file_is_skipped():
    record, = Path("cache/clang-tidy").iterdir()
    written = record.stat().st_mtime_ns
    assert passes() and record.stat().st_mtime_ns == written


@pytest.mark.soak("comment", "header")
@pytest.mark.parametrize("name, text", [
    ("a.h", "#define WRONG\n"),
    ("a.c", SOURCE.replace(" // NOLINT", "")),
    (".clang-tidy", CONFIGURATION.format(",readability-identifier-length")),
], ids=["header", "comment", "configuration"])
def test_a_changed_file_is_checked_again(name, text):
    Path(name).write_text(text)
    assert not passes()
    assert not passes()


def test_other_flags_are_checked_again():
    assert not passes("-DWRONG")
