"""SQLAlchemy's compliance suite for dialects. sqlalchemy_suite/requirements.py explains the exclusions."""
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest


@pytest.mark.soak
def test_dialect_suite_passes(node, tmp_path):
    node.start()
    suite = shutil.copytree(Path(__file__).with_name("sqlalchemy_suite"), tmp_path / "suite")
    done = subprocess.run([sys.executable, "-m", "pytest", "-q", "--tb=line", "-rfEs", "suite.py",
                           f"--dburi=sqlite+rqlited://127.0.0.1:{node.http}"], cwd=suite, capture_output=True, text=True)
    print(done.stdout, done.stderr)
    assert done.returncode == 0
    assert int(re.search(r"(\d+) passed", done.stdout)[1]) >= 1000
    assert "marked as skip" not in done.stdout, "an exclusion has no reason"
