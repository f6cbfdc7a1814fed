"""Runs programs with the backend rqlited.django, on the long-term release of Django or on the latest."""
import os
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import PATIENCE, ROOT
from driver_fixtures import hosts

PROGRAMS = Path(__file__).with_name("django")


def url(*nodes):
    return "rqlited://" + hosts(*nodes)


class Django:
    def __init__(self, release, directory):
        self.release, self.directory = release, directory
        home = Path(ROOT, "build/clients/django" if release == "lts" else "build/clients/django-latest")
        self.python, self.tests = sys.executable if release == "lts" else home / "bin/python", home / "tests"

    def run(self, *arguments, status=0, timeout=PATIENCE, input="", **variables):
        """Return the standard output and error of Python."""
        env = os.environ | {"PYTHONPATH": f"{PROGRAMS}:{ROOT}/clients/python", "DJANGO_RELEASE": self.release} | variables
        done = subprocess.run([self.python, *arguments], cwd=self.directory, env=env, input=input, text=True, timeout=timeout,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        assert status in (None, done.returncode), done.stdout[-5000:]
        return done.stdout


@pytest.fixture(params=["lts", pytest.param("latest", marks=pytest.mark.soak)])
def django(request, tmp_path):
    return Django(request.param, tmp_path)
