"""Markers give each test exactly one tier."""
import os
import shutil
import subprocess
import sys

import pytest
from tiers import TESTS, nested_environment

EXAMPLE = """
import pytest
import tiers

def test_plain(): pass

@pytest.mark.parametrize("size", ["z", "a"])
@pytest.mark.parametrize("flags", [["-on-disk"], []], ids=["file", "memory"])
def test_sampled(flags, size): pass

@pytest.mark.soak
@pytest.mark.quick("b-*")
@pytest.mark.parametrize("case", ["a", "b-1", pytest.param("c", marks=pytest.mark.exhaustive), "d", "e", "f"])
def test_marked(case): pass

def test_browser(): tiers.not_in_quick("a browser")

@pytest.mark.exhaustive
class TestSlow:
    def test_browser(self): tiers.not_in_quick("a browser")
"""


@pytest.fixture
def run(tmp_path):
    """Runs the example in a tree of its own. Returns the outcome of each selected test."""
    e2e = tmp_path / "e2e"
    e2e.mkdir()
    shutil.copy(TESTS / "e2e/tiers.py", e2e)
    (e2e / "conftest.py").write_text("from tiers import *")

    def run(example=EXAMPLE, **variables):
        (e2e / "test_example.py").write_text(example)
        env = nested_environment(**{"SOAK": "", "SEED": "", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"} | variables)
        run.output = subprocess.run([sys.executable, "-m", "pytest", "-v", "--assert=plain", os.curdir], cwd=e2e, env=env, capture_output=True,
                                    text=True, check=False).stdout
        return dict(line.partition("::")[2].split()[:2] for line in run.output.splitlines() if line.startswith("test_example.py::"))
    return run


def test_the_quick_tier_has_the_first_case_in_memory_and_refuses_a_browser(run):
    assert run(TIER="quick") == {"test_plain": "PASSED", "test_sampled[memory-z]": "PASSED", "test_marked[b-1]": "PASSED", "test_browser": "FAILED"}
    assert "a quick test may not use a browser" in run.output


@pytest.mark.exhaustive
def test_the_other_cases_are_exhaustive(run):
    cases = ["test_sampled[file-z]", "test_sampled[file-a]", "test_sampled[memory-a]", "test_marked[c]", "TestSlow::test_browser"]
    assert run(TIER="exhaustive") == dict.fromkeys(cases, "PASSED")


@pytest.mark.exhaustive
def test_the_remaining_cases_are_in_the_soak_tier(run):
    assert list(run(TIER="soak")) == [f"test_marked[{case}]" for case in "adef"]


@pytest.mark.exhaustive
def test_a_marker_that_names_no_case_is_an_error(run):
    assert run(EXAMPLE.replace('"b-1"', '"renamed"'), TIER="quick") == {}
    assert "names the case 'b-*', which does not exist" in run.output
