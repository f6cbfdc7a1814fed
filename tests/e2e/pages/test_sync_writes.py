"""Under --dir, a write to a file with O_SYNC or O_DSYNC is in the cluster when it returns."""
import ctypes
import errno
import os
import struct

import pytest
from conftest import LIBC
from directory_hosts import create, stored, stored_on_return, wiki  # noqa: F401 (fixture)
from pages_hosts import PYTHON, Failed, empty_site, site  # noqa: F401 (fixtures)

FLAGS = {"append": os.O_WRONLY | os.O_APPEND | os.O_SYNC, "truncate": os.O_WRONLY | os.O_TRUNC | os.O_DSYNC, "update": os.O_RDWR | os.O_SYNC,
         "exclusive": os.O_RDWR | os.O_EXCL | os.O_DSYNC, "no-follow": os.O_RDWR | os.O_NOFOLLOW | os.O_DSYNC}


def open_log(worker, flags):
    return worker.evaluate(f"os.open('data/log', {flags | os.O_CREAT})")


def as_in_a_container():
    """Refuses pidfd_getfd()."""
    steps = [(0x20, 0, 0, 0), (0x15, 0, 1, 438), (6, 0, 0, 0x50000 | errno.EPERM), (6, 0, 0, 0x7fff0000)]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    LIBC.prctl(38, *map(ctypes.c_ulong, (1, 0, 0, 0)))
    assert LIBC.prctl(22, ctypes.c_ulong(2), struct.pack("HP", len(steps), ctypes.addressof(code))) == 0


@pytest.mark.parametrize("mode", FLAGS)
def test_each_write_is_a_barrier(wiki, mode):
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
    host.run(PYTHON, "-c", f"import os; os.dup2(os.open('data/log', {FLAGS['append']}), 2); os.write(2, b'crash')")
    assert stored(wiki)["log"] == b"line\ncrash"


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
    worker.evaluate(f"os.ftruncate({fd}, 0)")
    assert worker.evaluate(f"os.write({fd}, b'x')") == 1


@pytest.mark.exhaustive
def test_threads_and_signals_neither_repeat_nor_lose_a_write(wiki):
    create(wiki).run(PYTHON, "-c", f"""
import os, signal, threading
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, .002, .002)
fd = os.open('data/log', {FLAGS['truncate'] | os.O_CREAT})
def write(start):
    for i in range(start, start + 100): os.write(fd, b'%d ' % i)
other = threading.Thread(target=write, args=[100])
other.start(); write(0); other.join()
signal.setitimer(signal.ITIMER_REAL, 0)""")
    assert sorted(map(int, stored(wiki)["log"].split())) == list(range(200))


@pytest.mark.exhaustive
def test_without_pidfd_getfd_only_a_write_with_an_offset_is_a_barrier(wiki):
    wiki.before_exec = as_in_a_container
    host = create(wiki).start()
    worker = host.connect()
    fd = open_log(worker, FLAGS["update"])
    assert stored_on_return(host, worker, f"os.pwrite({fd}, b'ab', 0)")["log"] == b"ab" and "O_SYNC" not in host.log()
    assert worker.evaluate(f"os.write({fd}, b'c'), os.lseek({fd}, 0, os.SEEK_CUR)") == (1, 1)
    assert "CAP_SYS_PTRACE" in host.log()
