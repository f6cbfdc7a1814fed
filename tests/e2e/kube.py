"""As much of Kubernetes as a StatefulSet lives in, played with namespaces.

A pod has a network, a host name and a read-only root of its own, and a new address each time.  Its command, variables, volumes,
hook and readiness probe are those of the objects that are applied; the image is the real entry point with the built programs.
dnsmasq is the cluster's DNS, and is late, as are the Services.  Not played: the NetworkPolicy, users, limits, the other probes.

KUBE_PACE is what a second of the manifests takes here: 1 is real time.
"""
import base64
import contextlib
import http.client
import json
import os
import random
import re
import shlex
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import threading
import time
import traceback

import pytest

from conftest import LIBC, PATIENCE, ROOT, RQLITE, RQLITED, SANITIZER_SPOKE, Answer, basic, wait_until
from manifests import named, of_kind

PACE = float(os.environ.get("KUBE_PACE") or 0.05)
DNS_LAG, SERVICE_LAG = 3 * PACE, 2 * PACE
DOMAIN = "default.svc.cluster.local"
PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
DNS = "10.77.0.1"
NEW_MOUNTS, NEW_USERS, NEW_PIDS, NEW_NETWORK = 0x20000, 0x10000000, 0x20000000, 0x40000000
SKIPPED = 77


def sh(script):
    done = subprocess.run(["sh", "-ec", script], capture_output=True, text=True, check=False, env={"PATH": PATH})
    assert done.returncode == 0, script + "\n" + done.stderr


def write(path, data, mode=0o644):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path + ".new", "wb") as f:
        f.write(data if isinstance(data, bytes) else data.encode())
    os.chmod(path + ".new", mode)
    os.rename(path + ".new", path)


def secret(name, files):
    """files: name -> text."""
    return {"kind": "Secret", "metadata": {"name": name},
            "data": {k: base64.b64encode(v.encode()).decode() for k, v in files.items()}}


class Pod:
    def __init__(self, kube, statefulset, ordinal):
        self.kube, self.template, self.ordinal = kube, statefulset["spec"]["template"], ordinal
        self.set = statefulset["metadata"]["name"]
        self.name = "%s-%d" % (self.set, ordinal)
        self.service = statefulset["spec"]["serviceName"]
        self.container = self.template["spec"]["containers"][0]
        self.probe = self.container["readinessProbe"]
        self.program = kube.images[self.container["image"].rpartition("/")[2].partition(":")[0]]
        kube.serial += 1
        self.ip = "10.77.%d.%d" % (1 + kube.serial // 250, 1 + kube.serial % 250)
        self.link = "pod%d" % kube.serial
        self.home = os.path.join(kube.directory, self.link)
        self.log_path = os.path.join(kube.directory, self.name + ".log")
        self.ready, self.said, self.ends_at = False, None, None
        self._make_sandbox()
        with open(self.log_path, "ab", buffering=0) as log:
            log.write(b"--- a new pod, at %s\n" % self.ip.encode())
            self.env = self._environment()
            words = self.container.get("command", ["docker-entrypoint.sh"]) + self.container["args"]
            words = [re.sub(r"\$\((\w+)\)", lambda m: self.env.get(m[1], m[0]), w) for w in words]
            self.process = subprocess.Popen(self._inside(words), env=self.env, stdin=subprocess.DEVNULL,
                                            stdout=subprocess.DEVNULL, stderr=log)
        threading.Thread(target=self._watch, daemon=True).start()

    def _volume(self, name):
        """A directory.  That of a claim outlasts the pod."""
        volume = next((v for v in self.template["spec"].get("volumes", []) if v["name"] == name), {})
        if "secret" in volume:
            return os.path.join(self.kube.directory, "Secret", volume["secret"]["secretName"])
        if "configMap" in volume:
            return os.path.join(self.kube.directory, "ConfigMap", volume["configMap"]["name"])
        path = os.path.join(self.home, name) if volume else self.kube.claim(self.name)
        os.makedirs(os.path.join(path, "lost+found"), exist_ok=True)
        return path

    def _environment(self):
        env = {k: v for k, v in os.environ.items() if k.endswith("SAN_OPTIONS")}
        env.update(PATH="/image:" + PATH, KUBERNETES_SERVICE_HOST=DNS)
        for source in self.container.get("envFrom", []):
            env.update(self.kube.data("Secret", source["secretRef"]["name"]))
        for v in self.container.get("env", []):
            env[v["name"]] = v.get("value")
            for how, ref in v.get("valueFrom", {}).items():
                kind = {"secretKeyRef": "Secret", "configMapKeyRef": "ConfigMap"}[how]
                env[v["name"]] = self.kube.data(kind, ref["name"])[ref["key"]]
        return env

    def _make_sandbox(self):
        self.root = os.path.join(self.home, "root")
        os.makedirs(self.root)
        files = {"etc/hosts": "127.0.0.1 localhost\n%s %s.%s.%s %s\n" % (self.ip, self.name, self.service, DOMAIN, self.name),
                 "etc/resolv.conf": "search %s svc.cluster.local cluster.local\nnameserver %s\noptions ndots:5\n" % (DOMAIN, DNS),
                 "etc/nsswitch.conf": "hosts: files dns\n",
                 "image/sleep": '#!/bin/sh\nexec /bin/sleep "$(($1 * %d))e-3"\n' % (PACE * 1000)}
        programs = {"rqlited": self.program, "rqlite": RQLITE,
                    "docker-entrypoint.sh": os.path.join(ROOT, "deploy", "docker", "docker-entrypoint.sh")}
        mounts = {m["mountPath"][1:]: self._volume(m["name"]) for m in self.container["volumeMounts"]}
        mounts.update({d: "/" + d for d in ("usr", "bin", "sbin", "lib", "lib64", "dev", "proc") if os.path.exists("/" + d)})
        q = shlex.quote
        script = ["mount -t tmpfs none " + q(self.root), "cd " + q(self.root), "mkdir -p etc image " + " ".join(mounts)]
        script += ["printf %%s %s >%s" % (q(text), path) for path, text in files.items()]
        script += ["chmod +x image/sleep", "hostname " + self.name]
        script += ["mount -n --rbind %s %s" % (q(source), path) for path, source in mounts.items()]
        script += [": >image/%s; mount -n --bind %s image/%s" % (n, q(source), n) for n, source in programs.items()]
        script += ["mount -n -o remount,ro,bind " + q(self.root), "echo made", "exec sleep infinity"]
        self.sandbox = subprocess.Popen(["unshare", "-num", "sh", "-ec", "\n".join(script)], stdout=subprocess.PIPE,
                                        env={"PATH": PATH})
        with self.sandbox.stdout:
            assert self.sandbox.stdout.readline() == b"made\n"
        sh("ip link add {link} up master pods type veth peer name eth0 netns {pid}\n"
           "printf 'link set lo up\\naddress add {ip}/16 dev eth0\\nlink set eth0 up\\n' | nsenter -t {pid} -n ip -batch -".format(
               link=self.link, pid=self.sandbox.pid, ip=self.ip))

    def _inside(self, words):
        return ["nsenter", "-t", str(self.sandbox.pid), "-n", "-u", "-m", "chroot", self.root, *words]

    def _watch(self):
        get, failures = self.probe["httpGet"], 0
        while self.process.poll() is None:
            try:
                self.said = self.ask("GET", get["path"], timeout=self.probe["timeoutSeconds"],
                                     headers={h["name"]: h["value"] for h in get.get("httpHeaders", [])})
                failures = 0 if self.said.status == 200 else failures + 1
            except (OSError, http.client.HTTPException) as e:
                self.said, failures = e, failures + 1
            self.ready = failures == 0 or (self.ready and failures < self.probe.get("failureThreshold", 3))
            time.sleep(self.probe["periodSeconds"] * PACE)
        self.ready = False

    def ask(self, method, path, body=None, headers=None, timeout=PATIENCE):
        if self.probe["httpGet"].get("scheme") == "HTTPS":
            c = http.client.HTTPSConnection(self.ip, 4001, timeout=timeout, context=self.kube.trustful)
        else:
            c = http.client.HTTPConnection(self.ip, 4001, timeout=timeout)
        with contextlib.closing(c):
            c.request(method, path, body and json.dumps(body), {"Content-Type": "application/json", **(headers or {})})
            r = c.getresponse()
            return Answer(r.status, r.headers, r.read())

    def wait_answer(self):
        wait_until(lambda: isinstance(self.said, Answer), "an answer of " + self.name, pause=0.02)

    def get(self, path):
        return self.ask("GET", path, headers=self.kube.login)

    def run(self, *words):
        """kubectl exec."""
        return subprocess.run(self._inside(words), env=self.env, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              check=False, timeout=PATIENCE)

    def stop(self):
        """As the kubelet does, within the grace period."""
        self.ends_at = time.monotonic()
        hook = self.run(*self.container["lifecycle"]["preStop"]["exec"]["command"])
        assert hook.returncode == 0, hook.stderr
        assert self.process.poll() is None, self.name + " has ended by itself"
        self.process.terminate()
        status = self.process.wait(self.template["spec"]["terminationGracePeriodSeconds"] - (time.monotonic() - self.ends_at))
        assert status == 0 or "canceled" in self.log()[-1000:], "%s ended with status %d" % (self.name, status)
        self.vanish()

    def vanish(self):
        """With its machine: nobody is told, not even by a reset connection."""
        self.ends_at = self.ends_at or time.monotonic()
        sh("ip link delete " + self.link)
        for process in (self.process, self.sandbox):
            process.kill()
            process.wait()

    def dials(self, ip):
        """Does it wait for an answer to a SYN from there?"""
        far = "%08X:" % int.from_bytes(socket.inet_aton(ip), sys.byteorder)
        with open("/proc/%d/net/tcp" % self.sandbox.pid, encoding="ascii") as f:
            return any(row[2].startswith(far) and row[3] == "02" for row in map(str.split, f))

    def log(self):
        with open(self.log_path, encoding="utf-8", errors="replace") as f:
            return f.read()


class Kube:
    def __init__(self, directory):
        self.directory, self.objects, self.pods, self.serial = directory, [], {}, 0
        self.images, self.login = {"rqlited": RQLITED}, {}
        self.trustful = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # as the kubelet is
        self.trustful.check_hostname, self.trustful.verify_mode = False, ssl.CERT_NONE
        self.hosts, self.published, self.changes = os.path.join(directory, "hosts"), 0, 0
        self.lock = threading.Lock()
        write(self.hosts, "")
        self.dns = subprocess.Popen(
            ["dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--address=/#/", "--log-facility=-",
             "--addn-hosts=" + self.hosts, "--listen-address=" + DNS, "--bind-interfaces"], stderr=subprocess.PIPE, env={"PATH": PATH})
        said = self.dns.stderr.readline()
        assert b"started" in said, said
        threading.Thread(target=self.dns.stderr.read, daemon=True).start()

    def __getitem__(self, name):
        return self.pods[name]

    def log_in(self, login):
        self.login = {"Authorization": basic(login)}

    def claim(self, pod):
        return os.path.join(self.directory, "claims", pod)

    def data(self, kind, name):
        data = named(self.objects, kind, name)["data"]
        return {k: base64.b64decode(v).decode() for k, v in data.items()} if kind == "Secret" else data

    def _publish(self):
        """What the headless Services say now, a little later."""
        lines = []
        for service in of_kind(self.objects, "Service"):
            spec, name = service["spec"], service["metadata"]["name"]
            if spec.get("clusterIP") == "None" and spec.get("publishNotReadyAddresses"):
                for pod in self.behind(name):
                    lines.append("%s %s.%s\n" % (pod.ip, name, DOMAIN))
                    lines += ["%s %s.%s.%s\n" % (pod.ip, pod.name, name, DOMAIN)] * (pod.service == name)
        self.changes += 1

        def later(number):
            with self.lock:
                if number > self.published:
                    self.published = number
                    write(self.hosts, "".join(lines))
                    self.dns.send_signal(signal.SIGHUP)
        threading.Timer(DNS_LAG, later, [self.changes]).start()

    def behind(self, service):
        selector = named(self.objects, "Service", service)["spec"]["selector"]
        return [p for p in list(self.pods.values()) if selector.items() <= p.template["metadata"]["labels"].items()]

    def endpoints(self, service):
        return [p for p in self.behind(service) if p.ready and (not p.ends_at or time.monotonic() < p.ends_at + SERVICE_LAG)]

    def store(self, objects):
        """They are there, and what pods have mounted of them changes; no pod does."""
        self.objects = objects
        for o in of_kind(objects, "Secret") + of_kind(objects, "ConfigMap"):
            where, data = os.path.join(self.directory, o["kind"], o["metadata"]["name"]), self.data(o["kind"], o["metadata"]["name"])
            os.makedirs(where, exist_ok=True)
            for name in set(os.listdir(where)) - set(data):
                os.unlink(os.path.join(where, name))
            for name, text in data.items():
                write(os.path.join(where, name), text)

    def create(self, name):
        statefulset, _, ordinal = name.rpartition("-")
        self.pods[name] = Pod(self, named(self.objects, "StatefulSet", statefulset), int(ordinal))
        self._publish()
        return self.pods[name]

    def delete(self, *names, how=Pod.stop, publish=True):
        """All at once.  They come back by settle()."""
        failures = []

        def one(pod):
            try:
                how(pod)
            except (AssertionError, subprocess.TimeoutExpired) as e:
                failures.append(e)
        threads = [threading.Thread(target=one, args=[self.pods[n]]) for n in names]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        assert not failures, failures
        for name in names:
            del self.pods[name]
        if publish:
            self._publish()

    def wait_ready(self):
        def ready():
            for pod in self.pods.values():
                assert pod.process.poll() is None, pod.name + " has ended by itself"
            return all(p.ready and getattr(p.said, "status", 0) == 200 for p in self.pods.values())
        wait_until(ready, "ready pods", 2 * PATIENCE, pause=0.02)

    def settle(self, wait=True):
        """The controller's work: the number of pods, all at once; then each of an older template, from the last."""
        sets = {s["metadata"]["name"]: s["spec"] for s in of_kind(self.objects, "StatefulSet")}
        wanted = ["%s-%d" % (name, i) for name, spec in sets.items() for i in range(spec["replicas"])]
        self.delete(*(set(self.pods) - set(wanted)))
        for name in wanted:
            if name not in self.pods:
                self.create(name)
        if not wait:
            return
        self.wait_ready()
        for name in reversed(wanted):
            if self.pods[name].template != sets[self.pods[name].set]["template"]:
                self.delete(name)
                self.create(name)
                self.wait_ready()

    def apply(self, objects):
        self.store(objects)
        self.settle()

    def change(self, statefulset, how):
        """Of a copy of its spec."""
        self.objects = json.loads(json.dumps(self.objects))
        how(named(self.objects, "StatefulSet", statefulset)["spec"])

    def scale(self, statefulset, replicas, wait=True):
        self.change(statefulset, lambda its: its.update(replicas=replicas))
        self.settle(wait)

    def rollout_restart(self, statefulset):
        self.change(statefulset, lambda its: its["template"]["metadata"].update(annotations={"restartedAt": str(time.time())}))
        self.settle()

    def report(self):
        return "".join("\n=== %s, probe: %r\n%s" % (p.name, p.said, p.log()[-5000:]) for p in self.pods.values())


class Writer:
    """A client of a Service, which repeats each write with its key until it is acknowledged."""

    def __init__(self, kube, service):
        self.kube, self.service, self.acknowledged, self.busy = kube, service, [], threading.Lock()
        threading.Thread(target=self._write_all, daemon=True).start()
        self.wait_more()

    def _try(self, n):
        pods = self.kube.endpoints(self.service)
        statement = ["INSERT INTO t VALUES (?)", n] if n else "CREATE TABLE t (n)"
        try:
            answer = pods and random.choice(pods).ask("POST", "/db/execute", [statement], timeout=2,
                                                      headers={"Idempotency-Key": "write-%d" % n, **self.kube.login})
        except (OSError, http.client.HTTPException):
            return False
        return answer and answer.status == 200 and "error" not in answer.text

    def _write_all(self):
        while True:
            with self.busy:
                if self._try(len(self.acknowledged)):
                    self.acknowledged.append(time.monotonic())
            time.sleep(0.02)

    def wait_more(self):
        n = len(self.acknowledged) + 3
        wait_until(lambda: len(self.acknowledged) >= n, "acknowledged writes", pause=0.02)

    @contextlib.contextmanager
    def during(self, what):
        """Tells the longest time without an acknowledged write."""
        first = len(self.acknowledged) - 1
        yield
        self.wait_more()
        times = self.acknowledged[first:]
        print("%-46s %5.1f s, %5d writes, longest gap %.2f s" % (
            what, times[-1] - times[0], len(times) - 1, max(b - a for a, b in zip(times, times[1:]))), flush=True)

    @contextlib.contextmanager
    def at_rest(self):
        """No write is under way, and each pod has them all."""
        with self.busy:
            self.check()
            yield

    def check(self):
        """Each pod has all that was acknowledged, once."""
        n = len(self.acknowledged) - 1
        sql = "SELECT+count(*),count(DISTINCT+n)+FROM+t+WHERE+n<=%d" % n
        for pod in self.kube.pods.values():
            def has_all(pod=pod):
                answer = pod.get("/db/query?level=none&q=" + sql)
                return answer.status == 200 and answer.json.get("results", [{}])[0].get("values") == [[n, n]]
            wait_until(has_all, "all %d writes, each once, on %s" % (n, pod.name), pause=0.05)


def _enter():
    """Become the first process of a machine of our own, with all rights there.  The parent ends as the child does."""
    user, group = os.getuid(), os.getgid()
    assert LIBC.unshare(NEW_USERS | NEW_MOUNTS | NEW_NETWORK | NEW_PIDS) == 0, "unshare is refused"
    for name, text in (("setgroups", "deny"), ("uid_map", "0 %d 1" % user), ("gid_map", "0 %d 1" % group)):
        with open("/proc/self/" + name, "w", encoding="ascii") as f:
            f.write(text)
    LIBC.prctl(1, signal.SIGKILL)  # PR_SET_PDEATHSIG, here and below: with the first process all others end
    child = os.fork()
    if child:
        os._exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) & 255)
    LIBC.prctl(1, signal.SIGKILL)
    sh("mount --make-rprivate /; mount -n -t proc proc /proc; ip link set lo up; ip link add pods up type bridge\n"
       "ip link set pods address 02:00:00:00:00:01; ip address add %s/16 dev pods\n"
       "ip link add probe type veth peer name probe2; ip link delete probe" % DNS)


def play(directory, story):
    """story(kube), in a process of its own."""
    for program in ("dnsmasq", "ip", "unshare", "nsenter"):
        if shutil.which(program, path=PATH) is None:
            pytest.skip("there is no " + program)
    verdict = os.path.join(directory, "verdict")
    child = os.fork()
    if child == 0:
        status, kube = SKIPPED, None
        try:
            _enter()
            status = 1
            kube = Kube(directory)
            story(kube)
            kube.delete(*kube.pods)
            for name in os.listdir(directory):
                if name.endswith(".log"):
                    with open(os.path.join(directory, name), encoding="utf-8", errors="replace") as f:
                        assert not SANITIZER_SPOKE.search(f.read()), name
            status = 0
        except BaseException as e:  # pylint: disable=broad-except
            write(verdict, str(e) if status == SKIPPED else traceback.format_exc() + (kube.report() if kube else ""))
        finally:
            os._exit(status)
    status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    if status:
        with open(verdict, encoding="utf-8") as f:
            if status == SKIPPED:
                pytest.skip("no namespaces here: " + f.read())
            pytest.fail(f.read(), pytrace=False)
