"""The statistics, the report and the mode selection of `make bench`."""
import argparse
import subprocess
import sys
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).parents[2] / "bench"))
import stalls  # noqa: E402
from compare import command, postgres, rates, results  # noqa: E402
from compare.results import (  # noqa: E402
    BASELINE, CONCURRENT, OURS, PIPELINE, POSTGRES, RATE, TRANSACT, Row, application_table, growth, percentile, table)
from compare.run import interleave  # noqa: E402


def measured(unit, ours, theirs, reference=BASELINE):
    row = Row("work", unit, reference)
    for system, values in (OURS, ours), (reference, theirs):
        for value in values:
            row.record(system, value, p50_us=value / 100, p99_us=value / 10, server_cpu_us=value / 1000, failed=0, requests=1)
    return row


def test_percentiles_use_the_nearest_rank():
    assert [percentile(range(200, 0, -1), percent) for percent in (50, 99)] == [100, 198]
    assert percentile([3, 9, 1], 99) == 9


def test_one_stalled_operation_fails_a_benchmark():
    stalls.check_output("work", "Latency max: 950.5ms\nLatency max: 9.9s")
    for output in "Latency max: 80µs\nLatency max: 2m0.1s", "time for request:    90us    12.50s    1.2ms", "Requests: 5":
        with pytest.raises(SystemExit, match="work: "):
            stalls.check_output("work", output)


def test_the_rate_of_postgresql_excludes_its_warm_up():
    report = "progress: 2.0 s, 500.0 tps, lat 1.0 ms\nprogress: 4.0 s, 3000.0 tps, lat 1.0 ms\ntps = 1750.0 (without"
    assert postgres.steady_rate(report, 7000, warm_up=2, seconds=2) == 3000
    assert postgres.steady_rate(report, 7000, warm_up=0, seconds=4) == 1750


def test_each_system_starts_a_round():
    assert "".join(interleave("abc", 3)) == "abcbcacab"


def test_ratios_pair_the_values_of_one_round():
    assert measured("s", [1, 9, 0, 1], [2, 3, 0, 0]).ratios() == [0.5, 3, 1, float("inf")]
    assert growth("", measured("s", [2], [2]), measured("s", [38], [20])).values(OURS) == [19]


def test_each_load_generator_gets_its_fastest_thread_count():
    def trial(threads):
        return {"value": {1: 10, 2: 30, 4: 20}[threads]}
    assert [rates.best_threads(connections, 4, trial) for connections in (1, 64)] == [1, 2]


def cells(text):
    return [[cell.strip() for cell in line.split("|")[1:-1]] for line in text.splitlines()]


def test_the_table_has_percentiles_ratios_and_server_cpu():
    header, _, rate, cost = cells(table([measured(RATE, [3000, 4004, 5000], [2000] * 3, POSTGRES), measured("s", [1, 2, 4], [8] * 3)]))
    assert header[1:4] == [OURS, BASELINE, POSTGRES]
    assert rate == ["work", "4,000 (40 / 400)", "", "2,000 (20 / 200)", "2.00 × PostgreSQL (1.50–2.50)", "4 / 2"]
    assert cost == ["work (s)", "2 / 4", "8 / 8", "", "0.25 × baseline (0.12–0.50)", ""]


def test_the_means_of_both_modes_cover_every_application_row():
    statement, transaction = measured(RATE, [400], [100], POSTGRES), measured(RATE, [25], [100], POSTGRES)
    transaction.record(CONCURRENT, 100, failed=1, requests=3, server_cpu_us=1)
    *_, line, means = cells(application_table([statement, transaction]))
    assert line[1:6] == ["25", "100 (25 % retried)", "100", "0.25 ×", "1.00 ×"]
    assert means[4:6] == ["**1.00 ×**", "**2.00 ×**"]


def test_the_summary_aligns_applications_with_different_numbers_of_clients():
    go, python = measured(RATE, [44], [100], POSTGRES), measured(RATE, [60], [100], POSTGRES)
    go.title, python.title = "Point read, 16 clients", "Point read, 8 clients"
    header, _, line = cells(results.application_summary({"Go": [go], "Python": [python], "Distant": []}))
    assert header[1:] == ["Go", "Python"]
    assert line == ["Point read, many clients", "44 (0.44×)", "60 (0.60×)"]


def test_deferred_writes_are_compared_with_postgresql_with_and_without_a_pipeline():
    row = measured(RATE, [50], [100], POSTGRES)
    row.group = "Go"
    for system, rate in (CONCURRENT, 100), (TRANSACT, 300), (PIPELINE, 200):
        row.record(system, rate, failed=0, requests=1, server_cpu_us=1)
    report = results.markdown({}, [row])
    assert "| work | Go | 50 (0.50×) | 100 (1.00×) | 300 (3.00×) | 100 | 200 | 1.50 |" in report
    assert "## Applications" not in report


def test_a_cost_stands_beside_its_own_reference():
    *_, line = cells(results.cost_table([measured("CPU ms", [3, 4, 8], [2, 2, 2], "no pause")]))
    assert line == ["work (ms)", "4", "no pause: 2", "2.00 × (1.50–4.00)"]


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
