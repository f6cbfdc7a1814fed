"""A pytest plugin that applies excluded.txt and tiers.txt to the tests of a release."""
import os
from pathlib import Path

import pytest
from released_changes import EARLIER_RELEASE_FIXTURES

REASONS = ("wrong result: ", "private internals: ", "added output: ", "removed: ")
# In these files, only the tests with this prefix use a client of ours (rqlite_tx).
CLIENT_TESTS = {"test_clients.py": "test_sessions_", "test_connection_settings.py": "test_alembic_"}


def exclusions():
    for line in Path(__file__).with_name("excluded.txt").read_text().splitlines():
        if not line or line[0] == "#":
            continue
        fields = line.split(" | ")
        if len(fields) != 3 or fields[0] not in ("released", "current", "both") or not fields[2].startswith(REASONS):
            raise pytest.UsageError(f"excluded.txt: invalid line: {line}")
        if fields[0] in (os.environ["CLIENTS"], "both"):
            yield fields[1]


def names(item):
    return {f"{item.path.name}::{name}" for name in (item.name, item.originalname)}


def pytest_itemcollected(item):
    import tiers  # noqa: PLC0415 (the release's own module, which its conftest.py makes importable)

    if tiers.look_up(Path(__file__).with_name("tiers.txt"), tiers.tier_id(item), None) == "soak":
        item.stash[tiers.TIER] = "soak"


def pytest_collection_modifyitems(config, items):
    excluded = set(exclusions())

    def is_selected(item):
        is_mixed = EARLIER_RELEASE_FIXTURES & set(item.fixturenames)
        return item.name.startswith(CLIENT_TESTS.get(item.path.name, "")) and not names(item) & excluded and not is_mixed

    config.hook.pytest_deselected(items=[item for item in items if not is_selected(item)])
    items[:] = filter(is_selected, items)


def pytest_runtest_setup():
    """A test may run pytest on another suite, which must not load this plugin."""
    os.environ.pop("PYTEST_PLUGINS", None)
