"""A transaction whose client is behind a slow link, while another client keeps writing."""
import contextlib
import re
import subprocess
import threading

from conftest import PATIENCE, wait_until

MBIT = 2
SIZE = 800_000  # takes over 3 s, which is twice the longest idle time
IDLE = "-tx-lease-idle-timeout", "1500ms"
PATIENT = "-tx-lease-timeout", "5m", "-tx-busy-timeout", "5m"
SCHEMA = "CREATE TABLE counter(n)", "INSERT INTO counter VALUES(0)", "CREATE TABLE big(v)"
TRANSFERS = {"upload": ("INSERT INTO big VALUES(?)", SIZE), "download": (f"SELECT 1, hex(zeroblob({SIZE // 2}))", 0)}


def lease(node):
    return node.get("/status").json["store"]["write_lease"]


@contextlib.contextmanager
def rival(node):
    """Writes once, as soon as the write lease allows. Yields an event that is then set."""
    done = threading.Event()
    thread = threading.Thread(target=lambda: (node.write("UPDATE counter SET n = n + 100"), done.set()))
    thread.start()
    yield done
    thread.join()


def check_keeps_lease(leader, run, transfer):
    """run(sql, size) executes a statement, with a parameter of that size unless it is 0."""
    run("BEGIN IMMEDIATE", 0)
    run("SELECT n FROM counter", 0)
    with rival(leader):
        run(*TRANSFERS[transfer])
        run("UPDATE counter SET n = 1", 0)
        run("COMMIT", 0)
    assert lease(leader)["expiries"] == 0
    assert leader.one("SELECT n FROM counter") == 101


@contextlib.contextmanager
def line_client(host, command, **options):
    """Starts a program like clients/transfer.c, and yields a run() for it, which raises its errors."""
    def run(sql, size=0):
        print(size, sql, file=process.stdin, flush=True)
        line = process.stdout.readline().strip()
        assert line.isdigit(), line
        return int(line)

    process = host.popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, **options)
    try:
        yield run
    finally:
        process.terminate()
        process.communicate(timeout=PATIENCE)


def sockets_of(host, peer):
    """The lines of ss for the host's established connections to the peer."""
    return host.run(["ss", "-Htno", "state", "established", "dst", peer.address], capture_output=True, text=True,
                    check=True).stdout.splitlines()


def wait_keepalive(a, b):
    """Each end of every connection between the hosts has a probe due within 15 s."""
    def is_set():
        ends = sockets_of(a, b) + sockets_of(b, a)
        return ends and all(re.search(r"keepalive,(\d|1[0-5])(sec|\.)", end) for end in ends)
    wait_until(is_set, "keepalive timers")
