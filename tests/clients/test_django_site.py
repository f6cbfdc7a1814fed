"""A new Django project, moved from a file as docs/guides/django.md describes, under two gunicorn servers."""
import itertools
import os
import re
import shutil
import socket
import subprocess
import sys
import threading
import urllib.error
import urllib.parse
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest
from conftest import PATIENCE, ROOT, RQLITE, wait_until
from django_fixtures import PROGRAMS, url
from driver_fixtures import hosts


@pytest.fixture
def servers(brisk, cluster, tmp_path):
    """The base URLs of the servers, whose client is installed from a wheel."""
    project, packages = tmp_path / "project", tmp_path / "packages"
    env = os.environ | {"PYTHONPATH": f"{packages}:{PROGRAMS}", "DJANGO_SUPERUSER_PASSWORD": "secret", "HOME": str(tmp_path),
                        "XDG_RUNTIME_DIR": str(tmp_path)}

    def python(*arguments):
        return subprocess.check_output([sys.executable, *arguments], cwd=project, env=env, text=True, timeout=PATIENCE)

    def configure(text):
        with open(project / "web/settings.py", "a", encoding="utf-8") as settings:
            print(text, file=settings)

    project.mkdir()
    source = shutil.copytree(Path(ROOT, "clients/python"), tmp_path / "source", ignore=shutil.ignore_patterns("build", "*.egg-info"))
    subprocess.check_call([sys.executable, "-m", "pip", "-q", "--disable-pip-version-check", "install", "--no-deps", "--target", packages, source])
    assert python("-c", "import rqlited.django; print(rqlited.django.__file__)").startswith(str(packages))
    python("-m", "django", "startproject", "web", ".")
    python("manage.py", "migrate")
    python("manage.py", "createsuperuser", "--noinput", "--username=fiona", "--email=fiona@example.invalid")
    subprocess.check_call([RQLITE, hosts(cluster.start().leader()), ".restore db.sqlite3"], cwd=project, stdin=subprocess.DEVNULL)
    (project / "db.sqlite3").unlink()
    configure(f"DATABASES = {{'default': {{'ENGINE': 'rqlited.django', 'NAME': '{url(*cluster.nodes)}'}}}}")
    configure("INSTALLED_APPS += ['shop']; ROOT_URLCONF = 'site_urls'; TIME_ZONE = 'Asia/Kolkata'")
    python("manage.py", "migrate", "--run-syncdb")
    with ExitStack() as stack:
        addresses = []
        for flags in ["--workers=2", "--preload"], ["--threads=3"]:
            listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
            server = stack.enter_context(subprocess.Popen(
                [sys.executable, "-m", "gunicorn", *flags, f"--timeout={PATIENCE}", f"--bind=fd://{listener.fileno()}", "web.wsgi"],
                cwd=project, env=env, pass_fds=[listener.fileno()]))
            stack.callback(server.terminate)
            addresses.append(f"http://127.0.0.1:{listener.getsockname()[1]}")
        yield addresses


@pytest.mark.soak
def test_only_open_transactions_fail_when_the_leader_is_killed(cluster, servers):
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())

    def get(address, form=None):
        with browser.open(address, form and urllib.parse.urlencode(form).encode(), timeout=PATIENCE) as response:
            return response.read().decode()

    def submit(address, **form):
        return get(address, {"csrfmiddlewaretoken": re.search(r'name="csrfmiddlewaretoken" value="(\w+)"', get(address))[1], **form})

    assert "Site administration" in submit(f"{servers[0]}/admin/login/?next=/admin/", username="fiona", password="secret")
    numbers, saved, failed, stop = itertools.count(1), [], [], threading.Event()

    def post(address):
        while not stop.is_set():
            try:
                get(f"{address}/{(number := next(numbers))}")
                saved.append(number)
            except urllib.error.HTTPError as error:
                assert (error.code, error.read()) == (503, b"TransactionConflict")
                failed.append(number)

    def wait_for_progress():
        goal = len(saved) + 60
        wait_until(lambda: len(saved) > goal or any(each.done() for each in clients), "requests")

    with ThreadPoolExecutor(6) as pool:
        clients = [pool.submit(post, f"{server}/{view}") for server in servers for view in ("atomic", "atomic", "plain")]
        try:
            wait_for_progress()
            cluster.leader().kill()
            wait_for_progress()
        finally:
            stop.set()
    for each in clients:
        each.result()
    print(f"{len(failed)} of {len(saved) + len(failed)} requests failed")
    leader = cluster.leader()
    assert [number for number, in leader.query("SELECT batch FROM shop_order ORDER BY batch")] == sorted(saved)
    assert leader.one("SELECT count(weight) = max(weight) FROM shop_order") == 1
    for server in servers:
        get(f"{server}/atomic/0")
        page = submit(f"{server}/admin/shop/order/add/", at_0="2023-11-20", at_1="00:10", day="2023-11-20", time="00:10", batch=0, weight=0, price=1)
        assert "added successfully" in page and "November 20" in page
