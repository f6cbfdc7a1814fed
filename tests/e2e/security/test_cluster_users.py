"""The users that the cluster keeps [authentication#managing-users]."""
import json
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import followers
import pytest
from conftest import PATIENCE, RQLITE, free_ports, wait_until
from recovery import metric, wait_health
from test_auth import ADMIN, SELECT, SHA512, as_user, guarded, user, users_file, write_users  # noqa: F401 (fixtures)
from test_backups import config, file, wait_backed_up  # noqa: F401 (fixtures)
from wrong_clock import Clock

LOGIN = "admin:a:d"


def put(node, name, status=200, **body):
    response = node.ask("PUT", "/users/" + name, body)
    assert response.status == status, response
    return response.json


def add(node, name, *perms, **more):
    """Returns the login."""
    return f"{name}:{put(node, name, perms=perms, **more)['password']}"


def status(node, login):
    return node.get(SELECT + "&level=none", headers=as_user(login)).status


def wait_status(nodes, login, expected):
    wait_until(lambda: all(status(node, login) == expected for node in nodes), f"status {expected} on each node")


def names(node):
    return [entry["username"] for entry in node.get("/users").json]


def join(cluster, directory, *flags, env=None):
    """Each node has a users file of its own."""
    node = cluster.make_node(str(len(cluster.nodes) + 1))
    node.login, node.users = LOGIN, os.path.join(directory, f"users{node.id}.json")
    write_users(node.users, [ADMIN])
    joining = ["-join", f"127.0.0.1:{cluster[1].raft}", "-join-as", "admin"] if cluster.nodes else []
    cluster.nodes.append(node)
    return node.start("-auth", node.users, *joining, *flags, env=env)


@pytest.fixture
def three(cluster, directory):
    for _ in range(3):
        join(cluster, directory)
    cluster.wait_voters(3)
    return cluster


def test_one_request_on_a_follower_adds_changes_and_removes_a_user_everywhere(three):
    node = three.follower()
    node.execute("CREATE TABLE a(x)", "CREATE TABLE b(x)")
    ana = add(node, "ana", "query:a")
    assert status(node, ana) == 200  # at once, on the node that was asked
    wait_status(three.nodes, ana, 200)

    def reads(table):
        return ["error" not in n.post("/db/query?level=none", [f"SELECT * FROM {table}"], headers=as_user(ana)).results[0]
                for n in three.nodes]
    wait_until(lambda: reads("a") == [True] * 3, "the table on each node")
    assert reads("b") == [False] * 3
    assert put(node, "ana", grant=["query:b"], revoke=["query:a"]) == {"username": "ana", "perms": ["query:b"]}
    wait_until(lambda: reads("b") == [True] * 3 and reads("a") == [False] * 3, "the new permissions")

    renewed = "ana:" + put(node, "ana", new_password=True)["password"]
    wait_status(three.nodes, ana, 401)
    wait_status(three.nodes, renewed, 200)
    assert node.ask("DELETE", "/users/ana").status == 200
    wait_status(three.nodes, renewed, 401)
    assert names(node) == []
    assert 'user=admin' in node.wait_log('sql="remove ana"').replace('"', "")
    assert 'put ana {"grant":["query:b"],"revoke":["query:a"]}' in node.log().replace("\\", "")


@pytest.mark.exhaustive
def test_a_name_in_the_file_of_the_receiving_node_or_the_leader_is_refused(three):
    leader, node = three.leader(), three.follower()
    add(node, "ana", "query")
    add(node, "bob", "query")
    write_users(node.users, [ADMIN, user("ana", "hers", "query")])
    write_users(leader.users, [ADMIN, user("bob", "his", "query")])
    wait_status([node], "ana:hers", 200)
    wait_status([leader], "bob:his", 200)
    for name in "ana", "bob":
        for method in "PUT", "DELETE":
            response = node.ask(method, "/users/" + name, {"perms": []})
            assert response.status == 409 and "users file" in response.json["error"]
    assert names(node) == ["ana", "bob"]


@pytest.mark.exhaustive
def test_a_change_behind_a_long_write_says_that_nothing_changed(cluster, directory, clock):
    node = join(cluster, directory, env=clock.env())
    ana = add(node, "ana", "query")
    index = node.post("/db/execute?raft_index", ["CREATE TABLE t(x)"]).json["raft_index"]
    with ThreadPoolExecutor() as pool:
        pool.submit(node.post, "/db/execute?timeout=1h&db_timeout=1h", ["INSERT INTO t SELECT count(*) FROM generate_series(1, 1e15)"])
        wait_until(lambda: node.get("/status").json["store"]["raft"]["commit_index"] > index, "the committed write")
        clock.advance(3)
        removal = pool.submit(node.ask, "DELETE", "/users/ana")
        clock.advance_until(removal.done, "the timeout", step=2)
        assert removal.result().status == 503 and "nothing was changed" in removal.result().text
        wait_status([node], ana, 200)  # the clock may have jumped past the node's last comparison of users
        node.kill()


@pytest.mark.exhaustive
def test_a_node_that_may_not_know_a_user_sends_the_client_on(cluster, directory, make_node):
    leader = join(cluster, directory)
    replica = join(cluster, directory, "-raft-non-voter")
    ana = add(replica, "ana", "query")
    unjoined = make_node("3")
    unjoined.launch("-auth", leader.users, "-join", f"127.0.0.1:{free_ports(1)[0]}", "-join-attempts", "1000", "-join-as", "admin")
    unjoined.wait_log("cluster] ")
    assert status(unjoined, ana) == 503
    shell = subprocess.run([RQLITE, "-p", str(unjoined.http), "-a", f"127.0.0.1:{leader.http}", "-u", ana, "SELECT 6 * 7"],
                           text=True, capture_output=True, timeout=PATIENCE, check=False)
    assert shell.returncode == 0 and "42" in shell.stdout
    leader.kill()
    wait_status([replica], "bob:unheard", 503)
    assert status(replica, ana) == 200


def test_bad_requests_change_nothing(guarded):  # noqa: F811
    node = guarded([ADMIN, user("*", "", "ready")])
    add(node, "ana", "query:a")
    before = node.get("/users").text
    for name, body, code, words in [
            ("ana", {"exists": False}, 409, "already exists"), ("bob", {"exists": True, "perms": []}, 404, 'no user "bob"'),
            *(("bob", body, 404, 'no user "bob"') for body in ({}, {"new_password": True}, {"grant": ["query"]})),
            ("bob/", {"perms": []}, 400, "slash"), ("%2e%2e%2e", {"perms": []}, 400, "dots"),
            ("admin", {"perms": []}, 409, "users file"), ("*", {}, 400, "name"), ("a%3Ab", {}, 400, "colon"),
            ("%ff", {}, 400, "UTF-8"), ("x" * 256, {}, 400, "255"), ("ana", {"perm": ["all"]}, 400, "perm"),
            ("ana", {"perms": "all"}, 400, "arrays"), ("ana", {"perms": [1]}, 400, "not a text"),
            ("ana", {"grant": ["qeury"]}, 400, '"qeury", which does not exist'), ("ana", {"grant": ["execute"]}, 400, "no effect"),
            ("ana", {"revoke": ["query"]}, 400, "does not have"), ("ana", {"password": "plain"}, 400, "hash"),
            ("ana", {"password": SHA512[:-1]}, 400, "incomplete"), ("ana", {"username": "bob"}, 400, "differs"),
            *(("ana", {"expires": when}, 400, "30d") for when in ("soon", "d", "-1d", "2020-01-01", "2999-02-30", 30)),
            ("ana", "{", 400, "not valid JSON"), ("ana", [], 400, "object")]:
        response = node.ask("PUT", "/users/" + name, body)
        assert response.status == code and words in response.json["error"], (name, body, response)
    assert [node.ask("DELETE", "/users/" + name).status for name in ("admin", "bob", "")] == [409, 404, 404]
    assert node.get("/users").text == before and status(node, LOGIN) == 200


def test_only_a_user_with_all_manages_users(guarded, make_node):  # noqa: F811
    node = guarded([ADMIN])
    ana = as_user(add(node, "ana", "query", "execute", "load", "backup", "status", "join", "remove", "leader-ops"))
    for method, path in ("GET", "/users"), ("PUT", "/users/ana"), ("DELETE", "/users/ana"):
        response = node.ask(method, path, {"perms": ["all"]}, headers=ana)
        assert response.status == 401 and response.headers["Rqlite-Missing-Permission"] == "all"
    assert node.get("/users", headers=as_user(add(node, "root", "all"))).status == 200
    assert "-auth" in put(make_node("2").start(), "ana", 409)["error"]


def test_a_revocation_ends_an_idle_stream_and_an_open_connection(guarded):  # noqa: F811
    node = guarded([ADMIN])
    node.execute("CREATE TABLE t(x)")
    ana, connection = as_user(add(node, "ana", "query", "changes")), node.connect()
    assert node.get(SELECT, headers=ana, connection=connection).status == 200
    with followers.Stream(node, headers=ana) as stream:
        node.ask("DELETE", "/users/ana")
        assert node.get(SELECT, headers=ana, connection=connection).status == 401
        assert "the users have changed" in json.dumps([message.data for message in iter(stream.message, None)])
    connection.close()


def test_simultaneous_grants_are_all_kept(guarded):  # noqa: F811
    node = guarded([ADMIN])
    add(node, "ana", "ui")
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda i: put(node, "ana", grant=[f"query:t{i}"]), range(40)))
    assert len(node.get("/users").json[0]["perms"]) == 41


def test_the_saved_list_works_as_a_file_and_as_requests(guarded, make_node, directory):  # noqa: F811
    node = guarded([ADMIN])
    ana = add(node, "ana", "query", expires="30d")
    [saved] = node.get("/users").json
    node.ask("DELETE", "/users/ana")
    assert "password" not in put(node, "ana", **saved) and status(node, ana) == 200
    assert put(node, "old", **saved | {"username": "old", "expires": "2020-01-31T18:00:00.250+01:00"})["expires"] == "2020-01-31T17:00:00Z"
    assert status(node, ana.replace("ana", "old", 1)) == 401
    write_users(path := os.path.join(directory, "saved.json"), [saved, user("*", "", "ready")])
    assert status(make_node("2").start("-auth", path), ana) == 200


@pytest.mark.exhaustive
def test_the_file_wins_and_stays_valid(guarded, users_file):  # noqa: F811
    node = guarded([ADMIN])
    ana, bob = add(node, "ana", "query"), add(node, "bob", "query:t")
    write_users(users_file, [ADMIN, user("ana", "other", "query"), user("*", "", "backup")])
    wait_status([node], "ana:other", 200)
    assert (status(node, ana), status(node, bob)) == (401, 401)
    node.wait_log('cannot log in here: user "bob"')


@pytest.mark.exhaustive
def test_users_survive_a_kill_a_snapshot_a_load_and_a_new_member(cluster, directory):
    node = join(cluster, directory)
    empty = node.get("/db/backup").body
    ana, bob = add(node, "ana", "query"), add(node, "bob", "query")
    node.write("CREATE TABLE t(x)")
    assert node.post("/snapshot?trailing_logs=1").status == 200
    node.ask("DELETE", "/users/bob")
    eve = add(node, "eve", "query")
    assert node.post("/db/load", empty, headers={"Content-Type": "application/octet-stream"}).status == 200
    node.kill()
    node.launch()

    def first_status():
        try:
            return (code := status(node, eve)) != 503 and (code, status(node, ana), status(node, bob))
        except OSError:
            return None
    assert wait_until(first_status, "the restart", pause=0.001) == (200, 200, 401)
    join(cluster, directory)
    for login, expected in (ana, 200), (bob, 401), (eve, 200):
        wait_status(cluster.nodes, login, expected)


@pytest.mark.exhaustive
def test_a_user_expires(cluster, directory, clock):
    node = join(cluster, directory, env=clock.env())
    ana, bob = add(node, "ana", "query", expires="1h"), add(node, "bob", "query", expires="1h")
    put(node, "bob", expires=None)
    assert status(node, ana) == 200
    clock.ahead(3601)
    wait_status([node], ana, 401)
    assert status(node, bob) == 200


@pytest.mark.exhaustive
def test_a_node_that_is_cut_off_refuses_them_after_a_minute_and_after_a_restart(cluster, directory, clock_library):
    leader = join(cluster, directory)
    clock = Clock(clock_library, os.path.join(directory, "clock"))
    replica = join(cluster, directory, "-raft-non-voter", env=clock.env())
    ana = add(replica, "ana", "query")
    replica.write("CREATE TABLE t(x)")
    replica.wait_rows("SELECT count(*) FROM t", [[0]])
    assert replica.post("/snapshot").status == 200
    leader.kill()
    assert status(replica, ana) == 200
    clock.advance_until(lambda: status(replica, ana) == 503, "the refusal", step=61)
    assert "caught up" in replica.get(SELECT, headers=as_user(ana)).text and status(replica, LOGIN) == 200
    replica.kill()
    replica.launch()
    replica.wait_log("cluster] ")
    assert status(replica, ana) == 503
    leader.start()
    wait_status(cluster.nodes, ana, 200)


@pytest.mark.exhaustive
def test_a_different_users_file_is_reported_until_it_is_repaired(cluster, directory, clock_library):
    clock = Clock(clock_library, os.path.join(directory, "clock"))
    leader = join(cluster, directory, env=clock.env())
    same, other = (join(cluster, directory, "-raft-non-voter") for _ in range(2))
    bob = user("bob", "secret", "query", "ui")
    write_users(leader.users, [ADMIN, bob])
    write_users(same.users, [user("bob", "secret", "ui", "query"), ADMIN])
    wait_status([leader, same], "bob:secret", 200)
    wait_until(lambda: f"users file of node {other.id} has differed" in leader.log() or clock.advance(1), "the warning", pause=0.05)
    wait_health(cluster.nodes, other_users=[other.id])
    assert metric(same, "rqlite_cluster_other_users") == 1
    write_users(other.users, [ADMIN, bob])
    wait_health(cluster.nodes, other_users=[])


@pytest.mark.exhaustive
def test_no_password_or_hash_leaves_the_cluster(guarded, make_node, config, file, directory, users_file):  # noqa: F811
    backups = config(file, mode="incremental", no_compress=True)
    node = guarded([ADMIN])
    logins = [add(node, "in-the-base", "query")]
    node.write("CREATE TABLE t(x)")
    node.stop()
    node.start("-auth", users_file, "-auto-backup", backups, "-query-log", "stderr")
    wait_backed_up(node)
    logins.append(add(node, "in-the-log", "query"))
    node.write("INSERT INTO t VALUES('plain to see')")
    wait_backed_up(node)
    stored = b"".join(path.read_bytes() for path in Path(file.path + ".history").rglob("*") if path.is_file())
    assert b"plain to see" in stored
    shown = stored + node.log().encode() + b"".join(node.get(path).body for path in ("/status", "/debug/vars", "/db/backup"))
    for secret in [entry["password"] for entry in node.get("/users").json] + [login.partition(":")[2] for login in logins]:
        assert secret.encode() not in shown
    restored = make_node("2")
    restored.login = LOGIN
    restored.start("-auth", users_file, "-auto-restore", backups)
    assert restored.one("SELECT x FROM t") == "plain to see" and names(restored) == []


def test_the_shell_manages_users(guarded):  # noqa: F811
    node = guarded([ADMIN])

    def shell(*lines):
        return subprocess.run([RQLITE, "-p", str(node.http), "-u", LOGIN, *lines], text=True, capture_output=True, timeout=PATIENCE, check=False)
    password = shell(".user add 'Ana María' query:a query:b --expires 2099-01-31").stdout.removeprefix("password: ").strip()
    assert status(node, "Ana María:" + password) == 200
    assert shell(".user grant 'Ana María' ui", ".user revoke 'Ana María' query:a", ".mode csv", ".users").stdout.splitlines()[-1] == (
        "Ana María,query:b ui,2099-01-31T00:00:00Z")
    assert shell(".user expire 'Ana María' never", ".users").stdout.count("never") == 1
    assert shell(".user password 'Ana María'").stdout.startswith("password: ") and status(node, "Ana María:" + password) == 401
    assert "already exists" in shell(".user add 'Ana María' all --expires=1h").stderr
    assert 'no user "bob"' in shell(".user grant bob query").stderr
    for wrong in "", "add bob", "add bob query --expires", "add bob query --password x", "remove a b", "drop bob", "password a b", "expire a", "add --expires 1d a query", "remove ..":
        assert "usage: .user" in shell(".user " + wrong).stderr, wrong
    assert shell(".user remove 'Ana María'").returncode == 0 and names(node) == []
