"""`make run` in copies without a history, with a new directory and with one of v2.0.0. It compiles the server three times."""
import contextlib
import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest
import releases
from conftest import PATIENCE, ROOT, die_with_us, wait_until
from new_debian import check
from releases import PINNED_SQLITE, TWELFTH

pytestmark = pytest.mark.soak
COMPILED = "CC the frozen program"
# The node listens on its default ports, so it gets a network of its own. That also keeps the build offline.
OFFLINE = ["unshare", "--map-root-user", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]


@contextlib.contextmanager
def running(tree, env):
    """Yields a function that sends a request. The output goes to run.log."""
    log = tree / "run.log"

    def request(path, *words):
        assert process.poll() is None, log.read_text()[-3000:]
        return check("nsenter", "--target", process.pid, "--user", "--net", "--preserve-credentials",
                     "curl", "-fs", "--noproxy", "*", f"localhost:4001{path}", *words, status=None)

    with log.open("w") as output, subprocess.Popen([*OFFLINE, "sh", "-c", "ip link set lo up && exec make run"], cwd=tree, env=env,
                                                   stdin=subprocess.DEVNULL, stdout=output, stderr=output, preexec_fn=die_with_us) as process:
        try:
            wait_until(lambda: process.poll() is not None or "rqlited starting" in log.read_text(), "the build", 30 * PATIENCE, pause=1)
            wait_until(lambda: "node ok" in request("/readyz"), "a ready node")
            yield request
        finally:
            process.kill()


def query(request, sql):
    return json.loads(request("/db/query", "--json", json.dumps([sql])))["results"][0]["values"]


def run_with_both_directories(tree, env):
    """Returns the output of the second run."""
    with running(tree, env) as request:
        assert query(request, "SELECT sqlite_version()") == [[PINNED_SQLITE]]
    assert not (tree / "build/frozen").exists()

    shutil.rmtree(tree / "data")
    expected = releases.unpack(f"{TWELFTH}-memory-killed", tree)
    (tree / "1").rename(tree / "data")
    with running(tree, env) as request:
        assert query(request, "SELECT sqlite_version()") == [[PINNED_SQLITE]]
        assert query(request, "SELECT rowid, * FROM evaluated ORDER BY 1") == expected["evaluated"]
    return (tree / "run.log").read_text()


def test_the_source_archive_and_a_shallow_clone_start_a_node(tmp_path):
    if not Path(ROOT, ".git").exists() or subprocess.run([*OFFLINE, "true"], capture_output=True, check=False).returncode:
        pytest.skip("this test needs a repository and user namespaces")
    env = {name: value for name, value in os.environ.items() if not name.startswith(("MAKE", "MFLAGS", "FROZEN", "SQLITE_"))}
    check("make", "-C", ROOT, "dist-source", f"DIST={tmp_path}", env=env)
    archive, = tmp_path.glob("*-source.tar.gz")
    (tmp_path / "unpacked").mkdir()
    check("tar", "-xf", archive, "-C", tmp_path / "unpacked", "--strip-components=1")
    check("git", "clone", "--depth=1", f"file://{ROOT}", tmp_path / "clone")

    env = {"CFLAGS": "-O0 -g0 -w -U_FORTIFY_SOURCE"} | env | {"RQLITED_CACHE": str(tmp_path / "cache")}
    assert COMPILED in run_with_both_directories(tmp_path / "unpacked", env)
    env["SQLITE_SRC"] = f"{tmp_path}/unpacked/build/sqlite"
    assert COMPILED not in run_with_both_directories(tmp_path / "clone", env)
