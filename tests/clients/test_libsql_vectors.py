"""The vector stores of Mastra and LangChain.js, beside npm's libSQL. Their installation takes 320 MB."""
import gzip
import json
import subprocess

import pytest
import toolbox
from conftest import BIN
from libsql_fixtures import SOURCES, run

pytestmark = pytest.mark.soak

SEARCH = "SELECT v.id FROM docs d, vector_top_k('idx_docs_embedding', d.embedding, 1) v WHERE d.id = 12"


def stores(url):
    return json.loads(run(*toolbox.node_program("libsql-vectors", SOURCES / "vectors", "main.js"), url))


@pytest.fixture(scope="module")
def reference(tmp_path_factory):
    """A file of libSQL, and the results on it."""
    path = tmp_path_factory.mktemp("libsql") / "vectors.db"
    results = stores(f"file:{path}")
    # Mastra leaves the file in WAL mode.
    run("sqlite3", path, "PRAGMA journal_mode = DELETE")
    return path, results


def approximately(value):
    if isinstance(value, dict):
        return {key: approximately(item) for key, item in value.items()}
    if isinstance(value, list):
        return [approximately(item) for item in value]
    return pytest.approx(value, abs=2e-6) if isinstance(value, float) else value


def test_the_stores_give_the_rows_and_scores_of_libsql(cluster, reference):
    expected = reference[1]
    assert all(expected["mastra"]["results"] + expected["langchain"]["results"]) and expected["mastra"]["refused"]
    assert stores(f"http://127.0.0.1:{cluster.start(3).follower().http}") == approximately(expected)
    assert cluster.wait_same(SEARCH) == [[12]]


@pytest.mark.parametrize("route", ["load", "boot", "gzip", "dump", "shell", "auto-restore", "launcher"])
def test_a_file_of_libsql_loads(node, reference, route, tmp_path):
    path, flags = reference[0], []
    if route == "auto-restore":
        flags = ["-auto-restore", tmp_path / "restore.json"]
        flags[1].write_text(json.dumps({"version": 1, "type": "file", "sub": {"dir": str(path.parent), "name": path.name}}))
    node.start(*map(str, flags))
    if route == "shell":
        run(f"{BIN}/rqlite", "-p", str(node.http), f".restore {path}")
    elif route == "launcher":
        (tmp_path / "app.db").write_bytes(path.read_bytes())
        run(f"{BIN}/rqlite-run", "--nodes", f"127.0.0.1:{node.http}", "--db", tmp_path / "app.db", "--import", "--",
            "sqlite3", tmp_path / "app.db", "SELECT count(*) FROM docs")
    elif not flags:
        body = subprocess.check_output(["sqlite3", path, ".dump"]) if route == "dump" else path.read_bytes()
        answer = node.post("/boot" if route == "boot" else "/db/load", gzip.compress(body) if route == "gzip" else body,
                           headers={"Content-Type": "application/octet-stream"})
        assert answer.status == 200 and "error" not in answer.text, answer
    node.wait_rows(SEARCH, [[12]])
    assert node.one("PRAGMA integrity_check") == "ok"
    node.execute("DELETE FROM docs WHERE id = 1", "DROP TABLE idx_docs_embedding_shadow", "DROP TABLE libsql_vector_meta_shadow")
    assert node.one("SELECT count(*) FROM docs INDEXED BY idx_docs_embedding") == 28
