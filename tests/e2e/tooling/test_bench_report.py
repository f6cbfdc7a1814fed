"""The statistics, the report and the mode selection of `make bench`."""
import argparse
import subprocess
import sys
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).parents[2] / "bench"))
from compare import command, postgres  # noqa: E402
from compare.results import OURS, POSTGRES, RATE, RELEASE, Row, growth, percentile, table  # noqa: E402
from compare.run import interleave  # noqa: E402


def measured(unit, target, ours, theirs, reference=RELEASE):
    row = Row("work", unit, reference, target)
    for system, values in (OURS, ours), (reference, theirs):
        for value in values:
            row.record(system, value, p50_us=value / 100, p99_us=value / 10)
    return row


def test_percentiles_use_the_nearest_rank():
    assert [percentile(range(200, 0, -1), percent) for percent in (50, 99)] == [100, 198]
    assert percentile([3, 9, 1], 99) == 9


def test_the_rate_of_postgresql_excludes_its_warm_up():
    report = "progress: 2.0 s, 500.0 tps, lat 1.0 ms\nprogress: 4.0 s, 3000.0 tps, lat 1.0 ms\ntps = 1750.0 (without"
    assert postgres.steady_rate(report, 7000, warm_up=2, seconds=2) == 3000
    assert postgres.steady_rate(report, 7000, warm_up=0, seconds=4) == 1750


def test_each_system_starts_a_round():
    assert "".join(interleave("abc", 3)) == "abcbcacab"


@pytest.mark.parametrize("unit, target, ours, theirs, verdict", [
    (RATE, 2, [20], [10], "met"),
    (RATE, 2, [19], [10], "missed"),
    ("s", 0.5, [4], [10], "met"),
    ("s", 0.5, [4, 6, 7], [10, 10, 10], "missed (2 of 3 rounds)"),
    ("s", 0.5, [1, 9, 10], [2, 3, 20], "met (2 of 3 rounds)"),
    ("count", 1, [0], [0], "met"),
    ("count", 1, [1], [0], "missed"),
    ("s", 1, [], [], "not run"),
    ("s", None, [1], [2], ""),
])
def test_the_verdict_follows_the_median_of_the_paired_ratios(unit, target, ours, theirs, verdict):
    assert measured(unit, target, ours, theirs).verdict() == verdict


def test_superlinear_growth_is_a_miss():
    small = measured("s", None, [2], [2])
    assert [growth("", small, measured("s", None, [cost], [20])).verdict() for cost in (21, 38)] == ["met", "missed"]


def test_the_table_has_percentiles_ratios_and_targets():
    text = table([measured(RATE, 1.2, [3000, 4004, 5000], [2000] * 3, POSTGRES), measured("s", 0.1, [1, 2, 4], [8] * 3)])
    header, _, rate, cost = ([cell.strip() for cell in line.split("|")[1:-1]] for line in text.splitlines())
    assert header[1:4] == [OURS, RELEASE, POSTGRES]
    assert rate == ["work", "4,000 (40 / 400)", "", "2,000 (20 / 200)", "2.00 × PostgreSQL (1.50–2.50)", "≥ 1.2 ×", "met"]
    assert cost == ["work (s)", "2 / 4", "8 / 8", "", "0.25 × 7fe330a1 (0.12–0.50)", "≤ 0.1 ×", "missed"]


@pytest.mark.parametrize("mode, only, compares", [
    (None, "", True), (None, "insert-*,delete", True), (None, "insert", False), (None, "idle", False), ("scans", "delete", False)])
def test_the_other_modes_keep_their_arguments(mode, only, compares):
    parser = argparse.ArgumentParser()
    command.add_options(parser)
    opts = parser.parse_args([], argparse.Namespace(mode=mode, only=only, seconds=None))
    assert command.is_requested(parser, opts) == compares


def test_make_bench_installs_missing_build_dependencies(tmp_path):
    plan = subprocess.check_output(["make", "--dry-run", "bench", "MAKE=true"], cwd=Path(__file__).parents[3], text=True,
                                   env={"PATH": "/usr/bin:/bin", "PKG_CONFIG_LIBDIR": str(tmp_path)})
    assert plan.index("install-packages build-essential") < plan.index("bench.py")
