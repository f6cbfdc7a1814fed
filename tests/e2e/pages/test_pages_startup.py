"""What a launcher in --pages mode finds out when it starts, and what a standby needs for a takeover."""
import os
import shutil
import signal
import struct
import subprocess

import pytest
from pages_hosts import PATIENCE, SQLITE3, empty_site, query, site  # noqa: F401 (fixtures)

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")


def drop_later_columns(node):
    """Leaves the table as version 1.1 creates it."""
    for column in "origin", "owners":
        node.execute(f"ALTER TABLE _rqlite_files DROP COLUMN {column}")


@pytest.mark.parametrize(("script", "mode", "status"), [
    (None, 0, 127), ("#!/bin/sh\n", 0o644, 126), ("#!/no/such/shell\n", 0o755, 127), ("#!/bin/sh\r\n", 0o755, 127),
    ("#!/usr/bin/env no-such-language\n", 0o755, 127), ("#!/usr/bin/env sh -e\n", 0o755, 127)])
def test_a_command_that_cannot_run_fails_before_the_cluster_is_used(empty_site, script, mode, status):
    host = empty_site.host()
    host.ports = [0]
    empty_site.env["PATH"] = "/usr/bin:/bin"
    if script:
        (host / "program").write_bytes(script.encode())
        (host / "program").chmod(mode)
    assert "./program: " in host.run("./program", flags=["--timeout", "0"], status=status).stderr


def test_the_search_for_a_command_skips_a_file_that_lacks_its_interpreter(site):
    host = site.create()
    for directory, line in ("stale", "#!/no/such/shell"), ("good", "#! /usr/bin/env  sh "):
        (host / directory).mkdir()
        (host / directory / "program").write_text(f"{line}\necho {directory}\n")
        (host / directory / "program").chmod(0o755)
    site.env["PATH"] = "stale:/usr/bin:/bin"
    assert "its interpreter /no/such/shell" in host.run("program", status=127).stderr
    site.env["PATH"] = "stale:good:/usr/bin:/bin"
    assert host.run("program").stdout == "good\n"


@needs_root
def test_a_database_that_is_mounted_as_a_single_file_is_refused(site):
    if subprocess.run(["unshare", "--mount", "true"], check=False).returncode:
        pytest.skip("mounting is not allowed here")
    host = site.host()
    host.outside("sh", "-c", "touch app.db; sqlite3 real.db 'CREATE TABLE t AS SELECT 1 v'")
    mounted = "unshare", "--mount", "sh", "-c", 'mount --bind real.db app.db && exec "$@"', "sh"
    assert "mount its directory" in host.outside(*mounted, *host.command(["true"], []), user={}, status=125).stderr
    host.outside(*mounted, *host.command([], ["--import"]), user={})
    assert site.stored() == [1]


@needs_root
@pytest.mark.parametrize(("first_directory", "second_directory", "second_user"), [
    ((0, 0, 0o1777), (0, 0, 0o1777), 1000), ((0, 1000, 0o770), (0, 1000, 0o770), 1000), ((1000, 1000, 0o700), None, 1000),
    ((0, 1000, 0o770), (0, 0, 0o755), 1000), ((1000, 1000, 0o700), (1001, 1001, 0o700), 1001)])
def test_a_program_that_drops_root_can_write_after_a_takeover(site, first_directory, second_directory, second_user):
    site.files = ["data/app.db"]
    for directory, user, sql in (first_directory, 1000, "CREATE TABLE t(v)"), (second_directory, second_user, "INSERT INTO t VALUES(1)"):
        host = site.host()
        if directory:
            (host / "data").mkdir()
            os.chown(host / "data", *directory[:2])
            (host / "data").chmod(directory[2])
        drop = "setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups"
        if sql.startswith("CREATE"):
            host.outside(*drop, SQLITE3, "data/app.db", sql, user={})
        done = host.run(*drop, SQLITE3, "data/app.db", "INSERT INTO t VALUES(1)", user={})
        assert "warning" not in done.stderr
    assert site.stored() == [1, 1]


def as_user(user):
    return "setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups"


def hosts_of_two_users(site, mode, place):
    """The first has a database of user 1001 with this mode. The second has an empty directory (user, group, mode), or none."""
    site.files = ["data/app.db"]
    first, second = site.host(), site.host()
    first.outside("sh", "-ec", f"mkdir data; sqlite3 data/app.db 'CREATE TABLE t(v)'; chmod {mode} data/app.db; chown -R 1001:1001 data", user={})
    if place:
        (second / "data").mkdir()
        os.chown(second / "data", *place[:2])
        (second / "data").chmod(place[2])
    return first, second


def attributes(path):
    return path.stat().st_uid, path.stat().st_gid, path.stat().st_mode & 0o7777


@needs_root
@pytest.mark.parametrize(("mode", "place", "user"), [
    (660, (0, 1002, 0o2775), 1002), (660, (0, 1002, 0o770), 1002), (600, (0, 1002, 0o2775), 0), (660, (0, 0, 0o700), 0), (660, (0, 0, 0o750), 0)])
def test_a_takeover_gives_nothing_to_an_unrelated_user(site, mode, place, user):
    first, second = hosts_of_two_users(site, mode, place)
    first.run(flags=["--import"], user={})
    done = second.run(*as_user(user), SQLITE3, "data/app.db", "INSERT INTO t VALUES(1)", user={})
    assert attributes(second / "data") == place and attributes(second / "data/app.db")[:2] == place[:2]
    assert ("use chown" in done.stderr) == (user == 0)
    second.outside(*as_user(1001), "cat", "data/app.db", user={}, status=1)


@needs_root
@pytest.mark.parametrize(("mode", "place"), [(600, (0, 0, 0o700)), (660, (0, 0, 0o750))])
def test_a_private_directory_goes_to_the_other_hosts_user_once_the_program_becomes_that_user(site, mode, place):
    first, second = hosts_of_two_users(site, mode, place)
    first.run(flags=["--import"], user={})
    second.run(*as_user(1001), SQLITE3, "data/app.db", "INSERT INTO t VALUES(1)", user={})
    assert [attributes(second / path) for path in ("data", "data/app.db")] == [attributes(first / path) for path in ("data", "data/app.db")]


@needs_root
@pytest.mark.parametrize(("mode", "place", "prefix"), [
    (644, (0, 2000, 0o2775), ("setpriv", "--reuid=1001", "--regid=1001", "--groups=2000")), (660, (0, 1001, 0o2775), as_user(1001)),
    (600, (0, 0, 0o755), ("sh", "-c", 'chown 1001 data; exec "$@"', "sh", *as_user(1001)))])
def test_the_file_in_a_used_directory_goes_to_the_other_hosts_user_once_the_program_becomes_that_user(site, mode, place, prefix):
    first, second = hosts_of_two_users(site, mode, place)
    (second / "data/settings").touch()
    first.run(flags=["--import"], user={})
    second.run(*prefix, SQLITE3, "data/app.db", "INSERT INTO t VALUES(1)", user={})
    assert attributes(second / "data/app.db")[0] == 1001 and attributes(second / "data")[1:] == place[1:]


@needs_root
@pytest.mark.parametrize("runs_as", [1002, 1001])
def test_a_new_directory_goes_to_the_user_of_the_same_name_unless_the_program_keeps_the_number(site, runs_as):
    if subprocess.run(["unshare", "--mount", "true"], check=False).returncode:
        pytest.skip("mounting is not allowed here")
    for host, user in zip(hosts_of_two_users(site, 660, None), (1001, 1002), strict=False):
        (host / "passwd").write_text(f"app:x:{user}:{user}::/:/bin/sh\n")
        (host / "group").write_text(f"app:x:{user}:\n")
        script = 'mount --bind passwd /etc/passwd; mount --bind group /etc/group; umask 077; exec "$@"'
        command = host.command([*as_user(min(user, runs_as)), SQLITE3, "data/app.db", "INSERT INTO t VALUES(1)"], [])
        done = host.outside("unshare", "--mount", "sh", "-ec", script, "sh", *command, user={})
    assert attributes(host / "data/app.db") == (runs_as, runs_as, 0o660) and done.stderr.count("to 1002:1002") == 2


@needs_root
@pytest.mark.parametrize("mode", [660, 644])
def test_a_directory_that_was_prepared_for_a_group_keeps_it(site, mode):
    first, second = hosts_of_two_users(site, mode, (0, 1601, 0o2770))
    first.outside("sh", "-ec", "chown 0:1600 data; chmod 2770 data; chgrp 1600 data/app.db", user={})
    first.run(flags=["--import"], user={})
    second.run("setpriv", "--reuid=1001", "--regid=1001", "--groups=1601", SQLITE3, "data/app.db", "INSERT INTO t VALUES(1)", user={})
    assert attributes(second / "data") == (0, 1601, 0o2770) and attributes(second / "data/app.db")[:2] == (1001, 1601)


@needs_root
def test_the_file_keeps_its_owners_in_a_directory_with_the_same_owners(site):
    first, second = hosts_of_two_users(site, 660, (1002, 1600, 0o775))
    os.chown(first / "data", 1002, 1600)
    first.run(flags=["--import"], user={})
    second.run("true", user={})
    assert attributes(second / "data/app.db") == (1001, 1001, 0o660)


@needs_root
@pytest.mark.parametrize("groups", [("--regid=1002", "--groups=7,1001"), ("--regid=1001", "--clear-groups")])
def test_a_private_directory_goes_only_to_the_other_hosts_group_once_the_program_joins_it(site, groups):
    first, second = hosts_of_two_users(site, 660, (0, 0, 0o750))
    (first / "data").chmod(0o775)
    first.run(flags=["--import"], user={})
    second.run("setpriv", "--reuid=1002", *groups, SQLITE3, "data/app.db", "INSERT INTO t VALUES(1)", user={})
    assert attributes(second / "data") == (0, 1001, 0o770) and attributes(second / "data/app.db") == (0, 1001, 0o660)


@needs_root
def test_the_warning_of_a_private_directory_has_the_commands_that_restore_the_owners(site):
    first, second = hosts_of_two_users(site, 640, (0, 0, 0o700))
    first.run(flags=["--import"], user={})
    commands = second.run("true", user={}).stderr.split(", run: ")[1].splitlines()[0]
    second.outside("sh", "-ec", commands, user={})
    assert all(attributes(second / path) == attributes(first / path) for path in ("data", "data/app.db"))


@needs_root
def test_an_empty_directory_of_the_same_group_goes_to_the_programs_user(site):
    first, second = hosts_of_two_users(site, 644, (0, 1600, 0o775))
    os.chown(first / "data", 1001, 1600)
    first.run(flags=["--import"], user={})
    second.run(*as_user(1001), SQLITE3, "data/app.db", "INSERT INTO t VALUES(1)", user={})
    assert attributes(second / "data") == attributes(first / "data")


@needs_root
def test_a_takeover_follows_a_chown_of_the_directory(site):
    first, second = hosts_of_two_users(site, 600, (0, 0, 0o700))
    first.start("sleep", "1000", user=0, group=0).wait_log("imported")
    second.start(*as_user(1002), SQLITE3, "data/app.db", "INSERT INTO t VALUES(1)", user=0, group=0).wait_log("use chown")
    os.chown(second / "data", 1002, 1002)
    first.stop()
    assert second.process.wait(PATIENCE) == 0


@needs_root
def test_a_root_without_cap_fowner_takes_over_another_users_file(site):
    site.files = ["data/app.db"]
    first, second = site.host(), site.host()
    first.outside("sh", "-c", "mkdir data && sqlite3 data/app.db 'CREATE TABLE t(v)' && chmod 640 data/app.db")
    first.run(flags=["--import"])
    command = second.command([SQLITE3, "data/app.db", "INSERT INTO t VALUES(1)"], [])
    assert "warning" not in second.outside("setpriv", "--bounding-set=-fowner", *command, user={}).stderr
    assert site.stored() == [1]
    copy, original = ((host / "data/app.db").stat() for host in (second, first))
    assert (copy.st_uid, copy.st_mode) == (original.st_uid, original.st_mode)


@needs_root
def test_a_standby_warns_of_a_directory_that_the_program_could_not_write(site, node):
    first, second = site.create(), site.host()
    drop_later_columns(node)
    first.start().connect("INSERT INTO t VALUES(1)")
    os.chown(second.directory, 0, 0)
    (second / "other").touch()
    second.start(user=0, group=0).wait_log("use chown and chmod")
    assert second.directory.stat().st_uid == 0


@pytest.mark.exhaustive
@pytest.mark.skipif(not shutil.which("sqlcipher"), reason="needs sqlcipher")
def test_an_encrypted_database_with_small_pages_and_a_wal_is_imported_and_reused(site):
    def sqlcipher(*statements):
        return "sqlcipher", "app.db", "PRAGMA key='k'; PRAGMA cipher_page_size=1024", *statements

    def killed(sql):
        return "sh", "-c", 'printf "%s\\n" "$0" ".system kill -9 \\$PPID" | sqlcipher app.db', f"{sqlcipher()[2]}; {sql};"

    host = site.host()
    host.outside(*killed("PRAGMA journal_mode=WAL; CREATE TABLE t AS SELECT 1 v"), status=None)
    assert (host / "app.db-wal").stat().st_size > 0
    host.start(*killed("INSERT INTO t VALUES(2)")).process.wait()
    assert "imported" in host.log()
    for each in host, site.host():
        done = each.run(*sqlcipher()[:2], f"{sqlcipher()[2]}; SELECT sum(v) FROM t")
        assert done.stdout.split()[-1] == "3" and "set-aside" not in done.stderr


def test_a_host_with_the_same_file_stands_by_despite_import(site):
    first, second = site.create("CREATE TABLE t AS SELECT 5 v"), site.host()
    second.outside("cp", first / "app.db", "app.db")
    assert second.run(SQLITE3, "app.db", "SELECT v FROM t", flags=["--import"]).stdout == "5\n"


def test_real_data_is_not_set_aside_for_an_unused_database(site):
    unused, real = site.create(), site.host()
    unused.run(SQLITE3, "app.db", "INSERT INTO t VALUES('started')")
    real.outside(SQLITE3, "app.db", "CREATE TABLE t(v); INSERT INTO t VALUES(1), (2)")
    for _ in range(2):
        assert "never replicated" in real.run("true", status=125).stderr
    assert sorted(os.listdir(real.directory)) == ["app.db", "app.db-rqlite"]
    assert query(real / "app.db", "SELECT v FROM t") == [(1,), (2,)]


@pytest.mark.parametrize("is_recorded", [True, False])
def test_a_copy_of_the_imported_file_is_set_aside_after_rows_were_deleted(site, node, is_recorded):
    first, second = site.create("CREATE TABLE t(v); INSERT INTO t VALUES(1), (2)"), site.host()
    second.outside("cp", first / "app.db", "app.db")
    if not is_recorded:
        drop_later_columns(node)
    first.run(SQLITE3, "app.db", "DELETE FROM t WHERE v = 1")
    done = second.run(SQLITE3, "app.db", "SELECT v FROM t")
    assert done.stdout == "2\n" and "set-aside" in done.stderr


@pytest.mark.parametrize("rows", ["VALUES(7), (8), (9)", "VALUES(zeroblob(17 << 20)); DELETE FROM t"], ids=["similar", "free-pages"])
def test_another_seed_is_set_aside_after_a_row_was_deleted(site, rows):
    first, second = site.create("CREATE TABLE t(v); INSERT INTO t VALUES(1), (2), (3)"), site.host()
    second.outside(SQLITE3, "app.db", "CREATE TABLE t(v); INSERT INTO t " + rows)
    first.run(SQLITE3, "app.db", "DELETE FROM t WHERE v = 1")
    done = second.run(SQLITE3, "app.db", "SELECT sum(v) FROM t")
    assert done.stdout == "5\n" and "set-aside" in done.stderr


@pytest.mark.parametrize("has_column", [True, False])
def test_another_installation_is_set_aside_after_its_samples_were_deleted(site, node, has_column):
    if not has_column:
        site.create()
        node.execute("ALTER TABLE _rqlite_apps DROP COLUMN imported_rows")
        site.flags = ["--app", "later"]
    first, second = site.host(), site.host()
    for host in first, second:
        host.outside(SQLITE3, "app.db", "CREATE TABLE t AS SELECT random() v FROM generate_series(1, 50)")
    first.run(SQLITE3, "app.db", "DELETE FROM t; INSERT INTO t VALUES(5)")
    done = second.run(SQLITE3, "app.db", "SELECT v FROM t")
    assert done.stdout == "5\n" and "set-aside" in done.stderr


def test_a_larger_file_is_set_aside_once_the_application_is_established(site):
    first, second = site.create(), site.host()
    second.outside(SQLITE3, "app.db", "CREATE TABLE t AS SELECT value v FROM generate_series(1, 50)")
    for _ in range(2):
        first.run(SQLITE3, "app.db", "INSERT INTO t VALUES(1)")
    done = second.run(SQLITE3, "app.db", "SELECT sum(v) FROM t")
    assert done.stdout == "2\n" and "set-aside" in done.stderr


def test_a_standby_claims_nothing_until_its_command_is_installed(site, node):
    owner = site.create().start()
    owner.connect("INSERT INTO t VALUES(1)")
    token = node.one("SELECT token FROM _rqlite_apps")
    standby = site.host().start("./current", "app.db", "INSERT INTO t VALUES(2)")
    standby.wait_log("cannot take over until the command can run")
    site.operator.run(flags=["--status", "--check"], status=1)
    owner.stop()
    site.operator.run(flags=["--status", "--check"], status=2)
    assert node.one("SELECT token FROM _rqlite_apps") == token
    (standby / "current").symlink_to(SQLITE3)
    assert standby.process.wait(PATIENCE) == 0 and site.stored() == [1, 2]


def test_an_unused_database_is_set_aside_for_real_data(site):
    site.create("CREATE TABLE t AS SELECT 5 v")
    unused = site.host()
    unused.outside(SQLITE3, "app.db", "CREATE TABLE t(v)")
    done = unused.run(SQLITE3, "app.db", "SELECT v FROM t")
    assert done.stdout == "5\n" and "set-aside" in done.stderr


def test_a_standby_warns_of_a_new_database_and_of_a_signal_that_it_ignores(site):
    site.create().start().connect()
    standby = site.host().start()
    standby.wait_log("standing by")
    standby.outside(SQLITE3, "app.db", "CREATE TABLE u(v)")
    standby.wait_log("this host is a standby")
    standby.process.send_signal(signal.SIGWINCH)
    standby.wait_log("stop signal")
    assert standby.log().count("this host is a standby") == 1


@needs_root
def test_a_program_that_would_lose_privileges_is_named(empty_site):
    host = empty_site.host()
    host.ports = [0]
    program = shutil.copy("/bin/true", host / "program")
    os.chmod(program, 0o4755)
    assert "setuid" in host.run(program, flags=["--timeout", "0"], status=125).stderr
    revision_2, net_bind_service = 0x2000001, 1 << 10
    try:
        os.setxattr(program, "security.capability", struct.pack("<5I", revision_2, net_bind_service, 0, 0, 0))
    except OSError:
        pytest.skip("file capabilities cannot be set here")
    assert "file capabilities" in host.run(program, flags=["--timeout", "0"], status=125).stderr


def test_listen_pid_names_the_program(site):
    host = site.create()
    host.outside("sh", "-c", 'LISTEN_PID=$$ exec "$@"', "sh", *host.command(["sh", "-c", 'test "$LISTEN_PID" = $$'], []))


def test_exported_files_get_distinct_names(site):
    site.files = ["a/x.db", "b/x.db", "a_x.db", "a_x.db.2"]
    host = site.host()
    for name in site.files:
        host.outside("sh", "-c", f"mkdir -p a b; sqlite3 {name} \"CREATE TABLE t AS SELECT '{name}' v\"")
    host.run(flags=["--import"])
    found = {path.name: query(path, "SELECT v FROM t")[0][0] for path in site.export().iterdir()}
    assert found == {"a_x.db": "a_x.db", "a_x.db.2": "a_x.db.2", "a_x.db.3": "a/x.db", "b_x.db": "b/x.db"}


def test_control_characters_in_names_are_escaped(site, node):
    site.create()
    node.execute("UPDATE _rqlite_apps SET name = 'a' || char(10, 27, 155) || 'b', host = char(7)")
    node.execute("UPDATE _rqlite_files SET app = (SELECT name FROM _rqlite_apps), name = 'é' || char(13)")
    site.files = []
    lines = site.operator.run(flags=["--status"]).stdout.splitlines()
    assert lines[0] == r"a\x0a\x1b\xc2\x9bb: no owner; last on \x07" and lines[1].startswith(r"  é\x0d: ")
    assert r"no application \x1b[2J;" in site.operator.run(flags=["--status", "--app", "\x1b[2J"], status=125).stderr
