"""Django under rqlite-run: its own tests, and a site that loses its leader."""
import http.client
import itertools
import re
import socket
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest
from conftest import PATIENCE, ROOT, wait_until
from run_fixtures import PROGRAMS, app, costly, costly_with_replica, each_route, launcher  # noqa: F401 (fixtures)

pytestmark = [pytest.mark.usefixtures("each_route"), costly_with_replica]

QUICK = "basic aggregation transactions get_or_create"
OTHERS = "queries lookup expressions db_functions", "schema backends model_fields", "migrations"


@pytest.mark.soak
@pytest.mark.parametrize("modules", [QUICK, *map(costly, OTHERS)])
def test_djangos_tests_give_sqlites_results(app, node, modules):
    def outcome(report):
        return sorted(re.findall(r"^(?:Ran \d+ tests|OK.*|FAILED.*|ERROR: .*|FAIL: .*)", report, re.M))

    command = ["sh", "-c", '"$@" 2>&1 || true', "-", sys.executable, Path(ROOT, "build/clients/django/tests/runtests.py"),
               "--settings=django_suite_settings", "--noinput", "--parallel=1", *modules.split()]
    report = app.run(*command, timeout=10 * PATIENCE).stdout
    print(report)
    assert outcome(report) == outcome(app.plain(*command)) != []
    assert not app.uses_replica or app.reads()["local"] > 0
    assert node.one("SELECT count(*) FROM sqlite_master WHERE name = 'django_content_type'") == 1


@pytest.mark.soak
def test_gunicorn_loses_no_request_when_the_leader_is_killed(brisk, cluster, launcher):
    cluster.start()
    launcher.nodes = cluster.alive()
    launcher.run(sys.executable, PROGRAMS / "notes.py")
    launcher.env["HOME"] = launcher.env["XDG_RUNTIME_DIR"] = str(launcher.directory)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        address = listener.getsockname()
        launcher.start(sys.executable, "-m", "gunicorn", "--workers=4", "--preload", f"--bind=fd://{listener.fileno()}", "notes",
                       pass_fds=[listener.fileno()])
    numbers, saved, stop = itertools.count(), [], threading.Event()

    def post():
        while not stop.is_set():
            with closing(http.client.HTTPConnection(*address, timeout=PATIENCE)) as client:
                client.request("POST", f"/{(number := next(numbers))}")
                response = client.getresponse()
                assert response.status == 200
                saved.append([int(response.read()), number])

    def wait_for_progress():
        goal = len(saved) + 100
        wait_until(lambda: len(saved) > goal or any(each.done() for each in clients), "requests")

    with ThreadPoolExecutor(6) as pool:
        clients = [pool.submit(post) for _ in range(6)]
        try:
            wait_for_progress()
            cluster.leader().kill()
            wait_for_progress()
        finally:
            stop.set()
    for each in clients:
        each.result()
    assert cluster.leader().query("SELECT id, number FROM notes_note ORDER BY id") == sorted(saved)
