"""The nodes of a stored rqlite cluster elect the newest copy, and return as a cluster with their old roles."""
import itertools
import json
import os
import shutil
import signal
import subprocess
import tarfile
from pathlib import Path

import pytest
from certificates import Authority
from conftest import ROOT, RQLITED, wait_until
from key_stores import ConsulDouble
from problem_signals import filled, mount_small_disk
from test_adoption import STORED, assert_refused, contents, edit, revert

pytestmark = pytest.mark.usefixtures("brisk")
# In both, node1 is stale, and node2 outranks node3.
BEHIND, DEPOSED = "v7-cluster-behind", "v10-cluster-deposed"
BUSY = "v10.11-cluster-busy"  # stopped under load


def address(node):
    return f"{node.host}:{node.raft}"


def unpack(cluster, name):
    """Gives each node its directory and flags, with free ports in place of the recorded addresses."""
    facts = json.loads((STORED / f"{name}.json").read_text())
    cluster.nodes = cluster.nodes or [cluster.make_node(each["id"]) for each in facts["nodes"]]

    def moved(data):
        size = len(data)
        for i, node in enumerate(cluster.nodes, 1):
            for old, new in (4001, node.http), (4002, node.raft):
                data = data.replace(f"127.0.47.{i}:{old}".encode(), f"{node.host}:{new}".encode())
        assert len(data) == size
        return data

    for node, recorded in zip(cluster.nodes, facts["nodes"], strict=True):
        shutil.rmtree(node.data, ignore_errors=True)
        node.flags = [moved(flag.encode()).decode() for flag in recorded["flags"][6:]]
        with tarfile.open(STORED / f"{name}.tar.xz") as archive:
            for member in archive:
                top, _, rest = os.path.normpath(member.name).partition("/")
                if top == node.id and member.isdir():
                    os.makedirs(node.in_data(rest), exist_ok=True)
                elif top == node.id:
                    Path(node.in_data(rest)).write_bytes(moved(archive.extractfile(member).read()))
    return facts


def assert_serve(facts, *nodes):
    for node in nodes:
        if not node.alive():
            node.launch()
    for node in nodes:
        node.wait_ready()
        assert {sql: node.query(sql, params="?level=none") for sql in facts["rows"]} == facts["rows"]


def assert_members(cluster, facts):
    roles = {each["id"]: each["voter"] for each in facts["nodes"]}
    assert {name: member["voter"] for name, member in cluster.members().items()} == roles


def is_fenced(node):
    return os.path.islink(node.in_data("raft.db"))


def write_peers(node, *members):
    os.makedirs(node.in_data("raft"), exist_ok=True)
    Path(node.in_data("raft", "peers.json")).write_text(json.dumps([{"id": m.id, "address": address(m)} for m in members]), encoding="ascii")


@pytest.mark.soak("v7-cluster-behind")
@pytest.mark.parametrize("name", [DEPOSED, BEHIND, BUSY])
def test_a_cluster_is_adopted_and_reverted(cluster, name):
    facts = unpack(cluster, name)
    before = [contents(node) for node in cluster.nodes]
    assert_serve(facts, *cluster.nodes)
    assert_members(cluster, facts)
    cluster[1].write("CREATE TABLE later AS SELECT 1")
    kept = [data for path, data in before[0].items() if data and not path.startswith("metrics/")]  # rqlite's charts stay in place
    assert cluster[1].get("/status").json["adoption"]["kept_bytes"] == sum(map(len, kept))
    cluster.kill()
    assert_serve(facts, *cluster.nodes)
    assert cluster.wait_same("SELECT * FROM later") == [[1]]
    cluster.kill()
    for node, files in zip(cluster.nodes, before, strict=True):
        assert os.path.exists(node.in_data("db.sqlite")) == facts["on_disk"]
        assert revert(node).returncode == 0 and contents(node) == files


def test_a_minority_waits_unchanged_and_says_for_which_nodes(cluster):
    unpack(cluster, BEHIND)
    first, replica = cluster[1], cluster[4]
    before = contents(first), contents(replica)
    missing = f"missing: node2 at {address(cluster[2])}, node3 at {address(cluster[3])}. Replace rqlite there"
    for node in first.launch(), replica.launch():
        node.wait_readyz(missing)
        node.wait_log(missing)
    assert first.get("/readyz?noleader").status == 200
    assert missing in first.get("/status").json["adoption"]["state"]
    for response in first.get("/readyz"), first.get("/db/query?level=none&q=SELECT+1"), first.post("/db/execute?queue", ["DELETE FROM books"]):
        assert response.status == 503 and missing in response.text
    assert (contents(first.stop()), contents(replica.kill())) == before


@pytest.mark.soak
def test_late_members_need_no_password_and_outsiders_stay_out(cluster, directory):
    facts = unpack(cluster, BEHIND)
    authority = Authority(directory)
    pair, users = authority.issue("node"), Path(directory, "users.json")
    users.write_text(json.dumps([{"username": "admin", "password": "secret", "perms": ["all"]}]), encoding="ascii")
    secure = ["-auth", users, "-http-cert", pair.cert, "-http-key", pair.key,
              "-node-cert", pair.cert, "-node-key", pair.key, "-node-ca-cert", authority.cert, "-node-verify-client"]
    for node in cluster.nodes:
        node.flags, node.context, node.login = secure, authority.context(), "admin:secret"
    cluster[2].launch().wait_readyz("missing: node1")
    assert cluster[2].get("/readyz?noleader").status == 200
    assert cluster[2].get("/readyz", headers={"Authorization": ""}).status == 401

    # One has a member's address but no valid certificate, and the other the reverse.
    foreign = Authority(directory, "other").issue("foreign")
    cluster[1].launch(*secure, "-node-cert", foreign.cert, "-node-key", foreign.key)
    copy = cluster.make_node("node1")
    shutil.copytree(cluster[1].data, copy.data)
    copy.context, copy.login = authority.context(), "admin:guess"
    others = Path(directory, "others.json")
    others.write_text(users.read_text(encoding="ascii").replace("secret", "guess"), encoding="ascii")
    copy.launch(*secure, "-auth", others, "-join", address(cluster[2]), "-join-interval", "200ms", "-join-attempts", "1000")
    cluster[2].wait_log("no response from node node1")
    assert "converting" not in cluster[2].log() and not is_fenced(cluster[1].stop())

    assert_serve(facts, cluster[2], cluster[3])
    copy.wait_log("unauthorized")
    assert copy.get("/db/query?level=none&q=SELECT+*+FROM+books").status == 503
    copy.kill()
    cluster[1].flags = secure
    assert_serve(facts, cluster[1])
    cluster[2].kill()
    assert_serve(facts, cluster[4])
    cluster[1].write("DELETE FROM books")
    assert_members(cluster, facts)


@pytest.mark.exhaustive
def test_a_member_that_started_on_an_empty_volume_is_named(cluster):
    unpack(cluster, BEHIND)
    shutil.rmtree(cluster[1].data)
    cluster[1].start()
    assert "it runs rqlited without rqlite's data" in cluster[2].launch().wait_log("no response from node node1")
    assert "it runs rqlited" not in cluster[2].wait_log("no response from node node3")


@pytest.mark.exhaustive
def test_empty_volumes_join_and_inherit_the_storage_mode(cluster):
    facts = unpack(cluster, DEPOSED)
    shutil.rmtree(cluster[3].data)
    empty = cluster[3], cluster.make_node("node4")
    flags = "-bootstrap-expect", "2", "-join", ",".join(map(address, [cluster[1], *empty]))
    cluster[1].launch().wait_readyz("missing")
    empty[0].launch(*flags)
    empty[1].launch(*flags, "-on-disk=false")
    for node in empty:
        node.wait_log("waiting to adopt rqlite's cluster")
    assert_serve(facts, cluster[1], cluster[2])
    assert_serve(facts, *empty)
    assert [os.path.exists(node.in_data("db.sqlite")) for node in empty] == [True, False]
    cluster.wait_voters(4)


@pytest.mark.soak
def test_a_removed_member_needs_join(cluster):
    facts = unpack(cluster, BEHIND)
    assert_serve(facts, cluster[2], cluster[3])
    assert "held_back_by" not in cluster.leader().get("/status").json["store"]["rules"]
    assert cluster.leader().ask("DELETE", "/remove", {"id": "node1"}).status == 200
    for node in cluster.alive():
        cluster.wait_members(node, lambda members: "node1" not in members, "the removal")
    assert_refused(cluster[1], "add -join")
    assert_serve(facts, cluster[1].launch("-join", address(cluster[2])))
    cluster.wait_voters(3)


def test_peers_json_lets_a_lone_survivor_continue(cluster):
    facts = unpack(cluster, DEPOSED)
    write_peers(cluster[3], cluster[2])
    assert_refused(cluster[3], "does not name this node")
    write_peers(cluster[3], cluster[3])
    before = contents(cluster[3])
    assert_serve(facts, cluster[3])
    assert list(cluster.members()) == ["node3"]
    assert revert(cluster[3].stop()).returncode == 0 and contents(cluster[3]) == before


@pytest.mark.soak
def test_peers_json_gives_members_new_addresses(cluster):
    facts = unpack(cluster, DEPOSED)
    for node in cluster.nodes:
        node.http, node.raft, node.flags = node.raft, node.http, []
    for node in cluster.nodes:
        write_peers(node, *cluster.nodes)
    assert_serve(facts, *cluster.nodes)
    cluster.wait_voters(3)


@pytest.mark.soak
def test_the_entry_point_adopts_with_dns_discovery_and_restores_no_backup(cluster, directory):
    facts = unpack(cluster, DEPOSED)
    restore = Path(directory, "restore.json")
    restore.write_text(json.dumps({"version": 1, "type": "file", "sub": {"dir": directory, "name": "missing"}}), encoding="ascii")
    for node in cluster.nodes:
        http = f"{node.host}:{node.http}"
        node.launch(command=["/bin/sh", Path(ROOT, "deploy/docker/docker-entrypoint.sh"), "-disco-mode=dns", "-bootstrap-expect", "3",
                             "-auto-restore", restore],
                    env=os.environ | {"PATH": os.path.dirname(RQLITED) + ":/usr/bin:/bin", "DATA_DIR": node.data, "NODE_ID": node.id,
                                      "HTTP_ADDR": http, "HTTP_ADV_ADDR": http, "RAFT_ADDR": address(node), "RAFT_ADV_ADDR": address(node),
                                      "START_DELAY": "0", "RQLITE_DISCO_DNS_HOSTS": ",".join(map(address, cluster.nodes))})
        node.wait_log("service listening on")
        assert node.get("/status").status == node.get("/readyz?noleader").status == 200
    assert_serve(facts, *cluster.nodes)
    assert all("already exists" in node.log() for node in cluster.nodes)


@pytest.mark.soak
def test_a_cluster_is_adopted_with_a_discovery_store(cluster, directory, request):
    facts = unpack(cluster, DEPOSED)
    store = ConsulDouble(directory, None)
    store.start()
    request.addfinalizer(store.stop)
    assert_serve(facts, *(node.launch(*store.flags()) for node in cluster.nodes))
    wait_until(lambda: store.get(store.key), "the leader's key")
    new = cluster.make_node("node4").launch(*store.flags())
    assert_serve(facts, new)
    assert os.path.exists(new.in_data("db.sqlite"))


def test_an_unknown_id_is_refused(cluster):
    unpack(cluster, BEHIND)
    cluster[2].id = "other"
    assert_refused(cluster[2], 'its node ID is "node2"')
    other = cluster.make_node("other")
    other.data = cluster[1].data
    assert_refused(other, "(node1, node2, node3, node4)")


def test_no_node_votes_for_data_that_does_not_convert(cluster):
    unpack(cluster, BEHIND)
    for path in Path(cluster[2].data).glob("*/*/state.bin"):
        edit(path, path.read_bytes()[-8:], bytes(8))
    before = contents(cluster[1])
    cluster[1].launch()
    assert_refused(cluster[2], "gzip")
    assert contents(cluster[1].stop()) == before


@pytest.mark.soak
@pytest.mark.parametrize("victim", [1, 2], ids=["voter", "winner"])
def test_a_disk_that_fills_during_the_wait_changes_nothing(request, cluster, victim):
    unpack(cluster, DEPOSED)
    node = cluster[victim]
    mount_small_disk(request, node.data, "120m")
    facts = unpack(cluster, DEPOSED)
    before = contents(node)
    node.launch().wait_readyz("missing")
    with filled(node.data):
        cluster[3 - victim].launch()
        assert node.wait_end() == 1 and "No space left" in node.log()
    assert contents(node) == before
    assert_serve(facts, *cluster.nodes)


# --- crashes ---

def launch_until(node, step, *more):
    """The node is killed before that rename of its main thread. more are options of strace."""
    if not shutil.which("strace") or subprocess.run(["strace", "true"], capture_output=True, check=False).returncode:
        pytest.skip("needs strace, and the right to trace")
    node.launch(command=["strace", "-D", "-o", os.devnull, "-e", "trace=/^rename", *more,
                         "-e", f"inject=/^rename:signal=KILL:when={step}", *node.command(*node.flags)])


@pytest.mark.soak
@pytest.mark.parametrize("victim", [1, 2], ids=["voter", "winner"])
def test_a_kill_at_each_step_resumes_or_reverts(cluster, victim):
    spare = cluster.make_node()
    for step in itertools.count(1):
        facts = unpack(cluster, BEHIND)
        node = cluster[victim]
        before = contents(node)
        cluster[3 - victim].launch()
        launch_until(node, step)
        wait_until(lambda node=node: not node.alive() or "adopted rqlite's data" in node.log(), "the kill")
        if "adopted rqlite's data" in node.log():
            break
        assert node.wait_end() == -signal.SIGKILL
        if is_fenced(node):
            shutil.rmtree(spare.data, ignore_errors=True)
            shutil.copytree(node.data, spare.data, symlinks=True)
            assert revert(spare).returncode == 0 and contents(spare) == before, step
        assert_serve(facts, cluster[1], cluster[2])
        cluster.kill()
        assert revert(node).returncode == 0 and contents(node) == before, step
    node.kill()
    assert step > 10


@pytest.mark.soak
def test_a_vote_outlasts_a_restart_and_a_revert_frees_it_from_a_lost_winner(cluster):
    facts = unpack(cluster, DEPOSED)
    voter, winner = cluster[1].launch(), cluster[2]
    launch_until(winner, 1, "-P", winner.in_data("adoption.tmp", "raft.db"))
    assert winner.wait_end() == -signal.SIGKILL and not is_fenced(winner)
    voter.kill().launch()
    cluster[3].launch().wait_log("converting")
    cluster[3].wait_readyz("missing: node2")
    voter.wait_readyz("waiting for node node2, which has this node's vote")
    assert "in use" in revert(voter).stderr
    assert revert(voter.stop()).returncode == 0
    assert_serve(facts, voter, cluster[3])
    assert_serve(facts, winner)


@pytest.mark.soak
def test_members_without_the_data_elect_no_leader(cluster):
    facts = unpack(cluster, DEPOSED)
    winner = cluster[2].launch("-raft-heartbeat-timeout", "1h", "-raft-election-timeout", "1h")
    cluster[1].launch().wait_log("adopted rqlite's data")
    winner.kill()
    cluster[3].launch().wait_log("no response from node node1")
    assert not is_fenced(cluster[3]) and cluster[1].get("/status").json["store"]["raft"]["state"] == "Follower"
    assert cluster[1].get("/db/query?level=none&q=SELECT+*+FROM+books").status == 503
    write_peers(cluster[1].kill(), cluster[1])
    assert cluster[1].launch().wait_end() == 1 and "would recover an empty database" in cluster[1].log()
    os.unlink(cluster[1].in_data("raft", "peers.json"))
    winner.flags = []
    assert_serve(facts, *cluster.nodes)
