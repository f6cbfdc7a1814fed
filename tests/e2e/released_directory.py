"""The release fixtures of rqlite-run --dir: a node's directory, and the data and state directories of an owner and a standby."""
import tempfile
from pathlib import Path

import released_pages
import releases
from conftest import wait_until
from directory_hosts import create, export, listing, shell, use_directory
from pages_hosts import SHORT_LEASE, Site

DATABASES = ["app.db", "more/journal.db"]  # in WAL mode, and with a rollback journal
FILES = """mkdir -p more uploads/old empty; sqlite3 more/journal.db 'CREATE TABLE t(v)'
    seq 9000 > uploads/old/large; echo obsolete > obsolete; echo first > log; : > 'no content'; echo ü > ünicode
    echo secret > key; chmod 600 key; echo true > start; chmod 755 start; ln -s uploads/old link"""
# The standby misses these, so only its state directory shows that its versions came from the cluster.
LAST_CHANGES = "rm obsolete; mv uploads/old uploads/new; ln -sfn uploads/new link; echo rotated > key; truncate -s 50000 uploads/new/large"


def contents(top):
    """The directory in a form that JSON preserves. Files have their permissions."""
    return {name: {"mode": (top / name).stat().st_mode & 0o777, "hex": value.hex()} if isinstance(value, bytes) else value
            for name, value in listing(top).items()}


def unpack(name, site, node):
    """Start the node on the fixture. Returns the expected contents, the former owner and the former standby."""
    found = released_pages.unpack(name, site, node)
    use_directory(site)
    return found


def write(db):
    shell(db, "date +%N >> log")
    for table in "main.t", "journal.t":
        db(f"INSERT INTO {table} VALUES(random()), (hex(zeroblob(4500))), ('text')", f"DELETE FROM {table} WHERE rowid % 4 = 0")


def wait_warm(site, standby):
    def is_warm():
        staged = [path.read_bytes() for path in (standby / "data/.rqlite-standby").glob("*")]
        return all((exported / name).read_bytes() in staged for name in DATABASES) and (standby / "data/log").read_bytes() == log

    exported = export(site)
    log = (exported / "log").read_bytes()
    wait_until(is_warm, "a warm standby")


def make(program, launcher, name, is_killed):
    """The standby lacks the last changes. A kill interrupts a transaction."""
    with tempfile.TemporaryDirectory() as directory:
        node, site = releases.single_node(program, directory).start(), use_directory(Site(Path(directory)))
        site.nodes, site.launcher = [node], released_pages.install(site, launcher)
        owner = create(site, FILES).start(flags=SHORT_LEASE)
        db = owner.connect("PRAGMA journal_mode=WAL", "ATTACH 'data/more/journal.db' AS journal")
        write(db)
        assert node.post("/snapshot").status == 200
        standby = site.host().start()
        standby.wait_log("standing by")
        write(db)
        wait_warm(site, standby)
        standby.crash() if is_killed else standby.stop()
        shell(db, LAST_CHANGES)
        write(db)
        expected = contents(owner / "data")
        assert contents(export(site)) == expected
        if is_killed:
            db("PRAGMA main.cache_size=2", "BEGIN", "INSERT INTO main.t VALUES(zeroblob(99999))")
        released_pages.finish(name, expected, owner, standby, is_killed)
