"""The upgrade guide's order, nodes and then launchers, and the launchers' way back, with every process killed while an application commits."""
import pytest
import released_pages
from conftest import wait_until
from pages_hosts import PYTHON, SHORT_LEASE, SQLITE3, empty_site, query  # noqa: F401 (fixtures)
from releases import MODES
from test_old_build import NEW, SCHEMA, add, check_equal, wait_upgraded

# ruff: noqa: F811 (fixtures are imported)

# Every twentieth commit is large enough to be compressed and uploaded in steps.
APPLICATION = """
import itertools, os, sqlite3, time
db = sqlite3.connect('app.db', isolation_level=None)
with open('acknowledged', 'a', buffering=1) as acknowledged:
    for n in itertools.count():
        name = os.urandom(8).hex()
        try:
            db.executescript(f'''BEGIN IMMEDIATE; INSERT INTO t VALUES('{name}');
                REPLACE INTO latest VALUES(1, '{name}', hex(randomblob({10 if n % 20 else 700_000}))); COMMIT''')
            print(name, file=acknowledged)
        except sqlite3.OperationalError:
            db.rollback()
        time.sleep(0.01)
"""


@pytest.mark.soak
@pytest.mark.parametrize("kind, journal, rolls_back", [("disk", "WAL", False), ("memory", "DELETE", True)])
def test_no_commit_is_lost_while_nodes_and_launchers_are_killed_and_upgraded(
        cluster, brisk, empty_site, previous_release, previous_launcher, kind, journal, rolls_back):
    flags = [*MODES[kind], "-raft-snap", "100", "-raft-snap-int", "100ms"]
    first = add(cluster, previous_release, *flags)
    first.execute(*SCHEMA)
    for _ in range(2):
        add(cluster, previous_release, *flags, via=first)
    cluster.wait_secret()
    site, new_launcher = empty_site, empty_site.launcher
    site.nodes, site.launcher = cluster.nodes, released_pages.install(site, previous_launcher)
    # A rollback does not restore free pages, so a kill that meets their reuse would rightly set the file aside.
    settings = f"PRAGMA auto_vacuum={'FULL' if journal == 'DELETE' else 'NONE'}; PRAGMA journal_mode={journal}"
    hosts = [site.create(settings, "CREATE TABLE t(v); CREATE TABLE latest(id PRIMARY KEY, v, filler)"), site.host()]

    def acknowledged(host):
        path = host / "acknowledged"
        return path.read_text().split("\n")[:-1] if path.exists() else []

    def wait_commits():
        """Returns the host that made them."""
        goals = {host: len(acknowledged(host)) + 25 for host in hosts}
        return wait_until(lambda: next((host for host in hosts if len(acknowledged(host)) >= goals[host]), None), "commits")

    def upgrade_nodes():
        leader = cluster.leader()
        for node in sorted(cluster.nodes, key=lambda node: node is not leader):
            node.kill()
            wait_commits()
            node.program = NEW
            node.start()
            wait_commits()
        wait_upgraded(cluster)

    def standby_first():
        owner = wait_commits()
        return sorted(hosts, key=lambda host: host is owner)

    def replace_launchers(launcher):
        site.launcher = launcher
        for host in standby_first():
            host.crash()
            wait_commits()
            host.start(PYTHON, "-c", APPLICATION, flags=SHORT_LEASE)

    for host in hosts:
        host.start(PYTHON, "-c", APPLICATION, flags=SHORT_LEASE)
    wait_commits()
    old_launcher = site.launcher
    upgrade_nodes()
    replace_launchers(new_launcher)
    if rolls_back:
        replace_launchers(old_launcher)
    for host in standby_first():
        host.crash()

    exported = site.export() / "app.db"
    stored = [name for name, in query(exported, "SELECT v FROM t ORDER BY rowid")]
    assert len(stored) == len(set(stored)) and query(exported, "SELECT v FROM latest") == [(stored[-1],)]
    for host in hosts:
        names = acknowledged(host)
        assert [name for name in stored if name in names] == names
    check_equal(cluster)
    for host in hosts:
        assert host.run(SQLITE3, "app.db", ".sha3sum").stdout == site.operator.outside(SQLITE3, exported, ".sha3sum").stdout
    assert not list(site.directory.glob("*/*set-aside*"))
