"""In an evaluation build, the tests outside tests/evaluation.txt count as skipped."""
import os
import subprocess
import sys

from conftest import ROOT


def test_only_listed_tests_run():
    def summary(file):
        return subprocess.check_output([sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", f"{ROOT}/tests/e2e/{file}"],
                                       env=os.environ | {"EVALUATION": "1", "TEST_COSTS": ""}, text=True).splitlines()[-1]

    listed, unlisted = summary("tooling/test_serialize.py"), summary("security/test_sqlite_fixes.py")
    assert "passed" in listed and "skipped" not in listed
    assert "skipped" in unlisted and "passed" not in unlisted
