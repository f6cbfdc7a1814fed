"""Samples, their statistics and the Markdown report. No I/O."""
import math
from collections.abc import Iterable
from dataclasses import dataclass, field
from statistics import median

OURS, RELEASE, POSTGRES, SQLITE, RQLITE = SYSTEMS = "rqlited", "7fe330a1", "PostgreSQL", "sqlite3", "rqlite"
RATE = "requests/s"
# Ten times the data may cost this much more and still count as linear. The margin allows for cache misses.
LINEAR = 13

Sample = dict[str, float]


@dataclass
class Row:
    """One workload. Higher is better for rates, and lower for every other unit."""
    title: str
    unit: str
    reference: str | None = RELEASE  # None: the target applies to the value itself
    target: float | None = None
    samples: dict[str, list[Sample]] = field(default_factory=dict)  # by system, one per round

    def record(self, system: str, value: float, **details: float) -> None:
        self.samples.setdefault(system, []).append({"value": value, **details})

    def values(self, system: str, key: str = "value") -> list[float]:
        return [sample[key] for sample in self.samples.get(system, [])]

    def ratios(self) -> list[float]:
        """Our value divided by the reference's value of the same round."""
        if self.reference is None:
            return self.values(OURS)
        pairs = zip(self.values(OURS), self.values(self.reference))
        return [ours / theirs if theirs else math.inf if ours else 1 for ours, theirs in pairs]

    def verdict(self) -> str:
        ratios, target = self.ratios(), self.target
        if not ratios:
            return "not run"
        if target is None:
            return ""
        overall, *rounds = (ratio >= target if self.unit == RATE else ratio <= target for ratio in [median(ratios), *ratios])
        word = "met" if overall else "missed"
        return word if len(set(rounds)) == 1 else f"{word} ({rounds.count(overall)} of {len(rounds)} rounds)"


def growth(title: str, small: Row, large: Row) -> Row:
    """The linearity check for two rows whose sizes differ by a factor of ten."""
    row = Row(title, "×", None, LINEAR)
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
    return number(values[0]) if len(values) == 1 else f"{number(median(values))} / {number(percentile(values, 99))}"


def ratio_cell(row: Row) -> str:
    ratios = row.ratios()
    if not ratios:
        return ""
    spread = f"({min(ratios):.2f}–{max(ratios):.2f})" if len(ratios) > 1 else ""
    return " ".join(filter(None, [f"{median(ratios):.2f} ×", row.reference, spread]))


def table(rows: list[Row]) -> str:
    systems = [system for system in SYSTEMS if any(system in row.samples for row in rows)]
    lines = [["Workload", *systems, "Ratio (range)", "Target", "Result"]]
    for row in rows:
        target = "" if row.target is None else f"{'≥' if row.unit == RATE else '≤'} {row.target:g} ×"
        title = row.title if row.unit == RATE else f"{row.title} ({row.unit})"
        lines.append([title, *(value_cell(row, system) for system in systems), ratio_cell(row), target, row.verdict()])
    widths = [max(map(len, column)) for column in zip(*lines)]
    lines.insert(1, ["-" * width for width in widths])
    return "\n".join("| " + " | ".join(map(str.ljust, line, widths)) + " |" for line in lines)


def markdown(setup: dict[str, str], rows: list[Row]) -> str:
    parts = ["\n".join(f"- {name}: {text}" for name, text in setup.items())]
    if rates := [row for row in rows if row.unit == RATE]:
        parts += ["Requests per second (p50 / p99 latency in µs), as medians of the rounds:", table(rates)]
    if costs := [row for row in rows if row.unit != RATE]:
        parts += ["Costs, as p50 / p99 of the rounds. Below 100 rounds, p99 is the worst round. A single figure is one run.",
                  table(costs)]
    parts.append("Each ratio is the median of the per-round ratios, followed by the lowest and the highest.")
    return "\n\n".join(parts) + "\n"
