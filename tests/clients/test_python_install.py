"""The Python distribution, installed outside the checkout."""
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import ROOT
from driver_fixtures import CHINOOK_OUTPUT, hosts, load_chinook
from releases import LATEST

SOURCE = Path(ROOT, "clients/python")
CHECK = """
import importlib.metadata, sys, sqlalchemy, rqlited
assert rqlited.__file__.startswith(sys.prefix)
assert {"LICENSE", "py.typed", "database_pb2.pyi"} <= {f.name for f in importlib.metadata.files("rqlited")}
assert "keep_lease" not in vars(rqlited.Options([]))
with sqlalchemy.create_engine(f"rqlited://{sys.argv[1]}").begin() as connection:
    print(connection.scalar(sqlalchemy.select(42)))
"""


@pytest.mark.soak
@pytest.mark.parametrize("origin, release", [("wheel", "absent"), ("git", "absent"), ("wheel", "installed"), ("wheel", "uninstalled")])
def test_the_installed_package_works(node, tmp_path, origin, release):
    def run(*command):
        return subprocess.check_output(command, cwd=tmp_path, text=True)

    run(sys.executable, "-m", "venv", "--without-pip", "env")
    python = tmp_path / "env/bin/python"
    pip = sys.executable, "-m", "pip", "--python", python, "-q", "--disable-pip-version-check"
    if release != "absent":
        run("git", "-C", ROOT, "archive", "-o", tmp_path / "release.tar", f"{LATEST}:clients/python")
        run(*pip, "install", "--no-compile", "release.tar")
    if release == "uninstalled":
        run(*pip, "uninstall", "-y", "rqlite-tx")
    copy = shutil.copytree(SOURCE, tmp_path / "repo/clients/python", ignore=shutil.ignore_patterns("build", "*.egg-info"))
    if origin == "wheel":
        run(*pip, "wheel", "--no-deps", copy)
        url = next(tmp_path.glob("*.whl")).as_uri()
    else:
        for arguments in ["init", "-q"], ["add", "."], ["commit", "-qm", "test"]:
            run("git", "-C", "repo", "-c", "user.name=test", "-c", "user.email=test@example.invalid", *arguments)
        url = f"git+file://localhost{tmp_path}/repo#subdirectory=clients/python"
    run(*pip, "install", "--no-compile", f"rqlited[sqlalchemy] @ {url}")
    assert run(python, "-c", CHECK, hosts(node.start())) == "42\n"
    assert any(tmp_path.glob("env/lib/*/site-packages/pyrqlite")) == (release != "absent")


def test_chinook_example(node):
    assert subprocess.check_output([sys.executable, SOURCE / "examples/chinook.py", load_chinook(node.start())], text=True) == CHINOOK_OUTPUT


def test_first_readme_example(node, capsys):
    example = re.search(r"```python\n(.*?)```", (SOURCE / "README.md").read_text(), re.S)[1]
    exec(example.replace("localhost:4001", hosts(node.start())))
    assert capsys.readouterr().out == "[(1, 'fiona')]\n"
