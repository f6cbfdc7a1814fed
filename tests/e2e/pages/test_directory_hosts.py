"""Standbys, first starts, commands and options of --dir."""
import os
import shutil
import struct

import pytest
from conftest import wait_until
from directory_hosts import create, export, fail_over, listing, rows, shell, stored, use_directory, wiki  # noqa: F401 (fixture)
from pages_hosts import SQLITE3, empty_site, site  # noqa: F401 (fixtures)

FILES = "mkdir -p a/b; echo 1 > a/b/f; head -c 20000 /dev/urandom > a/g; ln -s a/g link"


def start_standby(site, owner):
    standby = site.host().start()
    standby.wait_log("standing by")
    wait_for_files(standby, owner)
    return standby


def wait_for_files(standby, owner):
    def has_them():
        try:
            return files(standby) == files(owner)
        except OSError:
            return False

    def files(host):
        return {name: value for name, value in listing(host / "data").items() if not name.endswith(".db") and ".rqlite-standby" not in name}

    wait_until(has_them, "the standby's files")


def test_a_standby_follows_in_place_and_hides_its_databases(wiki):
    owner = create(wiki, FILES).start()
    worker = owner.connect("PRAGMA journal_mode=WAL")
    standby = start_standby(wiki, owner)
    inode = (standby / "data/a/g").stat().st_ino
    for script in ("mv a/b b; mv a b/a", "mv b/f x; mv b/a/g b/f; mv x b/a/g", "rm link; mkdir link; echo 2 >> b/f; rm -r b/a; echo 3 > b/a",
                   "truncate -s 5000 b/f; truncate -s 12000 b/f; rmdir link; ln -s b link"):
        shell(worker, script)
        worker("INSERT INTO t VALUES(1)")
        wait_for_files(standby, owner)
    assert not (standby / "data/app.db").exists() and (standby / "data/b/f").stat().st_ino == inode
    owner.stop()
    standby.connect()
    assert listing(standby / "data") == listing(owner / "data") and "warning" not in standby.log()


@pytest.mark.parametrize("mode", ["WAL", "DELETE"])
def test_a_host_that_comes_back_reuses_its_files(wiki, node, mode):
    first, second = create(wiki, FILES + "; sqlite3 app.db 'CREATE TABLE u AS SELECT randomblob(90000)'").start(), wiki.host()
    first.connect(f"PRAGMA journal_mode={mode}", "INSERT INTO t VALUES(1)", "PRAGMA cache_size=2", "BEGIN", "INSERT INTO u VALUES(randomblob(90000))")
    fail_over(node, first)
    inodes = [(first / "data" / name).stat().st_ino for name in ("app.db", "a/g")]
    second.run("sh", "-ec", "cd data; mv a c; echo x >> c/g; sqlite3 app.db 'INSERT INTO t VALUES(2)'")
    with open(first / "data/app.db", "rb"), open(first / "data/a/g", "rb"):
        assert first.run("true").stderr == "" and listing(first / "data") == listing(second / "data")
        assert [(first / "data" / name).stat().st_ino for name in ("app.db", "c/g")] == inodes


def test_a_standby_that_is_killed_continues_with_its_staged_database(wiki):
    owner = create(wiki, FILES).start()
    worker = owner.connect()
    standby = start_standby(wiki, owner)
    for value in range(3):
        worker(f"INSERT INTO t VALUES({value})")
        standby.crash()
        standby.start()
    owner.stop()
    assert standby.connect()("SELECT count(*) FROM t") == [(3,)] and "warning" not in standby.log()


def test_outside_changes_on_a_standby_are_reported_and_set_aside(wiki):
    owner = create(wiki, FILES).start()
    owner.connect("INSERT INTO t VALUES(1)")
    standby = start_standby(wiki, owner)
    standby.outside("sh", "-ec", "cd data; sqlite3 app.db 'CREATE TABLE t AS SELECT 9 v'; echo mine > a/b/f; rm a/g; mv link a/moved")
    standby.wait_log("but this host is a standby")
    owner.stop()
    standby.connect()
    assert listing(standby / "data") == listing(owner / "data")
    aside = list(listing(standby / "data-rqlite").values())
    assert [9] in aside and b"mine\n" in aside


def test_a_standby_writes_only_inside_its_directory(wiki):
    first, second = create(wiki, "mkdir d; echo 1 > d/f; echo 1 > g; ln -s ../outside out"), wiki.host()
    second.outside("sh", "-ec", "mkdir data outside; echo 1 > outside/g; ln outside/g data/g; ln -s ../outside data/d; ln -s ../outside data/.rqlite-standby")
    second.run("true")
    first.run("sh", "-ec", "cd data; echo 2 >> g; rm out; mkdir out; echo 3 > out/f")
    second.run("true")
    assert listing(second / "data") == listing(first / "data") and listing(second / "outside") == {"g": b"1\n"}


@pytest.mark.parametrize("name", [b"..", b".", b"../x", b"", b".rqlite-standby"])
def test_a_name_that_could_leave_the_directory_is_rejected(wiki, node, name):
    create(wiki)
    entry = struct.pack("<BBBIIIIqQ16x", 3, 12, len(name), 0o755, 1, 0, 0, 0, 0) + name
    node.execute(f"UPDATE _rqlite_pages SET data = x'{entry.hex()}' WHERE page = 2 << 32")
    assert "corrupt" in wiki.host().run("true", status=125).stderr


def test_a_corrupt_block_is_never_used(wiki, node):
    create(wiki)
    node.execute("UPDATE _rqlite_pages SET data = x'0c01' WHERE page = (2 << 32) + 2")
    host = wiki.host()
    assert "data/app.db is corrupt" in host.run("true", status=125).stderr and not (host / "data/app.db").exists()


def test_losing_the_state_only_sets_more_aside(wiki):
    first, second = create(wiki, "echo 1 > f; echo 0 > same"), wiki.host()
    second.run("sh", "-ec", "echo 2 > data/f; sqlite3 data/app.db 'INSERT INTO t VALUES(1)'")
    shutil.rmtree(first / "data-rqlite")
    first.run("true")
    assert listing(first / "data") == listing(second / "data") and listing(first / "data-rqlite/set-aside-1") == {"f": b"1\n", "app.db": []}


def test_a_restored_cluster_stops_the_owner_and_loses_no_local_file(wiki, node):
    owner = create(wiki, "echo 1 > f").start(flags=["--lease", "5s"])
    worker = owner.connect()
    standby = start_standby(wiki, owner)
    backup = node.get("/db/backup").body
    shell(worker, "sqlite3 app.db 'INSERT INTO t VALUES(1)'; echo 2 > f; sync f")
    wait_for_files(standby, owner)
    assert node.post("/db/load", backup).status == 200
    assert owner.process.wait(120) == 125 and "restored to an earlier state" in owner.log()
    assert listing(owner / "data") == {"app.db": [1], "f": b"2\n"}
    standby.connect()
    assert listing(standby / "data") == {"app.db": [], "f": b"1\n"}
    assert sorted(map(rows, (standby / "data-rqlite").glob("set-aside-*/.rqlite-standby/*app.db*"))) == [[1]]


@pytest.mark.exhaustive
def test_the_first_start_never_replaces_real_data(wiki):
    empty = wiki.host().start(flags=["--import"])
    empty.wait_log("waiting for another host to import")
    first = create(wiki, FILES)
    empty.connect()
    empty.stop()
    copy, real = wiki.host(), wiki.host()
    copy.outside("cp", "-a", first / "data", "data")
    assert copy.run("true", flags=["--import"]).stderr == "" == copy.run(flags=["--import"]).stderr
    real.outside("sh", "-ec", "mkdir data; sqlite3 data/app.db 'CREATE TABLE t AS SELECT zeroblob(9000) v'")
    for flags in [], ["--import"]:
        assert "the cluster already has wiki" in real.run("true", flags=flags, status=125).stderr
    assert listing(real / "data") == {"app.db": [bytes(9000)]}
    shutil.rmtree(first / "data")
    first.run("true")
    assert listing(first / "data") == listing(copy / "data") == stored(wiki)


@pytest.mark.parametrize("seeds", [0, 50])
def test_the_first_start_tells_real_data_from_an_unused_installation_of_the_same_size(wiki, seeds):
    def install(script="true"):
        host = wiki.host()
        host.outside("sh", "-ec", "mkdir data; cd data; echo $$ > secret; sqlite3 app.db 'PRAGMA journal_mode=WAL; CREATE TABLE t(v); "
                     f"INSERT INTO t SELECT random() FROM generate_series(1, {seeds})'; {script}")
        return host

    install().run("sh", "-ec", "sqlite3 data/app.db 'DELETE FROM t'; echo started > data/log")
    for script in "sqlite3 app.db 'INSERT INTO t VALUES(1)'", "head -c 100000 /dev/urandom > upload":
        real = install(script)
        before = listing(real / "data")
        assert "the cluster already has wiki" in real.run("true", status=125).stderr
        assert listing(real / "data") == before
    unused = install("head -c 5000 /dev/zero > log")
    unused.run("true")
    assert listing(unused / "data") == stored(wiki)


@pytest.mark.parametrize("seeds", [0, pytest.param(150, marks=pytest.mark.exhaustive)])
def test_real_data_is_kept_after_several_starts_of_an_unused_installation(wiki, seeds):
    def install(rows, script="true"):
        host = wiki.host()
        host.outside("sh", "-ec", "mkdir data; cd data; sqlite3 app.db 'CREATE TABLE t(v); "
                     f"INSERT INTO t SELECT value FROM generate_series(1, {seeds + rows})'; {script}")
        return host

    first = install(1)
    for _ in range(3):
        first.run("sqlite3", "data/app.db", "INSERT INTO t VALUES(0)")
    for real in install(101), install(1, "head -c 15000 /dev/urandom > upload"), install(1, "for n in 1 2 3; do echo $n > page$n; done"):
        before = listing(real / "data")
        assert "the cluster already has wiki" in real.run("true", status=125).stderr
        assert listing(real / "data") == before
    unused = install(2, "echo $$ > secret; head -c 5000 /dev/zero > log")
    unused.run("true")
    assert listing(unused / "data") == stored(wiki)


def test_a_new_application_starts_with_an_empty_directory(wiki):
    script = '[ -e data/installed ] || sqlite3 data/app.db "CREATE TABLE t(v)"; touch data/installed'
    for host in wiki.host(), wiki.host():
        host.run("sh", "-ec", script, flags=["--lease", "3s"])
    assert stored(wiki) == {"app.db": [], "installed": b""}


def test_an_import_takes_a_crashed_database_but_not_one_in_use(wiki):
    host = wiki.host()
    assert "no database to import" in host.run(flags=["--import"], status=125).stderr
    command = " ".join(map(str, host.command([], ["--import"])))
    done = host.outside(SQLITE3, "data/app.db", "PRAGMA journal_mode=WAL; CREATE TABLE t AS SELECT 5 v", f".system {command}; kill -9 $PPID", status=None)
    assert "a process is using the database" in done.stderr
    assert "imported" in host.run(flags=["--import"]).stderr
    other = wiki.host()
    other.run(SQLITE3, "data/app.db", "INSERT INTO t VALUES(6)")
    assert host.run("true").stderr == "" and listing(host / "data") == {"app.db": [5, 6]}


def test_status_export_and_reset_work_on_a_directory(wiki, node):
    host = create(wiki, FILES)
    before = listing(host / "data")
    (wiki.operator / "backup.db").write_bytes(node.get("/db/backup").body)
    host.run("rm", "data/a/g")
    assert "directory: 2 files, 2 bytes, limit 1073741824 bytes; 1 databases, 8192 bytes" in host.run(flags=["--status"]).stdout
    assert listing(export(wiki, "--from", "backup.db")) == before
    assert "exists" in host.run(flags=["--export", "data"], status=125).stderr
    wiki.flags = ["--app", "wiki"]
    assert stored(wiki) == listing(host / "data")
    wiki.flags += ["--dir", "data"]
    host.run(flags=["--reset"])
    assert listing(host / "data.reset-1") == listing(host / "data") and node.query("SELECT * FROM sqlite_master") == []
    assert "was replicated before" in host.run("true", status=125).stderr
    host.run(flags=["--import"])
    assert stored(wiki) == listing(host / "data") and sorted(os.listdir(host.directory)) == ["data", "data-rqlite", "data.reset-1"]


def test_a_file_beside_the_database_is_new_exactly_if_the_program_creates_it(wiki):
    """File times advance once in each tick of the kernel, so the rounds start the program at many points of a tick."""
    wiki.flags = ["--app", "wiki", "--db", "data/app.db"]
    host = create(wiki)
    for i in range(25):
        assert f"/new{i} was created beside the database" in host.run("touch", f"data/new{i}").stderr
        (host / f"data/old{i}").touch()
        assert "beside the database" not in host.run("true").stderr


def test_converting_an_application_takes_a_reset(wiki):
    directory, file = wiki.flags, ["--app", "wiki", "--db", "data/app.db"]
    wiki.flags = file
    host = create(wiki)
    assert host.run("touch", "data/key", "data/other").stderr.count("--dir replicates a whole directory") == 1
    wiki.flags = directory
    assert "was imported without --dir" in host.run("true", status=125).stderr
    wiki.operator.run(flags=["--reset"])
    host.run(flags=["--import"])
    assert stored(wiki)["key"] == b""
    wiki.flags = file
    assert "was imported with --dir" in host.run("true", status=125).stderr


def test_a_command_inside_the_directory_comes_with_it(wiki):
    create(wiki, "printf '#!/bin/sh\\necho ran' > start; chmod +x start")
    assert wiki.host().run("data/start").stdout == "ran\n"


def test_bad_options_are_named(wiki):
    host = wiki.host()
    host.outside("sh", "-ec", "touch file; mkdir closed; chmod a-w closed")
    wiki.flags = []
    for flags, text in (("--dir data", "needs --app"), ("--db x --exclude y", "need --dir"), ("--app a --dir file", "not a directory"),
                        ("--app a --dir data --state data/s", "contain each other"), ("--app a --dir data --max-size 5x", "--max-size"),
                        ("--app a --dir closed/data", "writable state directory"), ("--app a --dir a --dir b", "one directory"),
                        ("--app a --dir ~/data", "create it first"), ("--app a --dir data --exclude a/**", "--exclude")):
        assert text in host.run("true", flags=flags.split(), status=125).stderr


def test_spaces_around_excluded_patterns_are_ignored(wiki):
    wiki.env["RQLITE_RUN_EXCLUDE"] = " cache : *.log:My Files: "
    host = create(wiki, "mkdir cache 'My Files'; touch cache/a a.log kept")
    assert sorted(stored(wiki)) == ["app.db", "kept"] and "warning" not in host.run("true").stderr


def test_an_exclude_list_with_another_separator_gets_a_warning(wiki):
    host = create(wiki, "mkdir cache; touch a.log")
    for value in "cache,*.log", "cache *.log", "cache; *.log", "{cache,*.log}", "cache:*.log # note", '"cache:*.log"':
        wiki.env["RQLITE_RUN_EXCLUDE"] = value
        assert "separate patterns with a colon" in host.run("true").stderr, value


def test_an_exclude_flag_with_a_space_or_a_class_is_not_taken_for_a_list(wiki):
    host = create(wiki, "touch kept")
    assert "colon" not in host.run("true", flags=["--exclude", "Crash Reports", "--exclude", "log.[[:digit:]]"]).stderr
    assert "colon" in host.run("true", flags=["--exclude", "*.[ao],*.[ch]"]).stderr


def test_a_conversion_leaves_out_the_files_of_pages(site):
    site.files = ["data/app.db"]
    owner, standby = site.host(), site.host()
    owner.outside("sh", "-ec", "mkdir data; cd data; touch hot-standby notes-rqlite; sqlite3 app.db 'CREATE TABLE t AS SELECT 5 v'")
    owner.start("sleep", "1000").wait_log("imported")
    standby.start("true").wait_log("standing by")
    standby.stop()
    owner.stop()
    owner.run(flags=["--reset"])
    use_directory(site)
    owner.run("true", flags=["--import"])
    assert sorted(stored(site)) == ["app.db", "hot-standby", "notes-rqlite"]
    done = standby.run(SQLITE3, "data/app.db", "SELECT v FROM t", flags=["--import"])
    assert done.stdout == "5\n" and "warning" not in done.stderr
