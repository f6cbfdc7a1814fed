"""The release fixtures of rqlite-run --pages: a node's directory, and those of an owner and a standby."""
import os
import shutil
import tempfile
from pathlib import Path

import releases
from conftest import wait_until
from pages_hosts import SHORT_LEASE, USER, Site, query

FILES = ["app.db", "journal.db"]  # in WAL mode, and with a rollback journal
ROWS = "SELECT rowid, hex(v) FROM t"


def install(site, launcher):
    """Copy a release's launcher to where the hosts can run it. The result is for Site.launcher."""
    return Path(shutil.copy(launcher, site.directory / "released-rqlite-run"))


def rows(directory):
    return {name: [list(row) for row in query(directory / name, ROWS)] for name in FILES}


def unpack(name, site, node):
    """Start the node on the fixture. Returns the expected rows, the former owner and the former standby."""
    expected = releases.unpack(name, site.directory)
    node.data = shutil.move(site.directory / "1", node.data)
    site.nodes, site.files = [node.start()], FILES
    hosts = site.host(), site.host()
    for host, role in zip(hosts, ("owner", "standby"), strict=True):
        for path in (site.directory / role).iterdir():
            path.rename(host / path.name)
        for path in host.directory.rglob("*") if USER else ():
            os.lchown(path, USER["user"], USER["group"])
    return expected, *hosts


def write(db):
    for table in "main.t", "journal.t":
        db(f"INSERT INTO {table} VALUES(randomblob(10)), (zeroblob(9000)), ('text')", f"DELETE FROM {table} WHERE rowid % 4 = 0")


def wait_warm(site, standby):
    exported = site.export()
    for name in FILES:
        copy = standby / f"{name}-standby"
        wait_until(lambda copy=copy, name=name: copy.exists() and copy.read_bytes() == (exported / name).read_bytes(), "a warm standby")


def make(program, launcher, name, is_killed):
    """The application has had an earlier owner, and the standby lacks the last commits. A kill interrupts a transaction."""
    with tempfile.TemporaryDirectory() as directory:
        node, site = releases.single_node(program, directory).start(), Site(Path(directory))
        site.nodes, site.files, site.launcher = [node], FILES, install(site, launcher)
        owner = site.create().start(flags=SHORT_LEASE)
        db = owner.connect("PRAGMA journal_mode=WAL", "ATTACH 'journal.db' AS journal")
        write(db)
        assert node.post("/snapshot").status == 200
        standby = site.host().start()
        write(db)
        wait_warm(site, standby)
        standby.crash() if is_killed else standby.stop()
        write(db)
        # A rollback does not restore free pages, so the launcher would not recognise the file afterwards.
        db("VACUUM journal")
        expected = rows(site.export())
        if is_killed:
            db("PRAGMA main.cache_size=2", "PRAGMA journal.cache_size=2", "BEGIN",
               "INSERT INTO main.t VALUES(zeroblob(99999))", "INSERT INTO journal.t VALUES(zeroblob(99999))")
        finish(name, expected, owner, standby, is_killed)


def finish(name, expected, owner, standby, is_killed):
    """Stop or kill the owner and the node, and pack the fixture."""
    site = owner.site
    if is_killed:
        owner.crash()
        site.nodes[0].kill()
    else:
        assert owner.stop() == 0
        site.nodes[0].stop()
    site.close()
    owner.directory.rename(site.directory / "owner")
    standby.directory.rename(site.directory / "standby")
    releases.pack(name, site.directory, expected, ["1", "owner", "standby"])
