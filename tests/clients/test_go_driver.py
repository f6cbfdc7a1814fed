"""Runs the Go tests of go/ from a module outside the checkout, each against nodes of its own."""
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import PATIENCE, ROOT
from driver_fixtures import CHINOOK_OUTPUT, hosts, kill_leaders, load_chinook, lossy, start_secure  # noqa: F401
from test_restarts_and_proxies import proxy

DRIVER, SOURCE = Path(ROOT, "clients/go"), Path(__file__).with_name("go")


def go(directory, *arguments, **env):
    return subprocess.check_output(["go", *arguments], cwd=directory, text=True, env={**os.environ, **env})


@pytest.fixture(scope="module")
def module(tmp_path_factory):
    copy = shutil.copytree(SOURCE, tmp_path_factory.mktemp("go") / "app")
    go(copy, "mod", "edit", f"-replace=rqlited={DRIVER}")
    go(copy, "test", "-c", "-vet=off", "-o", "tests")
    return copy


def names_in(*files):
    return [name for file in files for name in re.findall(r"^func (Test\w+)", (SOURCE / file).read_text(), re.M)]


def run(module, name, address, meanwhile=lambda process: None):
    with subprocess.Popen([module / "tests", "-test.v", f"-test.run=^{name}$", f"-test.timeout={2 * PATIENCE}s", "-address", address],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        try:
            meanwhile(process)
        finally:
            print(output := process.communicate()[0])
    assert process.returncode == 0 and f"--- PASS: {name}" in output


@pytest.mark.parametrize("name", names_in("driver_test.go", "connection_test.go", "lease_test.go"))
def test_one_node(module, node, name):
    run(module, name, hosts(node.start()))


@pytest.mark.parametrize("name", names_in("isolation_test.go"))
def test_isolation_levels(module, node, name):
    run(module, name, hosts(node.start()))


@pytest.mark.parametrize("name", names_in("transport_test.go"))
def test_mock_server(module, name):
    run(module, name, "")


@pytest.mark.soak("TestEightGormWriters", "TestGoose")
@pytest.mark.parametrize("name", names_in("libraries_test.go"))
def test_three_nodes(module, cluster, name):
    run(module, name, hosts(*reversed(cluster.start().nodes)))


def test_lost_temp_table_fails_one_write_and_frees_the_pool(module, brisk, cluster):
    def kill_leader(process):
        assert "ready\n" in process.stdout
        cluster.leader().kill()
    run(module, "TestLostTempTable", hosts(*cluster.start().nodes), kill_leader)


def test_query_only_user_causes_no_authentication_failure(module, node, directory):
    def auth_metrics():
        return re.findall(r"^\w*auth\w*fail.*", node.get("/metrics").text, re.M)
    address = start_secure(node, directory)
    before = auth_metrics()
    run(module, "TestQueryOnlyUser", address)
    assert before and auth_metrics() == before


def test_lost_responses(module, lossy):
    run(module, "TestLostResponses", lossy)


def test_request_over_the_default_limit_of_nginx_is_rejected(module, node, directory):
    with proxy("nginx", [node.start()], directory, without="client_max_body_size 0;") as address:
        run(module, "TestLargeWriteExceedsTheProxysLimit", address)


@pytest.mark.parametrize("name", ["nginx", "haproxy"])
def test_large_write_without_permission_is_denied_behind_a_proxy(module, node, directory, name):
    users = Path(directory, "users.json")
    users.write_text('[{"username": "*", "perms": ["ready", "query"]}]')
    with proxy(name, [node.start("-auth", str(users))], directory) as address:
        run(module, "TestLargeWriteIsDenied", address)


def test_a_missing_table_permission_is_access_denied(module, node, directory):
    users = Path(directory, "users.json")
    users.write_text('[{"username": "*", "perms": ["ready", "query:own", "execute:own", "schema:own"]}]')
    run(module, "TestLimitedUser", hosts(node.start("-auth", str(users))))


def test_users_over_mutual_tls(module, node, directory):
    run(module, "TestUsers", start_secure(node, directory))


def test_leader_kills_neither_lose_nor_double_writes(module, brisk, cluster):
    run(module, "TestLeaderKills", hosts(*cluster.start().nodes), lambda p: kill_leaders(cluster, lambda: p.poll() is None))


def test_chinook_example(node):
    assert go(DRIVER, "run", "./examples/chinook", "rqlited://" + load_chinook(node.start())) == CHINOOK_OUTPUT


@pytest.mark.soak
def test_fresh_stubs_work_on_a_follower_and_match_the_drivers(cluster, tmp_path):
    plugins = Path(ROOT, "build/stub-generators/bin")
    for plugin in re.findall(r"go install (\S+)", Path(ROOT, "clients/generate-stubs").read_text()):
        go(tmp_path, "install", plugin, GOBIN=str(plugins))
    command = re.search(r"^python (.*--go_out.*)", Path(ROOT, "proto/README.md").read_text(), re.M)[1]
    (tmp_path / "proto").symlink_to(Path(ROOT, "proto"))
    subprocess.check_call(f'"{sys.executable}" {command}', shell=True, cwd=tmp_path, env={**os.environ, "PATH": str(plugins)})
    fresh = tmp_path / "rqlited"
    shutil.copytree(tmp_path / "rqlite/v1", fresh / "rqlitev1")
    for file in DRIVER / "go.mod", DRIVER / "go.sum", SOURCE / "stubs/main.go":
        shutil.copy(file, fresh)
    assert go(fresh, "run", ".", hosts(cluster.start(2).follower())) == "42 2\n"

    def code(module):
        return {file.name: re.sub("//.*", "", file.read_text()).split() for file in module.glob("rqlitev1/*.pb.go")}
    assert code(fresh) == code(DRIVER), "run clients/generate-stubs"
