"""pytest hooks that deselect the tests of other tiers (tests/tiers.txt) or outside the list SELECTION, and skip what an evaluation build cannot run."""
import functools
import os
import re
from pathlib import Path

import pytest

TESTS = Path(__file__).resolve().parents[1]


@functools.cache
def rules(file="tiers.txt"):
    lines = (line.split(None, 1) for line in (TESTS / file).read_text().splitlines() if line and line[0] != "#")
    return [(tier, re.compile(".*".join(map(re.escape, pattern.split("*"))))) for tier, pattern in lines]


def look_up(file, test_id, default):
    return next((word for word, pattern in reversed(rules(file)) if pattern.fullmatch(test_id)), default)


def tiers_of(test_ids):
    """Maps each ID to its tier. Of a test's cases that are marked "sample", the one with the smallest ID is quick."""
    tiers, sampled = {}, set()
    for test_id in sorted(test_ids):
        tier, test = look_up("tiers.txt", test_id, "quick"), test_id.partition("[")[0]
        if tier == "sample":
            tier = "exhaustive" if test in sampled else "quick"
            sampled.add(test)
        tiers[test_id] = tier
    return tiers


def tier_id(item):
    """Unlike the node ID, this does not depend on the working directory."""
    return f"{item.path.resolve().relative_to(TESTS).with_suffix('')}::{item.nodeid.partition('::')[2]}"


def is_selected(item, tier):
    if not all(os.environ.get(mark.args[0]) for mark in item.iter_markers("only_with")):
        return False
    if os.environ.get("SELECTION") and look_up(os.environ["SELECTION"], tier_id(item), "skip") == "skip":
        return False
    if tier == "quick" and {"previous_release", "previous_launcher"} & set(item.fixturenames):
        tier = "exhaustive"
    return bool(os.environ.get("SOAK")) if tier == "soak" else tier == (os.environ.get("TIER") or tier)


def pytest_configure(config):
    config.addinivalue_line("markers", "only_with(variable): deselected unless the environment variable is set")


def pytest_collection_modifyitems(config, items):
    tiers = tiers_of(map(tier_id, items))
    selected = {item: is_selected(item, tiers[tier_id(item)]) for item in items}
    config.hook.pytest_deselected(items=[item for item in items if not selected[item]])
    items[:] = filter(selected.get, items)
    for item in items:
        if os.environ.get("EVALUATION") and look_up("evaluation.txt", tier_id(item), "skip") == "skip":
            item.add_marker(pytest.mark.skip(reason="needs the pinned SQLite"))
