"""`make test-release` records which parts passed on which commit."""
import os
import shutil
import subprocess

import pytest
from tiers import TESTS

pytestmark = pytest.mark.exhaustive

MAKEFILE = """
test-dist: ; @test -z "$$BROKEN"
all unit-build build/release/tests/sim/sim deps-pgo deps-packaging test-sqlite test-pgo-golden test-clients test-released-clients: ; @true
"""


class Project:
    """A repository with the real script, whose parts do nothing."""

    def __init__(self, directory):
        self.root = directory / "project"
        self.env = {"PATH": os.environ["PATH"], "RQLITED_CACHE": str(directory / "cache")}
        lib = self.root / "tests/lib"
        lib.mkdir(parents=True)
        shutil.copy(TESTS / "lib/run-release", lib)
        for runner in ("run-unit", "run-e2e", "run-sim"):
            (lib / runner).touch()
        (self.root / "Makefile").write_text(MAKEFILE)
        (self.root / ".gitignore").write_text("build\n")
        self.commit()

    def commit(self):
        subprocess.run("git init -q && git add . && git -c user.name=test -c user.email=test@example.com commit -qm change --allow-empty",
                       shell=True, cwd=self.root, env=self.env, check=True)

    def run(self, *parts, status=0, **variables):
        """Returns the parts that ran, and each part's row in the summary."""
        done = subprocess.run(["bash", "tests/lib/run-release", *parts], cwd=self.root, env=self.env | variables, capture_output=True, text=True,
                              check=False)
        assert done.returncode == status, done
        progress, _, summary = done.stdout.partition("=== release checks")
        rows = dict(" ".join(line.split()).split(" ", 1) for line in summary.splitlines())
        return {part for part in rows if f"=== {part}\n" in progress}, rows


def test_a_second_run_repeats_only_what_has_not_passed(tmp_path):
    project = Project(tmp_path)
    ran, rows = project.run(status=1, BROKEN="1")
    assert {"sqlite", "archives", "soak-e2e"} < ran and rows["archives"] == "failed" and rows["pgo"].startswith("passed")
    ran, rows = project.run()
    assert ran - {"soak-deploy"} == {"archives"} and rows["archives"].startswith("passed")
    project.commit()
    ran, rows = project.run("status")
    assert not ran and rows["archives"].startswith("not run last passed on")


def test_a_filtered_run_and_a_changed_tree_are_not_recorded(tmp_path):
    project = Project(tmp_path)
    assert project.run("pgo", T="one")[1]["pgo"] == "not run"
    (project.root / "new.c").touch()
    ran, rows = project.run("pgo")
    assert ran == {"pgo"} and rows["pgo"] == "not run"


def test_an_unknown_part_runs_nothing(tmp_path):
    assert Project(tmp_path).run("pgo", "archvies", status=2) == (set(), {})
