"""Workers that read and update one row under BEGIN IMMEDIATE. A part of bench.py."""
from collections.abc import Callable
from typing import Any

WORKERS, ROUNDS = 16, 4
STATEMENTS = ("SELECT n FROM hot", "UPDATE hot SET n = n + 1")


def run_hot_row(node: Any, transact: Callable[..., tuple[float, float]], seconds: float, report: Any) -> None:
    """Alternates between one worker and many, so that noise affects both."""
    node.post("/db/execute", ["CREATE TABLE hot AS SELECT 0 AS n"])
    alone = together = conflicts = 0.0
    for _ in range(ROUNDS):
        alone += transact(node, 1, seconds / ROUNDS, "BEGIN IMMEDIATE", *STATEMENTS)[0] / ROUNDS
        rate, share = transact(node, WORKERS, seconds / ROUNDS, "BEGIN IMMEDIATE", *STATEMENTS)
        together += rate / ROUNDS
        conflicts += share / ROUNDS
    rate, share = transact(node, WORKERS, seconds / ROUNDS, "BEGIN", *STATEMENTS)
    report.add(f"hot row, BEGIN IMMEDIATE, {WORKERS} workers", f"{together / alone:.2f} x one worker", ">= 0.8 x",
               f"{together:.0f}/s, one worker {alone:.0f}/s, plain BEGIN {rate:.0f}/s")
    report.add("hot row, commits that conflict", f"{100 * conflicts:.3g} %", "0 %", f"plain BEGIN {100 * share:.0f} %")
