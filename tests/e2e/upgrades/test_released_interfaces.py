"""Names that programs rely on. Each name in released/ still exists, unless the changelog names it. At a release, record its names with

    PYTHONPATH=tests/e2e python3 tests/e2e/upgrades/test_released_interfaces.py

Routes are added by hand, each with the status of an empty request to a single node, or to a launcher that is the owner.
So are the launcher's metrics.
"""
import os
import re
import subprocess
import tempfile
from pathlib import Path

import pytest

from conftest import BIN, ROOT, Node, free_ports, wait_until
from directory_hosts import create, wiki  # noqa: F401 (fixture)
from pages_hosts import empty_site, site  # noqa: F401 (fixtures)
from releases import FIXTURES, LATEST_VERSION
from test_pages_service import get


def output(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False).stdout


def flags(_node):
    found = set()
    for program in ("rqlited", "rqlited restore", "rqlite", "rqbench", "rqlite-run"):
        name, *words = program.split()
        for names in re.findall(r"^ {1,6}(-[\w-]+(?:, -[\w-]+)*)", output(f"{BIN}/{name}", *words, "--help"), re.M):
            found |= {f"{program} {flag}" for flag in names.split(", ")}
    return found


def variables(_node):
    """Each environment variable of rqlite-run, with the flag that it stands for."""
    return {" ".join(pair) for pair in re.findall(r"^  (--[\w-]+).*\((RQLITE_\w+)\)$", output(f"{BIN}/rqlite-run", "--help"), re.M)}


def metrics(node):
    node.start().execute("CREATE TABLE t(a)")
    return set(re.findall(r"^# TYPE (\S+)", node.get("/metrics").text, re.M))


def symbols(_node):
    library = os.path.join(BIN, "..", "lib", "librqlite.so.0")
    return set(re.findall(r" (rqlite_\S+)", output("nm", "-D", "--defined-only", library)))


def released(name):
    return set((FIXTURES / f"{name}.txt").read_text().splitlines())


def is_in_the_changelog(line):
    """Whether the section after the latest release quotes the line's name: the flag after a program, or the variable after a flag."""
    unreleased = Path(ROOT, "CHANGELOG.md").read_text().partition(f"\n## {LATEST_VERSION}\n")[0]
    return re.search(f"`{re.escape(line.split()[-1].partition('@')[0])}[`=(]", unreleased) is not None


@pytest.mark.parametrize("collect", [flags, variables, metrics, symbols])
def test_no_released_name_is_missing(node, collect):
    expected = released(collect.__name__)
    assert expected and not [line for line in sorted(expected - collect(node)) if not is_in_the_changelog(line)]


def test_every_released_route_responds(node):
    node.start("-pprof")
    for line in sorted(released("routes")):
        method, path, statuses = line.split()
        assert str(node.ask(method, path).status) in statuses.split("|"), line


def test_the_launcher_serves_its_released_routes_and_metrics(wiki):  # noqa: F811 (a fixture)
    port, = free_ports(1)
    create(wiki).start(flags=["--http", f"127.0.0.1:{port}", "--max-size", "1MB"]).connect()
    wait_until(lambda: get(port, "/owner")[0] == 200, "the owner check")
    for line in sorted(released("launcher-routes")):
        method, path, status = line.split()
        assert get(port, path, method)[0] == int(status), line
    expected = released("launcher-metrics")
    assert expected
    wait_until(lambda: expected <= set(re.findall(r"^# TYPE (\S+)", get(port, "/metrics")[1], re.M)), "the released metrics")


def test_a_body_that_names_no_node_transfers_leadership_to_any(cluster):
    cluster.start(2)
    for body in (["x"], '["x"]'):
        before = cluster.leader()
        assert before.post("/leader?wait", body).status == 200
        assert cluster.leader() is not before
    assert cluster.leader().post("/leader?wait", '\n ["x"]', headers={"Content-Type": "application/json"}).status == 200


def test_bare_sql_is_an_invalid_json_body(node):
    node.start()
    for path in ("/db/execute", "/db/query", "/db/request"):
        response = node.post(path, "SELECT 1")
        assert (response.status, response.text) == (400, "invalid JSON body\n")


def record(collect):
    with tempfile.TemporaryDirectory() as directory:
        node = Node(directory)
        names = collect(node)
        node.clean_up()
    (FIXTURES / f"{collect.__name__}.txt").write_text("".join(name + "\n" for name in sorted(names)))


if __name__ == "__main__":
    for each in (flags, variables, metrics, symbols):
        record(each)
