"""pytest hooks that give each test its tier, and deselect the tests that this run does not want. tests/README.md has the rules.

TIER selects one tier. Without it, all tiers but soak run, and SOAK=1 adds that one.
SELECTION names a list in tests/ that chooses the tests instead of their tier. tests/lib/unit_tiers.c does the same for C.
"""
import functools
import os
import re
from pathlib import Path

import pytest

TESTS = Path(__file__).resolve().parents[1]
TIERS = ("quick", "exhaustive", "soak")
TIER = pytest.StashKey[str]()
running = []  # the test that runs now, if any


def wildcard(pattern):
    return re.compile(".*".join(map(re.escape, pattern.split("*"))), re.DOTALL)


@functools.cache
def rules(file):
    lines = (line.split(None, 1) for line in (TESTS / file).read_text().splitlines() if line and line[0] != "#")
    return [(word, wildcard(pattern)) for word, pattern in lines]


def look_up(file, test_id, default):
    return next((word for word, pattern in reversed(rules(file)) if pattern.fullmatch(test_id)), default)


def tier_id(item):
    """Unlike the node ID, this does not depend on the working directory."""
    return f"{item.path.resolve().relative_to(TESTS).with_suffix('')}::{item.nodeid.partition('::')[2]}"


def names_case(pattern, item):
    return hasattr(item, "callspec") and wildcard(pattern).fullmatch(item.callspec.id)


def marked_tier(item):
    """The closest marker decides: one that names the case, then those of the parameters, the function, the class and the module."""
    marks = [mark for mark in item.iter_markers() if mark.name in TIERS]
    named = [mark for mark in marks if any(names_case(pattern, item) for pattern in mark.args)]
    of_parameters = [mark for mark in marks if not mark.args and hasattr(item, "callspec") and mark in item.callspec.marks]
    closest = named or of_parameters or [mark for mark in marks if not mark.args][:1]
    return max((mark.name for mark in closest), key=TIERS.index, default=None)


def is_on_disk(item):
    values = item.callspec.params.values() if hasattr(item, "callspec") else ()
    words = (word for value in values for word in (value if isinstance(value, list | tuple) else [value]))
    return any(isinstance(word, str) and word in ("disk", "-on-disk") for word in words)


def tiers_of(cases):
    """The tier of each case of one test function. Unless a marker makes a case quick, the first unmarked case in memory is."""
    tiers = {case: marked_tier(case) for case in cases}
    unmarked = [case for case in cases if tiers[case] is None]
    if unmarked and "quick" not in tiers.values():
        tiers[min(unmarked, key=is_on_disk)] = "quick"
    return {case: tier or "exhaustive" for case, tier in tiers.items()}


def check_named_cases(cases):
    for mark in cases[0].iter_markers():
        for pattern in mark.args if mark.name in TIERS else ():
            if not any(names_case(pattern, case) for case in cases):
                pytest.fail(f"{cases[0].originalname}: the marker {mark.name} names the case {pattern!r}, which does not exist", pytrace=False)


def is_selected(item):
    if os.environ.get("SELECTION"):
        return look_up(os.environ["SELECTION"], tier_id(item), "skip") == "run"
    tier, wanted = item.stash[TIER], os.environ.get("TIER")
    if tier == "soak":
        return wanted == "soak" if wanted else bool(os.environ.get("SOAK"))
    return tier == (wanted or tier)


def running_tier():
    """None outside of a test."""
    return running[-1].stash[TIER] if running else None


def not_in_quick(what):
    """Call this before using a browser, git history or a download. It fails a quick test, even where the thing is at hand."""
    if running_tier() == "quick":
        pytest.fail(f"a quick test may not use {what}, because `make test` needs only small Debian packages. "
                    "Mark the test with @pytest.mark.exhaustive", pytrace=False)


def nested_environment(**variables):
    """For a pytest process or a unit test program that a test starts. It inherits neither this run's selection nor its cost file."""
    own = ("TIER", "SELECTION", "TEST_COSTS")
    return {key: value for key, value in os.environ.items() if key not in own} | variables


def pytest_configure(config):
    for line in ("quick(*cases): runs in make test", "exhaustive(*cases): runs in make test-exhaustive",
                 "soak(*cases): runs in make test-release"):
        config.addinivalue_line("markers", line)


@pytest.hookimpl(hookwrapper=True)
def pytest_pycollect_makeitem():
    """This hook sees all cases of a function, so a case keeps its tier when the command line selects only some."""
    outcome = yield
    made = None if outcome.excinfo else outcome.get_result()
    cases = [item for item in (made if isinstance(made, list) else [made]) if isinstance(item, pytest.Function)]
    for case, tier in tiers_of(cases).items():
        # The other suites have targets of their own, and no part in `make test`.
        case.stash[TIER] = tier if tier == "soak" or tier_id(case).startswith("e2e/") else "exhaustive"
    if cases and os.environ.get("TIER") and not os.environ.get("SEED"):  # another seed renames cases
        check_named_cases(cases)


def pytest_collection_modifyitems(config, items):
    selected = {item: is_selected(item) for item in items}
    config.hook.pytest_deselected(items=[item for item in items if not selected[item]])
    items[:] = filter(selected.get, items)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_protocol(item):
    """Append each test's CPU seconds (with its child processes), elapsed seconds and tier to the file TEST_COSTS."""
    before = os.times()
    running.append(item)
    yield
    running.pop()
    after = os.times()
    if os.environ.get("TEST_COSTS"):
        cpu, elapsed = sum(after[:4]) - sum(before[:4]), after.elapsed - before.elapsed
        with open(os.environ["TEST_COSTS"], "a", encoding="utf-8") as f:
            f.write(f"{cpu:.2f} {elapsed:.2f} {item.stash[TIER]} {tier_id(item)[:300]}\n")
