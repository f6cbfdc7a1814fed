"""A server on two hosts under rqlite-run --dir, and a web client for it."""
import contextlib
import http.client
import json
import shutil
import socket
import subprocess
import urllib.error
import urllib.parse
import urllib.request
import uuid
from pathlib import Path

import pytest
from conftest import PATIENCE, ROOT, free_ports, wait_until
from directory_hosts import use_directory


class Service:
    """Both hosts use one port, as they would behind a load balancer."""

    def __init__(self, site):
        self.site, self.owner, self.standby = site, site.host(), site.host()
        self.port, = free_ports(1)
        self.url = f"http://127.0.0.1:{self.port}"
        self.command = ()
        self.owner.outside("mkdir", "data")

    def program(self, name):
        """Returns a directory of build/clients, or a copy if the hosts' user cannot reach it."""
        tree = Path(ROOT, "build/clients", name)
        if self.owner.outside("test", "-r", tree, status=None).returncode == 0:
            return tree
        return shutil.copytree(tree, self.site.directory / tree.name, symlinks=True)

    def start(self, *command, exclude=()):
        """Imports the owner's directory and starts the server. Returns when the standby has files too."""
        self.command = command
        self.site.flags += [f"--exclude={pattern}" for pattern in exclude]
        self.launch(self.owner)
        self.wait_for_server()
        self.launch(self.standby)
        wait_until(lambda: any((self.standby / "data").glob("[!.]*")), "the standby's first files")

    def launch(self, host):
        with open(host.log_path, "ab") as log:
            host.start(*self.command, stdout=log)

    def listens(self):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def wait_for_server(self):
        wait_until(lambda: self.listens() or self.owner.process.poll() is not None, "the server to listen")
        assert self.owner.process.poll() is None, self.owner.log()

    def take_over(self):
        """Kills the owner's host. Its files become unreadable, so that no absolute path can reach them."""
        self.owner.crash()
        wait_until(lambda: not self.listens(), "the killed server to release the port")
        self.owner.directory.chmod(0)
        self.site.nodes[0].write("UPDATE _rqlite_apps SET lease_ms = 0")
        self.owner, self.standby = self.standby, self.owner
        self.wait_for_server()

    def rejoin(self):
        """Restarts the killed host with the files that it had."""
        self.standby.directory.chmod(0o755)
        self.launch(self.standby)

    def warnings(self):
        """Leaves out the one for a program that writes files for two seconds before its first commit, as a slow start does."""
        return [line for host in self.site.hosts for line in host.log().splitlines()
                if line.startswith("rqlite-run: warning") and "has never synced" not in line]


class Browser:
    """Keeps cookies. A status of 400 or more raises HTTPError."""

    def __init__(self, url, **headers):
        self.url, self.headers = url, headers
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())

    def fetch(self, path, body=None, content_type="application/json"):
        request = urllib.request.Request(self.url + path, body, self.headers | {"Content-Type": content_type})
        try:
            with self.opener.open(request, timeout=PATIENCE) as response:
                return response.read()
        except urllib.error.HTTPError as error:
            print(path, error.read()[:1000])
            raise

    def get(self, path):
        return json.loads(self.fetch(path))

    def poll(self, path):
        """Like get(), but returns None while the server is starting."""
        with contextlib.suppress(OSError, http.client.HTTPException):
            return self.get(path)
        return None

    def post(self, path, **fields):
        return json.loads(self.fetch(path, json.dumps(fields).encode()) or "null")

    def submit(self, path, **fields):
        return json.loads(self.fetch(path, urllib.parse.urlencode(fields).encode(), "application/x-www-form-urlencoded"))

    def upload(self, path, field, name, content_type="text/plain", **fields):
        """Posts a form with a file that holds content(name)."""
        boundary = uuid.uuid4().hex
        parts = [f'name="{key}"\r\n\r\n{value}' for key, value in fields.items()]
        parts.append(f'name="{field}"; filename="{name}"\r\nContent-Type: {content_type}\r\n\r\n{content(name).decode()}')
        body = "".join(f"--{boundary}\r\nContent-Disposition: form-data; {part}\r\n" for part in parts) + f"--{boundary}--\r\n"
        return json.loads(self.fetch(path, body.encode(), f"multipart/form-data; boundary={boundary}"))


class Clone:
    """A user's git repository."""

    def __init__(self, directory, url):
        self.directory = directory
        directory.mkdir()
        self.git("clone", url, ".")

    def git(self, *words):
        env = {"PATH": "/usr/bin:/bin", "GIT_CONFIG_NOSYSTEM": "1", "GIT_TERMINAL_PROMPT": "0"}
        return subprocess.check_output(["git", "-c", "user.name=Test", "-c", "user.email=test@example.com", *words],
                                       cwd=self.directory, env=env, text=True, timeout=PATIENCE)

    def push(self, *names):
        for name in names:
            (self.directory / name).write_bytes(content(name))
        self.git("add", ".")
        self.git("commit", "-m", f"Add {names[0]}")
        self.git("push", "origin", "HEAD:main")

    def history(self):
        self.git("fsck", "--strict")
        return self.git("log", "--format=%H %s").splitlines()


def content(name):
    """About 100 KB that differ for each name."""
    return "".join(f"line {number} of {name}\n" for number in range(5000)).encode()


@pytest.fixture
def service(site):
    made = Service(use_directory(site))
    yield made
    made.standby.directory.chmod(0o755)
    made.owner.directory.chmod(0o755)
