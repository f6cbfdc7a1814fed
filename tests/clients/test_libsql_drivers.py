"""libSQL's drivers and the ORMs on top of them, through a follower of three nodes."""
import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest
import toolbox
from conftest import PATIENCE, ROOT, free_ports
from libsql_fixtures import SOURCES, js, paused_sqlalchemy, run  # noqa: F401 (fixture)


@pytest.fixture
def follower(cluster, monkeypatch):
    node = cluster.start(3).follower()
    monkeypatch.setenv("DATABASE_URL", f"http://127.0.0.1:{node.http}")
    monkeypatch.setenv("DATABASE_NODES", f"127.0.0.1:{free_ports(1)[0]},127.0.0.1:{node.http}")
    return node


@pytest.fixture
def items(follower):
    follower.write("CREATE TABLE items(id INTEGER PRIMARY KEY, name TEXT UNIQUE, big BIGINT, data BLOB)")


def run_with_failover(cluster, *command):
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout.readline() == "kill\n"
            cluster.leader().kill()
            cluster.leader()
            process.communicate("\n", timeout=PATIENCE)
        finally:
            process.kill()
    assert process.returncode == 0


def assert_only_the_committed_row(cluster):
    assert cluster.wait_same("SELECT name, big, hex(data) FROM items") == [["kept", 2**63 - 1, "00FFFFFE"]]


def test_typescript_client(js, cluster, items):
    run_with_failover(cluster, "node", "client.js")
    assert_only_the_committed_row(cluster)


def test_go_client(cluster, items):
    run_with_failover(cluster, toolbox.go_program("libsql-go", SOURCES / "go"))
    assert_only_the_committed_row(cluster)


def test_go_client_keeps_foreign_keys_for_a_pooled_connection(follower):
    program = toolbox.go_program("libsql-go", SOURCES / "go")
    off, on, drop, read = "PRAGMA foreign_keys=OFF", "PRAGMA foreign_keys=ON", "DROP TABLE p", "SELECT 1"
    parent = "CREATE TABLE p(id INTEGER PRIMARY KEY); INSERT INTO p VALUES(1)"
    family = f"{parent}; CREATE TABLE c(a REFERENCES p ON DELETE CASCADE); INSERT INTO c VALUES(1)"
    for statements, children in (
        ([drop, parent], 1),
        ([off, read, drop, parent], 1),
        (["DELETE FROM p"], 0),  # another connection's PRAGMA has no effect
        ([off, on, "DELETE FROM p"], 0),
        ([on, drop, parent], 1),  # OFF may have gone to another connection of the pool
        ([off, on, f"{read}; {off}", f"{drop}; {parent}"], 1),
        ([off, f"BEGIN; {drop}; {parent}; COMMIT"], 1),
        ([f"BEGIN; {off}; COMMIT", drop, parent], 1),
        ([off, "DELETE FROM p"], 1),
        ([f"{on}; {drop}"], 0),
    ):
        run(program, family)
        run(program, *statements)
        assert follower.one("SELECT count(*) FROM c") == children, statements
        run(program, "DROP TABLE IF EXISTS p", "DROP TABLE c")


@pytest.mark.soak("drizzle.js")
@pytest.mark.parametrize("script", ["drizzle.js", "kysely.js"])
def test_query_builder(js, cluster, items, script):
    run("node", script)
    assert_only_the_committed_row(cluster)


@pytest.mark.soak
def test_prisma(js, cluster, items, monkeypatch):
    # The client needs no engine. These keep the CLI from downloading one and from checking for updates.
    monkeypatch.setenv("PRISMA_SCHEMA_ENGINE_BINARY", shutil.which("false"))
    monkeypatch.setenv("CHECKPOINT_DISABLE", "1")
    run("prisma", "generate", "--no-hints")
    run("node", "prisma.js")
    assert_only_the_committed_row(cluster)


def test_knex_with_the_override_of_the_manual(follower, tmp_path):
    override = re.search(r'`("overrides": .*?)`', Path(ROOT, "docs/reference/libsql.md").read_text(encoding="utf-8"))[1]
    manifest = shutil.copytree(SOURCES / "knex", tmp_path / "knex") / "package.json"
    manifest.write_text(json.dumps(json.loads(manifest.read_bytes()) | json.loads(f"{{{override}}}")), encoding="utf-8")
    run(*toolbox.node_program("libsql-knex", manifest.parent, "main.js"))
    assert follower.one("SELECT count(*) FROM t") == 2


@pytest.mark.soak
def test_drizzle_guide_and_migrations(js, follower):
    guide = Path(ROOT, "clients/examples/drizzle.md").read_text(encoding="utf-8")
    for name, source in re.findall(r"```js\n// (\S+)\n(.*?)```", guide, re.DOTALL):
        Path(name).write_text(source, encoding="utf-8")
    run("drizzle-kit", "generate")
    assert run("node", "app.js") == re.search(r"```text\n(.*?)```", guide, re.DOTALL)[1]

    # Changing a column rebuilds the parent table, which must not cascade.
    schema = Path("schema.js")
    original = schema.read_text(encoding="utf-8")
    for default, commands in ("migrated", ["generate", "migrate"]), ("pushed", ["push"]):
        schema.write_text(original.replace("text().notNull()", f"text().notNull().default('{default}')"), encoding="utf-8")
        for command in commands:
            run("drizzle-kit", command)
        assert default in follower.one("SELECT sql FROM sqlite_schema WHERE name = 'accounts'")
        assert follower.one("SELECT sum(amount) FROM deposits") == 60


def test_sqlalchemy(cluster, follower):
    with paused_sqlalchemy("items", follower):
        assert follower.one("SELECT count(*) FROM items") == 0
    assert_only_the_committed_row(cluster)
