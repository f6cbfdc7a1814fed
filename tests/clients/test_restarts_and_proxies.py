"""Both drivers under load while nodes restart: directly, over TLS, and behind the proxies of the manual."""
import json
import os
import re
import shutil
import socket
import subprocess
import sys
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest
import rqlited
from conftest import PATIENCE, ROOT, die_with_us, free_ports, wait_until
from driver_fixtures import hosts, start_secure
from libsql_fixtures import drizzle_load, js  # noqa: F401 (a fixture)

HERE = Path(__file__).parent
DRIVER_WRITERS = ["go", "go-transaction", "python", "python-transaction", "python-asyncio"]


@contextmanager
def process(*command):
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, preexec_fn=die_with_us) as started:
        try:
            yield started
        finally:
            started.kill()


@pytest.fixture(scope="module")
def go_writer(tmp_path_factory):
    program = tmp_path_factory.mktemp("go") / "writer"
    subprocess.check_call(["go", "build", "-buildvcs=false", "-o", program, "./writer"], cwd=HERE / "go")
    return program


@contextmanager
def writing(observer, commands, names):
    """Run writers, and yield a function that waits until each has advanced. Each acknowledged row must be stored once."""
    def query(*statement):
        return wait_until(lambda: observer.post("/db/query?level=linearizable", [statement]).outcome, "a leader")[0]["values"]

    def positions():
        assert all(worker.poll() is None for worker in workers), "a writer failed"
        return dict(query("SELECT value, (SELECT max(n) FROM t WHERE writer = value) FROM json_each(?)", json.dumps(names)))

    def wait_for_progress():
        for name, before in positions().items():
            wait_until(lambda name=name, before=before: positions()[name] != before, f"the writer {name}")

    observer.write("CREATE TABLE t(writer TEXT, n)", "CREATE INDEX i ON t(writer, n)")
    with ExitStack() as stack:
        workers = [stack.enter_context(process(*command, str(PATIENCE))) for command in commands]
        yield wait_for_progress
        wait_for_progress()
        acknowledged = sorted(line.split() for worker in workers for line in worker.communicate(timeout=PATIENCE)[0].splitlines())
    assert query("SELECT writer, count(*), count(DISTINCT n), max(n) + 1 FROM t GROUP BY 1 ORDER BY 1") == [
        [name, int(count), int(count), int(count)] for name, count in acknowledged]


def restart_under_load(nodes, restarts, url, go_writer, stubs=False):
    """Every writer must advance after every restart."""
    names = DRIVER_WRITERS + [f"stubs-{i}" for i in range(2 * len(nodes) * stubs)]
    commands = [[go_writer], [sys.executable, HERE / "writer.py", "driver"]] + [[sys.executable, HERE / "writer.py", "stubs"]] * stubs
    with writing(nodes[0], [[*command, url] for command in commands], names) as wait_for_progress:
        for i in range(restarts):
            wait_for_progress()
            nodes[i % len(nodes)].restart()


@contextmanager
def proxy(name, nodes, directory, without=""):
    """Run a proxy with the manual's settings, and yield its address."""
    settings = re.search(f"```{name}\n(.*?)```", Path(ROOT, "deploy/load-balancers.md").read_text(), re.S)[1]
    port, = free_ports(1)
    settings = re.sub(r"host(\d):4001", lambda match: hosts(nodes[int(match[1]) % len(nodes)]), settings)
    settings = settings.replace("0.0.0.0:4000", f"127.0.0.1:{port}").replace(without, "")
    file = Path(directory, name + ".conf")
    if name == "nginx":
        paths = "".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        file.write_text(f"daemon off; master_process off; pid pid; events {{}} http {{ access_log off; {paths} {settings} }}")
        arguments = "-p", directory, "-e", "stderr", "-c", file
    else:
        file.write_text(settings)
        arguments = "-db", "-n", "100", "-f", file

    def listens():
        assert started.poll() is None
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with process(shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin") or name, *arguments) as started:
        wait_until(listens, name)
        yield f"127.0.0.1:{port}"


@pytest.mark.soak
@pytest.mark.parametrize("restarts", [9, pytest.param(50, marks=pytest.mark.soak)])
def test_rolling_restarts_hang_no_client_and_apply_each_write_once(brisk, cluster, go_writer, restarts):
    nodes = cluster.start().nodes
    restart_under_load(nodes, restarts, hosts(*nodes) + "?tls=false", go_writer, stubs=True)


@pytest.mark.parametrize("restarts", [3, pytest.param(60, marks=pytest.mark.soak)])
def test_rolling_restarts_fail_no_short_transaction(cluster, go_writer, js, restarts):  # noqa: F811
    # Drizzle sends no heartbeats, and a busy machine can pause it for longer than the default.
    nodes = cluster.start(3, "-tx-lease-idle-timeout", "5s").nodes
    url = hosts(*nodes) + "?tls=false"
    commands = [[go_writer, "-planned", url], [sys.executable, HERE / "writer.py", "django", url]]
    names = ["go", "go-transaction", "go-once", "django-1", "django-2"]
    with writing(nodes[0], commands, names) as wait_for_progress, drizzle_load(cluster) as drizzle:
        for i in range(restarts):
            wait_for_progress()
            drizzle.wait_for_progress()
            nodes[i % len(nodes)].restart()
    assert not any(drizzle.errors.values()), drizzle.errors


@pytest.mark.soak
def test_restarts_over_mutual_tls_apply_each_write_once(node, directory, go_writer):
    restart_under_load([node], 2, "all:p%40ss@" + start_secure(node, directory), go_writer)


@pytest.mark.soak
@pytest.mark.parametrize("name", ["nginx", "haproxy"])
def test_restarts_behind_a_proxy_apply_each_write_once(brisk, cluster, directory, go_writer, name):
    with proxy(name, cluster.start().nodes, directory) as address:
        restart_under_load(cluster.nodes, 3, address + "?tls=false", go_writer)


def test_request_over_the_default_limit_of_nginx_is_rejected(node, directory):
    with proxy("nginx", [node.start()], directory, without="client_max_body_size 0;") as address:
        db = rqlited.connect(address, autocommit=True)
        db.execute("CREATE TABLE t(v)")
        with pytest.raises(rqlited.OperationalError, match="^a proxy rejected.*413"):
            db.execute("INSERT INTO t VALUES (?)", [bytes(2_000_000)])
        assert db.execute("SELECT * FROM t").fetchall() == []


@pytest.mark.parametrize("name", ["nginx", "haproxy"])
def test_large_write_without_permission_is_denied_behind_a_proxy(node, directory, name):
    users = Path(directory, "users.json")
    users.write_text(json.dumps([{"username": "*", "perms": ["ready"]}]))
    with proxy(name, [node.start("-auth", str(users))], directory) as address:
        for size in 200_000, 2_000_000:
            with pytest.raises(rqlited.AccessDenied):
                rqlited.connect(address, autocommit=True).execute("INSERT INTO t VALUES (?)", [bytes(size)])
