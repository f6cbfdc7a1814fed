"""The shell and the C library treat each address of a name as a host. tests/clients/test_one_name.py covers the others."""
import subprocess

from conftest import PATIENCE, RQLITE
from one_name import NAME, freeze, one_name  # noqa: F401
from sql_lines import Program, build_c_client


def test_shell_passes_addresses_that_are_frozen_or_have_no_leader(one_name):
    frozen, = one_name.start_cluster(1)
    leaderless, (healthy,) = one_name.start_without_leader(), one_name.start_cluster(1)
    one_name.publish(frozen, leaderless, healthy)
    freeze(frozen)
    shell = [RQLITE, "-s", "https", "-c", one_name.ca.cert, "-H", NAME, "-p", str(one_name.http), "-t", "5s", "CREATE TABLE t(v)"]
    subprocess.run(one_name.command(*shell), timeout=PATIENCE, check=True)
    assert healthy.one("SELECT count(*) FROM t") == 0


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
