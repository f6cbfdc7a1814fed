"""/db/activity shows another user's literals only with the permission to query."""
import json

from activity import listed
from conftest import basic
from test_old_build import CALM


def sql_for(node, user):
    return [item["sql"] for item in listed(node, headers={"Authorization": basic(user + ":pw")}) if item["kind"] == "transaction"]


def test_literals_of_other_users_need_the_query_permission(make_node, tmp_path):
    users = {"root": ["all"], "writer": ["execute", "status"], "monitor": ["status"], "analyst": ["status", "query"]}
    (tmp_path / "users").write_text(json.dumps([{"username": u, "password": "pw", "perms": p} for u, p in users.items()]))
    nodes = leader, _, _ = [make_node(name) for name in "123"]
    join = ("-join", f"127.0.0.1:{leader.raft}", "-join-as", "root")
    for node, flags in zip(nodes, [(), join, (*join, "-raft-non-voter")], strict=True):
        node.login = "root:pw"
        node.start("-auth", str(tmp_path / "users"), *CALM, *flags)
    leader.execute("CREATE TABLE u(v)")
    leader.login = "writer:pw"
    state = ""
    for sql, hidden in [("BEGIN; INSERT INTO u VALUES('secret')", "INSERT INTO u VALUES(?)"),
                        ('UPDATE u SET v = "secret" /* secret */ WHERE v = 4711', "UPDATE u SET v = ? WHERE v = ?"),
                        ("UPDATE u SET v = 'it's a secret, isn't it'", "UPDATE u SET v = ?"),
                        ("UPDATE u SET v = 'the twins' and my secret'", "UPDATE u SET v = ?"),
                        ("UPDATE u SET v = '" + "secret " * 500 + "'", "UPDATE u SET v =")]:
        state = leader.post("/db/execute?connection=" + state, [sql]).json["connection"]["state"]
        for node in nodes:
            assert sql_for(node, "monitor") == [hidden]
            assert "secret" in sql_for(node, "analyst")[0] and "secret" in sql_for(node, "writer")[0]
