"""A sampled test has exactly one quick case, and no case is lost between the tiers."""
import re

import tiers


def test_one_sampled_case_is_quick_whatever_the_order(monkeypatch):
    monkeypatch.setattr(tiers, "rules", lambda _: [("sample", re.compile("f::.*")), ("soak", re.compile(r".*\[a\]"))])
    expected = {"f::one[c]": "exhaustive", "f::one[b]": "quick", "f::one[a]": "soak", "f::two": "quick", "g::one[b]": "quick", "g::one[c]": "quick"}
    assert tiers.tiers_of(expected) == tiers.tiers_of(reversed(expected)) == expected
