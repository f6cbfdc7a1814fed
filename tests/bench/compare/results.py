"""Samples, their statistics and the Markdown report. No I/O."""
import math
from collections.abc import Iterable
from dataclasses import dataclass, field
from statistics import geometric_mean, median

SYSTEMS = ("rqlited", "concurrent=true", "`READ COMMITTED`", "`Transact`", "`-on-disk`", "no change capture", "baseline",
           "PostgreSQL", "PostgreSQL, pipelined", "sqlite3", "rqlite")
OURS, CONCURRENT, READ_COMMITTED, TRANSACT, ON_DISK, NO_CAPTURE, BASELINE, POSTGRES, PIPELINE, SQLITE, RQLITE = SYSTEMS
MODES = OURS, CONCURRENT, READ_COMMITTED, TRANSACT  # of an application's transactions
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

    @property
    def operation(self) -> str:
        """An application's row has the title "OPERATION, CLIENTS"."""
        return self.title.rpartition(", ")[0]

    @property
    def clients(self) -> str:
        return self.title.rpartition(", ")[2]

    def record(self, system: str, value: float, **details: float) -> None:
        self.samples.setdefault(system, []).append({"value": value, **details})

    def values(self, system: str, key: str = "value") -> list[float]:
        return [sample[key] for sample in self.samples.get(system, [])]

    def ratios(self, system: str = OURS, reference: str = "") -> list[float]:
        """The system's value divided by the reference's value of the same round."""
        pairs = zip(self.values(system), self.values(reference or self.reference), strict=False)
        return [ours / theirs if theirs else math.inf if ours else 1 for ours, theirs in pairs]


def growth(title: str, small: Row, large: Row) -> Row:
    """The linearity check for two rows whose sizes differ by a factor of ten."""
    row = Row(title, "×")
    for system in large.samples:
        for before, after in zip(small.values(system), large.values(system), strict=False):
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
    columns = [(name, "---", *cells) for name, *cells in zip(header, *lines, strict=False) if any(cells)]
    return "\n".join("| " + " | ".join(line) + " |" for line in zip(*columns, strict=True))


def table(rows: list[Row]) -> str:
    return layout(["Workload", *SYSTEMS, "Ratio (range)", f"Ratio, {ON_DISK}", "Server CPU (µs)"], [
        [row.title if row.unit == RATE else f"{row.title} ({row.unit})", *(value_cell(row, system) for system in SYSTEMS),
         *(ratio_cell(row.ratios(system), row.reference) for system in (OURS, ON_DISK)), cpu_cell(row)] for row in rows])


def mean_ratio(rows: list[Row], mode: str) -> float:
    return geometric_mean(median(row.ratios(mode) or row.ratios()) for row in rows)


def application_table(rows: list[Row]) -> str:
    modes = [mode for mode in MODES if any(mode in row.samples for row in rows)]
    systems = [*modes, POSTGRES, PIPELINE]
    lines = [[row.title, *(rate_cell(row, system) for system in systems),
              *(ratio_cell(row.ratios(mode)) for mode in modes), cpu_cell(row)] for row in rows]
    lines.append(["**Geometric mean**", *[""] * len(systems), *(f"**{mean_ratio(rows, mode):.2f} ×**" for mode in modes), ""])
    return layout(["Workload", *systems, *(f"Ratio, {mode}" for mode in modes), "Server CPU (µs)"], lines)


def compared_cell(row: Row, system: str) -> str:
    return f"{number(median(row.values(system)))} ({median(row.ratios(system)):.2f}×)" if system in row.samples else ""


def median_cell(row: Row, system: str) -> str:
    return number(median(row.values(system))) if system in row.samples else ""


def application_summary(groups: dict[str, list[Row]]) -> str:
    """The operations that cannot defer, with one column for each group."""
    columns = {group: {row.title if row.clients == "1 client" else f"{row.operation}, many clients": compared_cell(row, OURS)
                       for row in rows if TRANSACT not in row.samples} for group, rows in groups.items()}
    titles = dict.fromkeys(title for cells in columns.values() for title in cells)
    return layout(["Workload", *columns], [[title, *(cells.get(title, "") for cells in columns.values())] for title in titles])


def transaction_summary(rows: list[Row]) -> str:
    return layout(["Workload", "Setup", "`BEGIN`", f"`{CONCURRENT}`", READ_COMMITTED, TRANSACT, POSTGRES, PIPELINE, f"{TRANSACT} × pipelined"], [
        [row.title, row.group, *(compared_cell(row, mode) for mode in MODES),
         *(median_cell(row, peer) for peer in (POSTGRES, PIPELINE)), f"{median(row.ratios(TRANSACT, PIPELINE)):.2f}"] for row in rows])


def cost_table(rows: list[Row]) -> str:
    """Each row beside its own reference, which may also be the usual case of the same server."""
    return layout(["Workload", OURS, ON_DISK, "Compared with", "Ratio (range)"], [
        [f"{row.title} ({row.unit.removeprefix('CPU ')})", median_cell(row, OURS), median_cell(row, ON_DISK),
         f"{row.reference}: {median_cell(row, row.reference)}" * (row.reference in row.samples), ratio_cell(row.ratios())] for row in rows])


def median_table(rows: list[Row]) -> str:
    return layout(["Workload", *SYSTEMS], [
        [row.title if row.unit in (RATE, INSTRUCTIONS) else f"{row.title} ({row.unit})",
         *(median_cell(row, system) for system in SYSTEMS)] for row in rows])


def markdown(setup: dict[str, str], rows: list[Row]) -> str:
    """The sections of docs/reference/benchmarks.md, followed by the details that it omits."""
    groups = {row.group: [each for each in rows if each.group == row.group] for row in rows if row.group}
    others = [row for row in rows if not row.group]
    costs, deferring = [row for row in others if row.unit.startswith("CPU")], [row for row in rows if row.group and TRANSACT in row.samples]
    sections = {"Load generators": [row for row in others if row.unit == RATE],
                "Server instructions": [row for row in others if row.unit == INSTRUCTIONS],
                "Other operations": [row for row in others if row.unit not in (RATE, INSTRUCTIONS) and row not in costs]}
    parts = ["## Applications", application_summary(groups)] if len(deferring) + len(others) < len(rows) else []
    parts += ["## Transactions", transaction_summary(deferring)] if deferring else []
    parts += ["## CPU time", cost_table(costs)] if costs else []
    parts += [f"## {title}\n\n{median_table(section)}" for title, section in sections.items() if section]
    parts += ["## Method", "\n".join(f"- {name}: {text}" for name, text in setup.items()), "## Details",
              "Each ratio is the median of the per-round ratios, followed by the lowest and the highest. "
              "Server CPU is per operation, in the order of the columns, and includes followers and standbys."]
    parts += [f"### {group}\n\n{application_table(section)}" for group, section in groups.items()]
    if others:
        parts += ["### Other measurements", "Rates are per second (p50 / p99 latency in µs). "
                  "Other figures are the median and the highest of the rounds.", table(others)]
    return "\n\n".join(parts) + "\n"
