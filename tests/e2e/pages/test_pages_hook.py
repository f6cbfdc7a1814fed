"""The hook of --pages finds the database however a program names it, and leaves the program its descriptors."""
import ctypes
import errno
import platform
import resource
import shutil
import struct
import subprocess

import pytest
from conftest import LIBC
from pages_hosts import PYTHON, SQLITE3, USER, Failed, empty_site, site  # noqa: F401 (fixtures)

needs_root = pytest.mark.skipif(not USER or subprocess.run(["unshare", "--mount", "--pid", "--fork", "true"], check=False).returncode,
                                reason="needs root and namespaces")
HARD_LIMIT = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
INSERT = "sqlite3.connect('app.db').executescript('INSERT INTO t VALUES(1)')"
NEW_LEASE = "--lease", "3s"


def with_soft_limit(host, program):
    """Runs Python under a launcher that starts with the usual soft limit of a service."""
    return host.outside("sh", "-c", 'ulimit -Sn 1024; exec "$@"', "sh", *host.command([PYTHON, "-c", program], []))


@pytest.mark.parametrize("log", ["journal", "wal"])
@pytest.mark.parametrize("exists", [False, True])
def test_a_log_beside_a_link_to_the_database_is_refused(site, log, exists):
    """That is where a VFS that does not resolve links keeps it."""
    host = site.create() if exists else site.host()
    host.outside("sh", "-c", "mkdir lib; ln -s ../app.db lib/link.db")
    program = f"""if 1:
        import os
        db = os.open('lib/link.db', os.O_RDWR | os.O_CREAT)
        for step in lambda: os.open('lib/link.db-{log}', os.O_RDWR | os.O_CREAT), lambda: os.pwrite(db, bytes(4096), 0):
            try:
                step()
            except PermissionError:
                print('refused')"""
    done = host.run(PYTHON, "-c", program, flags=NEW_LEASE)
    assert done.stdout == "refused\n" * 2 and f"beside the link {host / 'lib/link.db'};" in done.stderr


@pytest.mark.parametrize("path", ["/proc/thread-self/fd/{fd}", "/dev/fd/{fd}", "/proc/self/cwd/app.db", "own/fd/{fd}", "sub/../app.db",
                                  "./" * 2040 + "app.db", "/proc/self/root/{cwd}//app.db"], ids=lambda path: path[:24])
def test_every_path_to_the_database_is_trapped(site, path):
    program = f"""if 1:
        import os
        os.symlink('/proc/self', 'own'), os.mkdir('sub')
        os.write(os.open({path!r}.format(fd=os.open('app.db', os.O_RDONLY), cwd=os.getcwd()), os.O_RDWR), b'x')"""
    assert "only SQLite can write" in site.create().run(PYTHON, "-c", program, status=1).stderr


def test_calls_on_other_files_have_the_kernels_result(site):
    program = """if 1:
        import os
        os.mkdir('t'), os.chdir('t'), os.mkdir('d'), os.mkdir('closed', 0), open('f', 'w').close()
        os.symlink('loop', 'loop'), os.symlink('none', 'dangling'), os.symlink('d', 'to_d'), os.symlink(os.path.abspath('d'), 'absolute')
        paths = ['', '.', '..', '/', 'f/', 'f/x', 'd/', 'd/.', 'none/x', 'loop', 'loop/x', 'dangling', 'to_d/a', 'absolute/../d/b', 'closed/x',
                 'x' * 300, 'new/', '/dev/stdout', '/dev/null', '/proc/self/fd/99', f'/proc/self/fd/{os.memfd_create("m")}']
        for call in (lambda p: os.close(os.open(p, os.O_RDWR | os.O_CREAT)), lambda p: os.close(os.open(p, os.O_WRONLY, dir_fd=99)),
                     lambda p: os.rename(p, p), lambda p: os.truncate(p, 0), os.unlink):
            for path in paths:
                try:
                    print(path[:20], call(path))
                except OSError as error:
                    print(path[:20], error.errno)"""
    results = site.create().run(PYTHON, "-c", program).stdout, site.host().outside(PYTHON, "-c", program).stdout
    assert [pair for pair in zip(*map(str.splitlines, results), strict=True) if pair[0] != pair[1]] == []


@needs_root
def test_a_program_can_change_a_setting_of_its_own_network_namespace(site):
    script = "unshare", "--net", "sh", "-c", "ip link set lo name own0 && echo 1 >/proc/sys/net/ipv4/conf/own0/forwarding"
    if subprocess.run(script, check=False).returncode:
        pytest.skip("network namespaces are not allowed here")
    site.create().run(*script, user={})


def test_a_program_in_a_user_namespace_reaches_paths_that_the_launcher_cannot_search(site):
    host, enter = site.create(), ("unshare", "--map-root-user")
    if subprocess.run([*enter, "true"], check=False, **USER).returncode:
        pytest.skip("user namespaces are unavailable")
    program = """if 1:
        import os
        os.mkdir('closed', 0), os.symlink('../app.db', 'closed/link')
        open('closed/a', 'w').close(), os.rename('closed/a', 'closed/b'), print(sorted(os.listdir('closed')))
        try:
            os.write(os.open('closed/link', os.O_RDWR), b'x')
        finally:
            os.chmod('closed', 0o700)"""
    done = host.run(*enter, PYTHON, "-c", program, status=1)
    assert done.stdout == "['b', 'link']\n" and "only SQLite can write" in done.stderr


@needs_root
def test_a_program_in_a_chroot_is_trapped(site):
    program = "import os; os.symlink('/app.db', 'link'); os.chroot('.'); os.write(os.open('/../link', os.O_RDWR), b'x')"
    assert "only SQLite can write" in site.create().run(PYTHON, "-c", program, user={}, status=1).stderr


@needs_root
def test_the_proc_of_another_namespace_is_refused(site):
    host = site.create()
    command = host.command([SQLITE3, "app.db", "INSERT INTO t VALUES(1)"], [])
    assert "another PID namespace" in host.outside("unshare", "--pid", "--fork", *command, user={}, status=125).stderr
    host.outside("unshare", "--pid", "--fork", "--mount-proc", *command, user={})
    assert site.stored() == [1]


def test_a_sandbox_may_refuse_process_vm_readv(site):
    number = {"x86_64": 310, "aarch64": 270}[platform.machine()]
    code = ctypes.create_string_buffer(struct.pack("HBBI" * 4, 0x20, 0, 0, 0, 0x15, 0, 1, number, 6, 0, 0, 0x50000 | errno.EPERM, 6, 0, 0, 0x7fff0000))

    def refuse():
        LIBC.prctl(38, *map(ctypes.c_ulong, (1, 0, 0, 0)))
        assert LIBC.prctl(22, ctypes.c_ulong(2), struct.pack("HP", 4, ctypes.addressof(code))) == 0

    site.create().run(SQLITE3, "app.db", "INSERT INTO t VALUES(1)", "PRAGMA journal_mode=WAL", "INSERT INTO t VALUES(2)", preexec_fn=refuse)
    assert site.stored() == [1, 2]


@needs_root
def test_the_advice_for_a_process_that_is_not_dumpable_works(site):
    command = PYTHON, "-c", f"import ctypes, sqlite3; ctypes.CDLL(None).prctl(4, 0); open('other', 'w'); {INSERT}"
    host = site.create()
    assert "start rqlite-run as root" in host.run(*command, status=1).stderr
    host.run("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", *command, user={})
    assert site.stored() == [1]


@pytest.mark.soak
@pytest.mark.exhaustive("16380")
@pytest.mark.skipif(HARD_LIMIT < 20000, reason="needs a hard limit of 20,000 descriptors")
@pytest.mark.parametrize("held", [16380, 17000, 19900])
def test_a_program_with_many_descriptors_commits_and_keeps_them(site, held):
    program = f"""if 1:
        import os, resource, sqlite3, threading
        resource.setrlimit(resource.RLIMIT_NOFILE, (20000, 20000))
        while os.dup(0) < {held}:
            pass
        writer = threading.Thread(target=lambda: [{INSERT} for _ in range(40)])
        writer.start()
        while writer.is_alive():
            for fd in [os.open('/dev/null', os.O_RDONLY) for _ in range(8)]:
                assert os.fstat(fd).st_rdev
                os.close(fd)"""
    assert with_soft_limit(site.create(), program).stderr == "" and site.stored() == [1] * 40


@pytest.mark.parametrize("changes_user", [False, pytest.param(True, marks=needs_root)])
def test_a_process_with_a_lower_soft_limit_commits_and_keeps_it(site, changes_user):
    """As after runuser and su, or under cron. In a container, root lacks CAP_SYS_RESOURCE."""
    host = site.create()
    command = "prlimit", "--nofile=100:", PYTHON, "-c", f"import resource, sqlite3; {INSERT}; print(resource.getrlimit(7)[0])"
    if changes_user:
        command = host.command(["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", *command], [])
        done = host.outside("setpriv", "--bounding-set=-sys_resource", *command, user={})
    else:
        done = host.run(*command)
    assert done.stdout == "100\n" and site.stored() == [1]


@pytest.mark.soak
@pytest.mark.skipif(HARD_LIMIT < 20000, reason="needs a hard limit of 20,000 descriptors")
def test_a_program_can_have_five_thousand_connections(site):
    with_soft_limit(site.create(), f"import sqlite3; held = [sqlite3.connect('app.db') for _ in range(5000)]; {INSERT}")
    assert site.stored() == [1]


def test_a_rename_that_fails_leaves_the_clusters_copy(site, node):
    host = site.create("CREATE TABLE t AS SELECT 1 v")
    host.outside("sh", "-c", "mkdir fixed; sqlite3 fixed/new.db 'CREATE TABLE t AS SELECT 2 v'; cp fixed/new.db .; chmod a-w fixed")
    db = host.start().connect()
    before = node.one("SELECT version FROM _rqlite_files")
    with pytest.raises(Failed, match="Permission denied"):
        db.evaluate("os.replace('fixed/new.db', 'app.db')")
    assert node.one("SELECT version FROM _rqlite_files") == before
    node.execute("CREATE TRIGGER refuse AFTER INSERT ON _rqlite_pages BEGIN SELECT json('{'); END")
    with pytest.raises(Failed, match="Input/output error"):
        db.evaluate("os.replace('new.db', 'app.db')")
    node.execute("DROP TRIGGER refuse")
    db("INSERT INTO t VALUES(3)")
    assert site.stored() == [1, 3] and (host / "new.db").read_bytes() == (host / "fixed/new.db").read_bytes()
    (host / "fixed").chmod(0o755)


@needs_root
def test_a_rename_between_two_mounts_leaves_the_clusters_copy(site, node):
    host = site.create("CREATE TABLE t AS SELECT 1 v")
    host.outside("sh", "-c", "mkdir volume; sqlite3 volume/new.db 'CREATE TABLE t AS SELECT 2 v'")
    before = node.one("SELECT version FROM _rqlite_files")
    command = host.command([PYTHON, "-c", "import os; os.replace('volume/new.db', 'app.db')"], [])
    done = host.outside("unshare", "--mount", "sh", "-ec", 'mount --bind volume volume; exec "$@"', "sh", *command, user={}, status=1)
    assert "cross-device" in done.stderr and node.one("SELECT version FROM _rqlite_files") == before


@needs_root
def test_a_rename_works_where_a_file_and_its_directory_report_different_devices(site):
    site.create()
    host = site.host()
    script = """mkdir lower upper merged; mount -t tmpfs none upper; mkdir upper/files upper/work
                mount -t overlay -o lowerdir=lower,upperdir=upper/files,workdir=upper/work,xino=off none merged || exit 77
                cd merged; sqlite3 new.db 'CREATE TABLE t AS SELECT 2 v'; exec "$@" """
    command = host.command([PYTHON, "-c", "import os; os.replace('new.db', 'app.db')"], [])
    done = host.outside("unshare", "--mount", "sh", "-ec", script, "sh", *command, user={}, status=None)
    if done.returncode == 77:
        pytest.skip("needs overlayfs")
    assert done.returncode == 0 and site.stored() == [2], done.stderr


def test_the_empty_wal_of_a_reader_does_not_prevent_a_replacement(site):
    host = site.create("PRAGMA journal_mode=WAL", "CREATE TABLE t(v)")
    host.outside(SQLITE3, "new.db", "PRAGMA journal_mode=WAL", "CREATE TABLE t AS SELECT 2 v")
    host.run("sh", "-ec", "sqlite3 -readonly app.db 'SELECT * FROM t'; test -e app.db-wal; mv new.db app.db; test ! -e new.db;"
                          "sqlite3 app.db 'INSERT INTO t VALUES(3)'")
    assert site.stored() == [2, 3]


@pytest.mark.exhaustive
@pytest.mark.skipif(not shutil.which("sqlcipher"), reason="needs sqlcipher")
def test_an_encrypted_database_shrinks(site):
    """Debian 12's SQLCipher has no cipher_plaintext_header_size, and ignores it."""
    host = site.host()
    done = host.run("sqlcipher", "app.db", f"PRAGMA key=\"x'{'ab' * 48}'\"; PRAGMA cipher_plaintext_header_size=32; CREATE TABLE t(v);"
                    "INSERT INTO t VALUES(randomblob(100000)); DELETE FROM t; VACUUM", flags=NEW_LEASE)
    host.run(flags=["--export", "copy.db"])
    assert "outside" not in done.stderr and (host / "copy.db").read_bytes() == (host / "app.db").read_bytes()
    assert (host / "app.db").stat().st_size < 20000


def test_a_writer_can_shrink_a_file_whose_header_is_partly_encrypted(site):
    host = site.create("CREATE TABLE t AS SELECT zeroblob(20000) v")
    host.outside("sh", "-c", "cp app.db new.db; printf abcd | dd of=new.db bs=1 seek=92 conv=notrunc")
    program = """if 1:
        import fcntl, os
        os.replace('new.db', 'app.db')
        db = os.open('app.db', os.O_RDWR)
        try:
            os.ftruncate(db, 4096)
        except PermissionError:
            fcntl.lockf(db, fcntl.LOCK_EX, 512, 1 << 30)
            os.ftruncate(db, 8192)"""
    assert "outside" not in host.run(PYTHON, "-c", program).stderr
    assert "8192 bytes" in host.run(flags=["--status"]).stdout


@pytest.mark.parametrize("script, message", [
    ("head -c 1000 /dev/zero > app.db; sqlite3 -append app.db 'CREATE TABLE t(v)'", "whole pages"),
    ("sqlite3 app.db 'PRAGMA journal_mode=MEMORY; PRAGMA mmap_size=9999999; CREATE TABLE t(v)'", "other than OFF and MEMORY"),
    ("sqlite3 app.db '.filectrl chunk_size 65536' 'PRAGMA journal_mode=MEMORY; CREATE TABLE t(v)'", "other than OFF and MEMORY")])
def test_a_refused_first_transaction_leaves_the_cluster_empty(site, script, message):
    host = site.host()
    done = host.run("sh", "-c", script, flags=NEW_LEASE, status=None)
    assert done.returncode != 0 and message in done.stderr
    assert "no data" in host.run(flags=["--status"]).stdout


@pytest.mark.parametrize("setup", ["", "PRAGMA journal_mode=WAL;"])
def test_a_program_that_writes_another_database_is_reported(site, setup):
    host = site.create()
    line, = host.run(SQLITE3, "App.db", setup + "CREATE TABLE t(v)").stderr.splitlines()
    assert str(host / "App.db") in line and str(host / "app.db") in line
    assert "App.db" in host.run(SQLITE3, "App.db", "PRAGMA journal_mode=MEMORY; INSERT INTO t VALUES(1)").stderr
    assert "unreplicated" not in host.run(SQLITE3, "app.db", "ATTACH 'App.db' AS a; INSERT INTO a.t VALUES(1)").stderr


def test_one_mistyped_database_among_several_is_reported(site):
    host = site.create()
    done = host.run(SQLITE3, "app.db", "ATTACH 'jobs.db' AS a; CREATE TABLE a.t(v)", flags=["--db", "job.db"])
    assert f"{host / 'jobs.db'}, which is not replicated, and has not opened {host / 'job.db'} for writing" in done.stderr
