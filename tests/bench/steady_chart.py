"""Draw latency over time, one panel per system: steady_chart.py RESULTS.json CHART.svg (or .png).

Each panel shows the round with the median p99.9, for the smallest cluster that was measured.
"""
import json
import sys
from pathlib import Path
from typing import Any

from matplotlib import rcParams
from matplotlib.figure import Figure
from matplotlib.ticker import FormatStrFormatter


def draw(results: dict[str, Any], path: str) -> None:
    rcParams.update({"font.size": 10, "svg.hashsalt": "rqlited", "svg.fonttype": "none"})
    nodes = min(system["nodes"] for system in results["systems"])
    systems = [system for system in results["systems"] if system["nodes"] == nodes]
    figure = Figure(figsize=(9, 0.6 + 1.2 * len(systems)), layout="constrained")
    panels = figure.subplots(len(systems), 1, sharex=True, sharey=True, squeeze=False)[:, 0]
    for axes, system in zip(panels, systems, strict=True):
        ranked = sorted(zip((each["p99.9"] for each in system["rounds"]), system["timelines"], strict=True))
        timeline = ranked[len(ranked) // 2][1]
        axes.plot([step * results["step_s"] for step in range(len(timeline))], timeline, linewidth=1,
                  color="#0072b2" if system["name"].startswith("rqlited") else "#808080")
        axes.set_title(system["name"], loc="left", fontsize=10)
        axes.set_yscale("log")
        axes.yaxis.set_major_formatter(FormatStrFormatter("%g"))
        axes.grid(axis="y", linewidth=0.3)
        axes.spines[["top", "right"]].set_visible(False)
    panels[-1].set(xlabel="Seconds", xlim=(0, None))
    figure.supylabel(f"Longest write per {1000 * results['step_s']:g} ms (ms)", fontsize=10)
    figure.savefig(path, metadata={"Date": None})


if __name__ == "__main__":
    draw(json.loads(Path(sys.argv[1]).read_text()), sys.argv[2])
