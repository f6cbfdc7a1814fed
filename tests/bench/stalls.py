"""Fails a benchmark in which one operation stalled, which a median or a percentile would hide."""
import re
import sys

LIMIT_SECONDS = 10
UNIT_SECONDS = {"ns": 1e-9, "us": 1e-6, "µs": 1e-6, "ms": 1e-3, "s": 1, "m": 60, "h": 3600}
# The longest request in the output of `rqbench -l`, and in the two layouts of h2load's.
LONGEST = re.compile(r"^(?:Latency max:|(?:time for request|request +): +\S+) +(\S+)", re.M)


def check(what: str, longest_seconds: float) -> None:
    if longest_seconds > LIMIT_SECONDS:
        sys.exit(f"{what}: one operation stalled for {longest_seconds:.1f} s")


def check_output(what: str, output: str) -> None:
    durations = LONGEST.findall(output)
    if not durations:
        sys.exit(f"{what}: the load generator did not report its longest request")
    for duration in durations:
        check(what, sum(float(number) * UNIT_SECONDS[unit] for number, unit in re.findall(r"([\d.]+)([a-zµ]+)", duration)))
