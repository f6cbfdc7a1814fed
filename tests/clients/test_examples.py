"""The Rust program of clients/examples, through a follower of three nodes."""
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from conftest import ROOT

EXAMPLES = Path(ROOT, "clients/examples")
BUILD_TIMEOUT = 900
COUNTER = "SELECT n FROM counter"

pytestmark = pytest.mark.soak


def attempt(*command):
    return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=BUILD_TIMEOUT, check=False)


def run(*command):
    done = attempt(*command)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def require(*tools):
    for tool in tools:
        if not shutil.which(tool) or attempt(tool, "--version").returncode:
            pytest.skip(f"needs {tool}")


@pytest.fixture
def examples(tmp_path):
    """A copy, so that builds leave nothing in the source tree."""
    return shutil.copytree(EXAMPLES, tmp_path / "clients/examples", ignore=shutil.ignore_patterns("target", "Cargo.lock"))


def check_counter(cluster, *command):
    assert "counter = 40\n" in run(*command)
    assert cluster.wait_same(COUNTER) == [[40]]

    # A second run continues from 40, and must report the SQL error that it then meets.
    cluster.leader().write("CREATE TRIGGER cap BEFORE UPDATE ON counter WHEN new.n > 50 BEGIN SELECT RAISE(ABORT, 'counter is full'); END")
    done = attempt(*command)
    assert done.returncode != 0 and "counter is full" in done.stdout + done.stderr, done.stdout + done.stderr
    assert cluster.wait_same(COUNTER) == [[50]]


def test_rust_loses_no_increment(cluster, examples, monkeypatch):
    require("cargo", "rustfmt", "cargo-clippy")
    monkeypatch.chdir(examples / "rust")
    monkeypatch.setenv("CARGO_TARGET_DIR", f"{ROOT}/build/clients/rust")
    monkeypatch.setenv("CARGO_PROFILE_DEV_DEBUG", "0")
    run("cargo", "fmt", "--check")
    run("cargo", "clippy", "--", "-D", "warnings")
    run("cargo", "build")
    check_counter(cluster, "cargo", "run", "-q", "--", f"http://127.0.0.1:{cluster.start(3).follower().http}")


def test_the_readme_quotes_the_program():
    quoted = re.search(r"```rust\n(.*?)```", (EXAMPLES / "README.md").read_text(), re.S)[1]
    assert " ".join(quoted.split()) in " ".join((EXAMPLES / "rust/src/main.rs").read_text().split())
