"""-disco-mode dns and dns-srv [discovery].

Those with a name server run in namespaces of their own, where dnsmasq has port 53 and /etc/resolv.conf leads to it.
The others give each node its view of DNS by RQLITE_DISCO_DNS_HOSTS.
"""
import fcntl
import itertools
import os
import random
import shutil
import socket
import struct
import subprocess
import sys
import time

import pytest

from certificates import Authority
from conftest import die_with_us, run, wait_until
from tiers import nested_environment

DNSMASQ = shutil.which("dnsmasq", path=os.environ["PATH"] + ":/usr/sbin")
INSIDE = os.environ.get("RQ_OWN_DNS")
ROUNDS = int(os.environ.get("ROUNDS", "0"))


def addr(node):
    return "%s:%d" % (node.host, node.raft)


def disco(node):
    return node.get("/status").json["disco"]


def wait_says(node, text):
    node.wait_log("service listening on")
    wait_until(lambda: text in node.get("/readyz").text, "/readyz of node %s to say %r" % (node.id, text))


def wait_passes(node, n):
    """Until it has looked so many times more."""
    before = disco(node)["num_lookups"]
    wait_until(lambda: disco(node)["num_lookups"] >= before + n, "more lookups", pause=0.1)


def wait_formed(cluster):
    for node in cluster.nodes:
        node.wait_ready()
    cluster.wait_voters(len(cluster.nodes))
    return cluster.leader()


def founded(node):
    return "cluster bootstrap successful" in node.log()


# --- with a name server ----------------------------------------------------------------------


class NameServer:
    def __init__(self, directory):
        self.directory, self.process = directory, None

    def serve(self, *records):
        """These, and nothing else, from now on."""
        self.stop()
        self.process = subprocess.Popen(
            [DNSMASQ, "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/#/",
             "--listen-address=127.0.0.53", "--bind-interfaces", *records],
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, preexec_fn=die_with_us)

        def listens():
            assert self.process.poll() is None, "dnsmasq has ended"
            with socket.socket() as s:
                return s.connect_ex(("127.0.0.53", 53)) == 0
        wait_until(listens, "dnsmasq")

    def stop(self):
        if self.process:
            self.process.kill()
            self.process.wait()
        self.process = None


def a_records(name, *hosts):
    return ["--host-record=%s.svc.test,%s" % (name, host) for host in hosts]


def srv_records(*targets):
    return ["--srv-host=_raft._tcp.db.svc.test,%s.svc.test,%d" % target for target in targets]


@pytest.fixture(scope="module")
def own_network(tmp_path_factory):
    with socket.socket() as s:
        fcntl.ioctl(s, 0x8914, struct.pack("16sH22x", b"lo", 0x49))  # SIOCSIFFLAGS: up
    for name, text in (("resolv.conf", "nameserver 127.0.0.53\nsearch other.test svc.test\noptions ndots:5\n"),
                       ("nsswitch.conf", "passwd: files\ngroup: files\nhosts: files dns\n")):
        path = tmp_path_factory.mktemp("etc") / name
        path.write_text(text)
        subprocess.run(["mount", "--bind", path, "/etc/" + name], check=True)


@pytest.fixture
def dns(own_network, directory):
    server = NameServer(directory)
    yield server
    server.stop()


def machine(make_node, i):
    node = make_node(str(i))
    node.host, node.raft = "127.0.1.%d" % i, 4002
    return node


BY_NAME = ["-disco-mode", "dns", "-disco-config", '{"name": "db"}']
BY_SRV = ["-disco-mode", "dns-srv", "-disco-config", '{"name": "db", "service": "raft"}']


def run_in_namespaces(tier):
    apart = ["unshare", "--map-root-user", "--net", "--mount"]
    if DNSMASQ is None:
        pytest.skip("there is no dnsmasq")
    if not shutil.which("unshare") or subprocess.run(
            [*apart, "sh", "-c", "for f in resolv nsswitch; do mount --bind /dev/null /etc/$f.conf || exit; done"],
            capture_output=True, check=False).returncode:
        pytest.skip("no namespaces can be made here")
    done = subprocess.run([*apart, sys.executable, "-m", "pytest", "-q", "-s", "--tb=short", "-p", "no:cacheprovider",
                           __file__ + "::TestInNamespaces"], env=nested_environment(RQ_OWN_DNS="1", TIER=tier), text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, preexec_fn=die_with_us, check=False)
    print(done.stdout)
    assert done.returncode == 0


@pytest.mark.soak
@pytest.mark.skipif(INSIDE, reason="these are the namespaces")
def test_with_a_name_server():
    run_in_namespaces("exhaustive")


@pytest.mark.soak
@pytest.mark.skipif(INSIDE, reason="these are the namespaces")
def test_slow_cases_with_a_name_server():
    run_in_namespaces("soak")


@pytest.mark.exhaustive
class TestInNamespaces:
    __test__ = bool(INSIDE)

    def test_records_that_come_late_and_change(self, dns, make_node, cluster):
        a, b, c = cluster.nodes = [machine(make_node, i) for i in (1, 2, 3)]
        for node in a, b:
            node.launch(*BY_NAME, "-bootstrap-expect", "3")
        wait_says(a, "0 of 3 nodes are here: []; lookup db: ")
        assert "last_contact" not in disco(a) and disco(a)["last_error"].startswith("lookup db: ")
        dns.serve(*a_records("db", a.host, b.host, "127.0.1.9", "::1"))
        a.wait_log("2 of 3 nodes are here: [1 at 127.0.1.1:4002, 2 at 127.0.1.2:4002]")
        assert "[disco-dns] " in a.wait_log("resolved addresses: [127.0.1.1:4002 127.0.1.2:4002 127.0.1.9:4002 [::1]:4002]")
        c.launch(*BY_NAME, "-bootstrap-expect", "3")
        answers = itertools.cycle([[c], [a, b]])  # none has all three

        def change():
            now = next(answers)
            dns.serve(*a_records("db", *(n.host for n in now)))
            wait_until(lambda: disco(b).get("last_addresses") == [addr(n) for n in now] or
                       any(founded(n) for n in cluster.nodes), "the new answer", pause=0.1)
            return any(founded(n) for n in cluster.nodes)
        wait_until(change, "somebody to found it")
        dns.serve(*a_records("db", a.host, b.host))
        wait_formed(cluster)
        cluster.leader().write("CREATE TABLE t(v)")
        assert {"mode": "dns", "name": "db", "port": 4002}.items() <= disco(a).items()

        replica = machine(make_node, 4).start(*BY_NAME, "-raft-non-voter")
        assert replica.query("SELECT count(*) FROM t", params="?level=none") == [[0]]
        c.kill()
        c.host = "127.0.1.5"
        c.start()
        cluster.wait_members(a, lambda m: m["3"]["addr"] == addr(c) and m["3"]["voter"], "the new address")

    @pytest.mark.soak
    def test_a_silent_name_server_holds_up_no_member_and_no_end(self, dns, make_node, cluster):
        cluster.nodes = [machine(make_node, i).launch(*BY_NAME, "-bootstrap-expect", "3") for i in (1, 2, 3)]
        dns.serve(*a_records("db", *(n.host for n in cluster.nodes)))
        wait_formed(cluster)
        dns.stop()
        with socket.socket(type=socket.SOCK_DGRAM) as silent:
            silent.bind(("127.0.0.53", 53))
            cluster.kill()
            for node in cluster.nodes:
                node.launch()
            new = machine(make_node, 6).launch(*BY_NAME, "-bootstrap-expect", "1")
            wait_formed(cluster)
            wait_says(new, "the name server has not responded yet")
            new.stop(status=1)
            assert not founded(new)

    def test_srv_records(self, dns, make_node, cluster):
        cluster.nodes = [machine(make_node, i) for i in (1, 2, 3)]
        for node in cluster.nodes:
            node.raft += int(node.id)
        long = "x" * 60  # so many of them do not fit a datagram
        named = [("%s.n%s" % (long, n.id), n.raft) for n in cluster.nodes]
        hosts = [r for n, (name, _) in zip(cluster.nodes, named) for r in a_records(name, n.host)]
        gone = [("%s.gone%d" % (long, i), 4002) for i in range(30)]
        dns.serve(*hosts, *srv_records(*named, *gone))
        for node in cluster.nodes:
            node.launch(*BY_SRV, "-bootstrap-expect", "3")
        wait_says(cluster[1], "30 more in DNS do not respond, and may be a cluster already")
        assert not any(founded(n) for n in cluster.nodes)
        assert "[disco-dnssrv] " in cluster[1].wait_log("skipping a target of _raft._tcp.db: lookup " + long)
        assert {"mode": "dns-srv", "service": "raft", "dns_name:": "_raft._tcp.db.",
                "last_addresses": [addr(n) for n in cluster.nodes]}.items() <= disco(cluster[1]).items()
        dns.serve(*hosts, *srv_records(*named, gone[0]))
        wait_formed(cluster)

    @pytest.mark.soak
    @pytest.mark.parametrize("flags", [BY_NAME, BY_SRV], ids=["dns", "dns-srv"])
    @pytest.mark.parametrize("again", range(5))
    def test_seconds_to_a_leader(self, dns, make_node, cluster, flags, again):
        cluster.nodes = [machine(make_node, i) for i in (1, 2, 3)]
        dns.serve(*a_records("db", *(n.host for n in cluster.nodes)), *srv_records(("db", 4002)))
        begun = time.monotonic()
        for node in cluster.nodes:
            node.launch(*flags, "-bootstrap-expect", "3")
        wait_formed(cluster)
        print("%s: %.2f s" % (flags[1], time.monotonic() - begun))


# --- each with a view of its own -------------------------------------------------------------


def launch(node, sees, *flags, expect=3):
    hosts = ",".join(n if isinstance(n, str) else addr(n) for n in sees)
    return node.launch("-disco-mode", "dns", "-bootstrap-expect", str(expect), *flags,
                       env=dict(os.environ, RQLITE_DISCO_DNS_HOSTS=hosts))


@pytest.mark.parametrize("seed", range(ROUNDS or 1))
def test_two_groups_that_share_a_node_make_one_cluster(make_node, cluster, seed):
    """Two nodes and the shared one would be a cluster, and so would the other two and the shared one."""
    nodes = cluster.nodes = [make_node(str(i + 1)) for i in range(5)]
    chance = random.Random(seed)
    shared, *rest = chance.sample(nodes, 5) if seed else nodes[::-1]
    for half in rest[:2], rest[2:]:
        for node in half:
            launch(node, [*half, shared])
    for node in rest:
        wait_says(node, "2 of 3 nodes are here")
    # Enough are in its view for it to be patient, and so to leave the first step to the others.
    launch(shared, [*nodes, "127.0.0.1:9"])
    wait_until(lambda: any(founded(n) for n in nodes), "somebody to found it")
    wait_formed(cluster)
    assert len({n.wait_log("cluster bootstrap successful").partition("servers")[2] for n in nodes if founded(n)}) == 1


@pytest.mark.soak
def test_new_nodes_found_nothing_while_the_cluster_is_down(make_node, cluster):
    old, new = cluster.nodes = [make_node("2"), make_node("1")]
    launch(old, [old], expect=1).wait_ready().execute("CREATE TABLE t(v)")
    old.stop()
    launch(new, [old, new], expect=1)
    wait_says(new, "1 more in DNS do not respond, and may be a cluster already")
    wait_passes(new, 5)
    launch(old, [old, new], expect=1)
    wait_formed(cluster)
    assert not founded(new) and new.query("SELECT count(*) FROM t", params="?level=none") == [[0]]


@pytest.mark.soak
def test_a_machine_that_comes_ten_minutes_late_ends_nobody(make_node, cluster):
    nodes = cluster.nodes = [make_node(str(i + 1)) for i in range(3)]
    for node in nodes[:2]:
        launch(node, nodes)
    time.sleep(600)
    assert len(nodes[0].log().splitlines()) < 60
    launch(nodes[2], nodes)
    wait_formed(cluster)


@pytest.mark.soak
def test_a_node_that_names_a_leader_is_ready_or_says_why_not(make_node, cluster, directory):
    ca = Authority(directory)
    pair = ca.issue("node")
    nodes = cluster.nodes = [make_node(str(i + 1)) for i in range(3)]
    for node in nodes:
        launch(node, nodes, "-node-cert", pair.cert, "-node-key", pair.key, "-node-ca-cert", ca.cert)
    for node in nodes:
        node.wait_log("cluster] ")
    waiting = list(nodes)

    def look():
        for node in [n for n in waiting if n.get("/status").json.get("store", {}).get("leader", {}).get("node_id")]:
            answer = node.get("/readyz")
            assert not answer.text.endswith("store not ready")  # a busy machine may need longer than /readyz waits
            waiting.remove(node)
        return not waiting
    wait_until(look, "a leader", pause=0)
    wait_formed(cluster)


@pytest.mark.parametrize("config, text", [
    ("no/such/file", "-disco-config is neither a JSON object nor the path of a file that holds one"),
    ('{"name": "db"', "-disco-config is not valid JSON: see line 1, column 13"),
    ('{"name": 5}', '"name" must be a string'),
    ('{"name": "db:4002"}', '"name" must be a name for DNS, without a scheme or a port'),
    ('{"port": 65536}', '"port" must be a number from 1 to 65535')])
def test_a_wrong_configuration_is_refused_before_anything_is_made(node, config, text):
    status, _, log = run("-disco-mode", "dns", "-bootstrap-expect", "3", "-disco-config", config, node.data)
    assert status == 1 and log.endswith("clustering failure: error reading DNS configuration: %s\n" % text)
    assert not os.path.exists(node.data)


def test_a_file_and_the_environment_configure_it(node, directory):
    path = os.path.join(directory, "disco.json")
    with open(path, "w", encoding="ascii") as f:
        f.write('{"Name": "${HERE}$UNSET", "port": $PORT, "unknown": []}')
    node.start("-disco-mode", "dns", "-bootstrap-expect", "1", "-disco-config", path,
               env=dict(os.environ, HERE="127.0.0.1", PORT=str(node.raft)))
    node.wait_log("discovery mode: dns")
    assert disco(node)["last_addresses"] == [addr(node)]
