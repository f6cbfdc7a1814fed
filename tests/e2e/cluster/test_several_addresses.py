"""The shell and the C library treat each address of a name as a host. tests/clients/test_one_name.py covers the others."""
import subprocess

import pytest
from conftest import PATIENCE, RQLITE
from one_name import NAME, one_name  # noqa: F401
from sql_lines import Program, build_c_client


@pytest.mark.exhaustive
def test_shell_passes_addresses_that_are_frozen_or_have_no_leader(one_name):
    frozen, = one_name.start_cluster(1)
    leaderless, (healthy,) = one_name.start_without_leader(), one_name.start_cluster(1)
    one_name.publish(frozen, leaderless, healthy)
    frozen.freeze()
    shell = [RQLITE, "-s", "https", "-c", one_name.ca.cert, "-H", NAME, "-p", str(one_name.http), "-t", "1h", "CREATE TABLE t(v)"]
    subprocess.run(one_name.command(*shell), timeout=PATIENCE, check=True)
    assert healthy.one("SELECT count(*) FROM t") == 0


@pytest.mark.soak
def test_shell_leaves_a_frozen_host_but_waits_for_a_slow_statement(make_node):
    frozen, healthy = make_node("1").start(), make_node("2").start("-db-max-read-time", "5s")
    frozen.freeze()
    endless = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT count(*) FROM c"
    shell = [RQLITE, "-H", "127.0.0.1", "-p", str(frozen.http), "-a", f"127.0.0.1:{healthy.http}", "-t", "1h", endless]
    done = subprocess.run(shell, timeout=PATIENCE, capture_output=True, text=True, check=False)
    assert "query timeout" in done.stderr and f":{healthy.http}' is unavailable" not in done.stderr


def test_c_library_passes_an_address_without_a_leader_and_resolves_again(one_name, tmp_path):
    leaderless, (first,), (second,) = one_name.start_without_leader(), one_name.start_cluster(1), one_name.start_cluster(1)
    one_name.publish(leaderless, first)
    db = Program(*one_name.command(build_c_client(tmp_path), f"{NAME}:{one_name.raft}"))
    assert not db.run(".write CREATE TABLE t(v)").error
    assert first.one("SELECT count(*) FROM t") == 0
    one_name.publish(leaderless, second)
    first.kill()
    assert not db.run(".write CREATE TABLE u(v)").error
    assert second.one("SELECT count(*) FROM u") == 0
    db.close()
