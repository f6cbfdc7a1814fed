"""The binaries of the releases, the fixtures that they wrote (released/), and the generator of those:

    python3 tests/e2e/releases.py RELEASE

71987386 must be built on Debian 12. The expected rows in a fixture are what the release itself returned.
"""
import json
import os
import pathlib
import re
import subprocess
import sys
import tarfile
import tempfile
import zlib

import pytest

import tiers
from conftest import BRISK, CALM, ROOT, SANITIZED, Cluster, Node, wait_until
from switching import wait_switched
import version17  # after conftest, which makes the test files importable
import version18
import version19
import version20
import version21
import version22
import version23
import version25

FIXTURES = pathlib.Path(__file__).parent / "released"
FIRST, SECOND, THIRD, FOURTH, FIFTH, SIXTH = "71987386", "7fe330a1", "bd2b8d2c", "32af3084", "8b46ee7d", "c8efc4fb"
SEVENTH, EIGHTH, NINTH, TENTH, ELEVENTH, TWELFTH = "eb5470b8", "a70785c4", "6291d62c", "86b68da1", "64a59647", "3d325e01"
RELEASES = [FIRST, SECOND, THIRD, FOURTH, FIFTH, SIXTH, SEVENTH, EIGHTH, NINTH, TENTH, ELEVENTH, TWELFTH]
LATEST = RELEASES[-1]  # the only release that CI compiles
LATEST_VERSION = "v2.0.0"
RULES_H = pathlib.Path(ROOT, "core/db/sql/rules.h").read_text()
NEWEST, OLDEST_PEER = (int(re.search(rf"{name} = (\d+)", RULES_H)[1]) for name in ("DB_RULES", "DB_RULES_OLDEST_PEER"))
PINNED_SQLITE = re.search(r"^version=(.*)", pathlib.Path(ROOT, "deploy/build/sqlite.pin").read_text(), re.M)[1]
MODES = {"memory": [], "disk": ["-on-disk"]}
# A cluster's configuration holds its addresses.
HOSTS = ["127.113.0.1", "127.113.0.2", "127.113.0.3"]
READ_LEASES = {"1": [], "2": ["-read-lease=2s"], "3": ["-read-lease=3s", "-raft-non-voter"]}

SCHEMA = [
    "CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, v TEXT, luck DEFAULT (random()), at DEFAULT CURRENT_TIMESTAMP)",
    "CREATE TABLE reals(v REAL)",
    "CREATE INDEX as_text ON reals(v || '')",
    "CREATE TABLE sums(v)",
    "CREATE TABLE gaps(v)",
    "CREATE VIRTUAL TABLE search USING fts5(text)",
    "CREATE TRIGGER indexed AFTER INSERT ON t BEGIN INSERT INTO search VALUES(NEW.v); END",
]
# Each release refuses some of these.
WRITES = [
    "INSERT INTO t(v) VALUES(1.0 / 3), (CAST(0.1 + 0.2 AS TEXT) || '!'), (2e100 / 3)",
    "INSERT INTO t(v) VALUES(concat('a', 'b'))",
    "INSERT INTO t(v) VALUES(iif(1, 'not called', unhex('41')))",
    "INSERT INTO t(v) SELECT string_agg(id, ',') FROM t",
    "INSERT INTO t(v) VALUES(sqlite_version())",
    "INSERT INTO t(v) SELECT page_size FROM pragma_page_size",
    "INSERT INTO t(v) VALUES('ordinary')",
    "UPDATE reals SET v = v / 7",
    "INSERT INTO reals VALUES(0.1 + 0.2)",
    "INSERT INTO sums SELECT sum(value) FROM json_each('[1e16, 1.0, -1e16]')",
    "INSERT INTO gaps VALUES('x'), ('y'), ('z')",
    "DELETE FROM gaps WHERE v = 'x'",
    "VACUUM",
    "DELETE FROM gaps WHERE rowid = 2",
]
TABLES = ["t", "reals", "sums", "gaps", "search", "sqlite_sequence"]


def since(release):
    """That release and all later ones."""
    return RELEASES[RELEASES.index(release):]


def need_frozen_program():
    if SANITIZED:
        pytest.skip("a sanitizer build links no frozen program, which the data and the nodes of a release need")


def released_binary(release):
    """RQLITED_<release> names one; otherwise it is built once from the repository's history."""
    need_frozen_program()
    if path := os.environ.get("RQLITED_" + release):
        return path
    if release == FIRST and subprocess.getoutput("pkg-config --modversion sqlite3") != "3.40.1":
        pytest.skip(f"{FIRST} needs Debian 12's SQLite")
    return build(release, "rqlited")


def released_launcher(release):
    """The same for rqlite-run, with LAUNCHER_<release>."""
    return os.environ.get("LAUNCHER_" + release) or build(release, "rqlite-run")


def build(release, program):
    tiers.not_in_quick(f"release {release}, which is built from git history")
    assert release == LATEST or tiers.running_tier() in ("soak", None), f"a test of the older release {release} belongs in the soak tier"
    done = subprocess.run(["bash", f"{ROOT}/tests/lib/old-build", release, program], capture_output=True, text=True, check=False)
    if done.returncode == 77:
        pytest.skip(done.stderr.strip())
    assert done.returncode == 0, done.stderr[-3000:]
    return done.stdout.strip()


def rows(node):
    names = node.query("SELECT name FROM sqlite_schema", params="?level=none")
    tables = TABLES + [table for table in version17.TABLES + version18.TABLES + version19.TABLES + version20.TABLES if [table] in names]
    tables += version21.TABLES if [version21.TABLES[0]] in names else []
    tables += version22.TABLES if [version22.TABLES[0]] in names else []
    tables += version23.TABLES if [version23.TABLES[0]] in names else []
    tables += version25.TABLES if [version25.TABLES[0]] in names else []
    columns = {"corrected": "CAST(v AS TEXT), truth"}  # its blob was recorded as text
    return {table: node.query(f"SELECT rowid, {columns.get(table, '*')} FROM {table} ORDER BY 1", params="?level=none") for table in tables}


def files(directory):
    """The checksum of every file below it."""
    return {path.relative_to(directory): zlib.crc32(path.read_bytes()) for path in pathlib.Path(directory).rglob("*") if path.is_file()}


def unpack(name, directory):
    """Returns the expected rows. Data directories are named after their node."""
    need_frozen_program()
    with tarfile.open(FIXTURES / f"{name}.tar.xz") as archive:
        archive.extraction_filter = getattr(tarfile, "data_filter", None)
        archive.extractall(directory)
    return json.loads(pathlib.Path(directory, "rows.json").read_text())


def backup_config(directory):
    path = pathlib.Path(directory, "backup.json")
    path.write_text(json.dumps({"type": "file", "mode": "incremental", "interval": "50ms",
                                "sub": {"dir": f"{directory}/store", "name": "db"}}))
    return str(path)


def encrypted_config(directory, mode):
    """The key is identity.txt in the directory."""
    path, identity = pathlib.Path(directory, f"{mode}.json"), pathlib.Path(directory, "identity.txt")
    recipient = identity.read_text().partition("# public key: ")[2].split()[0]
    store = {"dir": f"{directory}/store", "name": "db"} if mode == "incremental" else {"dir": f"{directory}/store/full", "name": "db"}
    path.write_text(json.dumps({"version": 2, "type": "file", "mode": mode, "interval": "50ms", "recipients": [recipient],
                                "identity_file": str(identity), "sub": store}))
    return str(path)


def place(node, directory):
    """Give a cluster member its fixed address and its data directory."""
    node.host, node.http, node.raft = HOSTS[int(node.id) - 1], 4101, 4102
    node.data = f"{directory}/{node.id}"
    node.timeouts = BRISK
    return node


def start_all(cluster):
    for node in cluster.nodes:
        node.launch()
    for node in cluster.nodes:
        node.wait_ready()


def pack(name, directory, expected, parts):
    def keep(member):
        member.uid, member.gid, member.uname, member.gname = 0, 0, "", ""
        return None if member.name.endswith(("/reserve", "-lock")) else member

    pathlib.Path(directory, "rows.json").write_text(json.dumps(expected))
    with tarfile.open(FIXTURES / f"{name}.tar.xz", "w:xz", preset=1) as archive:
        for part in ["rows.json", *parts]:
            archive.add(f"{directory}/{part}", part, filter=keep)


def write(node, release):
    for sql in WRITES:
        node.execute(sql, errors=True)
    version = node.get("/status").json["store"].get("rules", {}).get("in_use", 0)
    if version >= 17:
        version17.write(node)
    if version >= 18:
        version18.write(node)
        version18.write_with_functions(node, released_launcher(release))
    if version >= 19:
        version19.write(node, released_launcher(release))
    if version >= 20:
        version20.write(node)
    if version >= 21:
        version21.write(node)
    if version >= 22:
        version22.write(node)
    if version >= 23:
        version23.write(node)
    if version >= 25:
        version25.write(node)


def single_node(program, directory):
    node = Node(directory)
    node.program, node.data = program, f"{directory}/1"
    return node


def make_directory(release, name, flags, end):
    with tempfile.TemporaryDirectory() as directory:
        node = single_node(released_binary(release), directory).start(*flags)
        node.execute(*SCHEMA)
        write(node, release)
        assert node.post("/snapshot").status == 200
        write(node, release)
        expected = rows(node)
        end(node)
        pack(name, directory, expected, ["1"])


def make_evaluation(program):
    """program is v1.7.0's build/release/tests/rqlited-system-sqlite, built on Debian 12. Its SQLite agrees with ours on the last writes."""
    with tempfile.TemporaryDirectory() as directory:
        node = single_node(program, directory).start()
        node.execute(*SCHEMA)
        for sql in WRITES:
            node.execute(sql, errors=True)
        assert node.post("/snapshot").status == 200
        node.execute("INSERT INTO t(v) VALUES('after the snapshot')", "UPDATE reals SET v = v / 7", "DELETE FROM gaps WHERE v = 'y'")
        expected = rows(node)
        node.kill()
        pack(f"{ELEVENTH}-evaluation", directory, expected, ["1"])


def make_converted(program):
    """Killed under the first release, then again under the second, which has replayed the tail its own way."""
    with tempfile.TemporaryDirectory() as directory:
        unpack(f"{FIRST}-memory-killed", directory)
        node = single_node(program, directory).start()
        write(node, SECOND)
        expected = rows(node)
        node.kill()
        pack(f"{SECOND}-converted", directory, expected, ["1"])


def wait_uploaded(directory, index):
    objects = pathlib.Path(directory, "store", "db.history")
    wait_until(lambda: any(int(path.name.split("-")[4]) >= index for path in objects.glob("[!.]*")), "the upload")


def back_up_incrementally(release, directory, config):
    """Returns the node, which has stopped, and its rows."""
    node = single_node(released_binary(release), directory).start("-auto-backup", config)
    node.execute(*SCHEMA)
    node.wait_log("has a new base")
    write(node, release)
    last = node.post("/db/execute?raft_index", ["INSERT INTO t(v) VALUES('last')"]).json["raft_index"]
    wait_uploaded(directory, last)
    expected = rows(node)
    return node.stop(), expected


def make_backup(release):
    with tempfile.TemporaryDirectory() as directory:
        _, expected = back_up_incrementally(release, directory, backup_config(directory))
        pack(f"{release}-backup", directory, expected, ["store"])


def make_encrypted_backups(release):
    """An incremental and a full backup of the same rows, with their key."""
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run(["age-keygen", "-o", f"{directory}/identity.txt"], capture_output=True, check=True)
        node, expected = back_up_incrementally(release, directory, encrypted_config(directory, "incremental"))
        node.start("-auto-backup", encrypted_config(directory, "full"))
        wait_until(pathlib.Path(directory, "store", "full", "db").exists, "the full backup")
        node.stop()
        pack(f"{release}-encrypted", directory, expected, ["store", "identity.txt"])


def make_read_leases(release):
    """A killed cluster. The snapshots list node 2 as a holder, and the log adds node 3."""
    with tempfile.TemporaryDirectory() as directory:
        cluster = Cluster(None)
        for i, flags in READ_LEASES.items():
            for member in cluster.nodes if i == "3" else ():
                assert member.post("/snapshot").status == 200
            node = place(Node(directory, i), directory)
            node.program, node.timeouts = released_binary(release), CALM
            cluster.nodes.append(node.start(*flags, *(["-join", f"{HOSTS[0]}:4102"] if i != "1" else [])))
            if flags:
                wait_until(lambda node=node: node.get("/status?key=store.read_lease").json["held"], "a read lease")
            cluster[1].execute(*(SCHEMA if i == "1" else WRITES), errors=True)
        expected = rows(cluster[1])
        cluster.kill()
        pack(f"{release}-read-leases", directory, expected, "123")


def make_clusters(first, second):
    """Node 3 misses writes under the first release, and catches up with other results under the second."""
    with tempfile.TemporaryDirectory() as directory:
        cluster = Cluster(None)
        for i in "123":
            node = place(Node(directory, i), directory)
            node.program = first
            cluster.nodes.append(node.start(*(["-join", f"{HOSTS[0]}:4102"] if i != "1" else [])))
            node.flags = []
        cluster.wait_voters(3)
        cluster[1].execute(*SCHEMA)
        cluster.wait_same("SELECT name FROM sqlite_schema")
        cluster[3].stop()
        write(cluster.leader(), FIRST)
        cluster.wait_same("SELECT * FROM gaps")
        expected = rows(cluster[1])
        for node in cluster.alive():
            node.stop()
        pack(f"{FIRST}-lagging-cluster", directory, expected, "123")

        for node in cluster.nodes:
            node.program = second
        start_all(cluster)
        cluster.wait_secret()
        wait_equal_hashes(cluster)
        assert rows(cluster[3]) != expected
        for node in cluster.nodes:
            node.stop()
        pack(f"{SECOND}-diverged-cluster", directory, expected, "123")


def wait_equal_hashes(cluster):
    def equal():
        hashes = {int(node.get("/status").json["store"]["effect_hash"], 16) for node in cluster.nodes}
        return len(hashes) == 1 and 0 not in hashes
    wait_until(equal, "equal effect hashes")


def wait_content_check(cluster):
    """Wait until nodes upgraded from format 1 have compared their rows and repaired any difference."""
    wait_until(lambda: any(pathlib.Path(n.in_data("content-checked")).exists() for n in cluster.nodes), "the content check")
    wait_switched(*cluster.nodes)
    wait_equal_hashes(cluster)
    for node in cluster.nodes:
        node.wait_ready()  # a repair can follow the switch, and restores the hash just before it ends


def main():
    release, = sys.argv[1:]
    program = released_binary(release)
    for mode, flags in MODES.items():
        make_directory(release, f"{release}-{mode}-clean", flags, Node.stop)
        make_directory(release, f"{release}-{mode}-killed", flags, Node.kill)
    if release != FIRST:
        make_backup(release)
    if release in since(FIFTH):
        import released_pages  # it imports this module
        make_encrypted_backups(release)
        make_read_leases(release)
        for end in "clean", "killed":
            released_pages.make(program, released_launcher(release), f"{release}-pages-{end}", end == "killed")
    if release in since(SIXTH):
        import released_directory
        for end in "clean", "killed":
            released_directory.make(program, released_launcher(release), f"{release}-directory-{end}", end == "killed")
    if release in since(SEVENTH):
        import released_records
        released_records.make(program, released_launcher(release), f"{release}-records")
    if release in since(EIGHTH):
        import released_adoptions
        released_adoptions.make(program, release)
        make_directory(release, f"{release}-page-list", MODES["disk"], lambda node: version21.crash_in_a_snapshot(node, "CREATE TABLE listed AS SELECT 1"))
    if release in since(NINTH):
        import released_roles
        released_roles.make(program, f"{release}-roles")
    if release in since(ELEVENTH):
        make_directory(release, f"{release}-time-zone", [version23.TOKYO], Node.kill)
    if release in since(NINTH):
        import released_results
        released_results.make(program, f"{release}-wrong-results")
    if release in since(NINTH):
        import released_indexes
        released_indexes.GENERATORS[release]()
    if release in since(ELEVENTH):
        import released_requests
        if release == ELEVENTH:
            released_requests.make_version_23(program, f"{release}-version-23")
        else:
            released_requests.make_permissions(program, f"{release}-permissions")
    if release == FOURTH:
        import released_cluster
        for end in "clean", "killed":
            released_cluster.make(release, end)
    if release == SECOND:
        make_converted(program)
        make_clusters(released_binary(FIRST), program)


if __name__ == "__main__":
    main()
