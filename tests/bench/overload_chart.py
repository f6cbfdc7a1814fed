"""Draw successes against offered load: overload_chart.py RESULTS.json CHART.svg (or .png)."""
import json
import sys
from pathlib import Path

from matplotlib import rcParams
from matplotlib.figure import Figure

COLORS = {"rqlited": "#0072b2", "rqlite": "#808080"}


def draw(curves: dict[str, dict[str, list[list[float]]]], path: str) -> None:
    rcParams.update({"font.size": 10, "svg.hashsalt": "rqlited", "svg.fonttype": "none"})
    figure = Figure(figsize=(4.5 * len(curves), 3), layout="constrained")
    for axes, (workload, systems) in zip(figure.subplots(1, len(curves), squeeze=False)[0], curves.items(), strict=True):
        for system, points in systems.items():
            axes.plot(*zip(*points, strict=True), marker="o", label=system, color=COLORS[system], clip_on=False)
        axes.set(title=f"Costly {workload}s", xlabel="Offered requests per second", ylabel="Successes per second", xlim=(0, None), ylim=(0, None))
        axes.spines[["top", "right"]].set_visible(False)
        axes.legend(frameon=False)
    figure.savefig(path, metadata={"Date": None})


if __name__ == "__main__":
    draw(json.loads(Path(sys.argv[1]).read_text()), sys.argv[2])
