"""Runs the examples of the manual, on free ports. CONTRIBUTING.md describes how pages mark them."""
import contextlib
import os
import re
import signal
import subprocess
import textwrap
from pathlib import Path

import pages_hosts
import pytest
import toolbox
from build_parts import forwarder
from conftest import BIN, CALM, ROOT, SANITIZER_SPOKE, VARIANT, free_ports, spare_the_disk, wait_until

EXAMPLE = re.compile(r"^ *```sh test(?: fresh)?\n(.*?)^ *```\n(?: *```text\n(.*?)^ *```\n)?", re.MULTILINE | re.DOTALL)
STARTS_FIRST_NODE = re.compile(r"\brqlited .*\b(data|node1|node\$1) .*2>", re.DOTALL)
SEPARATOR = "--- next example ---"
TEXTS = {str(path.relative_to(ROOT)): path.read_text(encoding="utf-8")
         for path in [Path(ROOT, "README.md"), *sorted(Path(ROOT).glob("docs/**/*.md"))]}
SCRIPTS = {f"{page}-{number}" if number else page: examples for page, text in TEXTS.items()
           for number, part in enumerate(re.split("(?=```sh test fresh)", text)) if (examples := EXAMPLE.findall(part))}


def matches(expected, actual):
    """Ignores white space, since responses do not end with a newline."""
    pattern = ".*".join(map(re.escape, "".join(expected.split()).split("...")))
    return re.fullmatch(pattern, "".join(actual.split()))


def make_workspace(path, node, forwards=False):
    """A directory with a build/bin whose programs default to the node's ports. Returns its environment."""
    programs = path / "build/bin"
    programs.mkdir(parents=True)
    (programs / "rqlite").symlink_to(Path(BIN, "rqlite"))
    (programs / "rqlite-run").symlink_to(forwarder() if forwards else Path(BIN, "rqlite-run"))
    defaults = f"-http-addr localhost:{node.http} -raft-addr localhost:{node.raft} {' '.join(CALM)}"
    (programs / "rqlited").write_text(
        f'#!/bin/sh\n[ "$1" = restore ] || set -- {defaults} "$@"\nexec "{node.program}" "$@"\n')
    (programs / "rqlited").chmod(0o755)
    return {**os.environ, "PATH": f"{programs}:{os.environ['PATH']}", "HOME": str(path),
            "RQLITE_HOST": f"localhost:{node.http}", "no_proxy": "*"}


@pytest.mark.quick
@pytest.mark.exhaustive("docs/guides/extensions.md", "docs/guides/runbooks/undo-a-delete.md")
@pytest.mark.parametrize("page", SCRIPTS)
def test_the_examples_succeed_and_print_what_the_page_shows(page, node, tmp_path):
    commands, expected = zip(*SCRIPTS[page], strict=True)
    ports = dict(zip([*range(4001, 4007), 4080], [node.http, node.raft, *free_ports(5)], strict=True))
    script = f"echo '{SEPARATOR}'\n".join(map(textwrap.dedent, commands))
    script = re.sub(r"\b40(0[1-6]|80)\b", lambda m: str(ports[int(m[0])]), script)
    endless = "# Ctrl-C" in commands[-1]
    if endless:
        expected = (*expected[:-1], f"...{expected[-1]}...")
    if re.search("--pages|--dir", script) and pages_hosts.missing_support():
        pytest.skip(pages_hosts.missing_support())
    forwards = bool(re.search(r"rqlite-run (?!.*--(pages|dir)).* -- ", script.replace("\\\n", " ")))
    if forwards and VARIANT == "tsan":
        pytest.skip("the program would need TSan's runtime")
    if "vec/sqlite_vec" in script:
        environment = Path(toolbox.python_with("sqlite-vec", "sqlite-vec==0.1.9")).parents[1]
        (tmp_path / "vec").symlink_to(next(environment.glob("lib/*/site-packages")))
    if not STARTS_FIRST_NODE.search(script):
        node.start()

    def outputs():
        return (tmp_path / "stdout").read_text().split(SEPARATOR)

    with open(tmp_path / "stdout", "wb") as stdout:
        shell = subprocess.Popen(["bash", "-exc", script], cwd=tmp_path, env=make_workspace(tmp_path, node, forwards),
                                 stdin=subprocess.DEVNULL, stdout=stdout, start_new_session=True,
                                 preexec_fn=spare_the_disk)
    try:
        wait_until(lambda: shell.poll() is not None or (endless and matches(expected[-1], outputs()[-1])), page)
        assert shell.returncode == (None if endless else 0)
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(shell.pid, signal.SIGKILL)
        shell.wait()
        print(*outputs())
    for shown, printed in zip(expected, outputs(), strict=True):
        assert matches(shown or "...", printed), printed
    assert not [log for log in tmp_path.glob("*.log") if SANITIZER_SPOKE.search(log.read_text())]


def test_the_readme_and_every_getting_started_page_have_examples():
    assert {"README.md", *(page for page in TEXTS if "getting-started" in page)} <= {*SCRIPTS, "docs/getting-started/concepts.md"}


def test_only_the_build_commands_of_the_readme_are_left_to_other_tests():
    untested = "".join(re.findall(r"^```sh\n(.*?)^```", TEXTS["README.md"], re.MULTILINE | re.DOTALL))
    assert [line.split()[:2] for line in untested.splitlines()] == [["sudo", "apt-get"], ["make", "run"], ["make", "test"],
                                                                    ["docker", "build"], ["docker", "run"]]


def test_no_example_listens_on_a_host_name():
    """Debian resolves a machine's own name to 127.0.1.1, which other nodes cannot reach."""
    assert [page for page, text in TEXTS.items() if re.search(r"-(http|raft)-addr[ =](?!localhost)[a-z][\w.-]*:", text)] == []


def test_the_metrics_page_lists_what_a_node_exports(node):
    families = re.findall(r"^# TYPE (?!rqlite_vars_)(\w+) (\w+)", node.start().get("/metrics").text, re.MULTILINE)
    assert families
    listed = {name: "histogram" if marked else "counter" if name.endswith("_total") else "gauge"
              for name, marked in re.findall(r"^\| `(\w+)`( \(histogram\))?", TEXTS["docs/reference/metrics.md"], re.MULTILINE)}
    assert [name for name, kind in families if listed.get(name) != kind] == []


def test_what_messages_and_alerts_cite_exists():
    cited = """operations#alerts internals/sqlite reference/backup-config rqlite-run/troubleshooting#alerts
        guides/authentication#changing-a-password guides/runbooks/out-of-space guides/runbooks/quorum-loss#returning-to-the-old-cluster
        guides/sizing guides/older-releases#from-a-development-build"""
    for target in cited.split():
        page, _, anchor = target.partition("#")
        text = TEXTS[f"docs/{page}.md"].lower()
        assert not anchor or f'id="{anchor}"' in text or f"# {anchor.replace('-', ' ')}\n" in text, target
