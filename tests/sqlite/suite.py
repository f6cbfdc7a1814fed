"""Replay the SQL of SQLite's regression suite on a node and on unmodified SQLite. `make test-sqlite` runs this; see README.md."""
import argparse
import collections
import functools
import json
import os
import pickle
import re
import sys
import tempfile
import traceback
import zlib
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack, closing
from pathlib import Path

import record
import statements
import unmodified_sqlite
from conftest import ROOT, Node, free_ports
from copies import CopiesReplay
from replay import JsonReplay, TransactionReplay

BUILD = Path(ROOT, "build/sqlite-suite")
EXTENSIONS = [str(BUILD / f"{name}.so") for name in ("filler", "regexp", "series")]
MODES = dict(json=JsonReplay, transactions=TransactionReplay, copies=CopiesReplay)
COPIES_ONE_IN = 12
MIN_STATEMENTS = dict(json=160_000, transactions=160_000, copies=8_000)


def load_control():
    unmodified_sqlite.load(str(BUILD / "unmodified.so"), EXTENSIONS)


def databases_of(test):
    """Record the file, unless an earlier run has."""
    cache = BUILD / "recordings" / f"{test.stem}.pickle"
    if not cache.exists():
        record.record(BUILD / "testfixture", test, cache.with_suffix(".sql"))
        cache.with_suffix(".draft").write_bytes(pickle.dumps(statements.databases(cache.with_suffix(".sql"))))
        cache.with_suffix(".draft").rename(cache)
    return {f"{test.stem}:{number}": database for number, database in enumerate(pickle.loads(cache.read_bytes()))}


@functools.cache
def ports_of(name):
    """A worker reuses its ports. New ones would run out, because those of killed nodes stay in TIME_WAIT."""
    return free_ports(2)


def start_nodes(mode, cleanup):
    def start(name, *flags):
        node = Node(cleanup.enter_context(tempfile.TemporaryDirectory()), name)
        node.http, node.raft = ports_of(name)
        cleanup.callback(lambda: node.alive() and node.kill())
        return node.start("-extensions-path", ",".join(EXTENSIONS), *flags)

    if mode != "copies":
        return [start("leader")]
    leader = start("leader", "-on-disk")
    return [leader, start("follower", "-raft-non-voter", "-join", f"{leader.host}:{leader.raft}"), start("spare")]


def replay_file(mode, test):
    """Each file gets new nodes, so it gives the same results when it runs alone."""
    counts, differences, nodes = collections.Counter(), [], None
    with ExitStack() as cleanup:
        for name, database in databases_of(test).items():
            if mode == "copies" and zlib.crc32(name.encode()) % COPIES_ONE_IN:
                continue
            nodes = nodes or start_nodes(mode, cleanup)
            with closing(MODES[mode](*nodes, name, database)) as replay:
                try:
                    replay.run()
                except Exception:
                    replay.report("failure", "", traceback.format_exc()[-600:], nodes[0].log()[-600:])
                    cleanup.close()
                    nodes = None
            counts += replay.counts
            differences += replay.differences
    return counts, differences


def read_intended():
    """Return (cause, patterns) for each rule of differences.txt."""
    rules = []
    for line in Path(__file__).with_name("differences.txt").read_text().splitlines():
        if line.startswith(" "):
            rules[-1][1].append(line.split(None, 3))
        elif line and not line.startswith("#"):
            rules.append((line, []))
    return rules


def cause_of(mode, difference, intended):
    fields = mode, difference.database.partition(":")[0], difference.kind
    text = f"{difference.sql} WANT {difference.want} GOT {difference.got}"
    for cause, rules in intended:
        if any(all(map(re.fullmatch, rule, fields, strict=False)) and re.search(rule[3], text, re.I) for rule in rules):
            return cause


def run_mode(pool, mode, tests, min_statements):
    """Print the unlisted differences and a summary. Return whether the mode passed."""
    counts, causes, intended = collections.Counter(), collections.Counter(), read_intended()
    with open(BUILD / f"{mode}.jsonl", "w", buffering=1) as log:
        for file_counts, differences in pool.map(replay_file, [mode] * len(tests), tests):
            counts += file_counts
            counts["files"] += bool(file_counts)
            for difference in differences:
                cause = cause_of(mode, difference, intended)
                causes[cause] += 1
                print(json.dumps(dict(difference._asdict(), cause=cause)), file=log)
                if not cause:
                    print("FAIL {} {}, statement {}, {}: {}\n  want: {}\n  got:  {}".format(mode, *difference), flush=True)
    unlisted = causes.pop(None, 0)
    print(f"{mode}: {unlisted} unlisted differences;", ", ".join(f"{n:,} {what}" for what, n in counts.most_common()), flush=True)
    for cause, n in causes.most_common():
        print(f"{n:7} {cause}")
    if counts["statements"] < min_statements:
        print(f"FAIL {mode}: fewer than {min_statements:,} statements ran")
    return not unlisted and counts["statements"] >= min_statements


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", default="", help="a pattern for the names of test files")
    parser.add_argument("--mode", choices=MODES, action="append", help="default: all")
    parser.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)))
    args = parser.parse_args()
    tests = [test for test in record.ordinary_files(BUILD / "source") if re.search(args.only, test.stem)]
    if not tests:
        parser.error(f"no test file matches {args.only!r}")
    with ProcessPoolExecutor(args.jobs, initializer=load_control) as pool:
        passed = [run_mode(pool, mode, tests, 0 if args.only else MIN_STATEMENTS[mode]) for mode in args.mode or MODES]
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
