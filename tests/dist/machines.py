"""Three hosts and a client that are namespaces. `systemctl.py` runs units in place of systemd."""
import contextlib
import os
import platform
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
NAMES = "client", "host1", "host2", "host3"
# Process 1 of a host. Its changes to the system's directories stay in its own directory.
BOOT = """
set -e; hostname $1; cd $2; mount -t tmpfs none layers
for path in etc usr/local opt var/lib run; do
    mkdir -p layers/$path/{upper,work}
    mount -t overlay -o lowerdir=/$path,upperdir=$PWD/layers/$path/upper,workdir=$PWD/layers/$path/work none /$path
done
cp ../hosts /etc/hosts; ip link set lo up; touch booted; exec sleep infinity
"""
# It writes to any of the given URLs until two owners have acknowledged, and then checks everything.
CLIENT = """if 1:
    import http.client, itertools, sys, time, urllib.request
    urls = sys.argv[1:]
    def call(path, data=None, timeout=60):
        return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(urls[0] + path, data, timeout).read().decode()
    owners = {}
    for n in itertools.count():
        try:
            owners[n] = call(f'/{n}', b'upload %d' % n, 3)
        except (OSError, http.client.HTTPException):
            time.sleep(0.1)
            urls.append(urls.pop(0))
            continue
        if len(owners) == 20:
            print('writing', flush=True)
        if sum(owner != next(iter(owners.values())) for owner in owners.values()) == 20:
            break
    print(call('/key'), all(call(f'/{n}') == f'upload {n}' for n in owners))"""


class Host:
    def __init__(self, top, name):
        self.name, self.home, self.children = name, top / name, []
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

    def install_archive(self, command="tar -xf rqlited-*.tar.gz --strip-components=1 -C /usr/local"):
        shutil.copy(ARCHIVE, self.home)
        self.run(command)

    def install_application(self, name, has_data):
        """wiki_server.py, as /opt/NAME/server. Returns the key that its data has."""
        self.run(f"useradd --system {name}; install -D {HERE}/wiki_server.py /opt/{name}/server")
        return has_data and self.run(f"""install -d -o {name} /var/lib/{name}
            setpriv --reuid {name} --regid {name} --clear-groups /opt/{name}/server install; cat /var/lib/{name}/key""")

    @contextlib.contextmanager
    def keep_writing(self, key, *urls):
        """The body must cause a failover, which may lose no acknowledged write."""
        with subprocess.Popen(self.command(sys.executable, "-c", CLIENT, *urls), stdout=subprocess.PIPE, text=True) as client:
            try:
                assert client.stdout.readline() == "writing\n"
                yield
                assert client.communicate(timeout=PATIENCE)[0] == f"{key} True\n"
            finally:
                client.kill()

    def cut_power(self):
        if self.process.poll() is not None:
            return
        self.run("ip link set eth0 down || true")
        with contextlib.suppress(ProcessLookupError):
            os.kill(self.pid, signal.SIGKILL)
        for process in *self.children, self.process:
            process.wait(PATIENCE)


@pytest.fixture
def hosts(directory):
    if os.geteuid() != 0 or subprocess.run(["unshare", "--net", "--mount", "--pid", "--fork", "true"], check=False).returncode:
        pytest.skip("needs root and namespaces")
    top, made = Path(directory), []
    (top / "hosts").write_text("127.0.0.1 localhost\n" + "".join(f"192.0.2.{number} {name} {name.replace('host', 'node')}\n" for number, name in enumerate(NAMES, 1)))
    (top / "bin").mkdir()
    for name, text in {"systemctl": f'exec {sys.executable} {HERE}/systemctl.py "$@"', "scp": 'cp "$1" "$2" "$TOP/${3%:}"'}.items():
        (top / "bin" / name).write_text(f"#!/bin/sh\n{text}\n")
        (top / "bin" / name).chmod(0o755)
    try:
        made += (Host(top, name) for name in NAMES)
        made[0].run("ip link add bridge type bridge; ip address add 192.0.2.1/24 dev bridge; ip link set bridge up")
        for number, host in enumerate(made[1:], 2):
            subprocess.run(["nsenter", "--target", str(made[0].pid), "--net", "ip", "link", "add", f"to{number}", "up", "master", "bridge", "type", "veth",
                            "peer", "name", "eth0", "netns", str(host.pid)], check=True)
            host.run(f"ip address add 192.0.2.{number}/24 dev eth0; ip link set eth0 up")
        yield made
    finally:
        for host in made:
            host.cut_power()
            for log in host.home.glob("*.log"):
                print(f"--- {log}\n{log.read_text()[-3000:]}")
