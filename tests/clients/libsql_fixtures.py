"""Runs the programs in libsql/."""
import json
import os
import shutil
import subprocess
from contextlib import contextmanager
from pathlib import Path

import pytest
import toolbox
from conftest import PATIENCE, ROOT, die_with_us, wait_until

SOURCES = Path(__file__).parent / "libsql"


@pytest.fixture
def js(tmp_path, monkeypatch):
    """Work in a copy of the scripts, with their packages, and ours from the tarball of `npm pack`."""
    shutil.copytree(SOURCES / "js", tmp_path, dirs_exist_ok=True)
    (tmp_path / "node_modules").mkdir()
    ours = toolbox.packed_npm_package("npm-package", Path(ROOT, "clients/typescript"))
    for package in [*Path(toolbox.node_program("libsql-js", SOURCES / "js", "node_modules")[1]).iterdir(), ours]:
        (tmp_path / "node_modules" / package.name).symlink_to(package)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path / "node_modules/.bin"), prepend=os.pathsep)


def run(*command):
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


class DrizzleLoad:
    """load.js, running. After it has ended, `errors` has the list of errors for each kind of write."""

    def __init__(self, cluster, process, kinds):
        self.cluster, self.process, self.kinds, self.errors = cluster, process, kinds, None

    def count(self, kind):
        assert self.process.poll() is None, "the program has exited"
        query = ["SELECT count(*) FROM load WHERE worker GLOB ?", kind + "-*"]
        return wait_until(lambda: (self.cluster.leader().post("/db/query", [query]).outcome or [{}])[0].get("values"), "the table")[0][0]

    def wait_for_progress(self):
        for kind, before in [(kind, self.count(kind)) for kind in self.kinds]:
            wait_until(lambda kind=kind, before=before: self.count(kind) > before + 2, f"writes of the kind {kind}")


@contextmanager
def drizzle_load(cluster, nodes=None, kinds=("insert", "batch", "transaction")):
    """Run load.js on these nodes or the whole cluster, and check that it loses and doubles no write. Needs the fixture js."""
    command = ["node", "load.js", ",".join(f"{node.host}:{node.http}" for node in nodes or cluster.nodes), "--only", ",".join(kinds)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, preexec_fn=die_with_us) as process:
        try:
            load = DrizzleLoad(cluster, process, kinds)
            yield load
            load.wait_for_progress()
            output = process.communicate(timeout=PATIENCE)[0]
        finally:
            process.kill()
    assert process.returncode == 0, output
    load.errors = {kind: result["errors"] for kind, result in json.loads(output).items()}


@contextmanager
def paused_sqlalchemy(program, node):
    """Run a program of libsql_sqlalchemy.py up to its pause, and after the block to its end."""
    command = [Path(ROOT, "build/clients/libsql-python/bin/python"), SOURCES.with_name("libsql_sqlalchemy.py"), program,
               f"sqlite+libsql://127.0.0.1:{node.http}"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout.readline() == "paused\n"
            yield
            process.communicate("\n", timeout=PATIENCE)
        finally:
            process.kill()
    assert process.returncode == 0
