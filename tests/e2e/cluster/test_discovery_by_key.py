"""-disco-mode consul-kv and etcd-kv [discovery].  The soak tier uses the real Consul, too."""
import json
import os
import socket
import time

import pytest

from certificates import Authority
from conftest import CALM, basic, run, wait_until
from key_stores import SECRET, Consul, ConsulDouble, Etcd
from test_discovery_by_dns import addr, disco, wait_formed, wait_says

FIRST = "node registered as leader using discovery service"


@pytest.fixture
def make_store(directory):
    made = []

    def make(kind, ca=None):
        made.append(kind(directory, ca))
        return made[-1]

    yield make
    for store in made:
        store.stop()


def wait_reported(store, leader):
    """Until the key names the node that leader() gives, which may be another one each time; that node."""
    def named():
        node = leader()
        return store.get(store.key) == {"id": node.id, "api_addr": "http://%s:%d" % (node.host, node.http), "addr": addr(node)} and node
    return wait_until(named, "the key to name the leader", pause=0.05)


@pytest.mark.soak
@pytest.mark.parametrize("kind", [Etcd, ConsulDouble, Consul])
def test_the_life_of_a_cluster(make_store, make_node, cluster, kind):
    store = make_store(kind)
    store.start()
    replica = make_node("9").launch(*store.flags(), "-raft-non-voter")
    wait_says(replica, "no voter has registered with the discovery service yet")
    assert disco(replica)["last_contact"] == "0001-01-01T00:00:00Z"
    cluster.nodes = [make_node(str(i + 1)).launch(*store.flags()) for i in range(3)]
    wait_formed(cluster)
    assert sum(FIRST in n.log() for n in cluster.nodes) == 1

    def has_said():  # the first one's key is there before its first report
        node = wait_reported(store, cluster.leader)
        return "updated Leader API address to http://127.0.0.1:%d due to leadership change" % node.http in node.log() and node
    leader = wait_until(has_said, "a report")
    assert {"mode": store.mode, "key": store.key, "register_interval": 3 * 10**9, "report_interval": 10**10
            }.items() <= disco(leader).items() and disco(leader)["last_contact"] > "2"
    cluster.leader().write("CREATE TABLE t(v)")
    replica.wait_ready().stop()

    # The key names a node that has lost its disk: that one founds nothing.
    cluster.wait_same("SELECT count(*) FROM t")
    leader.kill()
    leader.data += "-new"
    leader.start()
    assert FIRST not in leader.log() and leader.query("SELECT count(*) FROM t", params="?level=none") == [[0]]
    wait_formed(cluster)
    wait_reported(store, cluster.leader)

    # Members do without the store, even one with a new address.
    store.stop()
    moved = cluster.follower().stop()
    moved.host = "127.0.0.2"
    moved.start().wait_log("preexisting node configuration detected, not registering with discovery service")
    cluster.wait_members(moved, lambda m: m[moved.id]["addr"] == addr(moved) and m[moved.id]["voter"], "the new address")
    cluster.leader().stop()
    wait_until(lambda: any("failed to update discovery service with Leader details" in n.log() for n in cluster.alive()),
               "a warning")
    store.start()
    wait_reported(store, cluster.leader)


@pytest.mark.soak
@pytest.mark.quick("ConsulDouble")
@pytest.mark.parametrize("kind", [Etcd, ConsulDouble, Consul])
def test_tls_and_logins(make_store, make_node, cluster, directory, kind):
    store = make_store(kind, Authority(directory))
    store.start()
    a, b = cluster.nodes = [make_node("1"), make_node("2")]
    a.launch(*store.flags(**store.wrong_login))
    b.launch(*store.flags(**store.distrust()))
    wait_says(a, "in -disco-config")
    wait_says(b, "certificate subject name")
    assert disco(a)["num_lookups_failed"] > 0 and "HTTP status 40" in disco(a)["last_error"]
    for node in a, b:
        node.stop(status=1).start(*store.flags(), *CALM, "-http-pprof")
    cluster.wait_voters(2)
    wait_reported(store, lambda: a)
    store.forget_logins()
    for node in b, a:
        assert a.post("/leader?wait", {"id": node.id}).status == 200
        wait_reported(store, lambda n=node: n)
    for text in a.log(), a.get("/status").text, a.get("/debug/vars").text, a.get("/debug/pprof/cmdline").text:
        assert SECRET not in text


def test_a_first_node_that_misses_the_answer_or_ends_still_founds(make_store, make_node):
    store = make_store(ConsulDouble)
    store.instead = lambda method, query: store.values and (500, b"No cluster leader")
    store.start()
    first = make_node("1").launch(*store.flags())
    first.wait_log("failed to initialize as Leader: Consul at http://127.0.0.1:%d: HTTP status 500" % store.port)
    first.kill()
    store.instead = None
    second = make_node("2").launch(*store.flags())
    second.wait_log("discovery service returned %s as join address" % addr(first))
    first.start().wait_log(FIRST)
    second.wait_ready().wait_log("successfully joined cluster at " + addr(first))


@pytest.mark.exhaustive
def test_nonsense_from_the_store_founds_nothing(make_store, node):
    store = make_store(ConsulDouble)
    store.start()
    for value in "", "[]", '{"addr": "http://user:word@h:1"}', '{"addr": "h:1\\n"}':
        store.put(store.key, value)
        node.launch(*store.flags())
        wait_says(node, "the key my shop/leader in Consul holds no address of a node: delete it")
        node.stop(status=1)
    for body, text in ((b"<html>", "not from this kind of store"), (b'[{"Value": "*"}]', "not from this kind of store"),
                       (b" " * 100000, "more than 65536 bytes")):
        store.instead = lambda *_, b=body: (200, b)
        wait_says(node.launch(), text)
        node.stop(status=1)
    store.instead = None
    store.put(store.key, json.dumps({"addr": addr(node)}))
    wait_says(node.launch(), "If that cluster is gone for good, delete the key")
    store.delete(store.key)
    node.wait_ready()


def test_a_store_that_is_silent_holds_up_no_member(make_store, node):
    store = make_store(ConsulDouble)
    store.start()
    node.start(*store.flags()).stop()
    store.stop()
    with socket.create_server(("127.0.0.1", store.port)) as silent:
        silent.settimeout(60)
        node.start().execute("CREATE TABLE t(v)")
        with silent.accept()[0]:
            node.stop()


def test_consul_is_configured_by_its_own_variables(make_store, node, directory):
    store = make_store(ConsulDouble)
    store.start()
    with open(os.path.join(directory, "token"), "w", encoding="ascii") as f:
        f.write(SECRET + "\n")
    node.start("-disco-mode", "consul-kv", env=dict(
        os.environ, CONSUL_HTTP_ADDR="http://127.0.0.1:%d" % store.port, CONSUL_HTTP_TOKEN_FILE=f.name,
        CONSUL_HTTP_AUTH="me:a:b", CONSUL_NAMESPACE="a&b", http_proxy="http://127.0.0.1:9"))
    query, headers = store.seen[0]
    assert (query["ns"], headers["X-Consul-Token"], headers["Authorization"]) == ("a&b", SECRET, basic("me:a:b"))
    assert list(store.values) == ["rqlite/leader"]


@pytest.mark.parametrize("mode, config, text", [
    ("consul-kv", '{"address": "http://h:1"}', "create Consul config: address should not contain HTTP or HTTPS"),
    ("consul-kv", '{"token": "%s\\nX: y"}' % SECRET, "the token must be one line of text"),
    ("consul-kv", '{"token": %s}' % SECRET, "is not valid JSON"),
    ("consul-kv", '{"tls_config": {"ca_file": "/no/such"}}', '"ca_file": /no/such: No such file'),
    ("etcd-kv", '{"endpoints": ["https://me:%s@h:1"]}' % SECRET, "must be host:port, without a login or a path"),
    ("etcd-kv", '{"endpoints": "h:1"}', 'create etcd config: "endpoints" must be a list'),
    ("etcd-kv", '{"dial-timeout": "soon"}', '"dial-timeout" must be nanoseconds, or a duration')])
def test_a_wrong_configuration_is_refused(node, mode, config, text):
    status, _, log = run("-disco-mode", mode, "-disco-config", config, node.data)
    assert status == 1 and text in log.splitlines()[-1] and SECRET not in log


@pytest.mark.soak
@pytest.mark.parametrize("kind", [Etcd, Consul])
def test_seconds_to_a_leader(make_store, make_node, cluster, kind):
    store = make_store(kind)
    store.start()
    for again in range(5):
        begun = time.monotonic()
        cluster.nodes = [make_node(str(i + 1)).launch(*store.flags(), "-disco-key", str(again)) for i in range(3)]
        wait_formed(cluster)
        print("%s: %.2f s" % (store.mode, time.monotonic() - begun))
        assert sum(FIRST in n.log() for n in cluster.nodes) == 1
        cluster.kill()
