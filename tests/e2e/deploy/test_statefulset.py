"""The life of the StatefulSets of deploy/, under load: no acknowledged write is lost.  With -s the longest gaps are told.

`make test-exhaustive` runs only the case of a changed address.  `make test-soak` runs the others, in real time: KUBE_PACE=1.
"""
import contextlib
import http.client
import itertools
import json
import os
import shutil
import threading

import pytest

import manifests
from certificates import Authority
from conftest import PATIENCE, wait_until
from kube import DOMAIN, Pod, Writer, play, secret, sh
from releases import PINNED_SQLITE


def wait_members(kube, voters, others=0):
    """So says each pod, and all of them answer."""
    def there(pod):
        answer = pod.get("/nodes?nonvoters&timeout=1s")
        nodes = answer.json.values() if answer.status == 200 else []
        return sorted((n["voter"], n["reachable"]) for n in nodes) == [(False, True)] * others + [(True, True)] * voters
    for pod in kube.pods.values():
        wait_until(lambda p=pod: there(p), "%d voters and %d others, as %s sees it" % (voters, others, pod.name), pause=0.05)


def leader(kube):
    pod = next(iter(kube.pods.values()))
    return wait_until(lambda: pod.get("/status").json["store"]["leader"]["node_id"], "a leader")


def scale_down(kube, statefulset, replicas):
    """As deploy/kubernetes.md says: the members go first, then their pods."""
    first = kube[statefulset + "-0"]
    for pod in sorted((p for p in kube.pods.values() if p.set == statefulset and p.ordinal >= replicas), key=lambda p: -p.ordinal):
        def removed(pod=pod):  # an election on a busy machine may come between, and take the answer with it
            done = first.run("rqlite", ".remove " + pod.name)
            return done.returncode == 0 or "no node has the ID " + pod.name in done.stdout + done.stderr
        wait_until(removed, "the removal of " + pod.name, pause=0.2)
    kube.scale(statefulset, replicas)
    wait_members(kube, replicas)


@pytest.mark.soak
def test_the_life_of_the_base(directory):
    objects = manifests.base()

    def story(kube):
        kube.store(objects)
        for name in ("rqlite-2", "rqlite-0"):  # the third comes when these are waiting
            kube.create(name).wait_answer()
        kube.settle()
        writer = Writer(kube, "rqlite-svc")
        with writer.during("rolling restart"):
            kube.rollout_restart("rqlite")
        with writer.during("the leader's machine is lost"):
            kube.delete(leader(kube), how=Pod.vanish)
            kube.settle()
        with writer.during("3 -> 5"):
            kube.scale("rqlite", 5)
            wait_members(kube, 5)
        writer.check()
        with writer.during("5 -> 3"):
            scale_down(kube, "rqlite", 3)
        with writer.during("3 -> 1"):
            scale_down(kube, "rqlite", 1)
        with writer.during("1 -> 3, one volume kept and one new"):
            shutil.rmtree(kube.claim("rqlite-2"))
            kube.scale("rqlite", 3)
            wait_members(kube, 3)
        writer.check()
    play(directory, story)


@pytest.mark.exhaustive
def test_a_name_is_followed_while_its_old_address_is_silent(directory):
    objects = manifests.base()
    manifests.named(objects, "StatefulSet", "rqlite")["spec"]["template"]["spec"]["containers"][0]["args"] += [
        "-cluster-connect-timeout=1h"]

    def story(kube):
        kube.apply(objects)
        gone = kube["rqlite-0" if leader(kube) != "rqlite-0" else "rqlite-1"]
        for pod in kube.pods.values():  # as behind a router: no missing answer to ARP tells that nobody is there
            sh("nsenter -t %d -n ip neighbour replace %s lladdr 02:00:00:00:00:02 dev eth0" % (pod.sandbox.pid, gone.ip))
        kube.delete(gone.name, publish=False)
        wait_until(lambda: any(p.dials(gone.ip) for p in kube.pods.values()), "a dial to the old address", pause=0.05)
        kube.create(gone.name)
        wait_members(kube, 3)  # the kernel would give up after two minutes
    play(directory, story)


@pytest.mark.soak
@pytest.mark.parametrize("order", list(itertools.permutations(range(3)))[::2])
def test_pods_start_in_any_order_and_come_back_from_anything(directory, order):
    objects = manifests.base()

    def story(kube):
        kube.store(objects)
        for i in order:
            kube.create("rqlite-%d" % i).wait_answer()
        kube.settle()
        writer, one = Writer(kube, "rqlite-svc"), "rqlite-%d" % order[0]
        with writer.during("a pod is deleted with its volume"):
            kube.delete(one)
            shutil.rmtree(kube.claim(one))
            kube.settle()
            wait_members(kube, 3)
        for what, how in (("all pods are deleted at once", Pod.stop), ("all machines are lost at once", Pod.vanish)):
            with writer.during(what):
                kube.delete(*kube.pods, how=how)
                kube.settle()
        with writer.during("3 -> 1 without removing anybody, and back"):
            kube.scale("rqlite", 1, wait=False)
            wait_until(lambda: not kube["rqlite-0"].ready, "a pod without a majority")
            kube.scale("rqlite", 3)
        wait_members(kube, 3)
        writer.check()
    play(directory, story)


@pytest.mark.soak
def test_five_nodes_that_start_at_once_are_one_cluster(directory):
    objects = manifests.kustomized("overlays/five-nodes")

    def story(kube):
        kube.apply(objects)
        wait_members(kube, 5)
        writer = Writer(kube, "rqlite-svc")
        with writer.during("rolling restart of five"):
            kube.rollout_restart("rqlite")
        writer.check()
    play(directory, story)


@pytest.mark.soak
def test_one_node_grows_by_applying_the_base(directory):
    one, three = manifests.kustomized("overlays/one-node"), manifests.base()

    def story(kube):
        kube.apply(one)
        writer = Writer(kube, "rqlite-svc")
        with writer.during("restart of the only node"):
            kube.rollout_restart("rqlite")
        with writer.during("1 -> 3"):
            kube.apply(three)
        wait_members(kube, 3)
        writer.check()
    play(directory, story)


@contextlib.contextmanager
def staying_alive(kube):
    """Once a pod has passed its startup probe, it passes it until it is deleted. A liveness probe would ask the same."""
    started, failures, done = set(), [], threading.Event()

    def probe_all():
        while not done.wait(0.02):
            for pod in list(kube.pods.values()):
                try:
                    status = pod.ask("GET", pod.container["startupProbe"]["httpGet"]["path"], timeout=2 if pod not in started else PATIENCE).status
                except (ConnectionResetError, http.client.HTTPException):
                    continue  # accepted just before the switch, and closed as an idle connection
                except OSError as error:
                    status = error
                if status == 200:
                    started.add(pod)
                elif pod in started and not pod.ends_at:
                    failures.append((pod.name, status))

    thread = threading.Thread(target=probe_all, daemon=True)
    thread.start()
    yield
    wait_until(lambda: started >= set(kube.pods.values()), "the startup probes")
    done.set()
    assert not failures


@pytest.mark.soak
@pytest.mark.parametrize("kind, name, service", [("chart", "db-rqlite", "db-rqlite"), ("base", "rqlite", "rqlite-svc")], ids=["chart", "base"])
def test_a_rolling_upgrade_switches_sqlite_within_the_probes(previous_release, directory, kind, name, service):
    new, old = (manifests.base() if kind == "base" else manifests.chart("--set", "replicaCount=3") for _ in range(2))
    manifests.named(old, "StatefulSet", name)["spec"]["template"]["spec"]["containers"][0]["image"] = "old"

    def has_switched(pod):
        with contextlib.suppress(OSError, http.client.HTTPException):
            return PINNED_SQLITE in pod.get("/db/query?level=none&q=SELECT+sqlite_version()").text
        return False

    def story(kube):
        kube.images["old"] = previous_release
        kube.apply(old)
        writer = Writer(kube, service)
        with writer.during("rolling upgrade"), staying_alive(kube):
            kube.apply(new)
            wait_until(lambda: all(map(has_switched, kube.pods.values())), "the switch")
            kube.wait_ready()
        wait_members(kube, 3)
        writer.check()
    play(directory, story)


def certificates(directory):
    """The texts of a CA, and of the certificate and key that the manifests ask for."""
    ca = Authority(directory)
    pair = ca.issue("node", sans="DNS:rqlite-svc-internal")
    texts = []
    for path in (ca.cert, pair.cert, pair.key):
        with open(path, encoding="ascii") as f:
            texts.append(f.read())
    return texts


def live_with_replicas(kube, objects, service, voters, replicas):
    kube.log_in("you:secret")
    kube.apply(objects)
    kube.scale(replicas, 2)
    wait_members(kube, 3, 2)
    assert kube[voters + "-0"].ask("GET", "/db/backup").status == 401
    writer = Writer(kube, service)
    for name in (voters, replicas):
        with writer.during("rolling restart of " + name):
            kube.rollout_restart(name)
    wait_members(kube, 3, 2)
    writer.check()
    kube.scale(replicas, 0)
    wait_members(kube, 3)


@pytest.mark.soak
def test_all_components_together(directory):
    ca, cert, key = certificates(directory)
    with open(os.path.join(manifests.KUBERNETES, "components", "tls-users", "kustomization.yaml"), encoding="utf-8") as f:
        users = "".join(line[1:] for line in f if '"username"' in line).replace("…", "secret")
    objects = manifests.kustomized("overlays/all") + [
        secret("rqlite-auth", {"users.json": users}),
        secret("rqlite-tls", {"ca.crt": ca, "node.crt": cert, "node.key": key, "http.crt": cert, "http.key": key}),
        secret("rqlite-s3", {"S3_BUCKET": "b", "S3_REGION": "r", "S3_ACCESS_KEY_ID": "i", "S3_SECRET_ACCESS_KEY": "k"})]
    play(directory, lambda kube: live_with_replicas(kube, objects, "rqlite-svc", "rqlite", "rqlite-readonly"))


@pytest.mark.soak
def test_the_chart_with_all_switched_on(directory):
    ca, cert, key = certificates(directory)
    objects = manifests.chart("-f", manifests.EVERYTHING, "--set-json", "config.tls.node.ca=" + json.dumps(ca))
    objects += [secret(name, {"tls.crt": cert, "tls.key": key}) for name in ("node-tls", "client-tls")]
    play(directory, lambda kube: live_with_replicas(kube, objects, "db-rqlite", "db-rqlite", "db-rqlite-readonly"))


def lose_two_volumes(kube, statefulset):
    """Leaves the last pod, and two new ones."""
    names = [statefulset + "-0", statefulset + "-1"]
    kube.delete(*names, how=Pod.vanish)
    for name in names:
        shutil.rmtree(kube.claim(name))
    kube.settle(wait=False)
    wait_until(lambda: all(getattr(p.said, "status", 0) == 503 for p in kube.pods.values()), "pods without a majority")


@pytest.mark.soak
def test_the_chart_grows_and_recovers_from_a_lost_majority(directory):
    one, three = manifests.chart(), manifests.chart("--set", "replicaCount=3")
    mistaken, recovering = (manifests.chart("--set", "replicaCount=3,useStaticPeers=" + v) for v in ("true", "{2}"))

    def story(kube):
        kube.apply(one)
        writer, first = Writer(kube, "db-rqlite"), kube["db-rqlite-0"]
        with writer.during("1 -> 3"):
            kube.apply(three)
        assert kube["db-rqlite-0"] is first
        wait_members(kube, 3)
        with writer.at_rest():
            lose_two_volumes(kube, "db-rqlite")
        kube.store(mistaken)  # it names pods without data, which refuse that
        kube.delete(*kube.pods)
        kube.settle(wait=False)
        for name in ("db-rqlite-0", "db-rqlite-1"):
            assert kube[name].process.wait(PATIENCE) == 1
        kube["db-rqlite-2"].wait_answer()
        kube.store(recovering)
        kube.delete(*kube.pods, how=Pod.vanish)
        kube.settle()
        writer.wait_more()
        with writer.during("rolling restart, useStaticPeers forgotten"):
            kube.rollout_restart("db-rqlite")
        kube.apply(three)
        wait_members(kube, 3)
        writer.check()
    play(directory, story)


@pytest.mark.soak
def test_the_base_recovers_from_a_lost_majority(directory):
    objects = manifests.base()

    def story(kube):
        kube.apply(objects)
        writer = Writer(kube, "rqlite-svc")
        with writer.at_rest():
            lose_two_volumes(kube, "rqlite")
        peers = json.dumps([{"id": "rqlite-2", "address": "rqlite-2.rqlite-svc-internal.%s:4002" % DOMAIN}])
        done = kube["rqlite-2"].run("sh", "-c", 'cd /rqlite/file/data && mkdir -p raft && echo "$0" >raft/peers.json', peers)
        assert done.returncode == 0, done.stderr
        kube.delete("rqlite-2")
        kube.settle()
        wait_members(kube, 3)
        writer.wait_more()
        writer.check()
    play(directory, story)
