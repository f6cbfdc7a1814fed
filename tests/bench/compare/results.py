"""Samples, their statistics and the Markdown report. No I/O."""
import math
from collections.abc import Iterable
from dataclasses import dataclass, field
from statistics import geometric_mean, median

SYSTEMS = "rqlited", "concurrent=true", "baseline", "PostgreSQL", "sqlite3", "rqlite"
OURS, CONCURRENT, BASELINE, POSTGRES, SQLITE, RQLITE = SYSTEMS
RATE, INSTRUCTIONS = "requests/s", "instructions"

Sample = dict[str, float]


@dataclass
class Row:
    """One workload. Higher is better for rates, and lower for every other unit."""
    title: str
    unit: str
    reference: str = BASELINE
    group: str = ""  # the heading of a table of application rates
    samples: dict[str, list[Sample]] = field(default_factory=dict)  # by system, one per round

    def record(self, system: str, value: float, **details: float) -> None:
        self.samples.setdefault(system, []).append({"value": value, **details})

    def values(self, system: str, key: str = "value") -> list[float]:
        return [sample[key] for sample in self.samples.get(system, [])]

    def ratios(self, system: str = OURS) -> list[float]:
        """The system's value divided by the reference's value of the same round."""
        pairs = zip(self.values(system), self.values(self.reference))
        return [ours / theirs if theirs else math.inf if ours else 1 for ours, theirs in pairs]


def growth(title: str, small: Row, large: Row) -> Row:
    """The linearity check for two rows whose sizes differ by a factor of ten."""
    row = Row(title, "×")
    for system in large.samples:
        for before, after in zip(small.values(system), large.values(system)):
            row.record(system, after / before)
    return row


def percentile(values: Iterable[float], percent: int) -> float:
    """By the nearest-rank method, which rqbench also uses."""
    ordered = sorted(values)
    return ordered[math.ceil(len(ordered) * percent / 100) - 1]


def number(value: float) -> str:
    rounded = float(f"{value:.3g}")
    return f"{rounded:,.0f}" if rounded >= 100 else f"{rounded:g}"


def value_cell(row: Row, system: str) -> str:
    values = row.values(system)
    if not values:
        return ""
    if row.unit == RATE:
        p50, p99 = (number(median(row.values(system, key))) for key in ("p50_us", "p99_us"))
        return f"{number(median(values))} ({p50} / {p99})"
    return number(values[0]) if len(values) == 1 else f"{number(median(values))} / {number(max(values))}"


def ratio_cell(ratios: list[float], reference: str = "") -> str:
    if not ratios:
        return ""
    spread = f"({min(ratios):.2f}–{max(ratios):.2f})" if len(ratios) > 1 else ""
    return " ".join(filter(None, [f"{median(ratios):.2f} ×", reference, spread]))


def cpu_cell(row: Row) -> str:
    if row.unit != RATE:
        return ""
    return " / ".join(number(median(row.values(system, "server_cpu_us"))) for system in SYSTEMS if system in row.samples)


def rate_cell(row: Row, system: str) -> str:
    if system not in row.samples:
        return ""
    failed, requests = (sum(row.values(system, key)) for key in ("failed", "requests"))
    return number(median(row.values(system))) + f" ({100 * failed / (failed + requests):.2g} % retried)" * (failed > 0)


def layout(header: list[str], lines: list[list[str]]) -> str:
    """A Markdown table, without its empty columns."""
    columns = [(name, "---", *cells) for name, *cells in zip(header, *lines) if any(cells)]
    return "\n".join("| " + " | ".join(line) + " |" for line in zip(*columns))


def table(rows: list[Row]) -> str:
    return layout(["Workload", *SYSTEMS, "Ratio (range)", "Server CPU (µs)"], [
        [row.title if row.unit == RATE else f"{row.title} ({row.unit})", *(value_cell(row, system) for system in SYSTEMS),
         ratio_cell(row.ratios(), row.reference), cpu_cell(row)] for row in rows])


def application_table(rows: list[Row]) -> str:
    modes = OURS, CONCURRENT
    lines = [[row.title, *(rate_cell(row, system) for system in (*modes, POSTGRES)),
              *(ratio_cell(row.ratios(mode)) for mode in modes), cpu_cell(row)] for row in rows]
    means = (geometric_mean(median(row.ratios(mode) or row.ratios()) for row in rows) for mode in modes)
    lines.append(["**Geometric mean**", "", "", "", *(f"**{mean:.2f} ×**" for mean in means), ""])
    return layout(["Workload", OURS, f"`{CONCURRENT}`", POSTGRES, "Ratio", f"Ratio, `{CONCURRENT}`", "Server CPU (µs)"], lines)


def markdown(setup: dict[str, str], rows: list[Row]) -> str:
    parts = ["## Method", "\n".join(f"- {name}: {text}" for name, text in setup.items()),
             "Each ratio is the median of the per-round ratios, followed by the lowest and the highest. "
             "Server CPU is per operation, in the order of the columns."]
    if groups := dict.fromkeys(row.group for row in rows if row.group):
        parts += ["## Applications", f"Operations per second, as medians of the rounds. `{CONCURRENT}` affects only transactions, "
                  "so its mean uses the default's ratio for single statements. Server CPU includes followers and standbys."]
        for group in groups:
            parts += [f"### {group}", application_table([row for row in rows if row.group == group])]
    if rates := [row for row in rows if row.unit == RATE and not row.group]:
        parts += ["## Load generators", "`rqbench` sends JSON over HTTP/1.1, and `pgbench` prepared statements, each with its best "
                  "number of threads. Requests per second (p50 / p99 latency in µs), as medians of the rounds:", table(rates)]
    if costs := [row for row in rows if row.unit != RATE]:
        parts += ["## Other measurements", "The median and the highest of the rounds. A single figure is one run.", table(costs)]
    return "\n\n".join(parts) + "\n"
