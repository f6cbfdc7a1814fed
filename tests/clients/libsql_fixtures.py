"""Runs the programs in libsql/."""
import os
import shutil
import subprocess
from pathlib import Path

import pytest
import toolbox
from conftest import PATIENCE

SOURCES = Path(__file__).parent / "libsql"


@pytest.fixture
def js(tmp_path, monkeypatch):
    """Work in a copy of the scripts, with their packages."""
    shutil.copytree(SOURCES / "js", tmp_path, dirs_exist_ok=True)
    (tmp_path / "node_modules").symlink_to(toolbox.node_program("libsql-js", SOURCES / "js", "node_modules")[1])
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path / "node_modules/.bin"), prepend=os.pathsep)


def run(*command):
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout
