"""Changes that raise no event, or a misleading one, and what files cost that stay open.

tests/unit/clients/run/test_directory.c checks the same rules at random, without the hook."""
import ctypes
import errno
import os
import platform
import shutil
import struct
import subprocess
import urllib.request

import pytest
from conftest import VARIANT, free_ports, wait_until
from directory_hosts import create, export, shell, stored, stored_on_return, wiki  # noqa: F401 (fixture)
from pages_hosts import PYTHON, USER, Failed, empty_site, site  # noqa: F401 (fixtures)
from problem_signals import start, wait_start

PRELUDE = """
import ctypes, fcntl, mmap, os, sqlite3, time
libc = ctypes.CDLL(None)
os.chdir("data")
db = sqlite3.connect("app.db", isolation_level=None)
db.execute("PRAGMA journal_mode=WAL")
def put(name, content):
    with open(name, "wb") as file: file.write(content)
def commit():
    db.execute("INSERT INTO t VALUES(1)")
def bytes_read():
    return int(open(f"/proc/{LAUNCHER}/io").read().split()[1])
LAUNCHER = os.getpgid(0)
"""
MB = 1 << 20


def run_and_crash(host, script, flags=()):
    """Returns what the cluster has when the script's last line has returned."""
    host.start(PYTHON, "-c", f"{PRELUDE}{script}\nos.killpg(0, 9)", flags=flags)
    assert host.process.wait(120) == -9 and "Traceback" not in host.log(), host.log()
    return stored(host.site)


SAVE = """
def save(byte):
    with open("f", MODE) as f: f.truncate(0); f.write(byte + b"x" * 3000000); f.flush(); os.fsync(f.fileno())
save(b"1"); commit(); save(b"2")"""

# Each script leaves a file f that starts with "2".
CHANGES = {
    "mapping-after-a-close": 'put("f", bytes(8192)); f = open("f", "r+b"); m = mmap.mmap(f.fileno(), 0); commit(); m[:1] = b"2"; commit()',
    "syncfs-of-a-large-mapping": """put("f", bytes(1 << 20)); commit(); f = open("f", "r+b"); m = mmap.mmap(f.fileno(), 0); m[:1] = b"1"
open("f", "r+b").close(); commit(); m[:1] = b"2"; libc.syncfs(f.fileno())""",
    "mapping-with-o-append": 'f = open("f", "a+b"); f.truncate(4 << 20); m = mmap.mmap(f.fileno(), 0)\nfor b in b"1", b"2": m[:1] = b; m.flush()',
    "brief-mapping-of-a-log": """put("f", bytes(1 << 20)); commit(); f = open("f", "a+b", 0); f.write(b"x"); os.fsync(f.fileno())
m = mmap.mmap(f.fileno(), 32768); m[:1] = b"2"; m.close(); f.write(b"x"); os.fsync(f.fileno())""",
    "read-only-mapping-of-a-log-made-writable": """f = open("f", "a+b", 0); f.write(bytes(100000)); commit(); libc.mmap.restype = ctypes.c_void_p
at = ctypes.c_void_p(libc.mmap(None, 4096, mmap.PROT_READ, mmap.MAP_SHARED, f.fileno(), ctypes.c_long(0))); commit()
libc.mprotect(at, 4096, mmap.PROT_WRITE); ctypes.memset(at, ord("2"), 1); commit()""",
    "truncated-with-o-rdwr-and-o-append": f'MODE = "a+b"{SAVE}',
    "truncated-with-o-append": f'MODE = "ab"{SAVE}',
    "o-append-cleared": """f = open("f", "ab", 0); f.write(bytes(4 << 20)); os.fsync(f.fileno())
fcntl.fcntl(f, fcntl.F_SETFL, 0); os.pwrite(f.fileno(), b"2", 0); os.fsync(f.fileno())""",
    "o-append-cleared-and-closed": """f = open("f", "ab", 0); f.write(bytes(100000)); commit()
fcntl.fcntl(f, fcntl.F_SETFL, 0); os.pwrite(f.fileno(), b"2", 0); f.close(); commit()""",
    "o-append-cleared-briefly-with-o-rdwr": """f = open("f", "a+b", 0); f.write(bytes(4 << 20)); os.fsync(f.fileno())
fcntl.fcntl(f, fcntl.F_SETFL, 0); os.pwrite(f.fileno(), b"2", 0); fcntl.fcntl(f, fcntl.F_SETFL, os.O_APPEND); os.fsync(f.fileno())""",
    "o-append-cleared-with-o-rdwr": """f = open("f", "a+b", 0); f.write(bytes(100000)); commit()
fcntl.fcntl(f, fcntl.F_SETFL, 0); os.pwrite(f.fileno(), b"2", 0); commit()""",
    "write-lease": """import signal, threading
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGIO]); f = open("f", "wb", 0); f.write(b"1"); commit()
def release():
    signal.sigwait([signal.SIGIO]); time.sleep(.1); fcntl.fcntl(f, fcntl.F_SETLEASE, fcntl.F_UNLCK)
threading.Thread(target=release).start()
while libc.fcntl(f.fileno(), fcntl.F_SETLEASE, fcntl.F_WRLCK): time.sleep(.01)
os.pwrite(f.fileno(), b"2", 0); commit()""",
    "descriptor-in-a-child": 'f = open("f", "wb"); commit()\nif os.fork() == 0: time.sleep(99)\nf.write(b"2"); f.close(); commit()',
    "sync-through-another-name": 'put("f", b"1"); os.link("f", "g"); commit(); fd = os.open("g", os.O_WRONLY); os.write(fd, b"2"); os.fsync(fd)',
    "write-through-a-removed-name": """put("g", b"1"); os.link("g", "f"); fd = os.open("g", os.O_WRONLY); open("g", "r+b").close(); commit()
os.unlink("g"); os.write(fd, b"2"); os.close(fd); commit()""",
    "write-through-a-link-outside": 'put("f", b"1"); os.link("f", "../g"); commit(); put("../g", b"2"); commit()',
    "linked-tmpfile": """fd = os.open("..", os.O_TMPFILE | os.O_WRONLY); libc.linkat(-100, b"/proc/self/fd/%d" % fd, -100, b"f", 0x400); commit()
os.write(fd, b"2"); os.close(fd); commit()""",
}


@pytest.mark.parametrize("name", CHANGES)
def test_a_barrier_has_the_files_content(wiki, name):
    assert run_and_crash(create(wiki), CHANGES[name])["f"][:1] == b"2"


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", ["mapping-with-o-append", "brief-mapping-of-a-log", "read-only-mapping-of-a-log-made-writable",
                                  "truncated-with-o-rdwr-and-o-append"])
def test_a_barrier_has_the_content_of_a_trusted_log(wiki, name):
    assert run_and_crash(create(wiki), CHANGES[name], ["--trust-append"])["f"][:1] == b"2"


@pytest.mark.exhaustive
def test_a_signal_does_not_interrupt_a_shared_mapping(wiki):
    run_and_crash(create(wiki), """import signal
f = open("f", "w+b"); f.truncate(4096); signal.signal(signal.SIGALRM, lambda *_: None); signal.setitimer(signal.ITIMER_REAL, .0002, .0002)
for _ in range(5000): mmap.mmap(f.fileno(), 0).close()""")


@pytest.mark.exhaustive
@pytest.mark.parametrize("mode", ["ab", "wb", "a+b"])
def test_a_commit_includes_what_was_appended_to_an_open_file(wiki, mode):
    script = f'f = open("f", "{mode}", 0)\nfor i in range(10): f.write(bytes([i]) * 100000); commit()'
    assert run_and_crash(create(wiki), script)["f"] == b"".join(bytes([i]) * 100000 for i in range(10))


@pytest.mark.exhaustive
def test_another_process_edits_a_log_that_the_program_has_open(wiki):
    host = create(wiki).start()
    worker = host.connect()
    worker.evaluate(f"(f := open('data/log', 'ab', 0)).write(bytes({4 * MB})), os.fsync(f.fileno())")
    with open(host / "data/log", "r+b") as log:
        log.write(b"2")
    assert stored_on_return(host, worker, "f.write(b'x'), os.fsync(f.fileno())")["log"][:1] == b"2"


@pytest.mark.exhaustive
def test_a_database_stays_protected_after_its_removal_was_refused(wiki):
    host = create(wiki, "cp app.db other.db").start()
    shell(host.connect(), "chmod 555 .; ! rm -f other.db 2>/dev/null; chmod 755 .; sync .")
    (host / "data/other.db").unlink()
    host.wait_log("a process outside rqlite-run has removed")
    assert "other.db" in stored(wiki)


@pytest.mark.soak
def test_signals_and_leases_fail_no_truncation_and_no_open(wiki):
    run_and_crash(create(wiki), """import signal, threading
put("f", bytes(1 << 20)); commit(); fd = os.open("f", os.O_WRONLY)
def sync():
    for _ in range(200): os.fsync(os.open(".", 0))
thread = threading.Thread(target=sync); thread.start()
while thread.is_alive(): os.close(os.open("f", os.O_WRONLY | os.O_NONBLOCK))
signal.signal(signal.SIGALRM, lambda *_: None); signal.setitimer(signal.ITIMER_REAL, .0002, .0002)
assert not any(libc.ftruncate(fd, ctypes.c_long(1 << 20)) for _ in range(20000))""")


@pytest.mark.exhaustive
def test_a_large_mapped_file_follows_without_a_barrier(wiki):
    script = 'put("f", bytes(1 << 20)); f = open("f", "r+b"); m = mmap.mmap(f.fileno(), 0); m[:1] = b"1"\n' \
             'open("f", "r+b").close(); commit(); m[:1] = b"2"; time.sleep(99)'
    create(wiki).start(PYTHON, "-c", PRELUDE + script)
    wait_until(lambda: stored(wiki).get("f", b"")[:1] == b"2", "the store")


@pytest.mark.exhaustive
def test_a_file_and_a_directory_are_exchanged(wiki):
    script = """put("x", b""); os.mkdir("d"); commit()
put("f", b"2"); assert libc.renameat2(-100, b"x", -100, b"d", 2) == 0; os.rename("f", "x/f"); commit()"""
    assert run_and_crash(create(wiki), script) == {"app.db": [1, 1], "d": b"", "x": {}, "x/f": b"2"}


@pytest.mark.exhaustive
def test_all_names_of_a_file_get_its_mode_and_time(wiki):
    run_and_crash(create(wiki), """put("f", b"1"); put("h", b""); commit(); os.link("f", "g"); os.chmod("g", 0o600)
libc.utimensat(-100, b"h", (ctypes.c_long * 4)(0, (1 << 30) - 2, 1234, 0), 0); commit()""")
    out = export(wiki)
    assert ((out / "f").stat().st_mode & 0o777, (out / "h").stat().st_mtime) == (0o600, 1234)


@pytest.mark.exhaustive
def test_a_file_with_a_journals_name_beside_an_empty_file_is_replicated(wiki):
    script = """put("notes", b""); put("notes-journal", b"1"); commit()
fd = os.open("notes-journal", os.O_RDWR); os.pwrite(fd, b"2", 1); os.fsync(fd); os.close(fd); commit()"""
    assert run_and_crash(create(wiki), script)["notes-journal"] == b"12"


@pytest.mark.soak
def test_removing_a_database_does_not_suspend_replication_for_good(wiki):
    script = """sqlite3.connect("old.db").executescript("CREATE TABLE t(v)").connection.close(); commit(); os.unlink("old.db")
for i in range(9999): put("f%d" % i, b"x"); time.sleep(.2)"""
    create(wiki).start(PYTHON, "-c", PRELUDE + script, flags=["--lease", "3s"])
    wait_until(lambda: "f0" in stored(wiki), "the first file")


# --- costs and warnings ---

@pytest.mark.soak
def test_a_synced_log_costs_what_it_gains_and_holes_are_not_read(wiki):
    host = create(wiki)
    found = run_and_crash(host, f"""log = open("log", "ab", 0); log.write(os.urandom({16 * MB})); os.fsync(log.fileno())
f = os.open("journal", os.O_RDWR | os.O_CREAT); os.ftruncate(f, {32 * MB}); os.fsync(f); before = bytes_read()
for i in range(20): os.pwrite(f, b"x" * 1000, i * 1000); os.fdatasync(f); log.write(b"x"); os.fsync(log.fileno())
put("cost", b"%d" % (bytes_read() - before)); commit()""")
    assert int(found["cost"]) < 160 * MB and found["journal"] == b"x" * 20000 + bytes(32 * MB - 20000)
    assert host.log().count("again and again") == 1 and "data/journal is read" in host.log()


@pytest.mark.soak
def test_a_log_without_o_append_gets_a_warning_that_names_the_remedies(wiki):
    host = create(wiki)
    run_and_crash(host, f'f = open("log", "wb", 0); f.write(os.urandom({4 * MB}))\nfor _ in range(40): f.write(b"x"); os.fsync(f.fileno())')
    assert all(host.log().count(text) == 1 for text in ("data/log is read", "O_APPEND", "--exclude"))


def kill_at_process_vm_writev():
    """A sandbox that also fails process_vm_readv."""
    readv = {"x86_64": 310, "aarch64": 270}[platform.machine()]
    load, equals, end, fail, kill, allow = 0x20, 0x15, 6, 0x50000 | errno.EPERM, 0x80000000, 0x7fff0000
    code = ctypes.create_string_buffer(struct.pack(
        "HBBI" * 6, load, 0, 0, 0, equals, 0, 1, readv, end, 0, 0, fail, equals, 0, 1, readv + 1, end, 0, 0, kill, end, 0, 0, allow))
    libc = ctypes.CDLL(None)
    libc.prctl(38, *map(ctypes.c_ulong, (1, 0, 0, 0)))
    assert libc.prctl(22, ctypes.c_ulong(2), struct.pack("HP", 6, ctypes.addressof(code))) == 0


@pytest.mark.soak
@pytest.mark.exhaustive("synced")
@pytest.mark.parametrize(("mode", "step", "sandbox"), [
    ("a+b", "os.fsync(f.fileno())", None), ("a+b", 'f.close(); f = open("log", "a+b", 0)', None), ("ab", "pass", kill_at_process_vm_writev)],
    ids=["synced", "reopened", "sandbox"])
def test_commits_beside_a_log_read_what_it_gains(wiki, mode, step, sandbox):
    size = 8 * MB
    host = create(wiki, f"head -c {size} /dev/zero | tr '\\0' x > log")
    wiki.before_exec = sandbox
    found = run_and_crash(host, f"""f = open("log", "{mode}", 0); before, start = bytes_read(), time.monotonic()
for _ in range(40): f.write(b"x"); {step}; commit()
put("cost", b"%d %f" % (bytes_read() - before, time.monotonic() - start)); commit()""", ["--trust-append"] if "+" in mode else [])
    cost, seconds = map(float, found["cost"].split())
    background = seconds * 7 * MB  # the audit, and the paced rereading of a log
    assert cost < 2 * size + background and found["log"] == b"x" * (size + 40) and "again and again" not in host.log()


@pytest.mark.exhaustive
def test_a_signal_does_not_interrupt_the_mapping_of_a_wal_index(wiki):
    run_and_crash(create(wiki), """import signal
commit(); db.execute("PRAGMA mmap_size=1000000"); signal.signal(signal.SIGALRM, lambda *_: None); db.close()
signal.setitimer(signal.ITIMER_REAL, .0005, .0005)
for _ in range(100):
    db = sqlite3.connect("app.db"); db.execute("SELECT * FROM t").fetchall(); db.close()""", ["--trust-append"])


@pytest.mark.soak
def test_a_log_that_is_also_open_for_reading_gets_a_warning_that_names_the_option(wiki):
    host = create(wiki, f"head -c {8 * MB} /dev/urandom > log")
    run_and_crash(host, 'f = open("log", "a+b", 0)\nfor _ in range(40): f.write(b"x"); os.fsync(f.fileno())')
    assert all(host.log().count(text) == 1 for text in ("data/log is read", "--trust-append"))


@pytest.mark.soak
def test_a_log_that_the_program_inherits_becomes_cheap(wiki):
    host = create(wiki, f"head -c {4 * MB} /dev/zero > out")
    with open(host / "data/out", "ab") as out:
        host.start(PYTHON, "-c", PRELUDE + 'for _ in range(60): os.write(1, b"x"); os.fsync(1)', stdout=out)
    assert host.process.wait(120) == 0 and "again and again" not in host.log()
    assert stored(wiki)["out"] == bytes(4 * MB) + b"x" * 60


@pytest.mark.exhaustive
def test_a_program_that_never_reaches_a_barrier_gets_a_warning(wiki):
    host = create(wiki).start("sh", "-c", "while :; do date > data/new; mv data/new data/n; sleep .2; done")
    host.wait_log("never synced")


@pytest.mark.exhaustive
def test_a_refused_commit_is_not_blamed_on_another_process(wiki):
    host = create(wiki)
    run_and_crash(host, """commit(); db.execute("PRAGMA wal_checkpoint(truncate)"); put("big", bytes(2000000))
try: commit()
except sqlite3.Error: time.sleep(1.5); put("refused", b"")
os.remove("big"); time.sleep(.5); commit()""", flags=["--max-size", "1MB", "--lease", "4s"])
    assert (host / "data/refused").exists() and "outside rqlite-run" not in host.log()


@pytest.mark.exhaustive
def test_an_open_file_beyond_the_size_limit_is_reported_and_fails_only_its_sync(wiki):
    host = start(create(wiki), flags=["--max-size", "1MB"])
    worker = host.connect("PRAGMA journal_mode=WAL")
    worker.evaluate(f"(f := open('data/upload', 'wb', 0)).write(bytes({2 * MB}))")
    worker("INSERT INTO t VALUES(1)")
    assert "data/upload is not replicated" in host.log()
    assert "data/upload is not replicated" in wait_start(host, "not_replicating")["detail"]
    with pytest.raises(Failed, match="No space"):
        worker.evaluate("os.fsync(f.fileno())")
    assert stored_on_return(host, worker, "os.unlink('data/upload'), sql('INSERT INTO t VALUES(2)')") == {"app.db": [1, 2]}


WRITE_AND_SYNC = f"os.write(fd, bytes({2 * MB})), os.fsync(fd)"
SYNCED_OUTSIDE = f"os.mkdir('out'), (fd := os.open('out/f', os.O_WRONLY | os.O_CREAT)), {WRITE_AND_SYNC}"


@pytest.mark.exhaustive
@pytest.mark.parametrize("steps", [
    f"{SYNCED_OUTSIDE}, os.rename('out/f', 'data/doc')", f"{SYNCED_OUTSIDE}, os.link('out/f', 'data/new')", f"{SYNCED_OUTSIDE}, os.rename('out', 'data/new')",
    f"(fd := os.open('data', os.O_WRONLY | os.O_TMPFILE)), {WRITE_AND_SYNC}, os.link(f'/proc/self/fd/{{fd}}', 'new', dst_dir_fd=os.open('data', 0))",
    f"os.write(os.dup2(os.dup2(os.open('data/new', os.O_WRONLY | os.O_CREAT | os.O_SYNC), 2), 99), bytes({2 * MB}))"], ids=["rename", "link", "directory", "tmpfile", "o_sync"])
def test_a_synced_file_beyond_the_size_limit_fails_a_commit_although_it_is_open(wiki, steps):
    worker = create(wiki, "echo old > doc").start(flags=["--max-size", "1MB"]).connect("PRAGMA journal_mode=WAL")
    worker.evaluate(steps)
    with pytest.raises(Failed, match="disk is full"):
        worker("INSERT INTO t VALUES(1)")


@pytest.mark.exhaustive
def test_a_file_of_the_last_owner_may_outgrow_the_size_limit_while_it_is_open(wiki):
    create(wiki, "echo old > log")
    worker = wiki.host().start(flags=["--max-size", "1MB"]).connect("PRAGMA journal_mode=WAL")
    # It must grow in one step. During a long write, the background may store the part that still fits.
    worker.evaluate(f"(f := open('data/log', 'ab', 0)).truncate({2 * MB}), f.write(b'new')")
    worker("INSERT INTO t VALUES(1)")
    assert stored(wiki) == {"app.db": [1], "log": b"old\n"}


@pytest.mark.soak
def test_the_audit_replicates_and_counts_what_raised_no_event(wiki):
    host, port = create(wiki, "echo 1 > f; ln f ../g"), free_ports(1)[0]
    host.expects_audit = True
    host.start(flags=["--http", f"127.0.0.1:{port}"]).connect().evaluate("os.fsync(os.open('data', 0))")
    (host / "g").write_text("2")
    wait_until(lambda: stored(wiki)["f"] == b"2", "the audit")
    assert f"the audit found a change to {host / 'data/f'}" in host.log()
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics") as response:
        assert 'rqlite_run_audit_differences_total{application="wiki"} 1\n' in response.read().decode()


# --- other file systems ---

@pytest.fixture
def host_on(wiki):
    """Creates a host on a new file system, which this mkfs command makes."""
    host = wiki.host()

    def mount(*mkfs):
        image = wiki.directory / "image"
        with open(image, "wb") as file:
            file.truncate(128 * MB)
        if not USER or not shutil.which(mkfs[0]) or any(
                subprocess.run(words, capture_output=True, check=False).returncode
                for words in ([*mkfs, image], ["mount", "-o", "loop", image, host.directory])):
            pytest.skip(f"needs root, loop devices and {mkfs[0]}")
        os.chown(host.directory, USER["user"], USER["group"])
        host.outside("sh", "-ec", "mkdir data; sqlite3 data/app.db 'CREATE TABLE t(v)'")
        host.run(flags=["--import"])
        return host

    yield mount
    subprocess.run(["umount", "--lazy", host.directory], capture_output=True, check=False)


OPEN_WITHOUT_NOFOLLOW = """
sqlite = ctypes.CDLL("libsqlite3.so.0"); sqlite.sqlite3_vfs_find.restype = ctypes.POINTER(ctypes.c_void_p)
vfs = sqlite.sqlite3_vfs_find(None)
plain_open = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_char_p, ctypes.c_int, ctypes.c_int)(
    lambda path, flags, mode: libc.open(path, flags & ~os.O_NOFOLLOW, mode))
X_SET_SYSTEM_CALL = 18
assert ctypes.CFUNCTYPE(ctypes.c_int, *[ctypes.c_void_p] * 3)(vfs[X_SET_SYSTEM_CALL])(vfs, b"open", plain_open) == 0
"""


@pytest.mark.exhaustive
@pytest.mark.parametrize("journal", ["DELETE", "MEMORY"])
def test_no_commit_is_lost_where_file_times_have_whole_seconds(host_on, journal):
    found = run_and_crash(host_on("mkfs.ext4", "-q", "-I", "128"), OPEN_WITHOUT_NOFOLLOW + f"""
time.sleep(1.02 - time.time() % 1); new = sqlite3.connect("new.db", isolation_level=None)
new.executescript("PRAGMA journal_mode={journal}; PRAGMA locking_mode=EXCLUSIVE; CREATE TABLE t(v)")
for i in range(9): new.execute("INSERT INTO t VALUES(?)", (i,))""")
    assert found["new.db"] == list(range(9))


@pytest.mark.exhaustive
def test_barriers_work_in_nested_subvolumes_and_linked_mappings_of_btrfs(host_on):
    found = run_and_crash(host_on("mkfs.btrfs", "-q"), """
assert os.system("btrfs -q subvolume create s && btrfs -q subvolume create s/t") == 0
x = sqlite3.connect("s/t/x.db", isolation_level=None); x.execute("CREATE TABLE t(v)"); time.sleep(3); x.execute("INSERT INTO t VALUES(7)")
fd = os.open(".", os.O_TMPFILE | os.O_RDWR); os.write(fd, bytes(1 << 20)); libc.linkat(-100, b"/proc/self/fd/%d" % fd, -100, b"f", 0x400)
m = mmap.mmap(fd, 0); m[:1] = b"1"; commit(); m[:1] = b"2"; m.flush(); x.execute("INSERT INTO t VALUES(8)")""")
    assert (found["s/t/x.db"], found["f"][:1]) == ([7, 8], b"2")


SLOW_WATCH = """
#include <sys/syscall.h>
#include <unistd.h>
int inotify_add_watch(int fd, const char *path, unsigned mask) { usleep(5000); return syscall(SYS_inotify_add_watch, fd, path, mask); }"""


@pytest.mark.exhaustive
@pytest.mark.skipif(VARIANT != "release", reason="a sanitizer must be the first library")
def test_btrfs_lists_the_names_that_appear_before_the_watch(wiki, host_on):
    host, library = host_on("mkfs.btrfs", "-q"), wiki.directory / "slow.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-x", "c", "-o", library, "-"], input=SLOW_WATCH, text=True, check=True)
    wiki.env["LD_PRELOAD"] = str(library)
    found = run_and_crash(host, 'os.mkdir("d")\nfor i in range(100): os.mkdir("d/%d" % i); time.sleep(.001)\ncommit()')
    assert len(found) == 102


@pytest.mark.exhaustive
def test_a_former_owner_moves_files_between_its_subvolumes(wiki, host_on):
    host = host_on("mkfs.btrfs")
    host.run("sh", "-ec", "cd data; btrfs subvolume create s; echo 1 > s/f; sqlite3 s/x.db 'CREATE TABLE t(v)'")
    wiki.host().run("sh", "-ec", "cd data; echo 2 >> s/f; sqlite3 s/x.db 'INSERT INTO t VALUES(3)'")
    done = host.run("sh", "-ec", "cd data; cat s/f; sqlite3 s/x.db 'SELECT v FROM t'")
    assert done.stdout == "1\n2\n3\n" and "warning" not in done.stderr
