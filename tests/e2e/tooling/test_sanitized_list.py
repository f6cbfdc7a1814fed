"""tests/sanitized.txt names tests that exist, so that renaming one does not silently shrink the selection."""
import os
import subprocess
import sys

import pytest
from tiers import TESTS, rules


@pytest.mark.exhaustive
def test_every_line_selects_a_test_and_nothing_else_is_selected():
    lines = [line.split()[1] for line in (TESTS / "sanitized.txt").read_text().splitlines() if line.startswith("run e2e/")]
    files = sorted({f"{TESTS}/{line.partition('::')[0]}.py" for line in lines})
    listing = subprocess.check_output([sys.executable, "-m", "pytest", "--collect-only", "-q", "-p", "no:cacheprovider", *files],
                                      env=os.environ | {"TIER": "quick", "SELECTION": "sanitized.txt"}, text=True)
    selected = ["e2e/" + line.replace(".py::", "::") for line in listing.splitlines() if "::" in line]
    patterns = [pattern for word, pattern in rules("sanitized.txt") if word == "run" and pattern.pattern.startswith("e2e/")]
    assert [pattern for pattern in patterns if not any(map(pattern.fullmatch, selected))] == []
    assert all(any(pattern.fullmatch(test) for pattern in patterns) for test in selected)
