"""What worked before launchers followed new passwords, certificates and recoveries still works."""
import json
import os
import shutil
import subprocess
from pathlib import Path

import certificates
import pytest
from build_parts import forwarder
from conftest import PATIENCE, SANITIZED, wait_until
from pages_hosts import PYTHON, SHORT_LEASE, SQLITE3, USER, empty_site, site  # noqa: F401 (fixture)
from recovery import recover

pytestmark = pytest.mark.usefixtures("brisk")
forwards = pytest.mark.skipif(SANITIZED, reason="the program would need the sanitizer's runtime")
ENDLESS = ["--timeout", f"{10 * PATIENCE}s"]


def forward(node, *flags, database="app.db"):
    return [forwarder(), "--nodes", f"127.0.0.1:{node.http}", "--db", database, *flags, "--"]


def set_password(path, password):
    Path(f"{path}.new").write_text(json.dumps([{"username": "app", "password": password, "perms": ["query", "execute"]},
                                               {"username": "*", "perms": ["ready", "status"]}]))
    os.rename(f"{path}.new", path)


def start_with_new_authority(node, directory, name):
    """Returns the authority's file."""
    authority = certificates.Authority(str(directory), name)
    pair = authority.issue("node")
    node.context = authority.context(pair)
    node.start("-http-cert", pair.cert, "-http-key", pair.key)
    return authority.cert


def in_mount_namespace(script):
    if subprocess.run(["unshare", "-m", "true"], capture_output=True, check=False).returncode:
        pytest.skip("needs a mount namespace")
    return ["unshare", "-m", "sh", "-c", script + ' && exec "$@"', "sh"]


@forwards
@pytest.mark.parametrize("flags", [["--user", "app:old"], ["--user-file", "user"]])
def test_a_revoked_password_fails_a_forwarded_statement_without_a_wait(node, tmp_path, flags):
    (tmp_path / "user").write_text("app:old")
    set_password(tmp_path / "users", "old")
    node.start("-auth", str(tmp_path / "users"))
    program = "import sqlite3; db = sqlite3.connect('app.db'); db.execute('CREATE TABLE t(v)'); input('ready\\n'); db.execute('DROP TABLE t')"
    with subprocess.Popen([*forward(node, *ENDLESS, *flags), PYTHON, "-c", program], cwd=tmp_path, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout.readline() == "ready\n"
            set_password(tmp_path / "users", "new")
            node.wait_log("credentials read again")
            assert "wrong user name or password" in process.communicate("\n", PATIENCE)[1]
        finally:
            process.terminate()


@pytest.mark.parametrize("source", ["flag", pytest.param("systemd", marks=pytest.mark.exhaustive),
                                    pytest.param("mount", marks=pytest.mark.exhaustive)])
def test_a_refused_launcher_exits_if_new_credentials_need_a_restart(node, empty_site, tmp_path, source):  # noqa: F811
    file = empty_site.directory / "user"
    file.write_text("app:old")
    set_password(tmp_path / "users", "old")
    empty_site.nodes = [node.start("-auth", str(tmp_path / "users"))]
    empty_site.flags = ["--user", "app:old"] if source == "flag" else ["--user-file", file]
    if source == "systemd":
        empty_site.env["CREDENTIALS_DIRECTORY"] = str(empty_site.directory)
    host = empty_site.create()
    prefix = in_mount_namespace(f"mount --bind {file} {file}") if source == "mount" else []
    process = subprocess.Popen([*prefix, *host.command(["sh", "-c", f"touch started; exec sleep {10 * PATIENCE}"], SHORT_LEASE)],
                               cwd=host.directory, env=empty_site.env, start_new_session=True)
    empty_site.processes.append(process)
    wait_until((host / "started").exists, "the program to start")
    set_password(tmp_path / "users", "new")
    assert process.wait(PATIENCE) == 125


@forwards
def test_a_launcher_goes_from_a_recovered_copy_back_to_the_original(node, make_node, tmp_path):
    node.start().write("CREATE TABLE t(v)")
    staging = make_node()
    shutil.copytree(node.stop().data, staging.data)
    recover(staging).write("INSERT INTO t VALUES (1)")
    for each, rows in (staging, b"1\n"), (node.start(), b"0\n"), (staging, b"1\n"):
        assert subprocess.check_output([*forward(each), SQLITE3, "app.db", "SELECT count(*) FROM t"], cwd=tmp_path) == rows


@forwards
def test_a_read_only_directory_causes_no_warning_after_a_recovery(node, tmp_path):
    prefix = in_mount_namespace(f"mount --bind -o ro {tmp_path} {tmp_path} && cd {tmp_path}")
    command = [*forward(node.start()), SQLITE3, "app.db", "SELECT 1"]
    subprocess.check_output(command, cwd=tmp_path)
    recover(node.stop())
    done = subprocess.run([*prefix, *command], capture_output=True, text=True, check=True)
    assert (done.stdout, done.stderr) == ("1\n", "") and os.listdir(tmp_path) == ["app.db"]


@forwards
@pytest.mark.skipif(not USER, reason="needs root")
def test_a_program_that_drops_privileges_gets_a_certificate_behind_a_private_link(node, empty_site, tmp_path):  # noqa: F811
    authority = start_with_new_authority(node, empty_site.directory, "ca")
    tmp_path.chmod(0o700)
    (tmp_path / "ca").symlink_to(authority)
    program = f"import os, sqlite3; os.setuid({USER['user']}); print(sqlite3.connect('app.db').execute('CREATE TABLE t(v)').fetchall())"
    output = subprocess.check_output([*forward(node, "--ca-cert", tmp_path / "ca"), PYTHON, "-c", program], cwd=empty_site.host().directory)
    assert output == b"[]\n"


@pytest.mark.soak
@pytest.mark.exhaustive("option")
@pytest.mark.parametrize("flags", [["--timeout", "1s"], [*ENDLESS, "--refusal-timeout", "1s"]], ids=["default", "option"])
def test_launchers_exit_after_lasting_refusals_although_a_node_is_down(node, make_node, empty_site, tmp_path, flags):  # noqa: F811
    (empty_site.directory / "user").write_text("app:old")
    set_password(tmp_path / "users", "old")
    empty_site.nodes = [node.start("-auth", str(tmp_path / "users")), make_node()]
    empty_site.flags = ["--user-file", "../user", *flags]
    owner = empty_site.create().start(flags=SHORT_LEASE)
    owner.connect()
    standby = empty_site.host().start()
    standby.wait_log("standing by")
    set_password(tmp_path / "users", "new")
    for host in standby, owner:
        assert host.process.wait(PATIENCE) == 125
        assert ("exits once it has been refused for 4 s" in host.log()) != ("--refusal-timeout" in flags)
        assert host.log().endswith("rqlite-run: missing or wrong user name or password\n")


@pytest.mark.soak
@pytest.mark.exhaustive("True")
@pytest.mark.parametrize("is_known_copy", [True, False])
def test_a_launcher_with_a_stale_copy_of_the_authority_exits(node, empty_site, is_known_copy):  # noqa: F811
    empty_site.nodes = [node]
    empty_site.flags = ["--ca-cert", start_with_new_authority(node, empty_site.directory, "old"), "--timeout", "1s"]
    if is_known_copy:
        empty_site.env["CREDENTIALS_DIRECTORY"] = str(empty_site.directory)
    host = empty_site.create().start(flags=SHORT_LEASE)
    host.connect()
    start_with_new_authority(node.stop(), empty_site.directory, "new")
    assert host.process.wait(PATIENCE) == 125
    assert host.log().splitlines()[-1].startswith(f"rqlite-run: 127.0.0.1:{node.http}: certificate rejected")
    assert ("exits once it has been refused" in host.log()) != is_known_copy


@pytest.mark.exhaustive
def test_a_missing_command_is_not_awaited_beside_a_dead_owner(site):  # noqa: F811
    owner = site.create().start(flags=SHORT_LEASE)
    owner.connect()
    owner.crash()
    site.host().run("./missing", status=127)
    wait_until(lambda: "no owner" in site.operator.run(flags=["--status"]).stdout, "the lease to expire")
    assert site.host().run("./missing", status=127).stderr == "rqlite-run: ./missing: No such file or directory\n"


def test_a_missing_command_does_not_wait_for_the_cluster(node, empty_site):  # noqa: F811
    empty_site.nodes = [node]
    empty_site.host().run("./missing", flags=ENDLESS, status=127)


@forwards
def test_a_relative_certificate_outlasts_the_starting_directory(node, tmp_path):
    (tmp_path / "link").symlink_to(start_with_new_authority(node, tmp_path, "ca"))
    (tmp_path / "a/b").mkdir(parents=True)
    script = f"cd ../..; mv a moved; {SQLITE3} app.db 'CREATE TABLE t(v)' && echo $RQLITE_RUN_CA_CERT"
    command = [*forward(node, "--ca-cert", "./..//../link", database="../../app.db"), "sh", "-c", script]
    assert subprocess.check_output(command, cwd=tmp_path / "a/b", text=True) == f"{tmp_path}/link\n"


def test_a_program_that_fails_at_once_is_logged(site):  # noqa: F811
    assert "exited with status 1" in site.create().run("false", status=1).stderr


@pytest.mark.exhaustive
def test_a_plain_launcher_publishes_a_reminder_long_before_it_logs_it(site):  # noqa: F811
    host = site.create()
    host.shows_reminders = True
    (host / "app.db.set-aside-1").write_text("old")
    host.start(is_service=False)
    wait_until(lambda: "files_set_aside" in site.operator.run(flags=["--status"]).stdout, "the report")
    assert host.log() == ""
    host.wait_log("[files_set_aside: ")


def test_status_0_is_unplanned_only_beside_a_standby(site):  # noqa: F811
    def status():
        return site.operator.run(flags=["--status"]).stdout

    host = site.create()
    host.run("true")
    host.start("cat", stdin=subprocess.PIPE)
    wait_until(lambda: "status 0 (planned" in status(), "the second run")
    standby = site.host().start()
    wait_until(lambda: f"process {standby.process.pid}" in status(), "the standby's report")
    host.process.stdin.close()
    standby.connect()
    assert "status 0 (unplanned" in status()
