"""The kernel decides the calls that the launcher traps, also if signals restart them, and also before Linux 5.19."""
import errno
import subprocess

import pytest
from directory_hosts import create, stored, wiki  # noqa: F401 (fixture)
from pages_hosts import PYTHON, USER, empty_site, site  # noqa: F401 (fixtures)
from sandboxes import as_before_5_19

needs_root = pytest.mark.skipif(not USER, reason="needs root")
KERNELS = pytest.mark.parametrize("kernel", [pytest.param(None, id="current"), pytest.param(as_before_5_19, id="5.14")])
PRELUDE = """
import ctypes, os, resource, signal, sqlite3, time
libc = ctypes.CDLL(None, use_errno=True)
def put(name, content):
    with open(name, "wb") as file: file.write(content)
def start_timer():
    signal.signal(signal.SIGALRM, lambda *_: None); signal.siginterrupt(signal.SIGALRM, False)
    signal.setitimer(signal.ITIMER_REAL, .001, .001)
def show(*calls):
    for call in calls:
        try: eval(call); print(call, "succeeds")
        except OSError as error: print(call, error.errno)
def openat2(path, resolve, mode=0):
    if libc.syscall(437, -100, path, (ctypes.c_uint64 * 3)(os.O_RDWR, mode, resolve), ctypes.c_size_t(24)) < 0:
        raise OSError(ctypes.get_errno(), "")
"""


def python(script):
    return PYTHON, "-c", f"{PRELUDE}{script}\nsignal.setitimer(signal.ITIMER_REAL, 0)"


@pytest.mark.soak("10000-current", "10000-5.14")
@KERNELS
@pytest.mark.parametrize("rounds", [500, 10000])
def test_renames_and_exchanges_have_the_kernels_results_under_a_timer(wiki, kernel, rounds):
    create(wiki).run(*python(f"""os.chdir("data"); put("a0", b"a"); put("x", b"x"); put("y", b"y"); start_timer()
for i in range({rounds}):
    os.rename(f"a{{i}}", f"a{{i + 1}}")
    before = os.stat("x").st_ino
    assert libc.renameat2(-100, b"x", -100, b"y", 2) == 0 and os.stat("y").st_ino == before"""), preexec_fn=kernel)
    assert stored(wiki) == {"app.db": [], f"a{rounds}": b"a", "x": b"x", "y": b"y"}


@pytest.mark.soak
@pytest.mark.exhaustive("--dir-current")
@KERNELS
@pytest.mark.parametrize("mode", ["--db", "--dir"])
def test_opens_and_commits_are_harmless_to_restart(site, request, kernel, mode):
    host = site.create() if mode == "--db" else create(request.getfixturevalue("wiki"))
    host.run(*python(f"""path = {site.database!r}; before = os.listdir("/proc/self/fd"); start_timer()
for i in range(500):
    os.close(os.open(path, os.O_RDWR))
    os.close(os.open(path + "-journal", os.O_RDWR | os.O_CREAT | os.O_EXCL)); os.unlink(path + "-journal")
assert os.listdir("/proc/self/fd") == before
db = sqlite3.connect(path, isolation_level=None)
for i in range(20):
    if i == 10: db.execute("PRAGMA journal_mode=WAL")
    db.execute("INSERT INTO t VALUES(?)", [i])"""), preexec_fn=kernel)
    assert (site.stored() if mode == "--db" else stored(site)["app.db"]) == list(range(20))


def test_replacing_a_database_is_refused_before_5_19(site):
    host = site.create()
    script = "sqlite3 new.db 'CREATE TABLE t(v); INSERT INTO t VALUES(1)'; mv new.db app.db"
    assert "needs Linux 5.19" in host.run("sh", "-c", script, preexec_fn=as_before_5_19, status=1).stderr
    assert site.stored() == [] and (host / "new.db").exists()


@pytest.mark.soak
def test_barriers_wait_for_renames_but_not_for_a_thread_whose_rename_has_failed(wiki):
    done = create(wiki).run(*python("""os.chdir("data"); os.makedirs("full/d"); os.mkdir("d"); top = os.open(".", 0)
def sync():
    if child := os.fork(): return child
    while True: os.fsync(top)
children = [sync() for _ in range(3)]
for i in range(20):
    db = sqlite3.connect("app.db"); db.execute("INSERT INTO t VALUES(1)"); db.commit(); db.close()
    for _ in range(5): os.rename("app.db", "../away.db"); os.fsync(top); os.rename("../away.db", "app.db"); os.fsync(top)
for child in children: os.kill(child, 9)
for wait in "while True: pass", "time.sleep(999)":
    read, write = os.pipe()
    if not (child := os.fork()): libc.rename(b"d", b"full"); os.write(write, b"x"); exec(wait)
    os.read(read, 1); os.fsync(top); os.kill(child, 9)"""))
    assert "outside rqlite-run" not in done.stderr and "has not ended" not in done.stderr
    assert stored(wiki) == {"app.db": [1] * 20, "d": {}, "full": {}, "full/d": {}}


def compare_with_kernel(host, setup, script, **options):
    results = []
    for run in host.outside, host.run:
        results.append(run("sh", "-ec", f'{setup}; exec "$@"', "sh", *python(script), **options).stdout.splitlines())
    assert results[1] == results[0] and results[0]


BECOME = {"user": "os.setgroups([]); os.setgid(1); os.setuid(1)",
          "root-without-capabilities": "assert libc.capset((ctypes.c_uint32 * 2)(0x20080522, 0), (ctypes.c_uint32 * 6)()) == 0"}


@needs_root
@pytest.mark.parametrize("who", BECOME)
def test_a_root_launcher_checks_the_callers_search_permission(wiki, who):
    setup = """rm -rf locked data/locked; for d in locked data/locked; do mkdir -p $d/inner; echo x > $d/inner/f; chmod -R 777 $d
chown 2 $d; chmod 700 $d; done; chmod 777 data; cd data; echo x > open; chmod 666 open"""
    compare_with_kernel(create(wiki), setup, f"""{BECOME[who]}
show('os.open("locked/inner/f", os.O_RDWR | os.O_NOFOLLOW)', 'os.rename("../locked/inner/f", "mine")', 'os.rename("open", "locked/inner/g")',
     'os.open("locked/none/f", os.O_RDWR)', 'os.open("locked/../open", os.O_RDWR | os.O_NOFOLLOW)', 'os.rmdir("../locked/../data")',
     'os.open("/proc/self/cwd/open", os.O_RDWR | os.O_NOFOLLOW)', 'os.open(f"/proc/self/fd/{{os.open(chr(46), 0)}}/open", os.O_RDWR | os.O_NOFOLLOW)')""", user={})


@needs_root
@pytest.mark.parametrize("who", BECOME)
def test_the_files_of_db_keep_their_permissions(site, who):
    setup = "chmod 777 .; chmod 644 app.db; mkdir -p locked/inner; chown 2 locked; chmod 700 locked; cp app.db locked/inner/new.db; chmod 777 locked/inner"
    compare_with_kernel(site.create(), setup, f"""{BECOME[who]}
show('os.truncate("app.db", 1 << 20)', 'os.open("app.db", os.O_WRONLY)', 'os.open("app.db", os.O_RDWR)', 'os.rename("locked/inner/new.db", "app.db")',
     'os.open("locked/../app.db-journal", os.O_RDWR | os.O_CREAT)', 'print(os.path.getsize("app.db"))')""", user={})


@needs_root
def test_a_read_only_mount_of_the_program_stays_read_only(site):
    if subprocess.run(["unshare", "--mount", "true"], check=False).returncode:
        pytest.skip("needs mount namespaces")
    script = 'mkdir view; mount --bind . view; mount -o remount,bind,ro view; exec "$@"'
    program = python("""show('os.open("view/app.db", os.O_RDWR)', 'os.truncate("view/app.db", 1 << 20)')""")
    assert site.create().run("unshare", "--mount", "sh", "-ec", script, "sh", *program, user={}).stdout.count(f") {errno.EROFS}\n") == 2


@pytest.mark.parametrize("mode", ["--db", "--dir"])
def test_flags_limits_and_the_umask_are_the_callers(site, request, mode):
    host = site.create() if mode == "--db" else create(request.getfixturevalue("wiki"))
    compare_with_kernel(host, f"cd $(dirname {site.database}); ln -sf app.db link", """os.umask(0o002)
print(os.fstat(os.open("app.db-journal", os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o666)).st_mode); os.unlink("app.db-journal")
db = sqlite3.connect("app.db"); db.execute("INSERT INTO t VALUES(1)"); db.commit()
os.dup2(os.open("app.db", os.O_RDONLY), high := min(resource.getrlimit(resource.RLIMIT_NOFILE)[0], 65536) - 9)
show('openat2(b"link", 4)', 'openat2(os.path.abspath("app.db").encode(), 8)', 'openat2(b"app.db", 8)', 'openat2(b"app.db", 0, 0o600)',
     'os.open("app.db-wal/", os.O_RDWR | os.O_CREAT)', 'os.ftruncate(high, 1 << 20)', 'os.truncate("app.db", -1)',
     'resource.setrlimit(resource.RLIMIT_FSIZE, (99999, 99999)), os.truncate("app.db", 1 << 20)')""", umask=0o022)


def test_a_program_that_uses_landlock_gets_a_warning(site):
    assert "uses Landlock" in site.create().run(*python("libc.syscall(446, -1, 0)")).stderr
