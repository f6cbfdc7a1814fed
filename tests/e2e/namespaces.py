"""Hosts in network namespaces, shaped links between them, and slow disks.

network.py adds nodes and pytest fixtures, and shows how to use both. The benchmarks import this module, so it must not
import pytest.
"""
from __future__ import annotations

import contextlib
import ctypes
import dataclasses
import fcntl
import functools
import os
import shutil
import socket
import struct
import subprocess
from collections.abc import Iterator, Sequence
from typing import Any, Union

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", ".."))
MAX_HOSTS = 32  # HOSTS in router.c
SUBNET = "10.99.0"
# Prefix for a command that creates a Network without root.
UNPRIVILEGED = ["unshare", "--user", "--map-current-user", "--keep-caps", "--net"]

LIBC = ctypes.CDLL(None, use_errno=True)
CLONE_NEWNET = 0x40000000
TUNSETIFF, TUNSETOFFLOAD = 0x400454CA, 0x400454D0
IFF_TUN, IFF_NO_PI, IFF_VNET_HDR = 0x1, 0x1000, 0x4000
TUN_F_CSUM, TUN_F_TSO4 = 0x1, 0x2


@functools.cache
def program(name: str) -> str:
    """Builds tests/lib/network/NAME.c if necessary, and returns the program's path."""
    path, source = f"build/network/{name}", f"{ROOT}/tests/lib/network/{name}.c"
    with open(source, "rb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(f"{ROOT}/{path}") or os.path.getmtime(f"{ROOT}/{path}") < os.path.getmtime(source):
            subprocess.run(["make", "-s", "-C", ROOT, "-f", "tests/lib/network/build.mk", path], check=True,
                           env={**os.environ, "MAKEFLAGS": ""})
    return f"{ROOT}/{path}"


def raise_priority() -> None:
    """In a child before exec, if permitted: a busy machine must not add to the delays that a test has chosen."""
    with contextlib.suppress(OSError):
        os.setpriority(os.PRIO_PROCESS, 0, -10)
        os.setsid()  # with autogroups, the scheduler weighs sessions first; see sched(7)
        with open("/proc/self/autogroup", "w", encoding="ascii") as f:
            f.write("-10")


def _ip() -> str:
    return shutil.which("ip") or "/usr/sbin/ip"


def _check(status: int) -> None:
    if status:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


@contextlib.contextmanager
def _namespace_restored() -> Iterator[None]:
    with open("/proc/thread-self/ns/net", "rb") as previous:
        _check(LIBC.setns(previous.fileno(), CLONE_NEWNET))  # fails now if there would be no way back
        try:
            yield
        finally:
            _check(LIBC.setns(previous.fileno(), CLONE_NEWNET))


@functools.cache
def privileged() -> bool:
    """Whether this process can create a Network. If not, a command prefixed with UNPRIVILEGED may."""
    try:
        with _namespace_restored():
            _check(LIBC.unshare(CLONE_NEWNET))
    except OSError:
        return False
    return True


@functools.cache
def unavailable() -> str | None:
    """Why no Network can be created on this machine, even in a user namespace."""
    if not os.access(_ip(), os.X_OK):
        return "needs ip, of the package iproute2"
    try:
        os.close(os.open("/dev/net/tun", os.O_RDWR))
    except OSError as e:
        return f"needs /dev/net/tun: {e.strerror}"
    if privileged() or (shutil.which("unshare") and
                        subprocess.run([*UNPRIVILEGED, "true"], capture_output=True, check=False).returncode == 0):
        return None
    return "needs root or user namespaces"


class Host:
    """A network namespace with one IPv4 address and its own loopback interface. Files and processes are shared."""

    def __init__(self, number: int, congestion_control: str) -> None:
        self.number, self.address = number, f"{SUBNET}.{number}"
        with _namespace_restored():
            _check(LIBC.unshare(CLONE_NEWNET))
            self.namespace = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
            self.tun = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
            fcntl.ioctl(self.tun, TUNSETIFF, struct.pack("16sH22x", b"tun0", IFF_TUN | IFF_NO_PI | IFF_VNET_HDR))
            fcntl.ioctl(self.tun, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4)
            subprocess.run([_ip(), "-batch", "-"], text=True, check=True, input=(
                f"link set lo up\nlink set tun0 txqueuelen 10000 up\naddress add {self.address}/32 dev tun0\n"
                f"route add {SUBNET}.0/24 dev tun0 congctl {congestion_control}\n"))

    def __repr__(self) -> str:
        return f"<host {self.address}>"

    def enter(self) -> None:
        """Moves the calling thread to this host."""
        _check(LIBC.setns(self.namespace, CLONE_NEWNET))

    @contextlib.contextmanager
    def entered(self) -> Iterator[Host]:
        """Sockets, threads and processes that are created in this block belong to the host, also afterwards."""
        with _namespace_restored():
            self.enter()
            yield self

    def run(self, command: Sequence[str], **options: Any) -> subprocess.CompletedProcess:
        """subprocess.run() on this host."""
        with self.entered():
            return subprocess.run(command, **options)

    def popen(self, command: Sequence[str], **options: Any) -> subprocess.Popen:
        """subprocess.Popen() on this host. The caller ends the process."""
        with self.entered():
            return subprocess.Popen(command, **options)


@dataclasses.dataclass
class Link:
    """One direction between two hosts, in the units of the router's `link` command."""

    delay_ns: int = 0
    bits_per_s: int = 0
    queue_bytes: int = 0
    loss: float = 0
    cut: int = 0
    idle_ns: int = 0
    transmitter: int = 0


# A host, an object with the attribute `machine` (such as a node), or a list of those. None means every host but `local`.
Hosts = Union[Host, Any, Sequence[Any], None]


class Network:
    """Hosts joined by a router. Until close(), the creating thread is on the host `local`.

    Methods that take `a` and `b` affect both directions between each host of `a` and each of `b`. Links start unshaped.
    """

    def __init__(self, congestion_control: str = "cubic") -> None:
        """The congestion control defaults to that of most distributions, so results do not depend on this machine's."""
        self.congestion_control = congestion_control
        self.hosts: list[Host] = []
        self._links: dict[tuple[int, int], Link] = {}
        with contextlib.ExitStack() as stack:
            self._control, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
            with theirs:
                self._router = subprocess.Popen([program("router"), str(theirs.fileno())], pass_fds=[theirs.fileno()],
                                                preexec_fn=raise_priority)
            stack.callback(self._router.wait)
            stack.callback(self._control.close)
            stack.callback(self._control.shutdown, socket.SHUT_RDWR)  # a forked child may hold a copy
            stack.callback(lambda: [os.close(host.namespace) for host in self.hosts])
            self.local = self.host()
            stack.enter_context(self.local.entered())
            self._cleanup = stack.pop_all()

    def close(self) -> None:
        self._cleanup.close()

    def __enter__(self) -> Network:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def host(self) -> Host:
        """Adds a host. Earlier calls of shape() do not apply to it."""
        assert len(self.hosts) + 1 < MAX_HOSTS, "too many hosts"
        host = Host(len(self.hosts) + 1, self.congestion_control)
        self.hosts.append(host)
        socket.send_fds(self._control, [b"host %d" % host.number], [host.tun])
        self._control.recv(64)
        os.close(host.tun)
        return host

    def shape(self, a: Hosts = None, b: Hosts = None, *, rtt_ms: float = 0, mbit: float = 0, loss: float = 0,
              queue_ms: float | None = None, shared: bool = False, one_way: bool = False) -> None:
        """Replaces the links' round trip, rate (0: unlimited) and loss (a probability per packet and direction).

        A packet that would wait longer than queue_ms for the link is dropped. The default is a round trip, and at
        least 50 ms. Each direction of each link has its own rate and queue, unless they are `shared`.
        """
        pairs = self._pairs(a, b, one_way)
        queue_bytes = int(mbit * 125 * (max(rtt_ms, 50) if queue_ms is None else queue_ms))
        for pair in pairs:
            source, target = pairs[0] if shared else pair
            self._set([pair], delay_ns=int(rtt_ms * 500_000), bits_per_s=int(mbit * 1e6), queue_bytes=queue_bytes,
                      loss=loss, transmitter=source * MAX_HOSTS + target)

    def cut(self, a: Hosts, b: Hosts = None, *, one_way: bool = False) -> None:
        """Silently drops every packet until restore()."""
        self._set(self._pairs(a, b, one_way), cut=1)

    def restore(self, a: Hosts = None, b: Hosts = None) -> None:
        """Undoes cut(). The links keep their shape."""
        self._set(self._pairs(a, b), cut=0)

    def drop_established(self, a: Hosts = None, b: Hosts = None) -> None:
        """Silently and permanently drops the packets of the TCP connections that exist now. New ones work."""
        for pair in self._pairs(a, b):
            self._command("sever", *pair)

    def forget_idle(self, a: Hosts = None, b: Hosts = None, *, seconds: float) -> None:
        """Adds a firewall that silently drops a TCP connection once it has had no packet for so long. 0 removes it."""
        self._set(self._pairs(a, b), idle_ns=int(seconds * 1e9))

    def delivered_bytes(self, a: Hosts, b: Hosts = None) -> int:
        """The bytes of all IP packets that have arrived from `a` at `b`."""
        return sum(self._command("count", *pair)[0] for pair in self._pairs(a, b, one_way=True))

    def dropped_packets(self, a: Hosts, b: Hosts = None) -> int:
        """The packets from `a` to `b` that were dropped, for any reason."""
        return sum(self._command("count", *pair)[1] for pair in self._pairs(a, b, one_way=True))

    def _numbers(self, hosts: Hosts) -> list[int]:
        if hosts is None:
            hosts = self.hosts[1:]
        return [getattr(h, "machine", h).number for h in (hosts if isinstance(hosts, (list, tuple)) else [hosts])]

    def _pairs(self, a: Hosts, b: Hosts, one_way: bool = False) -> list[tuple[int, int]]:
        pairs = {(x, y) for x in self._numbers(a) for y in self._numbers(b) if x != y}
        return sorted(pairs if one_way else pairs | {(y, x) for x, y in pairs})

    def _set(self, pairs: list[tuple[int, int]], **changes: Any) -> None:
        for pair in pairs:
            link = self._links[pair] = dataclasses.replace(self._links.get(pair, Link()), **changes)
            self._command("link", *pair, *dataclasses.astuple(link))

    def _command(self, *words: object) -> list[int]:
        self._control.send(" ".join(map(str, words)).encode())
        reply = self._control.recv(64)
        assert reply, "the router has exited"
        return [int(word) for word in reply.split()]


class SlowDisk:
    """Sets how long the syncs of the programs started with command() take, also while they run."""

    def __init__(self, control_file: str, sync_ms: float = 0) -> None:
        self.control_file = control_file
        self.set(sync_ms)

    def set(self, sync_ms: float) -> None:
        with open(os.open(self.control_file, os.O_WRONLY | os.O_CREAT, 0o644), "w", encoding="ascii") as f:
            f.write(f"{int(sync_ms * 1000):<20}")

    def command(self, command: Sequence[str]) -> list[str]:
        return [program("slow_disk"), self.control_file, *command]
