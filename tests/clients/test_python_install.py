"""The Python distribution, installed outside the checkout."""
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import ROOT
from driver_fixtures import CHINOOK_OUTPUT, hosts, load_chinook

SOURCE = Path(ROOT, "clients/python")
CHECK = """
import importlib.metadata, sys, sqlalchemy, rqlited, rqlite_tx
assert rqlited.__file__.startswith(sys.prefix)
assert {"LICENSE", "py.typed", "database_pb2.pyi"} <= {f.name for f in importlib.metadata.files("rqlite-tx")}
for scheme in "rqlited", "rqlite+tx":
    with sqlalchemy.create_engine(f"{scheme}://{sys.argv[1]}").begin() as connection:
        print(connection.scalar(sqlalchemy.select(42)))
"""


@pytest.fixture(scope="module")
def python(tmp_path_factory):
    """An empty environment. The first test fills it with the declared dependencies."""
    env = tmp_path_factory.mktemp("env")
    subprocess.check_call([sys.executable, "-m", "venv", "--without-pip", env])
    return env / "bin/python"


@pytest.mark.soak
@pytest.mark.parametrize("origin", ["wheel", "git"])
def test_installed_package_has_both_clients(node, tmp_path, python, origin):
    def run(*command):
        return subprocess.check_output(command, cwd=tmp_path, text=True)

    copy = shutil.copytree(SOURCE, tmp_path / "repo/clients/python", ignore=shutil.ignore_patterns("build", "*.egg-info"))
    pip = sys.executable, "-m", "pip", "-q", "--disable-pip-version-check"
    if origin == "wheel":
        run(*pip, "wheel", "--no-deps", copy)
        url = next(tmp_path.glob("*.whl")).as_uri()
    else:
        for arguments in ["init", "-q"], ["add", "."], ["commit", "-qm", "test"]:
            run("git", "-C", "repo", "-c", "user.name=test", "-c", "user.email=test@example.invalid", *arguments)
        url = f"git+file://localhost{tmp_path}/repo#subdirectory=clients/python"
    run(*pip, "--python", python, "uninstall", "-y", "rqlite-tx")
    run(*pip, "--python", python, "install", "--no-compile", f"rqlite-tx[sqlalchemy] @ {url}")
    assert run(python, "-c", CHECK, hosts(node.start())) == "42\n42\n"


def test_chinook_example(node):
    assert subprocess.check_output([sys.executable, SOURCE / "examples/chinook.py", load_chinook(node.start())], text=True) == CHINOOK_OUTPUT


def test_first_readme_example(node, capsys):
    example = re.search(r"```python\n(.*?)```", (SOURCE / "README.md").read_text(), re.S)[1]
    exec(example.replace("localhost:4001", hosts(node.start())))
    assert capsys.readouterr().out == "[(1, 'fiona')]\n"
