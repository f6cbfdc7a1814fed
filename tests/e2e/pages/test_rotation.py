"""The manual's procedures for a password, a certificate and an authority, in every mode of rqlite-run, under load."""
import json
import os
import subprocess
import threading
from contextlib import contextmanager
from pathlib import Path

import certificates
import pytest
from build_parts import forwarder
from conftest import PATIENCE, SANITIZED, wait_until
from pages_hosts import PYTHON, SQLITE3, missing_support

# Commits until its input ends, and reports each commit. Any error ends it.
WRITER = """
import os, select, sqlite3, sys
db = sqlite3.connect("data/app.db", isolation_level=None)
db.execute("CREATE TABLE IF NOT EXISTS t(v)")
while not select.select([0], [], [], 0.01)[0]:
    db.execute("INSERT INTO t VALUES (1)")
    print(os.getpid(), flush=True)
print(db.execute("SELECT count(*) FROM t").fetchone()[0])
"""
MODES = {"forwarding": ["--db", "data/app.db"], "pages": ["--pages", "--app", "app", "--db", "data/app.db", "--import", "--lease", "120s"],
         "dir": ["--dir", "data", "--app", "app", "--import", "--lease", "120s"]}


@pytest.fixture(params=["forwarding", "pages", pytest.param("dir", marks=pytest.mark.exhaustive)])
def launch(request, cluster, tmp_path):
    """Returns the launcher's command, for tmp_path."""
    if SANITIZED if request.param == "forwarding" else missing_support():
        pytest.skip("this mode cannot run here")
    (tmp_path / "data").mkdir()
    if request.param != "forwarding":
        subprocess.check_call([SQLITE3, tmp_path / "data/app.db", "CREATE TABLE t(v)"])
    return lambda *flags: [forwarder(), "--nodes", ",".join(f"127.0.0.1:{node.http}" for node in cluster.nodes),
                           "--timeout", f"{PATIENCE}s", *MODES[request.param], *flags, "--"]


@contextmanager
def load(command, directory):
    """Yields a function that waits for more commits. One process must make them all, and each must be stored."""
    lines, log = [], directory / "launcher.log"

    def wait_for_commits():
        wanted = len(lines) + 5
        wait_until(lambda: len(lines) >= wanted or process.poll() is not None, "commits")
        assert process.poll() is None, log.read_text()

    with log.open("w") as errors, subprocess.Popen([*command, PYTHON, "-c", WRITER], cwd=directory, stdin=subprocess.PIPE,
                                                   stdout=subprocess.PIPE, stderr=errors, text=True) as process:
        reader = threading.Thread(target=lambda: lines.extend(process.stdout))
        reader.start()
        try:
            wait_for_commits()
            yield wait_for_commits
            wait_for_commits()
            process.stdin.close()
            assert process.wait(PATIENCE) == 0, log.read_text()
        finally:
            process.kill()
            reader.join()
    assert len(set(lines[:-1])) == 1 and int(lines[-1]) == len(lines) - 1


def replace(path, text):
    """As Kubernetes and certbot do it: the path is a link, which then points to a new file."""
    target = path.with_name(f"{path.name}.{os.urandom(4).hex()}")
    target.write_text(text)
    path.with_name("link").symlink_to(target.name)
    path.with_name("link").rename(path)


def users(*passwords):
    return json.dumps([*({"username": "app", "password": password, "perms": ["query", "execute"]} for password in passwords),
                       {"username": "*", "perms": ["ready", "status", "join"]}])


@pytest.mark.soak("pages", "dir")
def test_a_password_changes_without_a_failed_commit(cluster, launch, tmp_path):
    files = [tmp_path / f"users{number}.json" for number in range(3)]
    for file in files:
        replace(file, users("first"))
        cluster.add("-auth", str(file))

    def set_on_nodes(password, order, between=lambda: None):
        for number in order:
            node, before = cluster.nodes[number], cluster.nodes[number].log().count("credentials read again")
            replace(files[number], users(password))
            wait_until(lambda node=node, before=before: node.log().count("credentials read again") > before, "a reload")
            between()

    replace(tmp_path / "user", "app:wrong\n")
    refused = subprocess.run([*launch("--user-file", "user"), "true"], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert refused.returncode == 125 and "wrong user name or password" in refused.stderr
    replace(tmp_path / "user", "app:first\n")
    with load(launch("--user-file", "user"), tmp_path) as wait_for_commits:
        for password, order in ("second", [0, 1, 2]), ("third", [2, 1, 0]):
            replace(tmp_path / "user", f"app:{password}\n")
            wait_for_commits()
            set_on_nodes(password, order, wait_for_commits)
        set_on_nodes("fourth", [0, 1, 2])  # the wrong order: it waits, and says so
        wait_until(lambda: "the cluster refuses" in (tmp_path / "launcher.log").read_text(), "a report of the refusal")
        replace(tmp_path / "user", "app:fourth\n")


@pytest.mark.soak("pages", "dir")
def test_certificates_and_their_authority_change_without_a_failed_commit(cluster, launch, tmp_path):
    old, new = certificates.Authority(str(tmp_path), "old"), certificates.Authority(str(tmp_path), "new")

    def trust(*authorities):
        replace(tmp_path / "ca", "".join(Path(each.cert).read_text() for each in authorities))

    def issue(authority, name):
        pair = authority.issue(name + "-issued")
        replace(tmp_path / f"{name}.key", Path(pair.key).read_text())
        replace(tmp_path / f"{name}.crt", Path(pair.cert).read_text())
        return pair

    def reconnect(authority):
        """A restart shows that new connections work."""
        node.stop()
        node.context = authority.context(authority.issue("test"))
        node.start()
        wait_for_commits()

    trust(old)
    issue(old, "node")
    node = cluster.make_node()
    node.context = old.context(issue(old, "client"))
    cluster.nodes.append(node.start("-http-cert", f"{tmp_path}/node.crt", "-http-key", f"{tmp_path}/node.key",
                                    "-http-ca-cert", f"{tmp_path}/ca", "-http-verify-client"))
    with load(launch("--ca-cert", "ca", "--client-cert", "client.crt", "--client-key", "client.key"), tmp_path) as wait_for_commits:
        for name in "node", "client":
            issue(old, name)
        trust(old, new)
        reconnect(old)
        for name in "node", "client":
            issue(new, name)
            wait_for_commits()
        trust(new)
        wait_until(lambda: "/CN=old" not in ask_with(node, new).text, "a reload")
        replace(tmp_path / "client.key", "half written")
        node.restart()
        issue(new, "client")
        reconnect(new)


def ask_with(node, authority):
    node.context = authority.context(authority.issue("test"))
    return node.get("/status")


@pytest.mark.skipif(SANITIZED, reason="the program would need the sanitizer's runtime")
def test_a_process_that_starts_after_the_change_gets_the_new_password(node, tmp_path):
    """It cannot read the file, whose name is not in its environment."""
    replace(tmp_path / "users.json", users("first"))
    replace(tmp_path / "user", "app:first")
    node.start("-auth", str(tmp_path / "users.json"))
    command = [forwarder(), "--nodes", f"127.0.0.1:{node.http}", "--db", "app.db", "--user-file", "user", "--",
               "sh", "-c", f"echo started; read line; {SQLITE3} app.db 'CREATE TABLE t(v)' 'SELECT count(*) FROM t'"]
    with subprocess.Popen(command, cwd=tmp_path, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout.readline() == "started\n"
        replace(tmp_path / "user", "app:second")
        replace(tmp_path / "users.json", users("first", "second"))
        node.wait_log("so only its password works")
        node.wait_log("credentials read again")
        node.login = "app:first"
        assert node.post("/db/query", ["SELECT 1"]).status == 401
        assert process.communicate("\n", PATIENCE)[0] == "0\n"
