"""Release fixtures (releases.py) whose killed logs need particular flags."""
import json
import pathlib
import tempfile

import releases
from conftest import basic
from followers import Stream

USERS = [{"username": "root", "password": "pw", "perms": ["all"]}, {"username": "app", "password": "pw", "perms": ["query:app_*", "execute:app_*"]}]
COUNTS = "SELECT (SELECT count(*) FROM app_t), (SELECT count(*) FROM secret)"


def make_permissions(program, name):
    """Each entry of a limited user holds a permitted write and a refused one. A subscriber has saved its position after the first."""
    with tempfile.TemporaryDirectory() as directory:
        users = pathlib.Path(directory, "users.json")
        users.write_text(json.dumps(USERS))
        node = releases.single_node(program, directory)
        node.login = "root:pw"
        node.start("-auth", str(users)).execute("CREATE TABLE app_t(v)", "CREATE TABLE secret AS SELECT 1")
        node.execute("PRAGMA secure_delete=ON")
        with Stream(node) as stream:
            for path in "/db/execute", "/db/request", "/db/execute?queue&wait":
                node.post(path, [["INSERT INTO app_t VALUES(?)", path], "DELETE FROM secret"], headers={"Authorization": basic("app:pw")})
            stream.next()
            expected = {"position": stream.position, "changes": [stream.next().data for _ in range(2)], "counts": node.query(COUNTS)}
        assert expected["counts"] == [[3, 1]]
        node.kill()
        releases.pack(name, directory, expected, ["1"])


def make_version_23(program, name):
    """With -fk. Version 24 changes each request: the cascade of a drop, a TEMP table that shadows another, and vector SQL."""
    with tempfile.TemporaryDirectory() as directory:
        node = releases.single_node(program, directory).start("-fk")
        node.execute("CREATE TABLE parent(id INTEGER PRIMARY KEY)", "CREATE TABLE child(a REFERENCES parent ON DELETE CASCADE)",
                     "INSERT INTO parent VALUES(1)", "INSERT INTO child VALUES(1)", "DROP TABLE parent")
        node.execute("CREATE TABLE doc(e F32_BLOB(1))", "INSERT INTO doc VALUES(vector32('[1]'))", errors=True)
        node.execute("CREATE TABLE shadowed(a)", "INSERT INTO shadowed VALUES(2)", "CREATE TEMP TABLE shadowed(a)", params="?transaction")
        expected = {table: node.query(f"SELECT * FROM main.{table}") for table in ("child", "doc", "shadowed")}
        assert expected == {"child": [], "doc": [], "shadowed": [[2]]}
        node.kill()
        releases.pack(name, directory, expected, ["1"])
