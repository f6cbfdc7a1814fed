"""A load that fails does not get status 200 [http-api#load]."""
import gzip
import subprocess

from conftest import PATIENCE, RQLITE

FAILING = {
    "halfway": "CREATE TABLE a(v); INSERT INTO missing VALUES(1);", "truncated": "BEGIN; CREATE TABLE b(v); INSERT INTO b VALUES(1);",
    "cut in a value": "BEGIN; CREATE TABLE b(v); INSERT INTO b VALUES('x", "Latin-1": "SELECT 'é';".encode("latin-1"),
    "web page": "<html><body>502 Bad Gateway</body></html>", "refused": "PRAGMA journal_mode=DELETE"}
D1 = "PRAGMA defer_foreign_keys=TRUE;\nINSERT INTO bill(id) VALUES(1);\nINSERT INTO line VALUES(1,7);\nINSERT INTO bill(id) VALUES(%d);\n"


def test_a_failed_text_gets_400_with_its_error_on_every_node(cluster):
    for node in cluster.start(2).nodes:
        for name, text in FAILING.items():
            response = node.post("/db/load", text)
            assert response.status == 400 and (response.json.get("error") or response.json["results"][-1]["error"]), (name, response)
        for empty in b"", gzip.compress(b""), b"\n":
            response = node.post("/db/load", empty)
            assert response.status == 400 and "empty" in response.text
        assert node.post("/db/load", "DROP TABLE a;").status == 200
        assert node.post("/db/execute", ["DROP TABLE a"]).status == 200


def test_the_shell_reports_the_error_and_what_stays(node, tmp_path):
    (tmp_path / "dump.sql").write_text(FAILING["halfway"])
    node.start()
    shown = subprocess.run([RQLITE, "-H", node.host, "-p", str(node.http)], input=f".restore {tmp_path}/dump.sql\n",
                           capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert shown.returncode == 1 and "no such table: missing" in shown.stderr and "not restored: what follows" in shown.stderr
    assert "{" not in shown.stderr


def test_an_export_of_d1_without_its_schema_is_atomic(node):
    node.start("-fk").execute("CREATE TABLE bill(id INTEGER PRIMARY KEY)", "CREATE TABLE line(id, bill REFERENCES bill)")
    counts = "SELECT (SELECT count(*) FROM bill), (SELECT count(*) FROM line)"
    response = node.post("/db/load", D1 % 8)
    assert response.status == 400 and "FOREIGN KEY constraint failed" in response.text
    assert node.post("/db/load", D1 % 8 + "-- done\nPRAGMA defer_foreign_keys=off;").status == 400
    assert node.query(counts) == [[0, 0]]
    assert node.post("/db/load", "\ufeff-- an export\n" + D1 % 7 + "PRAGMA defer_foreign_keys=off").status == 200
    assert node.query(counts) == [[2, 1]]
    for rest in "VACUUM;", "PRAGMA foreign_keys=OFF; INSERT INTO line VALUES(2,9);", "BEGIN; DELETE FROM line; COMMIT;":
        assert node.post("/db/load", "PRAGMA defer_foreign_keys=ON; DELETE FROM line; " + rest).status == 200, rest
