"""Hosts for rqlite-run --dir. Each replicates its subdirectory `data`."""
import contextlib
import os
import shutil
import signal
import sqlite3
import stat
import tempfile
from pathlib import Path

import pytest
from pages_hosts import SQLITE3

# The rules of commit/rules.h for directories, by the file whose tests notice a mistake in them.
# For those of the model: the scene of directory_model.py that depends on the rule.
RULES_OF_THE_MODEL = {"commit-barrier": "create_file", "sync": "write_mapping", "adoption": "add_database",
                      "merged-log": "add_database", "bare-sync": "use_database", "exit": "leave_file_open"}
RULES_OF_CASES = ["restore", "outside-removal", "database-in-use", "set-aside"]
LOGS = "-wal", "-journal", "-shm"


def use_directory(site):
    """Syncs are real, because the launcher must see them."""
    site.files, site.flags, site.database, site.before_exec = [], ["--app", "wiki", "--dir", "data"], "data/app.db", None
    site.env["PATH"] = "/usr/bin:/bin"
    return site


@pytest.fixture
def wiki(site):
    return use_directory(site)


def create(site, script="", flags=()):
    """Returns a host whose directory is imported. It has app.db with a table t(v), and whatever the script adds."""
    host = site.host()
    host.outside("sh", "-ec", f"mkdir data; cd data; {SQLITE3} app.db 'CREATE TABLE t(v)'; {script}")
    host.run(flags=["--import", *flags])
    return host


def rows(path):
    """Column v of table t, as SQLite finds it after recovery. None if there is no such table."""
    with tempfile.TemporaryDirectory() as scratch:
        for suffix in "", "-wal", "-journal":
            with contextlib.suppress(FileNotFoundError):
                shutil.copyfile(f"{path}{suffix}", f"{scratch}/db{suffix}")
        try:
            with contextlib.closing(sqlite3.connect(f"{scratch}/db")) as db:
                db.execute("PRAGMA synchronous=OFF")
                if db.execute("PRAGMA integrity_check").fetchall() != [("ok",)]:
                    return "corrupt"
                return [row[0] for row in db.execute("SELECT v FROM t ORDER BY rowid")] if db.execute("SELECT * FROM sqlite_master").fetchall() else None
        except sqlite3.DatabaseError:
            return "corrupt"


def listing(top):
    """By path: bytes for a file, rows for one named *.db, a string for a link, and a dict for a directory."""
    found = {}
    for path in Path(top).iterdir():
        mode = path.lstat().st_mode
        if stat.S_ISDIR(mode):
            found |= {path.name: {}} | {f"{path.name}/{name}": value for name, value in listing(path).items()}
        elif stat.S_ISLNK(mode):
            found[path.name] = os.readlink(path)
        elif not path.name.endswith(tuple(f".db{suffix}" for suffix in LOGS)):
            found[path.name] = rows(path) if path.suffix == ".db" else path.read_bytes()
    return found


def export(site, *flags):
    out = site.operator / f"export{len(list(site.operator.directory.glob('export*')))}"
    site.operator.run(flags=["--export", out, *flags])
    return out


def stored(site):
    return listing(export(site))


def stored_on_return(host, worker, expression):
    """What the cluster has at the moment when the expression has been evaluated."""
    worker.evaluate(f"({expression}, os.kill({host.process.pid}, {signal.SIGSTOP:d})) and None")
    try:
        return stored(host.site)
    finally:
        host.process.send_signal(signal.SIGCONT)


def shell(worker, script):
    assert worker.evaluate(f"os.system({'set -e; cd data; ' + script!r})") == 0


def fail_over(node, host):
    """Kills a host, and spares the others the wait for its lease."""
    host.crash()
    node.write("UPDATE _rqlite_apps SET lease_ms = 0")
