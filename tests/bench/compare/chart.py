"""Draw saved results: python3 -m compare.chart RESULTS.json CHART.svg (or .png)."""
import json
import math
import sys
from pathlib import Path
from statistics import median

from matplotlib import rcParams
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from .results import RATE, SYSTEMS, Row, number

COLORS = dict(zip(SYSTEMS, ("#0072b2", "#56b4e9", "#b0b0b0", "#e69f00", "#009e73", "#cc79a7")))


def panel(axes: Axes, row: Row) -> None:
    systems = [system for system in SYSTEMS if system in row.samples]
    for system in systems:
        values = row.values(system)
        middle = median(values)
        bars = axes.barh(system, middle, xerr=[[middle - min(values)], [max(values) - middle]], color=COLORS[system],
                         error_kw={"linewidth": 0.8})
        axes.bar_label(bars, [number(middle)], padding=4)
    title = ": ".join(filter(None, [row.group.partition(", beside")[0], row.title])).replace("`", "")
    axes.set_title(title, loc="left", fontsize=9, fontweight="bold")
    axes.set_xlabel(row.unit, loc="left", color="#555555", labelpad=1)
    axes.invert_yaxis()
    axes.margins(x=0.2)
    axes.set_xticks([])
    axes.tick_params(length=0)
    axes.spines[["top", "right", "bottom"]].set_visible(False)


def draw(rows: list[Row], path: str) -> None:
    """One panel for each rate of the first table."""
    rates = [row for row in rows if row.unit == RATE]
    shown = [row for row in rates if row.group == rates[0].group] or rows
    lines = math.ceil(len(shown) / 2)
    # The same results give the same file.
    rcParams.update({"font.size": 9, "svg.hashsalt": "rqlited"})
    figure = Figure(figsize=(9, 1.3 * lines + 0.3), constrained_layout={"h_pad": 0.1, "w_pad": 0.1})
    for position, row in enumerate(shown, 1):
        panel(figure.add_subplot(lines, 2, position), row)
    figure.supxlabel("Bars show the median of the rounds, and lines the range.", fontsize=9, color="#555555")
    figure.savefig(path, metadata={"Date": None})


if __name__ == "__main__":
    draw([Row(**row) for row in json.loads(Path(sys.argv[1]).read_text())["rows"]], sys.argv[2])
