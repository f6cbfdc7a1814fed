"""tests/lib/lint rejects errors in new files and leaves exempt files alone."""
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from conftest import ROOT

TOOLS = Path(ROOT, "build/lint/bin")
pytestmark = pytest.mark.skipif(not TOOLS.exists(), reason="make lint installs the linters")
UNQUOTED = "#!/bin/sh\nrm $1\n"


@pytest.fixture
def tree(tmp_path):
    (tmp_path / "tests/lib").mkdir(parents=True)
    for name in (".clang-tidy", "tests/lib/ruff.toml", "tests/lib/mypy.ini"):
        shutil.copy(Path(ROOT, name), tmp_path / name)
    (tmp_path / "tests/lib/lint-exempt.txt").write_text("released.sh\n")
    (tmp_path / "released.sh").write_text(UNQUOTED)
    subprocess.run("git init -q && git add . && git -c user.name=test -c user.email=test@example.com commit -qm test",
                   shell=True, cwd=tmp_path, check=True)
    return tmp_path


def lint(tree, *args):
    return subprocess.run([sys.executable, Path(ROOT, "tests/lib/lint"), *args], cwd=tree, capture_output=True, text=True,
                          env=dict(os.environ, PATH=f"{TOOLS}:{os.environ['PATH']}"), check=False)


@pytest.mark.soak
@pytest.mark.exhaustive("tests/test_new.py-import os\\n-F401")
@pytest.mark.parametrize("name, text, finding", [
    ("new.c", "int f(int a) { return a == a; }\n", "misc-redundant-expression"),
    ("tests/test_new.py", "import os\n", "F401"),
    ("new.py", "def f(a):\n    return a\n", "no-untyped-def"),
    ("script", UNQUOTED, "SC2086"),
    ("new.go", "package p\n\nfunc F(a int) { a = a }\n", "self-assignment"),
])
def test_an_error_in_a_new_file_fails(tree, name, text, finding):
    (tree / name).write_text(text)
    done = lint(tree)
    assert done.returncode == 1 and finding in done.stdout, done


@pytest.mark.exhaustive
def test_a_released_file_stays_exempt_when_it_moves(tree):
    subprocess.run(["git", "mv", "released.sh", "moved.sh"], cwd=tree, check=True)
    assert lint(tree).returncode == 0
    lint(tree, "--follow-moves")
    assert (tree / "tests/lib/lint-exempt.txt").read_text() == "moved.sh\n"
