"""Runs a unit test program on input that an end-to-end test provides."""
import os
import subprocess

import pytest
from conftest import ROOT, VARIANT
from tiers import nested_environment


def run_unit_program(name, directory, timeout=None, **variables):
    program = os.path.join(ROOT, "build", VARIANT, "tests", "unit", name)
    if not os.path.exists(program):
        pytest.skip("make unit-build has not run")
    done = subprocess.run([program], env=nested_environment(**variables), cwd=directory, capture_output=True, text=True, errors="replace",
                          check=False, timeout=timeout)
    assert done.returncode == 0 and "[       OK ]" in done.stdout, f"{variables}: {(done.stderr + done.stdout)[-4000:]}"
