"""The ways back keep what limited users wrote, and apply nothing that they were refused."""
import pytest
from limited_users import User, start
from releases import wait_equal_hashes
from test_old_build import CALM
from test_rolling_back import return_emptied, wait_upgraded

USERS = {"app": ["query:app_*", "execute:app_*", "schema:app_*"]}
COUNTS = "SELECT (SELECT count(*) FROM app_t), (SELECT count(*) FROM secret)"


def start_and_write(cluster, directory, voters):
    """Each kind of entry with grants holds one permitted write and one that every node refuses."""
    for _ in range(voters):
        start(cluster, directory, USERS)
    wait_upgraded(cluster)
    cluster[0].execute("CREATE TABLE secret(v)", "INSERT INTO secret VALUES(1)")
    app, writes = User(cluster.nodes[-1], "app"), ["INSERT INTO app_t VALUES(1)", "DELETE FROM secret"]
    app.post("/db/execute", ["CREATE TABLE app_t(v)"])
    for path in "/db/execute", "/db/request", "/db/execute?queue&wait":
        app.post(path, writes)
    app.on_connection("BEGIN", *writes, "COMMIT")
    assert cluster.wait_same(COUNTS) == [[4, 1]]


def assert_grants_nothing(node):
    assert User(node, "app").post("/db/execute", ["DELETE FROM secret"]).status == 401


@pytest.mark.exhaustive
def test_one_voter_returns_on_its_own_directory(cluster, tmp_path, previous_release):
    start_and_write(cluster, tmp_path, 1)
    node, current = cluster[0], cluster[0].program
    node.kill().program = previous_release
    assert node.launch().wait_end() == 1 and "holds writes of a newer version" in node.log()
    node.program = current
    assert node.start().query(COUNTS) == [[4, 1]]
    assert node.post("/snapshot").status == 200
    node.stop().program = previous_release
    assert node.start().query(COUNTS) == [[4, 1]]
    assert_grants_nothing(node)


@pytest.mark.soak
def test_emptied_nodes_return_one_at_a_time(cluster, tmp_path, previous_release):
    start_and_write(cluster, tmp_path, 3)
    for rows, node in enumerate(cluster.nodes, 5):
        users = str(tmp_path / f"users-{node.raft}.json")
        return_emptied(cluster, node.stop(), previous_release, *CALM, "-auth", users, "-join-as", "root")
        node.write(["REPLACE INTO app_t(rowid, v) VALUES(?, 1)", -rows])
        for other in cluster.nodes:
            User(other, "app").post("/db/execute", ["DELETE FROM secret"])
        assert cluster.wait_same(COUNTS) == [[rows, 1]]
        assert_grants_nothing(node)
    wait_equal_hashes(cluster)
    cluster.kill()
