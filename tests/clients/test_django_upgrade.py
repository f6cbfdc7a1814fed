"""The upgrade guide, while Django's workers make transfers."""
import contextlib
import os
import subprocess
import sys

import pytest
from conftest import PATIENCE, ROOT, RQLITED, die_with_us, wait_until
from django_fixtures import PROGRAMS, url
from ordinary_clients import checkout
from releases import LATEST
from test_old_build import check_equal, wait_upgraded
from test_rolling_back import start_release

WRONG_BALANCES = """SELECT count(*) FROM bank_account a
    WHERE balance <> (SELECT total(amount * ((target_id = a.id) - (source_id = a.id))) FROM bank_transfer)"""


@pytest.mark.soak
def test_no_transfer_is_lost_in_an_upgrade(cluster, brisk, tmp_path):
    start_release(cluster, 3, "-on-disk")
    old_tree = checkout(LATEST)
    logs = [tmp_path / f"worker{number}" for number in range(3)]

    def bank(tree, *arguments, **options):
        return subprocess.Popen([sys.executable, PROGRAMS / "bank.py", url(*cluster.nodes), *arguments],
                                env=os.environ | {"PYTHONPATH": f"{tree}/clients/python"}, preexec_fn=die_with_us, **options)

    def names(outcome, *paths):
        return {line.split()[0] for path in paths for line in path.read_text().splitlines() if line.endswith(outcome)}

    def wait_transfers():
        goals = {log: len(names("acknowledged", log)) + 10 for log in logs}
        wait_until(lambda: all(len(names("acknowledged", log)) >= goal for log, goal in goals.items()), "transfers of every worker")

    @contextlib.contextmanager
    def working(tree, first_mode="IMMEDIATE"):
        with contextlib.ExitStack() as stack:
            for log, mode in zip(logs, (first_mode, "IMMEDIATE", "IMMEDIATE"), strict=True):
                stack.callback(stack.enter_context(bank(tree, "work", mode, stdout=stack.enter_context(log.open("a")))).kill)
            wait_transfers()
            yield
            wait_transfers()
        check_equal(cluster)
        stored = [name for name, in cluster[1].query("SELECT name FROM bank_transfer")]
        assert len(stored) == len(set(stored)) and cluster[1].one(WRONG_BALANCES) == 0
        assert names("acknowledged", *logs) <= set(stored) and names("failed", *logs).isdisjoint(stored)

    assert bank(old_tree, "migrate", "1").wait(PATIENCE) == 0
    cluster[1].write(*["INSERT INTO bank_account(balance) VALUES(0)"] * 20)
    for node in cluster.nodes:
        with working(old_tree):
            node.stop().program = RQLITED
            node.start()
            if node is cluster.nodes[-1]:
                wait_upgraded(cluster)
            wait_transfers()
            cluster.leader().kill().start()
    with working(ROOT, "READ COMMITTED"):
        assert bank(ROOT, "migrate", "2").wait(PATIENCE) == 0
    assert bank(old_tree, "migrate", "-2").wait(PATIENCE) == 0
