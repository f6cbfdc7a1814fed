"""make test-released-clients omits a released test file only if the current one has merely gained definitions."""
import runpy

import pytest
from conftest import ROOT

is_extension = runpy.run_path(f"{ROOT}/tests/released_clients/released_changes.py")["is_extension"]

OLD = """
from a import b
FLAGS = []
class Node:
    def start(self): return FLAGS
def test_start(): assert Node().start() == []
"""


@pytest.mark.quick
@pytest.mark.parametrize("old, new", [
    ("import b", "import b, c"), ("FLAGS = []", "FLAGS = []  # none\nMORE = 1"), ("class Node:", "class Node:\n    def stop(self): pass"),
    ("def test_start", "def test_more(): pass\ndef test_start")])
def test_new_definitions_are_an_extension(old, new):
    assert old in OLD and is_extension(OLD, OLD.replace(old, new))


@pytest.mark.quick
@pytest.mark.parametrize("old, new", [
    ("from a", "from z"), ("FLAGS = []", "FLAGS = ['-x']"), ("FLAGS = []", "FLAGS = []\nFLAGS = ['-x']"), ("FLAGS = []", "FLAGS = []\nFLAGS += ['-x']"),
    ("return FLAGS", "return []"), ("class Node:", "class Node(b):"), ("test_start", "test_other"), ("def test_start", "@skip\ndef test_start"),
    ("FLAGS = []", "FLAGS = []\npytestmark = skip"), ("FLAGS = []", "FLAGS = []\n@fixture(autouse=True)\ndef adapt(): pass")])
def test_anything_that_can_affect_a_released_test_is_not(old, new):
    assert old in OLD and not is_extension(OLD, OLD.replace(old, new))


def test_a_change_of_tier_is_no_change():
    old = 'from conftest import IN_SOAK\n@IN_SOAK\n@cases([1, (2, 3), pytest.param(4, marks=IN_SOAK)])\ndef test_it(): pass'
    new = ('pytestmark = pytest.mark.exhaustive\n@pytest.mark.quick("4")\n'
           '@cases([pytest.param(1, marks=pytest.mark.soak), pytest.param(2, 3, marks=pytest.mark.soak), 4])\ndef test_it(): pass')
    assert is_extension(old, new)
    assert not is_extension(old, new.replace("mark.soak", "mark.skip"))
