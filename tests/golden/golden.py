"""Compare a server with rqlite's recorded responses, or record them. See README.md."""
import argparse
import concurrent.futures
import difflib
import fnmatch
import os
import shlex
import signal
import sys
import time

from exact_json import jloads, pretty
from processes import CaseError, on_signal
from scenario import run_once, title

MAX_DIFF_LINES = 80
GIVE_UP_AFTER = 6    # scenarios in which no server got ready, before the rest is not tried


def as_lines(answer, ordered):
    answer = dict(answer)
    lines = []
    text = answer.pop("text", None)
    lines += pretty(answer, width=100, sort=not ordered).split("\n")
    if text is not None:
        lines.append("text:")
        lines += ["  " + line for line in text.split("\n")]
    return lines


class Outcome:
    def __init__(self, name):
        self.name = name
        self.started = False
        self.failures = []
        self.seconds = 0.0
        self.changed = False


def check_one(path, name, opts):
    out = Outcome(name)
    if opts.gave_up:
        out.failures.append("not run: no server got ready in the scenarios before")
        return out
    started = time.monotonic()
    try:
        with open(path, encoding="utf-8") as f:
            scenario = jloads(f.read())
        scenario["steps"]
    except (OSError, ValueError, KeyError, TypeError) as e:
        out.failures.append("cannot read the scenario: %s" % e)
        return out

    attempts = int(scenario.get("attempts", 1 if int(scenario.get("nodes", 1)) == 1 else 2))
    for _ in range(attempts):
        failures = []

        def on_step(i, step, act, failures=failures):
            if step is None:
                out.started = True
                return
            got = act()
            want = step.get("expect")
            if got is None:
                return
            if want is None:
                failures.append("%s\n    has no recorded answer" % title(i, step))
                return
            for answer in (want, got):
                for name in opts.ignore_header:
                    answer.get("headers", {}).pop(name.lower(), None)
            ordered = step.get("ordered", True)
            a, b = as_lines(want, ordered), as_lines(got, ordered)
            if a != b:
                diff = list(difflib.unified_diff(a, b, "expected", "actual", lineterm="", n=3))
                if len(diff) > MAX_DIFF_LINES:
                    diff = diff[:MAX_DIFF_LINES] + ["... %d more lines" % (len(diff) - MAX_DIFF_LINES)]
                body = "".join("\n    " + d for d in diff)
                failures.append(title(i, step) + body)

        try:
            run_once(scenario, opts, on_step)
        except CaseError as e:
            failures.append(str(e))
        except Exception as e:              # a bug here must not pass for a bug there
            failures.append("golden.py: %s: %s" % (type(e).__name__, e))
        out.failures = failures
        if not failures:
            break
    out.seconds = time.monotonic() - started
    return out


FIRST_KEYS = ("name", "about", "nodes", "flags", "node_flags", "files", "ready_auth", "keep_alive")


def layout(scenario):
    ordered = {k: scenario[k] for k in FIRST_KEYS if k in scenario}
    for k, v in scenario.items():
        if k not in ordered and k != "steps":
            ordered[k] = v
    ordered["steps"] = scenario["steps"]
    return pretty(ordered, width=100) + "\n"


def record_one(path, name, opts):
    out = Outcome(name)
    started = time.monotonic()
    try:
        with open(path, encoding="utf-8") as f:
            before = f.read()
        scenario = jloads(before)

        def on_step(i, step, act):
            if step is None:
                out.started = True
                return
            got = act()
            step.pop("expect", None)
            if got is not None:
                step["expect"] = got
        run_once(scenario, opts, on_step)
        after = layout(scenario)
        if after != before:
            out.changed = True
            with open(path + ".tmp", "w", encoding="utf-8") as f:
                f.write(after)
            os.replace(path + ".tmp", path)
    except CaseError as e:
        out.failures.append(str(e))
    except Exception as e:
        out.failures.append("%s: %s" % (type(e).__name__, e))
    out.seconds = time.monotonic() - started
    return out


def find_cases(places, only):
    cases = []
    for place in places:
        if os.path.isfile(place):
            cases.append((place, os.path.basename(place)[:-5]))
            continue
        if not os.path.isdir(place):
            raise SystemExit("golden.py: no such directory: %s" % place)
        for root, dirs, files in os.walk(place):
            dirs.sort()
            for f in sorted(files):
                if f.endswith(".json"):
                    path = os.path.join(root, f)
                    cases.append((path, os.path.relpath(path, place)[:-5]))
    if only:
        cases = [c for c in cases if any(fnmatch.fnmatch(c[1], p) for p in only)]
    return cases


def main():
    ap = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    ap.add_argument("command", choices=("record", "check"))
    ap.add_argument("cases", nargs="+", metavar="CASES", help="a directory of scenarios, or one file")
    ap.add_argument("--server", required=True, help="the server binary (or a command line to run it)")
    ap.add_argument("--server-arg", action="append", default=[], metavar="ARG",
                    help="a flag given to every node (repeatable)")
    ap.add_argument("--only", action="append", metavar="GLOB", help="scenarios to run, as area/name")
    ap.add_argument("--jobs", type=int, default=2, metavar="N")
    ap.add_argument("--ignore-header", action="append", default=[], metavar="NAME",
                    help="a response header not to compare (repeatable)")
    ap.add_argument("--start-timeout", type=float, default=30, metavar="S")
    ap.add_argument("--differs", metavar="FILE", help="lines 'area/name  reason': scenarios whose answer differs on purpose, left out and counted")
    ap.add_argument("-v", "--verbose", action="store_true")
    opts = ap.parse_args()
    if os.path.exists(opts.server):
        opts.server_cmd = [os.path.abspath(opts.server)]
    else:
        opts.server_cmd = shlex.split(opts.server)
    signal.signal(signal.SIGTERM, on_signal)
    signal.signal(signal.SIGINT, on_signal)

    cases = find_cases(opts.cases, opts.only)
    if opts.differs:
        with open(opts.differs, encoding="utf-8") as f:
            lines = [line.split(None, 1) for line in f if line.strip() and not line.startswith("#")]
        for line in lines:
            if len(line) < 2:
                raise SystemExit("golden.py: %s: '%s' gives no reason" % (opts.differs, line[0]))
        left_out = {line[0] for line in lines}
        print("left out on purpose: %d" % sum(name in left_out for _, name in cases))
        cases = [c for c in cases if c[1] not in left_out]
    work = record_one if opts.command == "record" else check_one
    passed = failed = 0
    opts.gave_up = False
    areas = {}
    # Clusters first: they take longest.
    def weight(case):
        return 0 if "cluster" in case[1] else 1
    with concurrent.futures.ThreadPoolExecutor(max(1, opts.jobs)) as pool:
        todo = [pool.submit(work, path, name, opts) for path, name in sorted(cases, key=weight)]
        for future in concurrent.futures.as_completed(todo):
            out = future.result()
            area = areas.setdefault(out.name.split("/")[0], [0, 0])
            area[1 if out.failures else 0] += 1
            if not out.started and not passed and failed >= GIVE_UP_AFTER:
                opts.gave_up = True
            if out.failures:
                failed += 1
                print("FAIL %s" % out.name)
                for f in out.failures:
                    print("  " + f.replace("\n", "\n  "))
                print(flush=True)
            else:
                passed += 1
                opts.gave_up = False
                if opts.verbose:
                    word = "recorded" if out.changed else "same" if opts.command == "record" else "ok"
                    print("%-8s %s (%.1f s)" % (word, out.name, out.seconds), flush=True)
    if failed:
        print("by area (passed/all): " + ", ".join("%s %d/%d" % (a, ok, ok + bad)
                                                   for a, (ok, bad) in sorted(areas.items())))
    print("%d passed, %d failed" % (passed, failed), flush=True)
    return 1 if failed or not cases else 0


if __name__ == "__main__":
    sys.exit(main())
