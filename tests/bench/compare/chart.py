"""Draw the first application's rates beside PostgreSQL's: python3 -m compare.chart RESULTS.json CHART.svg (or .png)."""
import json
import sys
from pathlib import Path
from statistics import median

from matplotlib import rcParams
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.patches import Patch

from .results import CONCURRENT, OURS, PIPELINE, POSTGRES, READ_COMMITTED, TRANSACT, Row, number

COLORS = {OURS: "#0072b2", CONCURRENT: "#8ecbf0", READ_COMMITTED: "#cc79a7", TRANSACT: "#009e73", POSTGRES: "#b0b0b0", PIPELINE: "#606060"}
BAR_HEIGHT = 0.15


def panel(axes: Axes, rows: list[Row]) -> None:
    for position, row in enumerate(rows):
        systems = [system for system in COLORS if system in row.samples]
        for offset, system in enumerate(systems):
            rate = median(row.values(system))
            bar = axes.barh(position + (offset - (len(systems) - 1) / 2) * BAR_HEIGHT, rate / median(row.values(POSTGRES)),
                            0.9 * BAR_HEIGHT, color=COLORS[system])
            axes.bar_label(bar, [number(rate)], padding=3, fontsize=9)
    axes.set_title(rows[0].clients, loc="left", fontsize=10, fontweight="bold")
    axes.set_yticks(range(len(rows)), [row.operation.replace("`", "") for row in rows])
    axes.set_ylim(len(rows) - 0.5, -0.5)
    axes.margins(x=0.18)
    axes.set_xticks([])
    axes.tick_params(length=0, pad=6)
    axes.spines[["top", "right", "bottom"]].set_visible(False)


def draw(rows: list[Row], path: str) -> None:
    group = next(row.group for row in rows if row.group)
    shown = [row for row in rows if row.group == group]
    # The same results give the same file.
    rcParams.update({"font.size": 10, "svg.hashsalt": "rqlited"})
    figure = Figure(figsize=(9, 0.55 * len(shown) + 1.4))
    margin = 1 / figure.get_figheight()  # one inch
    figure.subplots_adjust(left=0.23, right=0.99, top=1 - 0.75 * margin, bottom=0.65 * margin, wspace=0.05)
    for axes, clients in zip(figure.subplots(1, 2, sharex=True, sharey=True), dict.fromkeys(row.clients for row in shown), strict=False):
        panel(axes, [row for row in shown if row.clients == clients])
    figure.suptitle(f"Operations per second ({group}). Each workload is scaled to PostgreSQL's rate.", fontsize=11)
    figure.legend([Patch(color=color) for color in COLORS.values()], [system.strip("`") for system in COLORS],
                  loc="lower center", ncol=3, frameon=False)
    figure.savefig(path, metadata={"Date": None})


if __name__ == "__main__":
    draw([Row(**row) for row in json.loads(Path(sys.argv[1]).read_text())["rows"]], sys.argv[2])
