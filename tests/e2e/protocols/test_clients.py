"""Client libraries that people have, unchanged, against our nodes.

Each program of clients/ is called in two ways:

    PROGRAM chinook HOSTS FILE     makes the tables of FILE, fills them, reads them back and compares; prints
                                   "rows <table> <n>" for each, and "name <artist 90>"
    PROGRAM write HOSTS            writes 0, 1, 2, ... into the table acked, retrying each until it is acknowledged,
                                   and prints it then; until it is ended
"""
import json
import os
import sqlite3
import subprocess

import pytest

import toolbox
from conftest import E2E, Cluster, die_with_us, shared_data, wait_until

CLIENTS = os.path.join(E2E, "clients")
TABLES = ("Genre", "Artist", "Album", "Track")
SQLALCHEMY = ("SQLAlchemy==2.0.36", "sqlalchemy-rqlite==2.0", "pyrqlite==2.2.3")


def pyrqlite():
    return [toolbox.python_with("pyrqlite", "pyrqlite==2.2.3"), os.path.join(CLIENTS, "with_pyrqlite.py")]


def sqlalchemy():
    return [toolbox.python_with("sqlalchemy", *SQLALCHEMY), os.path.join(CLIENTS, "with_sqlalchemy.py")]


def gorqlite():
    return [toolbox.go_program("gorqlite", os.path.join(CLIENTS, "gorqlite"))]


def rqlite_js():
    return toolbox.node_program("rqlite-js", os.path.join(CLIENTS, "rqlite-js"), "main.js")


@pytest.fixture(params=[pyrqlite, sqlalchemy, gorqlite, rqlite_js], ids=lambda f: f.__name__)
def program(request):
    return request.param()


@pytest.fixture(scope="module")
def tables():
    path = shared_data("chinook.sqlite")
    db = sqlite3.connect("file:%s?mode=ro" % path, uri=True)
    try:
        return {name: {"create": db.execute("SELECT sql FROM sqlite_master WHERE name = ?", (name,)).fetchone()[0],
                       "columns": [r[1] for r in db.execute("PRAGMA table_info(%s)" % name)],
                       "rows": [list(r) for r in db.execute("SELECT * FROM %s ORDER BY 1" % name)]}
                for name in TABLES}
    finally:
        db.close()


def hosts(nodes):
    return ",".join("127.0.0.1:%d" % n.http for n in nodes)


@pytest.mark.soak
@pytest.mark.exhaustive("gorqlite")
def test_a_client_fills_and_reads_chinook(program, tables, make_node, directory):
    node = make_node().start()
    path = os.path.join(directory, "tables.json")
    with open(path, "w", encoding="utf-8") as f:
        json.dump(tables, f)
    done = subprocess.run([*program, "chinook", hosts([node]), path], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          timeout=120, check=False, text=True)
    assert done.returncode == 0, done.stderr[-3000:]
    lines = done.stdout.splitlines()
    assert sorted(lines[:-1]) == sorted("rows %s %d" % (name, len(t["rows"])) for name, t in tables.items())
    assert lines[-1] == "name Iron Maiden"
    assert node.one("SELECT count(*) FROM Track") == len(tables["Track"]["rows"])


@pytest.mark.soak
@pytest.mark.exhaustive("gorqlite")
@pytest.mark.usefixtures("brisk")
def test_a_client_goes_on_through_a_failover(program, make_node, directory):
    cluster = Cluster(make_node)
    for _ in range(3):
        cluster.add()
    cluster[1].execute("CREATE TABLE acked (id INTEGER PRIMARY KEY)")
    out = os.path.join(directory, "out")
    with open(out, "wb") as stdout, open(out + ".err", "wb") as stderr:
        client = subprocess.Popen([*program, "write", hosts(cluster.nodes)], stdin=subprocess.DEVNULL, stdout=stdout,
                                  stderr=stderr, preexec_fn=die_with_us)

    def acked():
        assert client.poll() is None, open(out + ".err", encoding="utf-8", errors="replace").read()[-3000:]
        with open(out, encoding="ascii") as f:
            return f.read().count("\n")

    try:
        wait_until(lambda: acked() >= 20, "the first writes")
        leader = next(n for n in cluster.nodes if n.get("/status?key=store.raft.state").text == '"Leader"')
        leader.kill()
        reached = acked()
        wait_until(lambda: acked() >= reached + 20, "writes after the leader's end")
    finally:
        client.kill()
        client.wait()
    with open(out, encoding="ascii") as f:
        written = [int(line) for line in f.read().split("\n")[:-1]]
    survivor = next(n for n in cluster.nodes if n.alive())
    wait_until(lambda: survivor.get("/readyz").status == 200, "a ready survivor")
    there = {row[0] for row in survivor.query("SELECT id FROM acked", params="?level=strong")}
    # The libraries take a top-level error for success, so a write that was under way when the leader died, whose
    # outcome the others cannot know, may be missing.
    missing = set(written) - there
    assert len(missing) <= 1, sorted(missing)
