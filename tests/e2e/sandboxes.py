"""Functions for preexec_fn that imitate other kernels and container runtimes with a seccomp filter."""
import ctypes
import errno
import platform
import struct

from conftest import LIBC

ALLOW = (6, 0, 0, 0x7fff0000)
WAIT_KILLABLE_RECV = 1 << 5


def install(*steps):
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    LIBC.prctl(38, *map(ctypes.c_ulong, (1, 0, 0, 0)))
    assert LIBC.prctl(22, ctypes.c_ulong(2), struct.pack("HP", len(steps), ctypes.addressof(code))) == 0


def as_in_a_container():
    """Refuses pidfd_getfd()."""
    install((0x20, 0, 0, 0), (0x15, 0, 1, 438), (6, 0, 0, 0x50000 | errno.EPERM), ALLOW)


def as_before_5_19():
    """Makes seccomp() reject the flag, as those kernels do."""
    number = {"x86_64": 317, "aarch64": 277}[platform.machine()]
    install((0x20, 0, 0, 0), (0x15, 0, 3, number), (0x20, 0, 0, 24), (0x45, 0, 1, WAIT_KILLABLE_RECV), (6, 0, 0, 0x50000 | errno.EINVAL), ALLOW)
