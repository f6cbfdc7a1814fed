"""What --dir replicates, and when: barriers, restores, outside changes, limits and unusual files."""
import contextlib
import os
import shutil
import subprocess

import pytest
from conftest import wait_until
from directory_hosts import RULES_OF_CASES, create, fail_over, listing, shell, stored, stored_on_return, wiki  # noqa: F401 (fixture)
from pages_gate import Gate
from pages_hosts import PYTHON, SQLITE3, USER, Failed, Stopped, empty_site, site  # noqa: F401 (fixtures)

needs_root = pytest.mark.skipif(not USER or subprocess.run(["unshare", "--mount", "true"], check=False).returncode, reason="needs root and namespaces")
COMMIT = "sql('INSERT INTO t VALUES(1)')"
WRITE = "open('data/upload', 'w').write('x')"
ROWS_SENT = "SELECT version FROM _rqlite_files"


def test_the_next_owner_has_keys_uploads_and_new_databases(wiki):
    script = """cd data; umask 027; echo key > secret.key; mkdir -p a/b empty; head -c 70000 /dev/urandom > a/b/upload; : > installed
                truncate -s 9001 sparse; ln -s a/b link; chmod 755 a/b/upload; touch -d 2001-02-03 secret.key; chmod 555 a
                sqlite3 a/b/tenant.db 'PRAGMA page_size=1024; PRAGMA journal_mode=WAL; CREATE TABLE t AS SELECT 5 v' """
    first, second = create(wiki), wiki.host()
    assert first.run("sh", "-ec", script).stderr == "" == second.run("true").stderr
    assert listing(second / "data") == listing(first / "data") and listing(second / "data")["a/b/tenant.db"] == [5]
    for name in "secret.key", "a", "a/b/upload", "a/b/tenant.db":
        assert (second / "data" / name).stat().st_mode == (first / "data" / name).stat().st_mode
    assert (second / "data/secret.key").stat().st_mtime_ns == (first / "data/secret.key").stat().st_mtime_ns


@pytest.mark.parametrize("barrier", [
    COMMIT, "sql('PRAGMA journal_mode=WAL', 'PRAGMA synchronous=OFF'), " + COMMIT, "sql('PRAGMA journal_mode=MEMORY'), " + COMMIT,
    "os.fsync(os.open('data', 0))", "os.fdatasync(os.open('data/other', 0))", "__import__('ctypes').CDLL(None).syncfs(os.open('data', 0))",
    "__import__('mmap').mmap(os.open('data/other', 2), 0).flush()"], ids=["commit", "wal", "memory", "directory", "file", "syncfs", "msync"])
def test_a_barrier_returns_once_the_cluster_has_the_closed_files(wiki, barrier):
    host = create(wiki, "echo x > other").start()
    found = stored_on_return(host, host.connect(), f"{WRITE}, {barrier}")
    assert found["upload"] == b"x" and found["app.db"] == ([1] if "INSERT" in barrier else [])


def test_files_are_replicated_without_a_barrier_even_if_they_stay_open(wiki):
    worker = create(wiki, "head -c 9000 /dev/zero > index").start().connect()
    worker.evaluate(f"{WRITE} and None")
    worker.evaluate("os.write(os.open('data/log', os.O_WRONLY | os.O_CREAT | os.O_APPEND), b'line')")
    worker.evaluate("(m := __import__('mmap').mmap(os.open('data/index', 2), 0)).write(b'a')")
    wait_until(lambda: stored(wiki) == {"app.db": [], "upload": b"x", "log": b"line", "index": b"a" + bytes(8999)}, "the files")
    worker.evaluate("m.write(b'b')")
    wait_until(lambda: stored(wiki)["index"][:2] == b"ab", "a second write to the same page")


@pytest.mark.soak
def test_a_large_open_file_is_sent_in_steps_and_not_again_when_it_is_closed(wiki, node):
    host = create(wiki).start()
    worker = host.connect()
    worker.evaluate("(f := open('data/large', 'wb', 0)).name, os.fsync(f.fileno()), f.write(os.urandom(9 << 20))")
    wait_until(lambda: len(stored(wiki)["large"]) == 9 << 20, "the open file")
    before = node.one(ROWS_SENT)
    assert stored_on_return(host, worker, f"f.seek(5), f.write(b'new'), f.close(), {COMMIT}")["large"] == (host / "data/large").read_bytes()
    assert node.one(ROWS_SENT) - before < 10


@pytest.mark.exhaustive
def test_a_commit_warns_while_it_waits_for_a_large_file(wiki):
    host = create(wiki)
    with contextlib.closing(Gate(wiki.nodes)) as gate:
        host.ports = gate.ports
        worker = host.start().connect()
        worker.evaluate("os.fsync(os.open('data', 0))")
        gate.hold_write()
        worker.send(f"open('large', 'wb').write(os.urandom(12 << 20)), os.rename('large', 'data/large'), {COMMIT}")
        wait_until(lambda: gate.is_holding, "the upload")
        subprocess.run(["sleep", "1.1"], check=True)
        gate.open()
        worker.receive()
        host.wait_log(f"commits wait for {host / 'data/large'}")
        assert "MiB; use --exclude" in host.log()
        host.stop()


def test_moves_and_removals_send_no_blocks_and_leave_none(wiki, node):
    host = create(wiki, "mkdir d; head -c 99000 /dev/urandom > d/f; sqlite3 d/b.db 'CREATE TABLE t AS SELECT 1 v' 'CREATE TABLE u AS SELECT randomblob(99000)'")
    before = node.one(ROWS_SENT)
    host.run("sh", "-ec", "cd data; mv d/b.db d/c.db; mv d e; mv e/f f")
    assert node.one(ROWS_SENT) - before <= 4 and stored(wiki) == listing(host / "data")
    host.run("sh", "-ec", "rm -r data/e; truncate -s 5 data/f")
    assert stored(wiki) == listing(host / "data") and node.one("SELECT count(*) FROM _rqlite_pages WHERE page & 4294967295") == 3


@pytest.mark.soak
@pytest.mark.quick("rm data/key data/app.db && cp saved/key*")
@pytest.mark.parametrize("script", [
    "rm data/key data/app.db && cp saved/key saved/app.db data/", "mv data/app.db old.db && cp saved/* data/", "cp saved/* data/",
    "mv data data.old && mkdir data && cp saved/* data/", "mv data data.old && mv saved data", "rm -r data && cp -r saved data",
    "cp saved/key data; cp saved/app.db data/new; mv data/new data/app.db"])
def test_a_program_can_restore_its_own_backup(wiki, script):
    host, other = create(wiki, "echo old > key"), wiki.host()
    host.outside("sh", "-ec", "mkdir saved; echo new > saved/key; sqlite3 saved/app.db 'PRAGMA page_size=512; CREATE TABLE t AS SELECT 5 v'")
    done = host.run("sh", "-ec", f"sqlite3 data/app.db 'PRAGMA journal_mode=WAL; INSERT INTO t VALUES(1)'; {script}; sqlite3 data/app.db 'INSERT INTO t VALUES(6)'")
    other.run("true")
    assert done.stderr == "" and listing(other / "data") == {"key": b"new\n", "app.db": [5, 6]}


def test_a_crash_during_a_restore_leaves_the_old_state(wiki, seconds=0.3):
    host = create(wiki, "echo old > key").start()
    shell(host.connect(), f"rm app.db key; echo new > other; sleep {seconds}")
    host.crash()
    assert stored(wiki) == {"key": b"old\n", "app.db": []}


@pytest.mark.exhaustive
def test_a_removed_database_is_published_once_the_directory_is_quiet(wiki):
    shell(create(wiki).start(flags=["--lease", "4s"]).connect(), "rm app.db")
    wait_until(lambda: stored(wiki) == {}, "the removal")


def test_barriers_fail_while_the_program_has_moved_the_directory_away(wiki):
    host = create(wiki, "echo x > key").start()
    worker = host.connect("PRAGMA journal_mode=WAL", "INSERT INTO t VALUES(1)")
    worker.evaluate("(f := os.open('data/key', 0)), os.rename('data', 'away')")
    for barrier in "os.fsync(f)", COMMIT:
        with pytest.raises(Failed, match="I/O error|Input/output error"):
            worker.evaluate(barrier)
    assert "has moved" in host.log() and stored(wiki) == {"key": b"x\n", "app.db": [1]}
    assert stored_on_return(host, worker, f"os.rename('away', 'data'), {COMMIT}") == {"key": b"x\n", "app.db": [1, 1]}
    worker.evaluate("os.rename('data', 'away')")
    assert host.stop() == 125 and "last changes were not replicated" in host.log()


def test_commits_go_on_after_their_directory_has_moved(wiki):
    host = create(wiki, "mkdir a; mv app.db a")
    wiki.database = "data/a/app.db"
    worker = host.start().connect("PRAGMA journal_mode=WAL", "PRAGMA synchronous=OFF", "INSERT INTO t VALUES(0)")
    assert stored_on_return(host, worker, f"os.rename('data/a', 'data/b'), {COMMIT}") == {"b": {}, "b/app.db": [0, 1]}
    assert host.log() == ""


@pytest.mark.parametrize("script", ["rm app.db", "mv app.db moved.db", "rm app.db-wal", "cp ../other.db app.db"])
def test_an_open_database_can_be_displaced_as_on_any_disk(wiki, script):
    host = create(wiki, "sqlite3 ../other.db 'CREATE TABLE t AS SELECT 5 v'").start()
    worker = host.connect("PRAGMA journal_mode=WAL", "INSERT INTO t VALUES(1)")
    shell(worker, script)
    host.wait_log("while the database is open")  # the launcher learns the call's result later
    host.stop()
    assert stored(wiki) == listing(host / "data")


@pytest.mark.parametrize("script", ["rm -r data", "rm -r data/*", "rm data/a/f data/app.db", "mv data elsewhere"])
def test_an_outside_removal_of_a_database_is_not_replicated(wiki, script):
    host = create(wiki, "mkdir a empty; echo x > a/f").start()
    worker, before = host.connect(), listing(host / "data")
    host.outside("sh", "-ec", script)
    wait_until(lambda: "stopped the program" in host.log() or stored(wiki) != before, "the launcher to notice")
    assert stored(wiki) == before
    with pytest.raises(Stopped):
        worker.receive()
    host.connect()
    assert listing(host / "data") == before and "a process outside rqlite-run has removed" in host.log()


@pytest.mark.soak
def test_other_outside_changes_are_replicated(wiki):
    host = create(wiki, "mkdir a; echo x > a/f; echo y > g; echo z > h").start(flags=["--lease", "4s"])
    worker = host.connect()
    host.outside("sh", "-ec", "cd data; mv a b; echo new > b/n; chmod 600 h; sqlite3 app.db 'INSERT INTO t VALUES(7)'; rm g")
    wait_until(lambda: stored(wiki) == listing(host / "data"), "the changes")
    host.wait_log("such removals are now replicated")
    assert worker("SELECT v FROM t") == [(7,)]


@pytest.mark.parametrize("path", ["data/new.db", "new.db"], ids=["in-place", "moved-in"])
def test_a_database_that_is_written_outside_is_never_published_torn(wiki, path):
    """The launcher may see a database change while it reads it. One that is moved in has only its lock to show that it is in use."""
    host = create(wiki).start()
    worker = host.connect()
    program = """if 1:
        import os, sqlite3, sys
        db = sqlite3.connect(sys.argv[1], isolation_level=None)
        db.executescript('''PRAGMA journal_mode=MEMORY; PRAGMA cache_size=2; CREATE TABLE t AS SELECT 1 v; CREATE TABLE u(v);
            WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 200) INSERT INTO u SELECT zeroblob(900) FROM n;
            BEGIN; UPDATE t SET v = 2; UPDATE u SET v = zeroblob(3000)''')
        os.rename(sys.argv[1], 'data/new.db')
        open('data/new.db.note', 'w').close()
        print(flush=True), sys.stdin.read()
        db.execute('COMMIT')"""
    with subprocess.Popen([PYTHON, "-c", program, path], cwd=host.directory, stdin=subprocess.PIPE, stdout=subprocess.PIPE, **USER) as writer:
        writer.stdout.readline()
        assert stored_on_return(host, worker, "os.fsync(os.open('data', 0)), os.chmod('data/new.db', 0o600), os.fsync(os.open('data', 0))")["new.db"] in (None, [1])
    wait_until(lambda: stored(wiki)["new.db"] == [2], "the outside commit")


def test_commits_without_a_journal_and_syncs_are_replicated_with_a_warning(wiki):
    host = create(wiki).start()
    host.connect("PRAGMA journal_mode=MEMORY", "PRAGMA synchronous=OFF", "INSERT INTO t VALUES(1)")
    host.wait_log("do not wait for the cluster")
    wait_until(lambda: stored(wiki)["app.db"] == [1], "the commit")


def test_a_transaction_on_two_databases_is_published_at_once(wiki):
    host = create(wiki, "cp app.db b.db").start()
    worker = host.connect("ATTACH 'data/b.db' AS b", "BEGIN", "INSERT INTO main.t VALUES(1)", "INSERT INTO b.t VALUES(2)")
    assert stored_on_return(host, worker, "sql('COMMIT')") == {"app.db": [1], "b.db": [2]}


def test_files_that_only_look_like_sqlites_are_plain_files(wiki):
    program = """if 1:
        import mmap, os
        os.chdir('data')
        fds = [os.open(name, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW) for name in ('a', 'a-journal', 'b', 'b-wal', 'c-mj0123456789')]
        for fd in fds:
            os.write(fd, b'not sqlite'), os.write(os.dup(fd), b'!'), os.ftruncate(fd, 20)
            mmap.mmap(fd, 0).write(b'N')"""
    host = create(wiki)
    assert host.run(PYTHON, "-c", program).stderr.count("is reserved for SQLite's logs") == 2
    assert stored(wiki) == listing(host / "data") and stored(wiki)["a-journal"] == b"Not sqlite!" + bytes(9)


@pytest.mark.exhaustive
@pytest.mark.skipif(not shutil.which("sqlcipher"), reason="needs sqlcipher")
def test_an_encrypted_database_is_recognised_by_its_wal(wiki, node):
    key = f"PRAGMA key=\"x'{'ab' * 32}'\""
    first, second = create(wiki), wiki.host()
    first.run("sqlcipher", "data/secret", f"{key}; PRAGMA journal_mode=WAL; CREATE TABLE t AS SELECT 5 v", ".system kill -9 $(ps -o ppid= $$)", status=None)
    for host in second, first:
        done = host.run("sqlcipher", "data/secret", f"{key}; SELECT v FROM t")
        assert done.stdout.split()[-1] == "5" and done.stderr == ""


def test_barriers_fail_beyond_the_size_limit_until_files_are_removed(wiki):
    limit = "--max-size", "100kB"
    host = wiki.host()
    host.outside("sh", "-ec", "mkdir data; cd data; head -c 110000 /dev/zero > big; sqlite3 app.db 'CREATE TABLE t(v); CREATE TABLE u AS SELECT zeroblob(200000)'")
    assert "the largest is big" in host.run(flags=["--import", *limit], status=125).stderr
    host.outside("truncate", "-s", "85000", "data/big")
    worker = host.start(flags=limit).connect("PRAGMA journal_mode=WAL")
    assert "warning: the files in" in host.log()
    with pytest.raises(Failed, match="disk is full"):
        worker.evaluate(f"open('data/more', 'w').write('x' * 20000), {COMMIT}")
    with pytest.raises(Failed, match="No space"):
        worker.evaluate("os.fsync(os.open('data', 0))")
    assert set(stored_on_return(host, worker, f"os.unlink('data/big'), {COMMIT}")) == {"app.db", "more"}


@pytest.mark.parametrize("script, name", [("echo x > secret; chmod 0 secret", "secret"), ("mkdir -m 0 closed", "closed")])
def test_barriers_fail_while_something_is_unreadable(wiki, script, name):
    host = create(wiki).start()
    worker = host.connect()
    shell(worker, "umask 777; " + script)
    with pytest.raises(Failed, match="I/O error"):
        worker.evaluate(COMMIT)
    assert f"{host / 'data' / name}: Permission denied" in host.log()
    assert stored_on_return(host, worker, f"os.chmod('data/{name}', 0o700), {COMMIT}") == listing(host / "data")


@needs_root
def test_a_lack_of_inotify_watches_names_the_sysctl(wiki):
    host = create(wiki)
    command = host.command(["sh", "-c", "mkdir -p data/1/2/3/4; sync data"], [])
    done = host.outside("unshare", "--user", "--map-root-user", "sh", "-c", 'echo 3 > /proc/sys/user/max_inotify_watches && exec "$@"', "sh", *command, status=None)
    if "unshare failed" in done.stderr:
        pytest.skip(done.stderr)
    assert done.returncode == 125 and "fs.inotify.max_user_watches" in done.stderr and "Input/output error" in done.stderr


def test_nothing_is_missed_when_events_overflow(wiki):
    host = create(wiki, "mkdir d; echo old > d/f; echo x > gone").start()
    worker = host.connect()
    worker.evaluate("(f := os.open('data/d/f', os.O_WRONLY))")
    with open("/proc/sys/fs/inotify/max_queued_events") as limit:
        flood = f"[os.chmod(('data/d', 'data/gone')[i % 2], 0o700) for i in range({int(limit.read())})]"
    changes = "os.write(f, b'new'), os.close(f), os.mkdir('data/n'), os.link('data/gone', 'data/n/link')"
    worker.evaluate(f"(os.kill({host.process.pid}, 19), {flood}, {changes}, os.kill({host.process.pid}, 18)) and None")
    assert stored_on_return(host, worker, COMMIT) == listing(host / "data")


def test_excluded_files_are_left_alone(wiki):
    flags = "--exclude", "*.log", "--exclude", "a/cache/"
    first, second = create(wiki, "mkdir -p a/cache cache lost+found; echo x | tee a/cache/f cache/f a/x.log; chmod 0 a/x.log", flags), wiki.host()
    first.run("sh", "-ec", "cd data; sqlite3 a/cache/i.db 'CREATE TABLE t(v)'; echo y > y.log; mv y.log y.txt; mv cache/f f.log", flags=flags)
    assert set(stored(wiki)) == {"app.db", "a", "cache", "y.txt"}
    second.outside("sh", "-ec", "mkdir -p data/a; echo mine > data/a/x.log")
    assert second.run("true", flags=flags).stderr == "" and (second / "data/a/x.log").read_text() == "mine\n"
    assert "--exclude differs" in second.run("true", flags=[*flags, "--exclude", "y.txt"]).stderr
    assert "y.txt" not in stored(wiki) and (second / "data/y.txt").exists()


def test_hard_links_and_linked_temporary_files_are_separate_files(wiki):
    host, other = create(wiki, "echo a > f").start(), wiki.host()
    worker = host.connect()
    worker.evaluate("os.link('data/f', 'data/g'), os.fsync(os.open('data', 0)), (t := os.open('data', os.O_TMPFILE | os.O_WRONLY))")
    worker.evaluate("os.link(f'/proc/self/fd/{t}', 'data/t', src_dir_fd=t, follow_symlinks=True), os.fsync(os.open('data', 0))")
    found = stored_on_return(host, worker, f"open('data/g', 'a').write('b'), os.write(t, b'c'), os.close(t), {COMMIT}")
    assert found == {"app.db": [1], "f": b"a\nb", "g": b"a\nb", "t": b"c"}
    host.stop()
    other.run("sh", "-c", "echo c >> data/g")
    assert host.run("cat", "data/f", "data/g").stdout == "a\nb" + "a\nbc\n"


def test_lock_files_are_replicated_as_a_kill_would_leave_them(wiki, node):
    host = create(wiki).start()
    host.connect().evaluate(f"open('data/server.pid', 'x').write('7'), {COMMIT}")
    fail_over(node, host)
    assert wiki.host().run("cat", "data/server.pid").stdout == "7"


@pytest.mark.parametrize("script, warning", [
    ("mkfifo pipe", "pipe is not replicated, because it is a FIFO"), ("ln -s ../../x out", "out leads out of the directory"),
    ("python3 -c 'import socket; socket.socket(1).bind(\"sock\")'", "sock is not replicated, because it is a socket"),
    ("python3 -c 'import os; os.dup2(os.open(\"f\", os.O_WRONLY | os.O_CREAT | os.O_SYNC), 2)'", "standard error is now"),
    ("sqlite3 ../out.db 'CREATE TABLE t(v)'", "out.db, which is not replicated"),
    ("python3 -c 'import os; open(\"../f\", \"w\"); os.setxattr(\"../f\", \"user.a\", b\"\"); os.rename(\"../f\", \"f\")'", "such as user.a")])
def test_what_is_not_replicated_gets_one_warning(wiki, script, warning):
    done = create(wiki).run("sh", "-c", f"cd data; {script}; sync .", status=None)
    if "not supported" in done.stderr:
        pytest.skip("the file system has no extended attributes")
    assert done.stderr.count("\n") == 1 and warning in done.stderr


@needs_root
def test_mounts_are_not_replicated_and_must_not_come_and_go(wiki):
    def run(host, setup, *words, **options):
        return host.outside("unshare", "--mount", "sh", "-ec", setup + '; exec "$@"', "sh", *host.command(words, []), user={}, **options)

    host = create(wiki)
    assert "m is not replicated, because it is a mount point" in run(host, "mkdir data/m; mount -t tmpfs none data/m", "touch", "data/m/f").stderr
    assert "m/f" not in stored(wiki)
    assert "was not a mount point" in run(host, "mount -t tmpfs none data", "true", status=125).stderr
    other, volume = wiki.host(), "mkdir -p data; mount -t tmpfs none data"
    done = run(other, volume + "; mkdir data/d; echo mine > data/d/f", "sh", "-c", "umount -l data; exec sleep 600", status=125)
    assert "unmounted" in done.stderr and "was a mount point" in done.stderr and "app.db" in stored(wiki)
    assert (other / "data-rqlite/set-aside-1/d/f").read_text() == "mine\n"


@needs_root
def test_a_launcher_that_is_root_restores_owners_and_any_other_warns(wiki):
    first, second = create(wiki), wiki.host()
    first.run("sh", "-ec", "cd data; mkdir d; echo x > d/f; ln -s f d/l; chown -hR 1234:5678 d; chmod 4750 d/f", user={})
    second.run("true", user={})
    assert {((second / "data" / name).lstat().st_uid, (second / "data" / name).lstat().st_gid) for name in ("d", "d/f", "d/l")} == {(1234, 5678)}
    assert (second / "data/d/f").stat().st_mode & 0o7777 == 0o750 and (second / "data").stat().st_uid == USER["user"]
    assert "only a launcher that is root restores owners" in wiki.host().run("true").stderr


def test_a_signal_does_not_interrupt_the_sync_of_a_wal(wiki):
    """Other syncs can fail with EINTR, which is a documented limit."""
    program = """if 1:
        import signal, sqlite3
        db = sqlite3.connect('data/app.db', isolation_level=None)
        db.executescript('PRAGMA journal_mode=WAL; PRAGMA wal_autocheckpoint=0; INSERT INTO t VALUES(1)')
        signal.signal(signal.SIGALRM, lambda *_: None), signal.setitimer(signal.ITIMER_REAL, 0.001, 0.001)
        for _ in range(199):
            db.execute('INSERT INTO t VALUES(1)')
        signal.setitimer(signal.ITIMER_REAL, 0)"""
    create(wiki).run(PYTHON, "-c", program)
    assert stored(wiki)["app.db"] == [1] * 200


def test_an_idle_database_needs_no_descriptor_and_commits_again(wiki):
    host = create(wiki).start()
    worker = host.connect("INSERT INTO t VALUES(0)")
    wait_until(lambda: not any("app.db" in os.path.realpath(entry) for entry in os.scandir(f"/proc/{host.process.pid}/fd")), "the tracker to be released")
    assert stored_on_return(host, worker, COMMIT)["app.db"] == [0, 1] and host.log() == ""


def test_files_are_sent_again_after_the_cluster_has_refused_them(wiki, node):
    host = create(wiki, "head -c 9000 /dev/urandom > f; echo x > g").start()
    worker = host.connect()
    node.execute("CREATE TRIGGER refuse AFTER INSERT ON _rqlite_pages BEGIN SELECT json('{'); END")
    with pytest.raises(Failed, match="I/O error"):
        worker.evaluate(f"open('data/f', 'r+').write('new'), os.rename('data/g', 'data/h'), {WRITE}, {COMMIT}")
    node.execute("DROP TRIGGER refuse")
    assert stored_on_return(host, worker, COMMIT) == listing(host / "data")


def test_a_database_outside_the_directory_keeps_its_own_row(wiki):
    wiki.flags += ["--db", "other.db", "--db", "data/app.db"]
    host = create(wiki, "sqlite3 ../other.db 'CREATE TABLE t(v)'").start()
    worker = host.connect("ATTACH 'other.db' AS o")
    assert stored_on_return(host, worker, f"{WRITE}, sql('INSERT INTO o.t VALUES(2)')") == {"app.db": [], "upload": b"x"}
    assert listing(wiki.operator.directory)["export0-other.db"] == [2]
    host.stop()
    assert wiki.host().run(SQLITE3, "other.db", "SELECT v FROM t").stdout == "2\n"


def test_a_standby_deletes_only_what_the_cluster_had(wiki):
    first, second = create(wiki, "mkdir d; echo 1 > d/old; echo 2 > kept; echo 3 > changed"), wiki.host()
    second.run("sh", "-ec", "cd data; rm -r d; sqlite3 app.db 'INSERT INTO t VALUES(1)'; echo 4 > changed")
    first.outside("sh", "-ec", "cd data; echo mine > d/new; echo edited > kept; ln -s nowhere link")
    done = first.run("true")
    assert listing(first / "data") == listing(second / "data") and done.stderr.count("warning: moved") == 3
    assert listing(first / "data-rqlite/set-aside-1") == {"d": {}, "d/new": b"mine\n", "kept": b"edited\n", "link": "nowhere"}


@pytest.mark.soak
@pytest.mark.parametrize("rule", RULES_OF_CASES)
def test_a_mistake_in_a_rule_is_caught(wiki, rule):
    case, arguments, assertion = {
        "restore": (test_a_crash_during_a_restore_leaves_the_old_state, [3], 'assert stored(wiki) == {"key": b"old'),
        "outside-removal": (test_an_outside_removal_of_a_database_is_not_replicated, ["rm data/app.db"], "assert stored(wiki) == before"),
        "database-in-use": (test_a_database_that_is_written_outside_is_never_published_torn, ["new.db"], '["new.db"] in (None, [1])'),
        "set-aside": (test_a_standby_deletes_only_what_the_cluster_had, [], 'done.stderr.count("warning: moved") == 3'),
    }[rule]
    wiki.use_mistake(rule)
    with pytest.raises(AssertionError) as caught:
        case(wiki, *arguments)
    failed = caught.traceback[-1]
    assert failed.name == case.__name__ and assertion in str(failed.statement), caught.value
