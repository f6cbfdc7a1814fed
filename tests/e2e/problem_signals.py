"""The places where a launcher's problem must show: its log, its metric and --status."""
import contextlib
import http.client
import json
import os
import re
import shutil
import subprocess

import pytest
from conftest import PATIENCE, free_ports, wait_until

LEASE = "--lease", "5s"
SAMPLE = re.compile(r'^rqlite_run_problem\{application="[^"]*",problem="(\w+)",level="(\w+)"\} (\d)$', re.MULTILINE)


def start(host, *words, flags=()):
    """Starts the launcher with --http."""
    host.http = getattr(host, "http", None) or free_ports(1)[0]
    host.shows_reminders = True
    return host.start(*words, flags=["--http", f"127.0.0.1:{host.http}", *flags])


def scrape(host):
    with contextlib.suppress(ConnectionError), contextlib.closing(http.client.HTTPConnection("127.0.0.1", host.http, timeout=PATIENCE)) as connection:
        connection.request("GET", "/metrics")
        return connection.getresponse().read().decode()
    return ""


def metric(host, name):
    found = re.search(rf"^rqlite_run_{name}\{{.*\}} (\S+)$", scrape(host), re.MULTILINE)
    return found and float(found[1])


def exported(host):
    return {name for name, _, value in SAMPLE.findall(scrape(host)) if value == "1"}


def status(site, *flags):
    """The exit status with --check, and the application."""
    done = site.operator.run(flags=["--status", "--json", "--check", *flags], status=None)
    assert done.stderr == ""
    return done.returncode, json.loads(done.stdout)["applications"][0]


def listed(site, name, *flags):
    return next((each for each in status(site, *flags)[1]["problems"] if each["name"] == name), None)


def wait_check(site, expected, *flags):
    wait_until(lambda: status(site, *flags)[0] == expected, f"--check to exit with {expected}", pause=0.3)


def wait_start(host, name):
    """Returns the problem as --status lists it, once a launcher has published it."""
    host.wait_log(f" [{name}: ")
    assert name in exported(host)
    return wait_until(lambda: (found := listed(host.site, name)) and found["since"] and found, f"{name} in --status", pause=0.3)


def wait_end(host, name):
    host.wait_log(f"{name} has ended after")
    assert name not in exported(host)
    wait_until(lambda: not listed(host.site, name), f"--status to drop {name}", pause=0.3)


def mount_small_disk(request, path, size="8m"):
    os.makedirs(path, exist_ok=True)
    before = os.stat(path)
    options = f"size={size},uid={before.st_uid},gid={before.st_gid},mode=755"
    if subprocess.run(["mount", "-t", "tmpfs", "-o", options, "tmpfs", path], check=False).returncode:
        pytest.skip("mounting is not allowed here")
    request.addfinalizer(lambda: subprocess.run(["umount", "-l", path], check=True))


@contextlib.contextmanager
def filled(directory, leaving=0):
    """By another program's file."""
    path = os.path.join(directory, "filler")
    with open(path, "wb") as file:
        os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(directory).free - leaving)
    yield
    os.remove(path)
