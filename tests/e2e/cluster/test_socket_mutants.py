"""Each deliberate bug of tests/lib/server_mutant.c fails the test of its fix."""
import subprocess

import conftest
import pytest
import test_dead_connections
import test_slow_links
from wan import variant, wan  # noqa: F401

# The test, and a part of the assertion that must fail.
CASES = {
    "load-fills-log": (test_slow_links.test_small_writes_do_not_wait_for_most_of_a_load, "max(waited_bytes)"),
    "no-redial": (test_dead_connections.test_replication_resumes_after_the_leaders_connections_to_a_follower_die, "0.7 * PING_S"),
}


@pytest.mark.soak
@pytest.mark.parametrize("mutant", CASES)
def test_mutant_is_caught(wan, monkeypatch, mutant):
    monkeypatch.setattr(conftest, "RQLITED", conftest.build_for_tests("rqlited-mutants"))
    monkeypatch.setenv("NODE_MUTANT", mutant)
    test, assertion = CASES[mutant]
    with pytest.raises(AssertionError) as failure:
        test(wan)
    assert assertion in str(failure.traceback[-1].statement)


@pytest.mark.soak
def test_unreported_progress_is_caught(monkeypatch):
    program = conftest.build_for_tests("liveness-mutants")
    monkeypatch.setenv("NODE_MUTANT", "progress-unreported")
    done = subprocess.run([program], capture_output=True, text=True, check=False)
    assert "FAILED  ] a_receiver_reports_that_a_message_is_arriving" in done.stdout + done.stderr
