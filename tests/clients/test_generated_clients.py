"""Common generators make working clients from docs/reference/openapi.yaml."""
import json
import shutil
import subprocess
from pathlib import Path

import pytest
import toolbox
from conftest import PATIENCE, ROOT

SOURCES = Path(__file__).parent / "openapi"
SPEC = Path(ROOT, "docs/reference/openapi.yaml")
ROWS = [[1, "tea"], [2, None]]


def run(directory, *command):
    done = subprocess.run(command, cwd=directory, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.soak
def test_the_python_client_runs_sql_with_parameters(node, tmp_path):
    python = toolbox.python_with("openapi-python-client", "openapi-python-client==0.29.1")
    (tmp_path / "config.json").write_text('{"post_hooks": []}')  # no formatter
    run(tmp_path, python, "-m", "openapi_python_client", "generate", "--path", SPEC, "--config", "config.json", "--meta", "none",
        "--output-path", "generated")
    shutil.copy(SOURCES / "client.py", tmp_path)
    assert json.loads(run(tmp_path, python, "client.py", f"http://{node.host}:{node.start().http}")) == ROWS


@pytest.mark.soak
def test_the_typescript_client_runs_sql_with_parameters(node, tmp_path):
    for name in "package.json", "client.ts":
        shutil.copy(SOURCES / name, tmp_path)
    (tmp_path / "node_modules").symlink_to(toolbox.node_program("openapi-typescript", SOURCES, "node_modules")[1])
    run(tmp_path, "node_modules/.bin/openapi-typescript", SPEC, "-o", "api.ts")
    run(tmp_path, "node_modules/.bin/tsc", "--strict", "--skipLibCheck", "--target", "es2022", "--module", "nodenext", "client.ts")
    assert json.loads(run(tmp_path, "node", "client.js", f"http://{node.host}:{node.start().http}")) == ROWS
