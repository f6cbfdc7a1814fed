"""Who is no member, and no user, gets nothing at the port where nodes talk: no rows, no vote, no memory, and no place that
a member needs (rules T1, T3, E7)."""
import http.client
import json
import os
import select
import shutil
import socket
import threading
import time

import pytest

import peer as p
from certificates import Authority
from conftest import PATIENCE, SANITIZED, Cluster, Node, basic, wait_until
from peer import Peer, field, hello, look, node_part, prove, statements


def user(name, *perms):
    return {"username": name, "password": name, "perms": list(perms)}


PERMISSIONS = ["join", "join-read-only", "remove", "execute", "query", "status", "ready", "backup", "load", "snapshot",
               "leader-ops", "ui"]


def raft(node):
    return node.get("/status").json["store"]["raft"]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Two voters and a read-only node, who need a login for everything; tests leave it as it is."""
    root = str(tmp_path_factory.mktemp("strangers"))
    users = os.path.join(root, "users.json")
    with open(users, "w", encoding="ascii") as f:
        json.dump([user("admin", "all"), user("joiner", "join"), user("reader", "join-read-only"),
                   user("writer", "execute"), user("nobody", "ready")]
                  + [user("one-" + perm, perm) for perm in PERMISSIONS], f)

    def make_node(node_id):
        where = os.path.join(root, node_id)
        os.mkdir(where)
        node = Node(where, node_id)
        node.login = "admin:admin"
        return node

    c = Cluster(make_node)
    c.auth = ["-auth", users]
    try:
        c.add(*c.auth)
        c.add(*c.auth, "-join-as", "joiner")
        c.add(*c.auth, "-join-as", "reader", "-raft-non-voter")
        c.wait_voters(2)
        c[1].execute("CREATE TABLE t(x)", "INSERT INTO t VALUES('a row')")
        c.wait_same("SELECT x FROM t")
        yield c
    finally:
        for node in c.nodes:
            node.clean_up()


@pytest.fixture
def node(cluster):
    """The leader; nothing may have changed afterwards."""
    leader = cluster.leader()
    term = raft(leader)["term"]
    yield leader
    for n in cluster.nodes:
        assert n.alive(), n.log()[-2000:]
    assert cluster.leader() is leader and raft(leader)["term"] == term
    assert cluster.wait_same("SELECT x FROM t") == [["a row"]]


def known(node):
    """What a node keeps of its cluster's secret: (word, which, key)."""
    with open(node.in_data("cluster-secret"), encoding="ascii") as f:
        words = f.readline().split()
    return words[0], int(words[1], 16) if len(words) > 2 else 0, bytes.fromhex(words[-1])


def reader_keys(node):
    """What a read-only node proves itself with: {directory: key}; 1 stands for the key that older versions know."""
    with open(node.in_data("cluster-secret"), encoding="ascii") as f:
        lines = [line.split() for line in f if line.startswith(("reader", "bound"))]
    return {1 if word == "reader" else int(number, 16): bytes.fromhex(key) for word, number, key in lines}


def say(node, as_whom, kind=p.CALLS, proof=p.SECRET, bound=1, public=b"k" * 32):
    """Connect with all that a member's hello has."""
    seen = look(node)
    body = hello(kind, seen.cluster, as_whom.id, "127.0.0.1:%d" % as_whom.raft, "v1",
                 node_part(seen, proof, key=public, bound=bound))
    return Peer(node, body)


def as_member(node, as_whom, key, kind=p.CALLS, proof=p.SECRET, bound=1, public=b"k" * 32):
    """... and with the proof that this key gives; the connection, and what the node proved itself with."""
    c = say(node, as_whom, kind, proof, bound, public)
    assert c.greeted(), c.refusal
    theirs = c.until(p.PROOF, p.GOAWAY)
    c.send(p.frame(p.PROOF, prove(key, c.said, c.answer.body)))
    return c, theirs[3]


INSERT = statements("INSERT INTO t VALUES('forged')")
SELECT = statements("SELECT x FROM t")
WISHES = {
    "write": (p.SERVICE_DATABASE, p.EXECUTE, INSERT),
    "read": (p.SERVICE_DATABASE, p.QUERY, SELECT),
    "script": (p.SERVICE_DATABASE, p.SCRIPT, field(1, "INSERT INTO t VALUES('forged')")),
    "backup": (p.SERVICE_DATABASE, p.BACKUP, b""),
    "join": (p.SERVICE_CLUSTER, p.JOIN, field(1, "9") + field(2, "127.0.0.1:9") + field(3, 1) + field(10, bytes(31) + b"\x09")),
    "notify": (p.SERVICE_CLUSTER, p.NOTIFY, field(1, "9") + field(2, "127.0.0.1:9")),
    "remove": (p.SERVICE_CLUSTER, p.REMOVE, field(1, "2")),
    "step down": (p.SERVICE_CLUSTER, p.STEP_DOWN, b""),
    "secret": (p.SERVICE_RAFT, p.KEY, field(1, bytes(31) + b"\x09")),
    "entries": (p.SERVICE_RAFT, p.PIECES, field(1, 1) + field(2, 99)),
}


# --- who is a member -------------------------------------------------------------------------


@pytest.mark.parametrize("wish", WISHES)
def test_t1_a_member_s_hello_gives_no_rights(cluster, node, wish):
    """Repeated word for word, with every flag that a member sets, with and without the new part."""
    service, method, message = WISHES[wish]
    follower, seen = cluster.follower(), look(node)
    for flags in (0, p.OWN_AUTHORITY, p.OWN_AUTHORITY | p.FORWARDED):
        with say(node, follower) as c:
            messages, error = c.ask(service, method, message, flags=flags)
            assert not messages and "nauthorized" in error or "only members" in error, (messages, error)
        with Peer(node, hello(p.CALLS, seen.cluster, follower.id, "127.0.0.1:%d" % follower.raft)) as c:
            messages, error = c.ask(service, method, message, flags=flags)
            assert not messages and "nauthorized" in error or "only members" in error, (messages, error)


def test_t1_a_password_counts_for_what_its_user_may_do(node):
    with Peer(node, hello()) as c:
        assert c.ask(*WISHES["write"], user="nobody", password="nobody")[1] != ""
        assert c.ask(*WISHES["write"], user="writer", password="wrong")[1] != ""
        assert c.ask(*WISHES["read"], user="writer", password="writer")[1] != ""
        messages, error = c.ask(*WISHES["read"], user="admin", password="admin")
        assert error == "" and b"a row" in b"".join(messages)


# Who may call what; "load" gets as far as an empty file.
CALLS = [("write", "execute"), ("write, with rows", "query execute"), ("read", "query"), ("read and write", "query execute"), ("script", "load"), ("load", "load"),
         ("backup", "backup"), ("join", "join"), ("join as a reader", "join-read-only"), ("notify", "join"), ("remove", "remove"),
         ("step down", "leader-ops")]


def test_t1_each_permission_opens_its_calls_and_no_other(cluster):
    """On the leader and on others, which say no more to those who may not than that."""
    nobody = {"read and write": (p.SERVICE_DATABASE, p.QUERY, SELECT + field(4, 1)), "load": (p.SERVICE_DATABASE, p.LOAD, b""),
              "write": (p.SERVICE_DATABASE, p.EXECUTE, statements("UPDATE t SET x = x")),
              "write, with rows": (p.SERVICE_DATABASE, p.EXECUTE, SELECT + field(4, 1)),
              "script": (p.SERVICE_DATABASE, p.SCRIPT, field(1, "UPDATE t SET x = x")),
              "join": (p.SERVICE_CLUSTER, p.JOIN, field(2, "127.0.0.1:9") + field(3, 1)),
              "join as a reader": (p.SERVICE_CLUSTER, p.JOIN, field(2, "127.0.0.1:9")),
              "remove": (p.SERVICE_CLUSTER, p.REMOVE, field(1, "nobody")),
              "step down": (p.SERVICE_CLUSTER, p.STEP_DOWN, field(1, "nobody"))}
    for node in cluster.nodes:
        for call, needed in CALLS:
            for perm in PERMISSIONS:
                with Peer(node, hello()) as c:
                    messages, error = c.ask(*nobody.get(call) or WISHES[call], user="one-" + perm, password="one-" + perm)
                refused = "nauthorized" in error
                assert refused == (perm != needed), (call, perm, messages, error)
                assert not (refused and messages)


@pytest.mark.parametrize("user,method,key,printed", [("writer", p.EXECUTE, 8, 9), ("admin", p.QUERY, 11, 12)])
def test_t1_nobody_uses_up_another_user_s_idempotency_key(node, user, method, key, printed):
    """Else that user's write would be answered, and never made."""
    update = statements("UPDATE t SET x = x")
    with Peer(node, hello()) as c:
        for forged in (b"one-execute\0job", b"\0job", b"job", user.encode(), user.encode() + b"\0", b"adm\0job"):
            messages, error = c.ask(p.SERVICE_DATABASE, method, update + field(key, forged) + field(printed, b"1" * 16),
                                    user=user, password=user)
            assert not messages and "idempotency key has to begin with its user" in error, (forged, messages, error)
        messages, error = c.ask(p.SERVICE_DATABASE, method, update + field(key, user.encode() + b"\0job")
                                + field(printed, b"1" * 16), user=user, password=user)
        assert error == "" and messages


def test_t1_no_member_s_name_has_two_lines(node):
    """Who may add readers writes into no file of the cluster."""
    for name, at in (("z\nbad", "127.0.0.1:9"), ("z\x1b[2J", "127.0.0.1:9"), ("z", "127.0.0.1:9\n")):
        answer = node.post("/join", {"id": name, "addr": at, "voter": False}, headers={"Authorization": basic("admin:admin")})
        assert answer.status != 200 and "control characters" in answer.text, answer
        with Peer(node, hello()) as c:
            messages, error = c.ask(p.SERVICE_CLUSTER, p.JOIN, field(1, name) + field(2, at), user="admin", password="admin")
        assert not messages and "control characters" in error, (messages, error)
    with open(node.in_data("cluster-secret"), encoding="ascii") as f:
        assert "\nbad" not in f.read()


def test_t1_wrong_passwords_are_logged_and_slowed_down(node):
    """As on the HTTP port, where a few lines a second are enough, too."""
    errors = []
    with Peer(node, hello()) as c:
        for i in range(13):
            errors.append(c.ask(*WISHES["read"], user="admin", password="guess%d" % i)[1])
        assert all("nauthorized" in e for e in errors), errors
        assert c.ask(*WISHES["read"], user="admin", password="admin")[1] == ""  # it was right from here before
        line = node.wait_log("wrong password user=admin client=" + c.name)
    assert "guess" not in line
    streams = []
    with Peer(node, hello()) as c:  # all at once: those beyond what may wait are not looked at
        for i in range(20):
            streams.append(c.call(*WISHES["read"], user="admin", password="more%d" % i))
        assert b"too many wrong passwords" in c.until(p.END)[3]


def test_what_everybody_may_do_needs_no_look_at_a_password(make_node, tmp_path):
    (tmp_path / "users.json").write_text(json.dumps([user("admin", "all"), user("*", "query", "execute")]))
    node = make_node()
    node.login = "admin:admin"
    node.start("-auth", str(tmp_path / "users.json"))
    node.execute("CREATE TABLE t(x)")
    with Peer(node, hello()) as c:
        for i in range(20):
            c.call(*WISHES["write"], user="admin", password="guess%d" % i)
        assert c.ask(*WISHES["write"], user="admin", password="last")[1] == ""


def test_t1_guesses_at_one_port_count_at_the_other(node):
    held, request = [], "GET /status HTTP/1.1\r\nHost: x\r\nAuthorization: %s\r\n\r\n"
    for i in range(20):
        s = socket.create_connection(("127.0.0.1", node.http), 60)
        s.sendall((request % basic("one-ui:guess%d" % i)).encode())
        held.append(s)
    # Ten are answered at once, some later, and the rest are not looked at.
    wait_until(lambda: any(s.recv(100).startswith(b"HTTP/1.1 429 ") for s in select.select(held, [], [], 1)[0]), "too many")
    with Peer(node, hello()) as c:
        for i in range(3):
            c.call(*WISHES["read"], user="one-ui", password="other%d" % i)
        assert b"too many wrong passwords" in c.until(p.END)[3]
    for s in held:
        s.close()


def test_t1_a_proof_is_good_once(cluster, node):
    """With the secret at hand a test may speak as a member; with what it has heard it may not."""
    follower = next(n for n in cluster.nodes[:2] if n is not node)
    word, _, key = known(node)
    assert word == "secret" and known(follower)[2] == key
    c, theirs = as_member(node, follower, key)
    with c:
        assert theirs == prove(key, c.said, c.answer.body, dialer=False)
        # All that members do on their own authority: not reading, for example.
        assert "nauthorized" in c.ask(*WISHES["read"], flags=p.OWN_AUTHORITY)[1]
        assert "nauthorized" in c.ask(*WISHES["write"])[1]
        messages, error = c.ask(p.SERVICE_DATABASE, p.EXECUTE, statements("UPDATE t SET x = x"), flags=p.OWN_AUTHORITY)
        assert messages and error == ""
    for what in ("replayed", "reflected", "for another node", "with another key"):
        with say(node, follower) as again:
            assert again.greeted()
            heard = again.until(p.PROOF)[3]
            again.send(p.frame(p.PROOF, {
                "replayed": prove(key, c.said, c.answer.body),
                "reflected": heard,
                "for another node": prove(key, again.said.replace(b"v1", b"v2"), again.answer.body),
                "with another key": prove(bytes(32), again.said, again.answer.body)}[what]))
            assert b"does not know this cluster's secret" in again.closed(), what


def test_t1_a_voter_that_was_removed_writes_nothing(node, tmp_path):
    """It still knows the secret."""
    removed = Node(str(tmp_path), "removed")
    c, _ = as_member(node, removed, known(node)[2])
    with c:
        assert "not in the cluster" in c.ask(*WISHES["write"], flags=p.OWN_AUTHORITY)[1]
        assert "nauthorized" in c.ask(*WISHES["join"], flags=p.OWN_AUTHORITY)[1]


def raft_message(kind, frm, to, term, **fields):
    numbers = {"last_index": 5, "last_term": 6, "prev_index": 9, "prev_term": 10, "commit": 11, "accepted": 17,
               "match": 18, "conflict_index": 20, "snap_index": 21, "snap_term": 22, "wanted": 29}
    return (field(1, kind) + field(2, to) + field(3, frm) + field(4, term)
            + b"".join(field(numbers[k], v) for k, v in fields.items()))


def speeches(frm, to):
    """What would change who leads, or what is in the log; every term far ahead."""
    far = 1000000
    return [raft_message(1, frm, to, far, last_index=far, last_term=far),                # pre-vote
            raft_message(3, frm, to, far, last_index=far, last_term=far),                # vote
            raft_message(5, frm, to, far, prev_index=0, prev_term=0, commit=1),          # append, as a leader
            raft_message(6, frm, to, far, accepted=1, match=far),                        # "you lead no more"
            raft_message(7, frm, to, far, snap_index=far, snap_term=far),                # a snapshot is offered
            raft_message(9, frm, to, far)]                                               # campaign now


def test_t1_consensus_and_snapshots_are_for_members(cluster, node):
    follower = next(n for n in cluster.nodes[:2] if n is not node)
    for target in cluster.nodes:
        frm = node if target is not node else follower
        with say(target, frm, p.RAFT) as c:  # it need not get that far
            for m in speeches(frm.id, target.id):
                c.send(p.frame(p.CALL, p.text(p.meta()) + m, p.MESSAGE_HERE, 1, p.SERVICE_RAFT, p.STEP))
            c.closed()
        for kind in (p.CALLS, p.BULK):
            with say(target, frm, kind) as c:
                assert "members" in c.ask(p.SERVICE_RAFT, p.STEP, speeches(frm.id, target.id)[1], flags=p.OWN_AUTHORITY)[1]
                snapshot = field(1, field(1, 1000000) + field(2, 1000000))
                assert "members" in c.ask(p.SERVICE_RAFT, p.INSTALL_SNAPSHOT, snapshot)[1]


def test_t1_a_read_only_node_neither_leads_nor_writes(cluster, node):
    """It was let in by a permission to read; it has a key for itself, and says with it what a leader would."""
    reader = cluster[3]
    bound, key = max(reader_keys(reader).items())
    assert bound > 1
    voter = next(n for n in cluster.nodes[:2] if n is not node)
    for target in cluster.nodes[:2]:
        c, _ = as_member(target, reader, key, p.RAFT, p.READER, bound)
        with c:
            c.send(p.frame(p.CALL, p.text(p.meta()), 0, 1, p.SERVICE_RAFT, p.STEP))
            for m in speeches(reader.id, target.id):
                c.send(p.frame(p.MESSAGE, m, 0, 1))
            c.send(p.frame(p.PING, bytes(8)))
            assert c.until(p.PONG, p.GOAWAY)[0] == p.PONG  # all of it was heard
        c, _ = as_member(target, reader, key, p.CALLS, p.READER, bound)
        with c:
            assert "nauthorized" in c.ask(*WISHES["write"], flags=p.OWN_AUTHORITY)[1]
            assert "members that vote" in c.ask(p.SERVICE_RAFT, p.INSTALL_SNAPSHOT)[1]
            assert "members that vote" in c.ask(*WISHES["entries"])[1]
        for proof in (p.SECRET, p.READER):  # under a voter's name
            with say(target, voter if target is node else node, p.CALLS, proof) as c:
                assert c.greeted()
                c.until(p.PROOF)
                c.send(p.frame(p.PROOF, prove(key, c.said, c.answer.body)))
                assert b"does not know this cluster's secret" in c.closed()
    # Its users' queued writes are theirs.
    for login, rows in (("writer:writer", 1), ("reader:reader", 0)):
        headers = {"Authorization": basic(login)}
        answer = reader.post("/db/execute?queue&wait", ["INSERT INTO t VALUES('queued')"], headers=headers)
        assert (answer.status == 200) == bool(rows), answer
        assert node.execute("DELETE FROM t WHERE x = 'queued'")[0].get("rows_affected", 0) == rows


def as_reader(cluster, node, kind):
    bound, key = max(reader_keys(cluster[3]).items())
    return as_member(node, cluster[3], key, kind, p.READER, bound)[0]


@pytest.mark.parametrize("short", [b"\x82\x01\x00", b"\xe0\x07\x00", b"\x08\x00"])
def test_t3_no_member_has_millions_of_fields_decoded(cluster, node, short):
    many = short * 1000000
    with as_reader(cluster, node, p.RAFT) as c:
        assert "over the limit of 16384" in c.ask(p.SERVICE_RAFT, p.STEP, many)[1]
    with as_reader(cluster, node, p.BULK) as c:
        assert "fields" in c.ask(p.SERVICE_DATABASE, p.LOAD, many, user="admin", password="admin")[1]
    voter = next(n for n in cluster.nodes[:2] if n is not node)
    with as_member(node, voter, known(voter)[2], p.RAFT)[0] as c:
        assert "fields" in c.ask(p.SERVICE_RAFT, p.STEP, many)[1]


def test_t3_a_read_only_node_does_not_keep_the_leader_sending_snapshots(cluster, node):
    """It may ask with every answer, and gets one only now and then."""
    reader = cluster[3]
    bound, key = max(reader_keys(reader).items())
    wish = raft_message(6, reader.id, node.id, raft(node)["term"], accepted=1, match=0, wanted=1)

    def sent():
        return reader.get("/debug/vars").json["mux"]["num_connections_handled"]
    before, since, lines = sent(), time.monotonic(), node.log().count("\n")
    c, _ = as_member(node, reader, key, p.RAFT, p.READER, bound)
    with c:
        c.send(p.frame(p.CALL, p.text(p.meta()), 0, 1, p.SERVICE_RAFT, p.STEP))
        while time.monotonic() < since + 3:
            c.send(p.frame(p.MESSAGE, wish, 0, 1))
            time.sleep(0.002)
    wait_until(lambda: sent() > before, "a snapshot")
    assert sent() - before <= (time.monotonic() - since) / 0.1 + 3
    assert node.log().count("\n") - lines < 8


def test_t3_a_read_only_node_does_not_fill_the_log(cluster, node):
    lines = node.log().count("\n")
    with as_reader(cluster, node, p.RAFT) as c:
        for kind in range(100, 300):
            assert "unknown type" in c.ask(p.SERVICE_RAFT, p.STEP, field(1, kind))[1]
    assert node.log().count("\n") - lines < 10  # some may still be about the test before


def test_t1_who_was_a_read_only_node_passes_for_no_later_one(cluster, node):
    def add():
        return cluster.add(*cluster.auth, "-join-as", "reader", "-raft-non-voter")

    def leave(n):
        assert node.ask("DELETE", "/remove", {"id": n.id}).status == 200
        cluster.nodes.remove(n)
        n.clean_up()
        shutil.rmtree(os.path.dirname(n.data))

    gone = add()
    old = reader_keys(gone)
    bound, key = max(old.items())
    before = [as_member(node, gone, key, kind, p.READER, bound)[0] for kind in (p.RAFT, p.CALLS)]
    leave(gone)
    for c in before:  # what it has begun, too
        with c:
            assert b"another part in the cluster now" in c.closed()
    with say(node, gone, p.RAFT, p.READER, bound) as c:
        c.greeted()
        assert b"is not known to be a member yet" in c.closed()
    c, _ = as_member(node, gone, key, p.CALLS, p.READER, bound)
    with c:
        assert "after a login only" in c.ask(p.SERVICE_DATABASE, p.EXECUTE, bytes(100000))[1]
    later = add()
    new = reader_keys(later)
    assert later.id == gone.id and len(old) == len(new) == 2 and old[1] == new[1] and max(old) != max(new)
    wait_until(lambda: cluster.members()[later.id]["reachable"], "the later one")
    for bound, key in old.items():
        with say(node, gone, p.RAFT, p.READER, bound) as c:
            c.greeted()
            assert b"is not known to be a member yet" in c.closed()
        # It can't have the other one listed where it is, nor be told its key.
        c, _ = as_member(node, gone, key, p.CALLS, p.READER, bound)
        with c:
            assert "only members receive" in c.ask(*WISHES["secret"])[1]
    # Nor with the public key that the other one shows to everybody.
    c, _ = as_member(node, gone, old[1], p.CALLS, p.READER, public=look(later).key)
    with c:
        messages, error = c.ask(*WISHES["secret"])
        assert not messages and "once it was found at its address" in error
    c, _ = as_member(node, later, new[max(new)], p.RAFT, p.READER, max(new))
    with c:
        c.send(p.frame(p.PING, bytes(8)))
        assert c.until(p.PONG, p.GOAWAY)[0] == p.PONG
    # One that was let in by an older version gets the other key when it has been found where it is listed, also
    # if it hears the leader before it has reached it: which of the two comes first is chance.
    later.flags = [f for f in later.flags if f != "-join" and not f.startswith("127.0.0.1:")]
    for _ in range(4):
        later.stop()
        with open(later.in_data("cluster-secret"), encoding="ascii") as f:
            first = f.readline()
        with open(later.in_data("cluster-secret"), "w", encoding="ascii") as f:
            f.write(first)
        later.start()
        wait_until(lambda: reader_keys(later) == new, "its keys")
    leave(later)


# --- who is said to belong elsewhere ------------------------------------------------------------


@pytest.fixture
def caller():
    """Listens where a stranger says that he can be reached."""
    with socket.create_server(("127.0.0.2", 0)) as listener:
        listener.settimeout(PATIENCE)
        yield listener


def pretend(node, caller, context=None):
    """Look for a member there, as nodes of another cluster do; the address that is given."""
    at = "127.0.0.2:%d" % caller.getsockname()[1]
    s = socket.create_connection(("127.0.0.1", node.raft), PATIENCE)
    if context:
        s = context.wrap_socket(s, server_hostname="127.0.0.1")
    with Peer(node, hello(p.RAFT, 12345, "evil", at), s) as c:
        assert not c.greeted() and b"belongs to cluster" in c.refusal
    return at


@pytest.mark.parametrize("certified", [False, True])
def test_t1_a_node_with_users_is_not_disowned_by_a_stranger(make_node, directory, caller, certified):
    """Nor does it call him, or tell its operator what he says.  A certificate makes nobody a user."""
    users = os.path.join(directory, "users.json")
    with open(users, "w", encoding="ascii") as f:
        json.dump([user("admin", "all")], f)
    flags, context = ["-auth", users], None
    if certified:
        ca = Authority(directory)
        own, client = ca.issue("node"), ca.issue("client", sans="IP:127.0.0.2")
        flags += ["-node-cert", own.cert, "-node-key", own.key, "-node-ca-cert", ca.cert, "-node-verify-client"]
        context = ca.context(client)
    node = make_node()
    node.login = "admin:admin"
    node.start(*flags)
    at = pretend(node, caller, context)
    line = node.wait_log("looks for a member at this node's address")
    assert at not in line and "evil" not in line
    assert not select.select([caller], [], [], 1)[0]
    node.execute("CREATE TABLE t(x)")
    node.restart()
    node.execute("INSERT INTO t VALUES(1)")


def test_t3_who_is_asked_about_a_node_answers_briefly(make_node, caller):
    """Without users a node does ask; an answer longer than any node's is not taken."""
    node = make_node()
    node.start()
    at = pretend(node, caller)
    with Peer(None, s=caller.accept()[0]) as c:
        assert c.greeted()
        c.send(p.PREFACE + p.frame(p.HELLO, hello(p.CALLS, name="evil", address=at)))
        stream = c.until(p.CALL)[2]
        c.send(p.frame(p.MESSAGE, field(1, "x" * 20000) + field(7, "evil") + field(8, at) + field(13, 1), p.LAST, stream))
        assert c.until(p.CANCEL, p.GOAWAY)
    node.execute("CREATE TABLE t(x)")


# --- the secret ------------------------------------------------------------------------------


def test_t1_the_secret_is_in_one_file_only(cluster, node):
    _, _, key = known(node)
    node.post("/snapshot")
    everywhere = {"log": node.log().encode(), "status": node.get("/status").body, "backup": node.get("/db/backup").body,
                  "dump": node.get("/db/backup?fmt=sql").body, "metrics": node.get("/metrics").body}
    for where, _, names in os.walk(node.data):
        for name in names:
            path = os.path.join(where, name)
            if name != "cluster-secret" and os.path.isfile(path):
                with open(path, "rb") as f:
                    everywhere[path] = f.read()
    for where, content in everywhere.items():
        assert key not in content and key.hex().encode() not in content, where
    assert len(everywhere) > 6
    for n in cluster.nodes:
        assert os.stat(n.in_data("cluster-secret")).st_mode & 0o777 == 0o600


def test_founders_come_to_one_secret(make_node):
    c = Cluster(make_node)
    nodes = c.nodes = [make_node(str(i)) for i in (1, 2, 3)]
    where = ",".join("127.0.0.1:%d" % n.raft for n in nodes)
    for n in nodes:
        n.launch("-bootstrap-expect", "3", "-join", where)
    for n in nodes:
        n.wait_ready()
    c.wait_secret()
    # Somebody else has the address of one of them, and says what it would say: he is told nothing.
    leader = next(n for n in nodes if raft(n)["state"] == "Leader")
    gone = next(n for n in nodes if n is not leader)
    gone.kill()
    with p.Thief(gone.raft) as thief:
        for proof in (p.NOTHING, p.MET, p.SECRET) * 2:
            with thief.take() as c:
                node = node_part(c.answer, proof, c.answer.secret if proof == p.SECRET else 0)
                c.send(p.PREFACE + p.frame(p.HELLO, hello(c.answer.kind, c.answer.cluster, gone.id, "127.0.0.1:%d" % gone.raft,
                                                          "v1", node)))
                c.send(p.frame(p.PROOF, bytes(32)) if proof else p.frame(p.PING, bytes(8)))
                f = c.until(p.CALL, p.PROOF, p.GOAWAY)
                assert f is None or f[0] == p.GOAWAY, f
    gone.start()
    leader.execute("CREATE TABLE t(x)")


@pytest.mark.exhaustive
def test_a_cluster_whose_nodes_have_all_forgotten_the_secret_draws_another(make_node):
    """So a voter that was removed knows it no more."""
    def settled():
        paths = [n.in_data("cluster-secret") for n in c.nodes]
        return all(os.path.exists(path) and b"owed" not in open(path, "rb").read() for path in paths)
    c = Cluster(make_node)
    c.start(4)
    c.add("-raft-non-voter")
    leader, removed = c.leader(), c.follower()
    removed.kill()
    leader.execute("CREATE TABLE t(x)", "INSERT INTO t VALUES(1)")
    assert leader.ask("DELETE", "/remove", {"id": removed.id}).status == 200
    c.nodes.remove(removed)
    wait_until(settled, "a secret")
    old = known(leader)
    for n in c.nodes:
        n.stop()
        os.unlink(n.in_data("cluster-secret"))
    for n in c.nodes:
        n.launch()
    for n in c.nodes:
        n.wait_ready()
    wait_until(settled, "another secret")
    assert known(leader)[2] != old[2]
    assert c.wait_same("SELECT x FROM t") == [[1]]
    for n in c.nodes:
        with say(n, removed) as again:
            assert again.greeted()
            again.until(p.PROOF)
            again.send(p.frame(p.PROOF, prove(old[2], again.said, again.answer.body)))
            assert b"does not know this cluster's secret" in again.closed()


def test_a_member_that_lost_the_secret_is_told_what_to_do(make_node):
    c = Cluster(make_node)
    c.start(2)
    first, second = c.nodes
    second.kill()
    os.unlink(second.in_data("cluster-secret"))
    flags, second.flags = second.flags, []
    second.launch()
    assert "start it with -join" in second.wait_log("does not know this cluster's secret")
    second.kill()
    second.flags = flags
    # Of two voters one has to be there for the other to be let in: its proof is the file.
    with open(first.in_data("cluster-secret"), encoding="ascii") as f:
        secret = f.read()
    with open(second.in_data("cluster-secret"), "w", encoding="ascii") as f:
        f.write(secret)
    second.start()
    c.wait_voters(2)


def test_readyz_says_what_a_member_without_the_secret_is_refused_for(make_node):
    c = Cluster(make_node)
    c.start(3)
    c.wait_secret()
    lost = c.nodes[2]
    lost.kill()
    with open(lost.in_data("cluster-secret"), "r+b") as f:
        f.truncate(10)
    flags, lost.flags = lost.flags, []
    lost.launch()
    lost.wait_log("there is no connection to node 1 at ")
    said = lost.get("/readyz").text
    assert "does not know this cluster's secret: if it is a member, start it with -join" in said, said
    assert "peers.json" not in said and "no response from node" not in lost.log()
    lost.kill()
    lost.flags = flags
    lost.start()
    c.wait_voters(3)


# --- places and memory -----------------------------------------------------------------------


def flood(node, count, data=b""):
    """So many connections that say this and no more."""
    out = []
    for _ in range(count):
        s = socket.socket()
        s.settimeout(10)
        try:
            s.connect(("127.0.0.1", node.raft))
            s.sendall(data)
        except OSError:
            pass
        out.append(s)
    return out


@pytest.mark.parametrize("said", ["nothing", "half", "hello"])
def test_t3_silent_connections_lock_nobody_out(cluster, node, said):
    """More than all limits together, on every node; then a member is new to the others, and writes are forwarded."""
    data = {"nothing": b"", "half": p.PREFACE, "hello": p.PREFACE + p.frame(p.HELLO, hello())}[said]
    silent = [s for n in cluster.nodes for s in flood(n, 700, data)]
    try:
        reader = cluster[3]
        reader.kill()
        reader.start()
        answer = reader.post("/db/execute", ["UPDATE t SET x = x"])
        assert answer.status == 200 and "error" not in answer.results[0], answer
        with Peer(node, hello()) as c:
            assert c.ask(*WISHES["read"], user="admin", password="admin")[1] == ""
        limit = 300 + 100  # guests, and what a node has open itself
        wait_until(lambda: len(os.listdir("/proc/%d/fd" % node.process.pid)) < limit, "the oldest to be closed")
    finally:
        for s in silent:
            s.close()


@pytest.mark.skipif(SANITIZED, reason="a sanitizer's memory is no measure")
def test_t3_strangers_pin_little_memory(node):
    """Messages that never end, as large as they may be, from as many connections as there may be."""
    before, peers = node.rss(), []
    for _ in range(300):
        c = Peer(node, hello())
        for _ in range(8):
            c.call(p.SERVICE_DATABASE, p.EXECUTE, bytes(15000), p.MESSAGE_HERE | p.MORE)
        c.call(p.SERVICE_DATABASE, p.EXECUTE, bytes(1000000), p.MESSAGE_HERE | p.MORE)
        peers.append(c)
    # From their address he might be thinned out with them, before his call is read.
    with Peer(node, hello(), s=socket.create_connection((node.host, node.raft), PATIENCE, ("127.0.0.2", 0))) as c:
        assert c.ask(*WISHES["read"], user="admin", password="admin")[1] == ""
    assert node.rss() - before < 48 << 20
    for c in peers:
        c.s.close()


def test_t3_answers_that_nobody_reads_are_counted(make_node):
    node = make_node().start("-http-max-memory", str(4 << 20))
    with Peer(node, hello()) as c:
        assert c.greeted()
        for _ in range(32):  # megabytes: more than the kernel keeps, half of what may be queued
            c.send(p.frame(p.PING, bytes(8)) * 44000)
        wait_until(lambda: c.send(p.frame(p.PING, bytes(8))) or c.over, "the node to hang up")


@pytest.mark.exhaustive
def test_t3_a_large_request_is_taken_after_a_login(node):
    large = statements("SELECT '%s'" % ("x" * 100000))
    with Peer(node, hello()) as c:
        assert "after a login only" in c.ask(p.SERVICE_DATABASE, p.QUERY, large, user="admin", password="admin")[1]
        assert c.ask(p.SERVICE_CLUSTER, p.INFO, user="admin", password="admin")[1] == ""
        assert c.ask(p.SERVICE_DATABASE, p.QUERY, large, user="admin", password="admin")[1] == ""


# --- settings --------------------------------------------------------------------------------


@pytest.mark.exhaustive
def test_e7_nodes_with_another_fk_refuse_each_other(make_node):
    c = Cluster(make_node)
    first = c.add()
    other = make_node("2")
    other.launch("-fk", "-join", "127.0.0.1:%d" % first.raft, "-join-attempts", "1")
    assert other.wait_end() == 1
    line = other.log()
    assert "node 2 runs with -fk=true, node 1 with -fk=false" in line or (
        "node 1 runs with -fk=false, node 2 with -fk=true" in line), line
    assert list(c.members()) == ["1"]
    other.start("-join", "127.0.0.1:%d" % first.raft)
    c.nodes.append(other)
    c.wait_voters(2)
    # A member that comes back with another one takes no part, and both sides say why.
    other.stop()
    other.launch("-fk")
    other.wait_log("-fk=true")
    first.wait_log("-fk=true")
    assert other.get("/readyz").status == 503
    other.stop()
    other.start("-fk=false")


@pytest.mark.soak
def test_e7_fk_is_changed_with_all_nodes_stopped(make_node):
    c = Cluster(make_node)
    c.start(3)
    c[1].execute("CREATE TABLE a(id INTEGER PRIMARY KEY)", "CREATE TABLE b(a REFERENCES a(id))", "INSERT INTO b VALUES(7)")
    c.wait_same("SELECT a FROM b")
    for n in c.nodes:
        n.stop()
    for n in c.nodes:
        n.launch(*n.flags, "-fk")
    for n in c.nodes:
        n.wait_ready()
    c.add("-fk")  # and learns nothing by applying what was written before
    assert c.wait_same("SELECT a FROM b") == [[7]]
    result = c.leader().execute("INSERT INTO b VALUES(8)", errors=True)[0]
    assert "FOREIGN KEY" in result.get("error", ""), result


@pytest.mark.soak
def test_e7_fk_is_changed_while_clients_write_and_a_node_is_down(make_node):
    """Whoever has which writes in its log then, each is applied as it was acknowledged."""
    c = Cluster(make_node)
    c.start(3)
    c[1].execute("CREATE TABLE a(id INTEGER PRIMARY KEY)", "CREATE TABLE b(n INTEGER PRIMARY KEY, a REFERENCES a(id))")
    acknowledged = []

    def write(node, first):
        for n in range(first, first + 1000000):
            try:
                results = node.post("/db/execute", [["INSERT INTO b VALUES(?, 7)", n]]).json.get("results")
            except (OSError, ValueError, http.client.HTTPException):
                return
            if not results or "error" in results[0]:
                return
            acknowledged.append(n)
    writers = [threading.Thread(target=write, args=(n, i * 1000000)) for i, n in enumerate(c.nodes)]
    for w in writers:
        w.start()
    wait_until(lambda: len(acknowledged) > 100, "some writes")
    c[3].kill()
    writers[2].join()
    for n in c.nodes[:2]:
        assert n.post("/snapshot").status == 200
    for n in c.nodes[:2]:
        n.stop()
    for w in writers:
        w.join()
    for n in c.nodes:
        n.launch(*n.flags, "-fk")
    for n in c.nodes:
        n.wait_ready()
    there = {row[0] for row in c.wait_same("SELECT n FROM b")}
    assert there.issuperset(acknowledged)
    result = c.leader().execute("INSERT INTO b VALUES(-1, 8)", errors=True)[0]
    assert "FOREIGN KEY" in result.get("error", ""), result
