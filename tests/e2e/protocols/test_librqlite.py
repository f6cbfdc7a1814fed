"""The C client as its users have it: installed, a program built with pkg-config, real nodes."""
import json
import os
import re
import shutil
import subprocess
import threading

import pytest

from certificates import Authority
from conftest import PATIENCE, ROOT, SANITIZED, VARIANT, shared_data, wait_until
from test_changes_on_the_raft_port import written

SANITIZE = {"asan": "-fsanitize=address,undefined", "tsan": "-fsanitize=thread"}.get(VARIANT, "")
TOP = ["USA|523.06", "Canada|303.96", "France|195.1", "Brazil|190.1", "Germany|156.48"]


def check(*command, **more):
    done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          check=False, timeout=600, **more)
    assert done.returncode == 0, done.stdout.decode()[-4000:]
    return done.stdout.decode()


@pytest.fixture(scope="module")
def tree(tmp_path_factory):
    """The library installed, and a copy of the example beside it."""
    root = tmp_path_factory.mktemp("installed")
    env = {k: v for k, v in os.environ.items() if k not in ("MAKEFLAGS", "MAKELEVEL")}
    # A sysroot would also move the paths of the other libraries. DESTDIR only prevents ldconfig.
    check("make", "-C", ROOT, "--no-print-directory", "install-client", "DESTDIR=/", "PREFIX=%s/usr" % root,
          "VARIANT=" + VARIANT, env=env)
    shutil.copytree(os.path.join(ROOT, "clients", "c", "example"), root / "example")
    return root


def build(tree, *args):
    env = dict(os.environ, PKG_CONFIG_PATH="%s/usr/lib/pkgconfig:%s" % (tree, os.environ.get("PKG_CONFIG_PATH", "")))
    check("make", "-C", str(tree / "example"), "-B", "CFLAGS=-Werror " + SANITIZE, *args, env=env)
    program = str(tree / "example" / "chinook")
    if args:
        kept = program + "-static"
        os.rename(program, kept)
        return kept
    return program


@pytest.fixture(scope="module")
def programs(tree):
    return {"static": build(tree, "STATIC=1"), "shared": build(tree)}


@pytest.fixture(params=["shared", "static"])
def chinook(request, tree, programs):
    """A function that runs the example on some nodes."""
    return Chinook(programs[request.param], tree)


@pytest.fixture
def shared_chinook(tree, programs):
    return Chinook(programs["shared"], tree)


class Chinook:
    def __init__(self, program, tree):
        self.program = program
        self.env = dict(os.environ, LD_LIBRARY_PATH="%s/usr/lib" % tree)

    def start(self, nodes, *args, **more):
        where = ",".join("127.0.0.1:%d" % n.raft for n in nodes)
        return subprocess.Popen([self.program, where, *args], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, text=True, env=dict(self.env, **more))

    def __call__(self, nodes, *args, status=0, **more):
        p = self.start(nodes, *args, **more)
        out = p.communicate(timeout=PATIENCE * 3)[0]
        assert p.returncode == status, out
        return out.splitlines()


def test_only_the_api_is_visible(tree):
    exported = check("nm", "-D", "--defined-only", "%s/usr/lib/librqlite.so.0" % tree)
    names = {line.split()[-1].split("@")[0] for line in exported.splitlines()} - {"RQLITE_0"}
    with open(tree / "usr/include/rqlite.h", encoding="utf-8") as f:
        header = f.read()
    declared = set(re.findall(r"\b(rqlite_[a-z_]+)\(", header.split("#ifndef RQLITE_H")[1]))
    inline = set(re.findall(r"static inline struct rqlite_value (rqlite_[a-z]+)\(", header))
    assert {n for n in names if n.startswith("rqlite_")} == declared - inline
    if not SANITIZED:
        assert names == declared - inline
        kept = check("nm", "-g", "--defined-only", "%s/usr/lib/librqlite.a" % tree)
        assert {line.split()[2] for line in kept.splitlines() if len(line.split()) == 3} == names
    for word in ("protobuf-c/", "event2/", "evbuffer", "Protobuf"):
        assert word not in header


def test_the_header_is_fit_for_c_and_cpp_alone(tree, tmp_path):
    source = tmp_path / "t.c"
    source.write_text("#include <rqlite.h>\nint main(void) { return rqlite_null().type + (int)rqlite_text(\"\").len; }\n")
    include = "-I%s/usr/include" % tree
    check("cc", "-std=c11", "-Wall", "-Wextra", "-Wpedantic", "-Werror", include, "-c", str(source), "-o", "/dev/null")
    if shutil.which("c++"):
        check("c++", "-x", "c++", "-std=c++11", "-Wall", "-Wextra", "-Werror", include, "-c", str(source), "-o",
              "/dev/null")


@pytest.mark.exhaustive
@pytest.mark.soak("shared")
def test_chinook_on_one_node(node, chinook):
    node.start()
    nodes = [node]
    chinook(nodes, "load", shared_data("chinook.sql"))
    assert chinook(nodes, "top")[1:] == TOP
    assert chinook(nodes, "query", "SELECT Name FROM Artist WHERE ArtistId = CAST(? AS INT)", "90") == ["Name",
                                                                                                     "Iron Maiden"]
    assert chinook(nodes, "query", "SELECT count(*) FROM Customer WHERE LastName = ?", "Köhler") == ["count(*)", "1"]
    assert len(chinook(nodes, "query", "SELECT a.Name, b.* FROM Track a, Track b WHERE b.TrackId < 11")) == 35031
    assert chinook(nodes, "stock", "500") == ["500 stocked, 0 failed"]
    assert chinook(nodes, "query", "SELECT count(*) FROM Track WHERE Name = 'Silence'") == ["count(*)", "500"]
    sold = chinook(nodes, "sell", "20")
    assert sold == ["%d sold %d" % (i, 412 + i) for i in range(1, 21)]
    assert chinook(nodes, "query", "SELECT * FROM nowhere", status=1) == ["chinook: no such table: nowhere"]
    assert "attempt to change database" in chinook(nodes, "query", "DELETE FROM Track", status=1)[0]


@pytest.mark.exhaustive
def test_types_come_back_as_they_are(node, shared_chinook):
    node.start()
    out = shared_chinook([node], "query", "SELECT 9223372036854775807, -0.5, NULL, x'00ff', '', 'é', typeof(?)", "x")
    assert out[1] == "9223372036854775807|-0.5|NULL|<2 bytes>||é|text"


def test_users_and_passwords(node, shared_chinook, directory):
    auth = os.path.join(directory, "auth.json")
    with open(auth, "w", encoding="ascii") as f:
        f.write('[{"username": "bob", "password": "secret", "perms": ["query"]},'
                ' {"username": "*", "perms": ["status", "ready"]}]')
    node.start("-auth", auth)
    bob = {"RQLITE_USER": "bob", "RQLITE_PASSWORD": "secret"}
    assert shared_chinook([node], "query", "SELECT 1", **bob) == ["1", "1"]
    assert shared_chinook([node], "query", "SELECT 1", status=1)[0].startswith("chinook: unauthorized")
    assert "unauthorized" in shared_chinook([node], "sell", "1", **bob)[0]


@pytest.mark.exhaustive
def test_a_follower_leads_to_the_leader(cluster, chinook):
    cluster.start(3)
    chinook([cluster.follower()], "load", shared_data("chinook.sql"))
    assert chinook([cluster.follower()], "top")[1:] == TOP
    assert chinook(cluster.nodes, "stock", "200") == ["200 stocked, 0 failed"]


def rest_of(process):
    """The lines that readline() has left.  Not by communicate(), which passes over what readline() has read ahead."""
    lines = process.stdout.read().splitlines()
    process.wait(PATIENCE * 3)
    return lines


@pytest.mark.exhaustive
@pytest.mark.usefixtures("brisk")
def test_the_leader_is_killed_under_writes(cluster, shared_chinook):
    total = 600
    cluster.start(3)
    shared_chinook(cluster.nodes, "load", shared_data("chinook.sql"))
    selling = shared_chinook.start(cluster.nodes, "sell", str(total))
    lines = [selling.stdout.readline() for _ in range(total // 3)]
    cluster.leader().kill()
    lines += rest_of(selling)
    assert selling.returncode == 0
    said = {int(line.split()[0]): line.split()[1] for line in lines}
    assert sorted(said) == list(range(1, total + 1))
    # The one write that was under way may be in doubt; after it the new leader was found.
    assert [i for i in said if said[i] == "failed"] == []
    assert sum(v == "unknown" for v in said.values()) <= 2
    assert said[total] == "sold"
    rows = cluster.wait_same("SELECT BillingCity FROM Invoice WHERE BillingCity LIKE 'sale %'")
    stored = [int(r[0].split()[1]) for r in rows]
    assert len(stored) == len(set(stored)), "a write was applied twice"
    assert {i for i in said if said[i] == "sold"} <= set(stored)


@pytest.mark.soak
@pytest.mark.usefixtures("brisk")
def test_the_leader_is_killed_under_an_event_loop(cluster, shared_chinook):
    cluster.start(3)
    shared_chinook(cluster.nodes, "load", shared_data("chinook.sql"))
    stocking = shared_chinook.start(cluster.nodes, "stock", "20000")
    leader = cluster.leader()

    def some():
        return leader.one("SELECT count(*) FROM Track WHERE Name = 'Silence'", params="?level=none") > 500

    wait_until(some, "writes to be under way")
    leader.kill()
    last = stocking.communicate(timeout=PATIENCE * 3)[0].splitlines()[-1]
    stocked, failed = map(int, re.fullmatch(r"(\d+) stocked, (\d+) failed", last).groups())
    assert stocked + failed == 20000 and failed <= 32, last
    (count,), = cluster.wait_same("SELECT count(*) FROM Track WHERE Name = 'Silence'")
    assert stocked <= count <= stocked + failed


def sell_while_the_leader_stops(cluster, chinook, **settings):
    """The write that is on its way when the node closes the connection is in doubt, as the library's README says."""
    selling = chinook.start(cluster.nodes, "sell", "400", **settings)
    lines = [selling.stdout.readline() for _ in range(100)]
    cluster.leader().stop()  # in order: another takes over
    lines += rest_of(selling)
    unsold = [line for line in lines if line.split()[1] != "sold"]
    assert [line.split()[1] for line in unsold] in ([], ["unknown"]), unsold
    assert len(lines) == 400


@pytest.mark.soak
def test_a_leader_that_stops_in_order_costs_no_write(cluster, shared_chinook):
    cluster.start(3)
    shared_chinook(cluster.nodes, "load", shared_data("chinook.sql"))
    sell_while_the_leader_stops(cluster, shared_chinook)


# --- transactions -------------------------------------------------------------------------------------


def compiled(tree, name):
    """The program of clients/NAME.c, built against what is installed in tree."""
    program = str(tree / name)
    check("cc", "-Wall", "-Werror", *SANITIZE.split(), "-I%s/usr/include" % tree, "-o", program,
          os.path.join(ROOT, "tests/e2e/clients/%s.c" % name), "-L%s/usr/lib" % tree, "-lrqlite",
          "-Wl,-rpath,%s/usr/lib" % tree)
    return program


@pytest.fixture(scope="module")
def transact(tree):
    """A function that starts clients/transact.c on some nodes, and gives one that tells it a line."""
    program, started = compiled(tree, "transact"), []

    def start(*nodes, timeout_ms=60000):
        p = subprocess.Popen([program, ",".join("127.0.0.1:%d" % n.raft for n in nodes), str(timeout_ms)], stdin=subprocess.PIPE,
                             stdout=subprocess.PIPE, text=True, bufsize=1)
        started.append(p)

        def tell(line):
            p.stdin.write(line + "\n")
            return p.stdout.readline().strip()
        return tell

    yield start
    for p in started:
        p.communicate(timeout=PATIENCE)
    assert [p.returncode for p in started] == [0] * len(started)


COUNTER = ["CREATE TABLE counter(n INTEGER UNIQUE)", "INSERT INTO counter VALUES(0)"]
ABORTED = "the transaction has to be run again: transaction "


def test_a_transaction_is_all_or_nothing(node, transact):
    node.start()
    node.write(*COUNTER)
    tell = transact(node)
    for end, n in (("rollback", 0), ("commit", 1)):
        assert tell("write UPDATE counter SET n = n + 1") == "success"
        assert tell("read SELECT n FROM counter") == "1 success"
        assert "UNIQUE" in tell("write INSERT INTO counter VALUES(1)")
        assert "attempt to change database" in tell("read DELETE FROM counter")
        assert node.one("SELECT n FROM counter") == 0
        assert tell(end) == "success"
        assert node.one("SELECT n FROM counter") == n
    assert [tell("last UPDATE counter SET n = 5"), tell("commit")] == ["success"] * 2
    assert tell("write UPDATE counter SET n = 6") == "success"
    assert "UNIQUE" in tell("last INSERT INTO counter VALUES(6)")
    assert tell("commit").startswith(ABORTED + "lost: UNIQUE")
    assert node.one("SELECT n FROM counter") == 5


def test_a_pragma_applies_to_later_calls_of_that_client_only(node, transact):
    tell, other = transact(node.start()), transact(node)
    assert [tell("write PRAGMA case_sensitive_like=ON"), tell("commit")] == ["success"] * 2
    assert [client("read SELECT 'a' LIKE 'A'") for client in (tell, other)] == ["0 success", "1 success"]


def test_one_whose_name_was_never_read_is_rolled_back_too(node, transact):
    tell = transact(node.start())
    assert [tell("peek SELECT 1 UNION SELECT 2"), tell("rollback")] == ["success"] * 2
    wait_until(lambda: node.get("/status").json["store"]["transactions"]["open"] == 0, "its end")


def test_a_commit_that_owes_a_foreign_key_leaves_it_open(node, transact):
    node.start("-fk")
    node.write(*COUNTER, "CREATE TABLE child(n REFERENCES counter(n) DEFERRABLE INITIALLY DEFERRED)")
    tell = transact(node)
    assert tell("write INSERT INTO child VALUES(7)") == "success"
    assert tell("commit") == "the statement failed: FOREIGN KEY constraint failed"
    assert [tell("write INSERT INTO counter VALUES(7)"), tell("commit")] == ["success"] * 2
    assert node.one("SELECT n FROM child") == 7


def test_conflicts_are_told_and_the_helper_gets_over_them(node, transact):
    node.start()
    node.write(*COUNTER)
    tell = transact(node)
    assert tell("read SELECT n FROM counter") == "0 success"
    assert tell("write UPDATE counter SET n = 1") == "success"
    node.write("UPDATE counter SET n = 10")
    assert tell("commit").startswith(ABORTED + "conflict")
    assert tell("rollback") == "success"
    assert tell("count 3") == "4 success"
    assert node.one("SELECT n FROM counter") == 10 + 3 * 100 + 1
    node.write("CREATE TRIGGER never BEFORE UPDATE ON counter BEGIN SELECT RAISE(ROLLBACK, 'never'); END")
    assert tell("count 0").startswith("1 " + ABORTED)  # it would fail so at each attempt


@pytest.mark.usefixtures("brisk")
def test_a_transaction_is_lost_with_its_leader(cluster, transact):
    cluster.start(3)
    cluster.leader().write(*COUNTER)
    goes_on, commits = transact(*cluster.nodes), transact(*cluster.nodes)
    for tell in (goes_on, commits):
        assert tell("write INSERT INTO counter VALUES(1)") == "success"
    cluster.leader().kill()
    assert commits("commit").startswith(ABORTED + "lost")
    for line in ("write INSERT INTO counter VALUES(2)", "write INSERT INTO counter VALUES(3)", "commit"):
        assert goes_on(line).startswith(ABORTED + "lost")
    assert [goes_on(x) for x in ("rollback", "write INSERT INTO counter VALUES(4)", "commit")] == ["success"] * 3
    assert cluster.wait_same("SELECT n FROM counter ORDER BY n") == [[0], [4]]


# --- TLS ----------------------------------------------------------------------------------------------


def encrypted(ca, name="node", *more):
    pair = ca.issue(name)
    return ["-node-cert", pair.cert, "-node-key", pair.key, "-node-ca-cert", ca.cert, "-node-verify-client", *more]


def client_of(ca, name="client"):
    pair = ca.issue(name)
    return {"RQLITE_CA": ca.cert, "RQLITE_CERT": pair.cert, "RQLITE_KEY": pair.key}


@pytest.mark.soak
def test_a_cluster_with_mutual_tls(cluster, directory, chinook):
    ca = Authority(directory)
    cluster.start(3, *encrypted(ca))
    followers = [n for n in cluster.nodes if n is not cluster.leader()]
    client = client_of(ca)
    chinook(followers, "load", shared_data("chinook.sql"), **client)
    assert chinook(followers, "top", **client)[1:] == TOP
    sell_while_the_leader_stops(cluster, chinook, **client)
    assert chinook(cluster.alive(), "stock", "50", **client) == ["50 stocked, 0 failed"]


@pytest.mark.soak
def test_who_is_not_trusted_is_told_why(node, directory, shared_chinook):
    ca, other = Authority(directory), Authority(directory, "other")
    node.start(*encrypted(ca))
    mine, theirs = client_of(ca), client_of(other, "stranger")

    expected = [
        ({}, "this node's Raft port is encrypted, and the connection is not"),
        ({"RQLITE_CA": ca.cert}, "our certificate was refused by the other side"),
        ({**theirs, "RQLITE_CA": ca.cert}, "our certificate was refused by the other side"),
        ({**mine, "RQLITE_CA": other.cert}, "bad certificate: self-signed certificate in certificate chain"),
        ({**mine, "RQLITE_SERVER_NAME": "db.example"}, "bad certificate: it is not valid for db.example"),
        ({**mine, "RQLITE_CA": "/nowhere"}, "CA /nowhere: No such file or directory")]
    # Each of them tries until its time is up.
    tried = [shared_chinook.start([node], "query", "SELECT 1", **env) for env, _ in expected]
    for process, (_, words) in zip(tried, expected):
        out = process.communicate(timeout=PATIENCE)[0]
        assert process.returncode == 1 and words in out, out
    assert shared_chinook([node], "query", "SELECT 1 AS x", **mine) == ["x", "1"]
    assert shared_chinook([node], "query", "SELECT 1 AS x", **mine, RQLITE_SERVER_NAME="localhost") == ["x", "1"]
    assert shared_chinook([node], "query", "SELECT 1 AS x", **mine, RQLITE_NO_VERIFY="1") == ["x", "1"]


def test_tls_to_a_node_in_clear_text(node, directory, shared_chinook):
    node.start()
    lines = shared_chinook([node], "query", "SELECT 1", status=1, **client_of(Authority(directory)))
    assert "the other side does not speak TLS" in "\n".join(lines)


# --- users --------------------------------------------------------------------------------------------


def test_the_raft_port_asks_who_calls(node, directory, shared_chinook):
    users = os.path.join(directory, "users.json")
    with open(users, "w", encoding="utf-8") as f:
        json.dump([{"username": "*", "perms": ["ready"]}, {"username": "q", "password": "q", "perms": ["query"]},
                   {"username": "all", "perms": ["all"],
                    "password": "$2b$04$T6dYb0/u4KDETiwrs3fVmODIFh72wFWcxV1DNlI3KWZMuL160cDCW"}], f)
    node.start("-auth", users)
    chinook = shared_chinook
    for who in ({}, {"RQLITE_USER": "q", "RQLITE_PASSWORD": "q"}, {"RQLITE_USER": "all", "RQLITE_PASSWORD": "x"}):
        assert "unauthorized" in "\n".join(chinook([node], "load", shared_data("chinook.sql"), status=1, **who))
    assert "unauthorized" in "\n".join(chinook([node], "query", "SELECT 1", status=1))
    everything = {"RQLITE_USER": "all", "RQLITE_PASSWORD": "secret"}
    chinook([node], "load", shared_data("chinook.sql"), **everything)
    assert chinook([node], "top", **everything)[1:] == TOP
    assert chinook([node], "query", "SELECT 1 AS x", RQLITE_USER="q", RQLITE_PASSWORD="q") == ["x", "1"]


# --- changes ------------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def follow(tree):
    """A function that starts clients/follow.c on some nodes, and gives one that takes so many lines."""
    program, started = compiled(tree, "follow"), []

    def start(nodes, *args, **env):
        p = subprocess.Popen([program, ",".join("127.0.0.1:%d" % n.raft for n in nodes), *map(str, args)],
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1, env=dict(os.environ, **env))
        started.append(p)

        def take(n):
            watch = threading.Timer(PATIENCE * 3, p.kill)
            watch.start()
            p.stdin.write("%d\n" % n)
            lines = [p.stdout.readline().strip() for _ in range(n)]
            watch.cancel()
            return lines
        return take

    yield start
    for p in started:
        p.communicate(timeout=PATIENCE)
    assert [p.returncode for p in started] == [0] * len(started)


def many(n):
    """More than a window and the sockets hold."""
    return "WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < %d) INSERT INTO t SELECT i, zeroblob(3000) FROM c" % n


def rows_of(index, n):
    return ["insert %d t n=%d x=<3000>" % (index, i + 1) for i in range(n)]


def test_a_legacy_rename_comes_with_its_pragmas(node, follow):
    before = written(node.start("-fk"), "CREATE TABLE t(n)")
    index = written(node, "PRAGMA legacy_alter_table=ON", "ALTER TABLE t RENAME TO u", "DROP TABLE u")
    assert follow([node], before, "ddl")(3)[1:] == ["pragmas 3: ddl %d ALTER TABLE t RENAME TO u" % index, "ddl %d.1 DROP TABLE u" % index]


@pytest.mark.parametrize("how", [[], ["poll"]])
def test_changes_come_with_their_types_and_entries(node, follow, how):
    a = written(node.start(), "CREATE TABLE t(n, x)")
    now, all_of_it = follow([node], "now", *how, "T"), follow([node], 0, "ddl", *how)
    assert now(1) == ["ready %d" % a]
    b = written(node, "INSERT INTO t VALUES(9223372036854775807, 'é')", "CREATE TABLE u(y)", "INSERT INTO u VALUES(x'00')",
                "UPDATE t SET n = 2.0, x = NULL", "DELETE FROM t")
    of_t = ["insert %d t n=9223372036854775807 x='é'" % b, "update %d.3 t n=9223372036854775807 x='é' n=2.0 x=" % b,
            "delete %d.4 t n=2.0 x=" % b, "whole %d" % b]
    assert now(4) == of_t
    assert all_of_it(9) == ["ready 0", "ddl %d CREATE TABLE t(n, x)" % a, "whole %d" % a, of_t[0],
                            "ddl %d.1 CREATE TABLE u(y)" % b, "insert %d.2 u y=<1>" % b, *of_t[1:]]


@pytest.mark.soak
@pytest.mark.usefixtures("brisk")
def test_following_goes_on_in_the_middle_of_an_entry_and_a_snapshot_begins_anew(cluster, follow):
    cluster.start(3)
    first = cluster.leader()
    a, b = written(first, "CREATE TABLE t(n, x)"), written(first, many(2000))
    cluster.wait_same("SELECT count(*) FROM t")
    changes, rows = follow(cluster.nodes, a), follow(cluster.nodes, "snapshot")
    assert changes(101) == ["ready %d" % a] + rows_of(b, 100)
    assert rows(101) == ["snapshot 0"] + rows_of(b, 100)
    for node in cluster.nodes:  # whichever serves them
        node.kill()
    for node in cluster.nodes:
        if node is not first:
            node.launch()
    assert changes(1901) == rows_of(b, 2000)[100:] + ["whole %d" % b]
    wait_until(lambda: rows(1) == ["snapshot 0"], "the rows to begin anew", pause=0)
    *again, ready = rows(2001)
    index = int(ready.split("ready ")[1])
    assert again == rows_of(index, 2000)
    c = written(cluster.leader(), "INSERT INTO t VALUES(0, 0)")
    for take in (changes, rows):
        line = wait_until(lambda: [x for x in take(1) if not x.startswith("whole")], "a change", pause=0)
        assert line + take(1) == ["insert %d t n=0 x=0" % c, "whole %d" % c]


@pytest.mark.soak
def test_a_node_that_still_applies_its_log_announces_no_snapshot(cluster, follow):
    cluster.start(3)
    written(cluster.leader(), "CREATE TABLE t AS WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 2000000) SELECT max(i) n FROM n")
    cluster.wait_same("SELECT count(*) FROM t")
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        node.launch()
    assert [line.split()[0] for line in follow(cluster.nodes, "snapshot")(3)] == ["snapshot", "insert", "ready"]


def test_following_finds_the_node_that_has_the_changes(cluster, follow):
    small, none, large = (cluster.add("-changes-max-size", str(size)) for size in (1 << 20, 0, 1 << 26))
    a, b = written(small, "CREATE TABLE t(n, x)"), written(small, many(500))
    cluster.wait_same("SELECT count(*) FROM t")
    assert follow([small, none, large], a)(502) == ["ready %d" % a, *rows_of(b, 500), "whole %d" % b]
    assert follow([none, small], a)(1)[0].startswith(
        "end the changes are given up: too old: this node keeps the changes behind index %d " % b)
    cluster.kill()


def test_following_does_not_resume_on_a_new_cluster(node, follow):
    node.start().execute("CREATE TABLE t(a)")
    take = follow([node], "now")
    take(1)
    node.kill()
    shutil.rmtree(node.data)
    node.start().execute("CREATE TABLE t(a)")
    for _ in range(5):
        node.execute("INSERT INTO t VALUES(1)")
    assert "belongs to another cluster" in take(1)[0]


def test_following_says_why_it_cannot(node, follow, tmp_path):
    users = [{"username": perm, "password": perm, "perms": [perm]} for perm in ("all", "query")]
    (tmp_path / "users.json").write_text(json.dumps(users))
    node.login = "all:all"
    node.start("-auth", str(tmp_path / "users.json"), "-changes-max-size", "0")
    assert follow([node], "now")(1) == follow([node], "now", RQLITE_USER="query")(1) == ["end unauthorized: unauthorized"]
    assert follow([node], "now", RQLITE_USER="all")(1)[0].startswith("end not supported by the server: this node keeps no")
