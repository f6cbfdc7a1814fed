"""The image's build step for sqlean and sqlite-vec, when their download fails."""
import os
import re
import socket
import subprocess
from pathlib import Path

import pytest
from conftest import PATIENCE, ROOT

DOCKER = Path(ROOT, "deploy/docker")

pytestmark = pytest.mark.exhaustive


def get_extensions(out, **pip_settings):
    if subprocess.run(["sh", "-c", "/usr/bin/python3 -c 'import pip'"], check=False).returncode:
        pytest.skip("the system's Python has no pip")
    env = {"PATH": os.environ["PATH"], "PIP_CONFIG_FILE": os.devnull, "PIP_NO_CACHE_DIR": "1", "PIP_RETRIES": "0", **pip_settings}
    return subprocess.run(["bash", DOCKER / "get-extensions", out], env=env, capture_output=True, text=True, timeout=PATIENCE, check=False)


@pytest.mark.soak
def test_an_unreachable_index_leaves_the_extensions_out_with_a_warning(tmp_path):
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        done = get_extensions(tmp_path, PIP_INDEX_URL=f"http://127.0.0.1:{refusing.getsockname()[1]}")
    assert done.returncode == 0 and "WARNING: cannot get sqlean and sqlite-vec" in done.stderr, done.stderr
    assert not os.listdir(tmp_path)

    env = {"PATH": os.environ["PATH"], "RQLITE_EXTENSIONS_HOME": tmp_path, "SQLITE_EXTENSIONS": "sqlean"}
    done = subprocess.run([DOCKER / "docker-entrypoint.sh"], env=env, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 1 and f"-v /path/to/sqlean.zip:{tmp_path}/sqlean.zip:ro" in done.stderr


def test_a_wrong_checksum_fails_the_build(tmp_path):
    version = re.search(r"sqlean\.py==(\S+)", (DOCKER / "extensions.txt").read_text())[1]
    (tmp_path / f"sqlean_py-{version}.tar.gz").write_text("other contents")
    done = get_extensions(tmp_path / "out", PIP_NO_INDEX="1", PIP_FIND_LINKS=tmp_path.as_uri())
    assert done.returncode == 1 and "wrong checksum" in done.stderr, done.stderr
    assert not os.listdir(tmp_path / "out")
