"""The tutorial's commands, on four hosts that are namespaces. `systemctl.py` runs the archive's units in place of systemd."""
import contextlib
import os
import platform
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import PATIENCE, ROOT, wait_until

HERE = Path(__file__).parent
ARCHITECTURE = {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]
ARCHIVE = Path(ROOT, "build/dist", f"rqlited-{os.environ.get('DIST_VERSION')}-linux-{ARCHITECTURE}.tar.gz")
NAMES = "balancer", "host1", "host2", "host3"
# Process 1 of a host. Its changes to the system's directories stay in its own directory.
BOOT = """
set -e; hostname $1; cd $2; mount -t tmpfs none layers
for path in etc usr/local opt var/lib run; do
    mkdir -p layers/$path/{upper,work}
    mount -t overlay -o lowerdir=/$path,upperdir=$PWD/layers/$path/upper,workdir=$PWD/layers/$path/work none /$path
done
cp ../hosts /etc/hosts; ip link set lo up; touch booted; exec sleep infinity
"""
# It writes until it has been acknowledged by two owners, and then checks everything through the load balancer.
CLIENT = """if 1:
    import http.client, itertools, sys, time, urllib.request
    def call(path, data=None):
        return urllib.request.build_opener(urllib.request.ProxyHandler({})).open('http://localhost' + path, data, 60).read().decode()
    owners = {}
    for n in itertools.count():
        try:
            owners[n] = call(f'/{n}', b'upload %d' % n)
        except (OSError, http.client.HTTPException):
            time.sleep(0.1)
            continue
        if len(owners) == 20:
            print('writing', flush=True)
        if sum(owner != 'host1' for owner in owners.values()) == 20:
            break
    print(call('/key'), all(call(f'/{n}') == f'upload {n}' for n in owners))"""


class Host:
    def __init__(self, top, name):
        self.name, self.home = name, top / name
        (self.home / "layers").mkdir(parents=True)
        self.env = {"PATH": f"{top}/bin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": str(self.home), "TOP": str(top)}
        self.process = subprocess.Popen(["unshare", "--net", "--uts", "--mount", "--pid", "--kill-child", "--mount-proc", "bash", "-c", BOOT, "boot", name, self.home],
                                        env=self.env)
        wait_until(lambda: (self.home / "booted").exists() or self.process.poll() is not None, f"{name} to boot")
        assert self.process.poll() is None
        self.pid = int(Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text())

    def command(self, *words):
        return ["nsenter", "--target", str(self.pid), "--net", "--uts", "--mount", "--pid", "env", "-C", self.home, *words]

    def run(self, script):
        done = subprocess.run(self.command("bash", "-ec", script), env=self.env, capture_output=True, text=True, timeout=PATIENCE, check=False)
        assert done.returncode == 0, script + done.stdout + done.stderr
        return done.stdout

    def cut_power(self):
        with contextlib.suppress(ProcessLookupError):
            os.kill(self.pid, signal.SIGKILL)
        self.process.wait(PATIENCE)


@pytest.fixture
def hosts(directory):
    if os.geteuid() != 0 or subprocess.run(["unshare", "--net", "--mount", "--pid", "--fork", "true"], check=False).returncode:
        pytest.skip("needs root and namespaces")
    top, made = Path(directory), []
    (top / "hosts").write_text("127.0.0.1 localhost\n" + "".join(f"10.9.0.{number} {name}\n" for number, name in enumerate(NAMES, 1)))
    (top / "bin").mkdir()
    for name, text in {"systemctl": f'exec {sys.executable} {HERE}/systemctl.py "$@"', "scp": 'cp "$1" "$2" "$TOP/${3%:}"'}.items():
        (top / "bin" / name).write_text(f"#!/bin/sh\n{text}\n")
        (top / "bin" / name).chmod(0o755)
    try:
        made += (Host(top, name) for name in NAMES)
        made[0].run("ip link add bridge type bridge; ip address add 10.9.0.1/24 dev bridge; ip link set bridge up")
        for number, host in enumerate(made[1:], 2):
            subprocess.run(["nsenter", "--target", str(made[0].pid), "--net", "ip", "link", "add", f"to{number}", "up", "master", "bridge", "type", "veth",
                            "peer", "name", "eth0", "netns", str(host.pid)], check=True)
            host.run(f"ip address add 10.9.0.{number}/24 dev eth0; ip link set eth0 up")
        yield made
    finally:
        for host in made:
            host.cut_power()
            for log in host.home.glob("*.log"):
                print(f"--- {log}\n{log.read_text()[-3000:]}")


def test_the_tutorials_application_loses_no_acknowledged_write(hosts):
    text = Path(ROOT, "docs/getting-started/application-failover.md").read_text()
    install, secrets, cluster, application, haproxy, status = re.findall(r"```sh\n(.*?)```", text, re.S)
    expected = ".*".join(map(re.escape, re.search(r"```text\n(.*?)```", text, re.S)[1].split("...")))
    assert len(re.findall(r"^## \d", text, re.M)) == 5
    balancer, *servers = hosts
    for host in servers:
        shutil.copy(ARCHIVE, host.home)
        host.run(f"useradd --system wiki; install -D {HERE}/wiki_server.py /opt/wiki/server")
        host.run(install)
    servers[0].run("install -d -o wiki /var/lib/wiki; setpriv --reuid wiki --regid wiki --clear-groups /opt/wiki/server install")
    key = servers[0].run("cat /var/lib/wiki/key")
    servers[0].run(secrets)
    for host in servers:
        host.run(cluster.replace("self=host1", f"self={host.name}"))
    for host in servers:
        host.run(application)
    balancer.run(haproxy)
    with subprocess.Popen(balancer.command(sys.executable, "-c", CLIENT), stdout=subprocess.PIPE, text=True) as client:
        try:
            assert client.stdout.readline() == "writing\n"
            servers[0].run("rqlite-run --state /var/lib/rqlite-run/wiki --exec -- touch /var/lib/wiki/by-exec")
            servers[0].run("ip link set eth0 down")
            servers[0].cut_power()
            assert client.communicate(timeout=PATIENCE)[0] == f"{key} True\n"
        finally:
            client.kill()
    wait_until(lambda: re.fullmatch(expected, servers[1].run(status), re.S), "the status in the tutorial")
    servers[1].run("test -e /var/lib/wiki/by-exec")
