"""Under --dir, a write to a file with O_SYNC or O_DSYNC is in the cluster when it returns."""
import errno
import os

import pytest
from conftest import wait_until
from directory_hosts import create, stored, stored_on_return, wiki  # noqa: F401 (fixture)
from pages_hosts import PYTHON, Failed, empty_site, site  # noqa: F401 (fixtures)
from sandboxes import as_before_5_19, as_in_a_container

FLAGS = {"append": os.O_WRONLY | os.O_APPEND | os.O_SYNC, "truncate": os.O_WRONLY | os.O_TRUNC | os.O_DSYNC, "update": os.O_RDWR | os.O_SYNC,
         "exclusive": os.O_RDWR | os.O_EXCL | os.O_DSYNC, "no-follow": os.O_RDWR | os.O_NOFOLLOW | os.O_DSYNC}
KERNELS = [pytest.param(as_in_a_container, id="container"), pytest.param(as_before_5_19, id="5.14")]


def open_log(worker, flags):
    return worker.evaluate(f"os.open('data/log', {flags | os.O_CREAT})")


@pytest.mark.parametrize("mode, kernel", [("append", as_in_a_container), ("truncate", as_in_a_container), ("update", as_before_5_19), ("append", as_before_5_19),
                                          ("exclusive", None), ("no-follow", None)])
def test_each_write_is_a_barrier(wiki, mode, kernel):
    wiki.before_exec = kernel
    host = create(wiki).start()
    worker = host.connect()
    fd = open_log(worker, FLAGS[mode])
    lines = [b"line %d\n" % i for i in range(50)]
    assert stored_on_return(host, worker, f"[os.write({fd}, line) for line in {lines}]")["log"] == b"".join(lines)
    assert worker.evaluate(f"os.writev({fd}, [b'a', b'bc']), os.lseek({fd}, 0, os.SEEK_CUR)") == (3, len(b"".join(lines)) + 3)
    assert stored_on_return(host, worker, f"os.pwrite({fd}, b'x' * 999999, 1)")["log"] == (host / "data/log").read_bytes()
    assert stored_on_return(host, worker, f"os.pwrite({fd}, b'y', 500000)")["log"] == (host / "data/log").read_bytes()
    assert (host / "data/log").read_bytes().count(b"y") == 1 and "O_SYNC" not in host.log()


def test_a_write_through_a_duplicate_is_a_barrier(wiki):
    host = create(wiki).start()
    worker = host.connect()
    fd = open_log(worker, FLAGS["truncate"])
    closing, inherited = worker.evaluate(f"os.dup({fd}), __import__('ctypes').CDLL(None).dup({fd})")
    assert worker.evaluate(f"os.get_inheritable({closing}), os.get_inheritable({inherited})") == (False, True)
    worker.evaluate(f"os.write({fd}, b'a'), os.close({fd})")
    assert stored_on_return(host, worker, f"os.write({closing}, b'b')")["log"] == b"ab"
    assert stored_on_return(host, worker, f"os.write({inherited}, b'c')")["log"] == b"abc" and "O_SYNC" not in host.log()


@pytest.mark.exhaustive
def test_a_duplicate_that_cannot_be_trapped_is_refused(wiki):
    host = create(wiki, "echo line >in")
    assert "conv=fsync" in host.run("dd", "if=data/in", "of=data/log", "oflag=dsync", status=1).stderr
    host.run("dd", "if=data/in", "of=data/log", "conv=fsync")
    host.run("dd", "if=data/in", "of=outside", "oflag=dsync")
    assert stored(wiki)["log"] == b"line\n"


def test_a_write_through_standard_error_is_a_barrier(wiki):
    host = create(wiki).start()
    worker = host.connect()
    worker.evaluate(f"os.dup2({open_log(worker, FLAGS['append'])}, 2)")
    assert stored_on_return(host, worker, "[os.write(2, b'a') for _ in range(50)]")["log"] == b"a" * 50
    assert stored_on_return(host, worker, "os.write(os.dup(2), b'b')")["log"] == b"a" * 50 + b"b"


def test_a_copy_in_the_kernel_fails_so_that_the_program_writes(wiki):
    host = create(wiki, "echo line >in").start()
    worker = host.connect()
    fd, source = open_log(worker, FLAGS["truncate"]), worker.evaluate("os.open('data/in', 0)")
    pipe = worker.evaluate("(ends := os.pipe())[0], os.write(ends[1], b'x')")[0]
    for target in fd, worker.evaluate(f"os.dup2({fd}, 2)"):
        for copy in f"sendfile({target}, {source}, 0, 5)", f"copy_file_range({source}, {target}, 5)", f"splice({pipe}, {target}, 1)":
            with pytest.raises(Failed, match=os.strerror(errno.EINVAL)):
                worker.evaluate(f"os.{copy}")
    assert worker.evaluate(f"os.sendfile(os.open('data/plain', os.O_WRONLY | os.O_CREAT), {source}, 0, 5)") == 5
    assert (host / "data/log").read_bytes() == b""


@pytest.mark.exhaustive
def test_a_write_through_a_link_outside_the_directory_is_a_barrier(wiki):
    host = create(wiki, "touch log; ln log ../link").start()
    assert stored_on_return(host, host.connect(), f"os.write(os.open('link', {FLAGS['append']}), b'x')")["log"] == b"x"


@pytest.mark.exhaustive
def test_a_write_with_rwf_dsync_is_a_barrier(wiki):
    host = create(wiki).start()
    worker = host.connect()
    fd = open_log(worker, os.O_WRONLY)
    assert stored_on_return(host, worker, f"[os.pwritev({fd}, [b'x'], i, os.RWF_DSYNC) for i in range(50)]")["log"] == b"x" * 50
    assert worker.evaluate("os.pwritev(os.open('outside', os.O_WRONLY | os.O_CREAT), [b'x'], 0, os.RWF_SYNC)") == 1
    assert "warning" not in host.log()


@pytest.mark.exhaustive
def test_a_write_that_cannot_be_replicated_fails(wiki):
    worker = create(wiki).start(flags=["--max-size", "1MB"]).connect()
    fd = open_log(worker, FLAGS["append"])
    with pytest.raises(Failed, match="No space left"):
        worker.evaluate(f"os.write({fd}, b'x' * 2000000)")
    assert worker.evaluate(f"os.write({fd}, b'x'), os.fstat({fd}).st_size") == (1, 1)


@pytest.mark.exhaustive
@pytest.mark.parametrize("mode", ["append", "truncate"])
def test_a_write_that_the_kernel_cuts_short_is_taken_back(wiki, mode):
    host = create(wiki).start()
    worker = host.connect()
    fd = open_log(worker, FLAGS[mode])
    worker.evaluate("__import__('resource').setrlimit(1, (9000, 9000))")
    assert worker.evaluate(f"os.write({fd}, b'a' * 5000), os.write({fd}, b'b' * 5000)") == (5000, 4000)
    wait_until(lambda: stored(wiki)["log"] == b"a" * 5000 + b"b" * 4000, "the file's real content")


@pytest.mark.exhaustive
def test_a_write_beyond_the_end_of_a_large_sparse_file_is_a_barrier(wiki):
    host = create(wiki, "truncate -s 1M log").start()
    worker = host.connect()
    fd = open_log(worker, FLAGS["update"])
    writes = f"os.pwrite({fd}, b'a', 500000), os.pwrite({fd}, b'b' * 5000, 2000000)"
    assert stored_on_return(host, worker, writes)["log"] == bytes(500000) + b"a" + bytes(1499999) + b"b" * 5000


@pytest.mark.exhaustive
@pytest.mark.soak("append-container", "truncate-5.14")
@pytest.mark.parametrize("kernel", KERNELS)
@pytest.mark.parametrize("mode", ["append", "truncate"])
def test_threads_and_signals_neither_repeat_nor_lose_a_write(wiki, mode, kernel):
    wiki.before_exec = kernel
    create(wiki).run(PYTHON, "-c", f"""
import os, signal, threading
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, .002, .002)
fd = os.open('data/log', {FLAGS[mode] | os.O_CREAT})
def write(start):
    for i in range(start, start + 100): os.write(fd, b'%d ' % i)
other = threading.Thread(target=write, args=[100])
other.start(); write(0); other.join()
signal.setitimer(signal.ITIMER_REAL, 0)""")
    assert sorted(map(int, stored(wiki)["log"].split())) == list(range(200))


@pytest.mark.exhaustive
def test_without_pidfd_getfd_only_a_log_can_be_duplicated(wiki):
    wiki.before_exec = as_in_a_container
    host = create(wiki).start()
    worker = host.connect()
    log, table = open_log(worker, FLAGS["append"]), open_log(worker, FLAGS["update"])
    assert stored_on_return(host, worker, f"os.write({log}, b'a'), os.write(os.dup({log}), b'b')")["log"] == b"ab"
    for refused in f"os.dup({table})", f"__import__('fcntl').flock({log}, 2), os.dup({log})":
        with pytest.raises(Failed, match=os.strerror(errno.EPERM)):
            worker.evaluate(refused)
    assert "CAP_SYS_PTRACE" in host.log()


@pytest.mark.exhaustive
def test_nothing_is_refused_for_an_excluded_file(wiki):
    wiki.before_exec = as_in_a_container
    script = f"import os; fd = os.open('data/log', {FLAGS['update'] | os.O_CREAT}); os.dup2(fd, 9); print(os.sendfile(os.dup(fd), os.open('data/in', 0), 0, 5))"
    assert create(wiki, "echo line >in").run(PYTHON, "-c", script, flags=["--exclude", "log"]).stdout == "5\n"
