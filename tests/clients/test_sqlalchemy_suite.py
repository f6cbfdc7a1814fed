"""SQLAlchemy's compliance suite for dialects. sqlalchemy_suite/requirements.py explains the exclusions."""
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import ROOT
from tiers import nested_environment


@pytest.fixture(params=["2.0", "2.1"])
def release(request, monkeypatch):
    """Selects the SQLAlchemy of child processes."""
    if request.param == "2.0":
        monkeypatch.setenv("PYTHONPATH", f"{ROOT}/build/clients/sqlalchemy-2.0", prepend=os.pathsep)
    version = subprocess.check_output([sys.executable, "-c", "import sqlalchemy; print(sqlalchemy.__version__)"], text=True)
    assert version.startswith(f"{request.param}.")


@pytest.mark.soak
def test_dialect_suite_passes(node, tmp_path, release):
    node.start()
    suite = shutil.copytree(Path(__file__).with_name("sqlalchemy_suite"), tmp_path / "suite")
    done = subprocess.run([sys.executable, "-m", "pytest", "-q", "--tb=line", "-rfEs", "suite.py",
                           f"--dburi=sqlite+rqlited://127.0.0.1:{node.http}"], cwd=suite, capture_output=True, text=True)
    print(done.stdout, done.stderr)
    assert done.returncode == 0
    assert int(re.search(r"(\d+) passed", done.stdout)[1]) >= 1000
    assert "marked as skip" not in done.stdout, "an exclusion has no reason"


@pytest.mark.soak
@pytest.mark.parametrize("release", ["2.0"], indirect=True)
def test_the_libraries_work_with_the_older_release(release, tmp_path):
    tests = Path(__file__).with_name("test_python_libraries.py")
    subprocess.check_call([sys.executable, "-m", "pytest", "-q", f"--basetemp={tmp_path}/tests", tests], env=nested_environment())
