"""`make test-release` records which parts passed on which inputs, and `make test-affected` chooses stages by them."""
import os
import shutil
import subprocess
import sys

import pytest
from tiers import TESTS, nested_environment

pytestmark = pytest.mark.exhaustive

MAKEFILE = """
lint test test-exhaustive test-jdbc test-sanitizers: ; @true
test-dist: ; @test -z "$$BROKEN"
test-clients: ; @echo "$(CLIENT_TESTS)" >>build/files
all unit-build build/release/tests/sim/sim build/release/tests/sim/sim-mutants asan tsan fuzz: ; @true
deps-pgo deps-packaging test-sqlite test-pgo-golden test-released-clients: ; @true
"""


class Project:
    """A repository with the real script, whose parts do nothing."""

    def __init__(self, directory):
        self.root = directory / "project"
        self.env = {"PATH": os.environ["PATH"], "RQLITED_CACHE": str(directory / "cache")}
        lib = self.root / "tests/lib"
        lib.mkdir(parents=True)
        for script in "run-release", "run-affected", "inputs":
            shutil.copy(TESTS / "lib" / script, lib)
        for runner in ("run-unit", "run-sim"):
            (lib / runner).touch()
        (lib / "run-e2e").write_text('echo "${@#$PWD/}" >>build/files')
        (self.root / "Makefile").write_text(MAKEFILE)
        (self.root / ".gitignore").write_text("build\n")
        self.commit()

    def change(self, path):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        with open(self.root / path, "a") as file:
            file.write("more\n")
        return self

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


@pytest.mark.soak
def test_a_second_run_repeats_only_what_has_not_passed(tmp_path):
    project = Project(tmp_path)
    ran, rows = project.run(status=1, BROKEN="1")
    assert {"sqlite-json", "archives", "seeds-1of2", "asan-e2e-1of2", "tsan-unit", "soak-e2e"} < ran
    assert rows["archives"] == "failed" and rows["pgo"].startswith("passed")
    ran, rows = project.run()
    assert ran - {"soak-deploy", "soak-image"} == {"archives"} and rows["archives"].startswith("passed")
    project.change("core/a.c").commit()
    ran, rows = project.run("status")
    assert not ran and rows["archives"].startswith("not run last passed on")


def test_a_commit_voids_only_the_parts_that_use_its_files(tmp_path):
    project = Project(tmp_path)
    parts = ["archives", "pgo", "soak-sim", "sqlite-json"]
    for path, voided in [("core/a.c", parts), ("docs/operations.md", []), ("core/node/components.md", []), ("tests/sim/a.c", ["archives", "soak-sim"]),
                         ("cli/a.c", ["archives"])]:
        project.change(path).commit()
        rows = project.run("status")[1]
        assert [part for part in parts if rows[part].startswith("not run")] == voided, path
        if voided:
            project.run(*voided)


@pytest.mark.parametrize(("path", "more"), [
    ("docs/operations.md", ["test-exhaustive T=test_manual"]), ("clients/java/A.java", ["test-clients", "test-jdbc", "test-released-clients"]),
    ("core/a.c", ["test-exhaustive", "test-clients", "test-jdbc", "test-released-clients", "test-sanitizers"])])
def test_only_the_affected_stages_run(tmp_path, path, more):
    project = Project(tmp_path).change(path)
    (project.root / "build").mkdir()
    done = subprocess.run(["bash", "tests/lib/run-affected", "HEAD"], cwd=project.root, env=project.env, capture_output=True, text=True, check=True)
    assert done.stdout.splitlines() == ["=== make " + stage for stage in ["lint", "test", *more]]


def test_a_filtered_run_and_a_changed_tree_are_not_recorded(tmp_path):
    project = Project(tmp_path)
    assert project.run("pgo", T="one")[1]["pgo"] == "not run"
    (project.root / "new.c").touch()
    ran, rows = project.run("pgo")
    assert ran == {"pgo"} and rows["pgo"] == "not run"


def test_an_unknown_part_runs_nothing(tmp_path):
    assert Project(tmp_path).run("pgo", "archvies", status=2) == (set(), {})


def test_the_status_flags_a_part_that_took_over_30_minutes(tmp_path):
    project = Project(tmp_path)
    project.run("pgo")
    with open(tmp_path / "cache/release-checks.txt", "a") as record:
        record.write("0123456789 fuzz passed 2027-01-01 1860\n")
    rows = project.run("status")[1]
    assert "in 31.0 min: OVER 30 MINUTES" in rows["fuzz"] and rows["pgo"].endswith(" min")


@pytest.mark.soak
def test_the_soak_parts_cover_every_file(tmp_path):
    project = Project(tmp_path)
    files = {path.relative_to(TESTS.parent) for pattern in ("e2e/*/test_*.py", "clients/test_*.py") for path in TESTS.glob(pattern)}
    for file in files:
        (project.root / file).parent.mkdir(parents=True, exist_ok=True)
        (project.root / file).touch()
    project.run("soak")
    assert set((project.root / "build/files").read_text().split()) == set(map(str, files))


def test_shards_and_their_processes_run_each_case_once(tmp_path):
    file = tmp_path / "test_django_suite.py"
    file.write_text("import pytest\n@pytest.mark.parametrize('n', range(8))\ndef test(n): print(n, file=open('ran', 'a'))")
    for shard, total in (("1/2", 4), ("2/2", 8)):
        subprocess.run([sys.executable, TESTS / "lib/pytest_files.py", "3", tmp_path, file], check=True,
                       env=nested_environment(TIER="soak", SHARD=shard, T="", PYTEST_DISABLE_PLUGIN_AUTOLOAD="1"))
        ran = (tmp_path / "ran").read_text().split()
        assert len(ran) == len(set(ran)) == total
