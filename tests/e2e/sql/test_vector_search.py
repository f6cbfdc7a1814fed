"""Replicated vector search with the real sqlite-vec."""
import glob
import os
import subprocess

import pytest

import toolbox
from test_cdc import configured, endpoint  # noqa: F401 (fixture)
from test_changes import QUICK, history, snapshot, told, write
from test_transactions import Tx

pytestmark = pytest.mark.exhaustive

NEAREST = "SELECT rowid, distance FROM %s WHERE v MATCH '[0, 0]' AND k = 3 ORDER BY distance"
LARGE = "CREATE TABLE doc(id INTEGER PRIMARY KEY)", "CREATE VIRTUAL TABLE emb USING vec0(v float[768])"
PAIR = "INSERT INTO doc DEFAULT VALUES", "INSERT INTO emb(v) VALUES(zeroblob(3072))"


@pytest.fixture(scope="module")
def vec():
    python = toolbox.python_with("sqlite-vec", "sqlite-vec==0.1.9")
    path = subprocess.check_output([python, "-c", "import sqlite_vec; print(sqlite_vec.loadable_path())"], text=True)
    return "-extensions-path", path.strip() + ".so"


@pytest.fixture(autouse=True)
def ignore_leaks(monkeypatch):
    """sqlite-vec leaks a few strings per table, and is unloaded before a suppression could match its name."""
    monkeypatch.setenv("LSAN_OPTIONS", "detect_leaks=0")


def insert(rowid, table="emb"):
    return [f"INSERT INTO {table}(rowid, v, kind, note) VALUES(?, ?, 'a rather long category', 'n')", rowid, f"[{rowid}, 0]"]


def create(node):
    node.write("CREATE VIRTUAL TABLE emb USING vec0(v float[2], kind text, +note text)", insert(5), insert(7))


def test_search_survives_failover_restart_and_a_join(cluster, vec):
    first = cluster.start(3, *QUICK, *vec).leader()
    create(first)
    cluster.wait_same(NEAREST % "emb")
    snapshot(first)
    first.write(insert(2), "DELETE FROM emb WHERE rowid = 5")
    first.kill()
    cluster.leader().write(insert(3), "UPDATE emb SET v = '[1, 0]' WHERE rowid = 7")
    first.start()
    cluster.add(*QUICK, *vec)
    assert cluster.wait_same(NEAREST % "emb") == [[7, 1], [2, 2], [3, 3]]


@pytest.mark.parametrize("form, route", [("", "/db/load"), ("?vacuum", "/boot"), ("?fmt=sql", "/db/load")])
def test_a_backup_restores_a_working_index(make_node, vec, form, route):
    source, target = make_node("1").start(*vec), make_node("2").start(*vec)
    create(source)
    source.execute(*LARGE[:1], "CREATE VIRTUAL TABLE big USING vec0(v float[768])", "INSERT INTO big(v) VALUES(zeroblob(3072))")
    answer = target.post(route, source.get("/db/backup" + form).body, headers={"Content-Type": "application/octet-stream"})
    assert answer.status == 200 and "error" not in answer.text, answer
    target.execute(insert(6))
    assert target.query(NEAREST % "emb") == [[5, 5], [6, 6], [7, 7]]
    assert target.query("SELECT rowid, distance FROM big WHERE v MATCH zeroblob(3072) AND k = 1") == [[1, 0]]


def test_a_transaction_searches_its_own_vectors(node, vec):
    create(node.start(*vec))
    tx = Tx(node)
    tx.run("BEGIN", insert(1))
    assert tx.rows(NEAREST % "emb") == [[1, 1], [5, 5], [7, 7]]
    assert node.query(NEAREST % "emb") == [[5, 5], [7, 7]]
    tx.commit()
    assert node.query(NEAREST % "emb") == [[1, 1], [5, 5], [7, 7]]


def test_cdc_delivers_the_rows_written_beside_vectors(node, directory, vec, endpoint):  # noqa: F811
    node.start(*vec, *configured(directory, endpoint.url, table_filter="^doc$")).execute(*LARGE)
    write(node, *PAIR * 500)
    endpoint.wait_index(write(node, PAIR[0]))
    assert endpoint.ids() == list(range(1, 502))


def test_vectors_do_not_evict_other_events(node, vec):
    since = write(node.start(*vec, "-changes-max-size", str(1 << 20)), *LARGE)
    last = [write(node, *PAIR) for _ in range(50)][-1]
    assert [e["new_row_id"] for m in history(node, since, last, "tables=doc") for e in m.data["events"]] == list(range(1, 51))
    snapshot(node)  # flushes the change log
    assert 0 < sum(map(os.path.getsize, glob.glob(node.in_data("changes", "*")))) < 50 * 500


def test_only_binary_storage_has_no_events(node, vec):
    node.start(*vec).execute(*LARGE, "CREATE TABLE emb_files(data BLOB)", "CREATE VIRTUAL TABLE emb_text USING fts5(a)")
    assert {e["table"] for e in told(node, PAIR[1], "INSERT INTO emb_files VALUES(x'01')")} == {"emb_rowids", "emb_files"}
    assert "emb_text_data" in {e["table"] for e in told(node, "INSERT INTO emb_text VALUES('word')")}


@pytest.mark.parametrize("order", ["ASC", "DESC"])
def test_a_vector_table_can_be_renamed(node, vec, order):
    create(node.start(*vec))
    for name, in node.query("SELECT name FROM sqlite_schema WHERE name LIKE 'emb%' ORDER BY name " + order):
        node.execute(f"ALTER TABLE {name} RENAME TO new{name[3:]}")
    node.execute(insert(1, "new"))
    assert node.kill().start().query(NEAREST % "new") == [[1, 1], [5, 5], [7, 7]]


def test_shadow_tables_stay_protected_otherwise(node, vec):
    create(node.start(*vec))
    node.execute("CREATE VIRTUAL TABLE emb_text USING fts5(a)", "CREATE TABLE t(a)", "ALTER TABLE t RENAME TO u")
    results = node.execute("ALTER TABLE emb_text_data RENAME TO x", "DELETE FROM emb_rowids", errors=True)
    assert [r["error"].split(",")[0] for r in results] == ["table emb_text_data may not be altered", "table emb_rowids may not be modified"]
