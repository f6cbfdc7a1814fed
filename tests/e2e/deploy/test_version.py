"""Everything carries the Makefile's VERSION. test_packages.py checks the Debian and pkg-config versions."""
import pathlib
import re
import subprocess

import pytest
from packaging.version import Version

from conftest import BIN, ROOT


def setting(path, name):
    return re.search(rf'^ *{name} *[:=]+ "?([^"\s]+)', pathlib.Path(ROOT, path).read_text(encoding="utf-8"), re.MULTILINE)[1]


def output(*command):
    return subprocess.check_output(command, stderr=subprocess.STDOUT, text=True)


VERSION = setting("Makefile", "VERSION")


@pytest.mark.parametrize("program, flag", [("rqlited", "-version"), ("rqlite", "--version"), ("rqlite-run", "--version"),
                                           ("rqbench", "-man")])
def test_programs_report_the_version(program, flag):
    assert VERSION in re.split(r'[\s,"]', output(f"{BIN}/{program}", flag))


def test_the_image_build_receives_the_version():
    assert f" --build-arg VERSION={VERSION} " in output("make", "-C", ROOT, "--dry-run", "image")


def test_the_api_description_has_the_version():
    assert setting("docs/reference/openapi.yaml", "version") == VERSION[1:]


def test_the_python_package_has_the_version_and_sorts_after_earlier_releases():
    assert Version(VERSION) == Version(setting("clients/python/pyproject.toml", "version")) > Version("1.0.0.dev0")
    assert Version(VERSION) == Version(setting("clients/python/rqlited/__init__.py", "__version__"))


def test_the_npm_package_has_the_version():
    assert setting("clients/typescript/package.json", '"version"') == VERSION[1:]


def test_the_chart_has_the_version_and_sorts_after_earlier_releases():
    assert setting("deploy/helm/Chart.yaml", "appVersion") == VERSION
    chart = tuple(map(int, setting("deploy/helm/Chart.yaml", "version").split(".")))
    assert chart == Version(VERSION).release
    assert chart > (1, 0, 1)
