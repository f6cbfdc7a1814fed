"""Programs that statement forwarding cannot reach fail over under rqlite-run --pages, and keep every commit."""
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import ROOT, wait_until
from pages_hosts import PYTHON, SHORT_LEASE, SQLITE3, Stopped, empty_site, site  # noqa: F401 (fixtures)
from test_pages_random import play  # noqa: F401 (fixture)

BUILT = Path(ROOT, "build/clients/pages")
# Each prints the number of rows, and then inserts one for each line of input.
FOSSIL = """while fossil timeline -R app.db -t w -n 0 | grep -c 'wiki page'; read line
            do echo text | fossil wiki create "page $line" -R app.db >/dev/null || exit; done"""


def counter(site, name):
    if name == "fossil":
        return "sh", "-c", FOSSIL
    if name == "better-sqlite3":
        return site.install(shutil.which("node")), shutil.copytree(BUILT / name, site.directory / name, symlinks=True) / "counter.js"
    assert "NEEDED" not in subprocess.check_output(["objdump", "-p", BUILT / name], text=True)
    return (site.install(BUILT / name),)


@pytest.mark.soak
@pytest.mark.exhaustive("musl")
@pytest.mark.parametrize("name", ["modernc", "musl", "better-sqlite3", "fossil"])
def test_a_standby_continues_with_every_commit(site, name):
    def insert(host, number):
        print(number, file=host.process.stdin, flush=True)
        return int(host.process.stdout.readline())

    def start(host):
        host.site.env["HOME"] = str(host.directory)
        return host.start(*command, flags=SHORT_LEASE, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    command = counter(site, name)
    first = site.host()
    if name == "fossil":
        site.env["HOME"] = str(first.directory)
        first.run("fossil", "init", "app.db", flags=["--lease", "3s"])
    else:
        first.outside(SQLITE3, "app.db", "CREATE TABLE t(v)")
    assert int(start(first).process.stdout.readline()) == 0
    second = start(site.host())
    assert [insert(first, n) for n in range(10)] == list(range(1, 11))
    first.crash()
    assert int(second.process.stdout.readline()) == 10 and insert(second, 10) == 11
    second.process.stdin.close()
    assert int(start(first).process.stdout.readline()) == 11
    assert "warning" not in first.log() + second.log() and "refused" not in first.log() + second.log()
    assert site.stored("PRAGMA integrity_check") == ["ok"]


@pytest.mark.soak("DELETE")
@pytest.mark.parametrize("mode", ["WAL", "DELETE"])
def test_concurrent_python_processes_lose_no_commit_in_a_crash(site, mode):
    owner = site.create(f"PRAGMA journal_mode={mode}", "CREATE TABLE t(v)").start(flags=SHORT_LEASE)
    workers = [owner.connect("PRAGMA wal_autocheckpoint=20") for _ in range(4)]
    standby = site.host().start()
    for number, worker in enumerate(workers):
        for row in range(number, 600, 4):
            worker.send(f"sql('INSERT INTO t VALUES({row}) RETURNING v')[0][0]")
    wait_until(lambda: len(site.stored()) > 100, "commits")
    owner.crash()
    acknowledged = set()
    for worker in workers:
        with pytest.raises(Stopped):
            while True:
                acknowledged.add(worker.receive())
    rows = [row for row, in standby.connect()("SELECT v FROM t")]
    assert acknowledged <= set(rows) and len(set(rows)) == len(rows) <= len(acknowledged) + 4


@pytest.mark.soak
def test_the_random_test_passes_with_a_sqlite_that_writes_a_frames_page_first(play, empty_site):
    # The hosts have another Python than the tests.
    subprocess.check_call([sys.executable, "-m", "pip", "--python", PYTHON, "install", "-q", "--target", empty_site.directory, "apsw==3.55.0.0"])
    empty_site.env |= {"SQLITE_MODULE": "apsw", "PYTHONPATH": str(empty_site.directory)}
    play(int(os.environ.get("SEED") or 1), int(os.environ.get("ROUNDS") or 48), ["WAL", "WAL", "DELETE"])


def test_everything_that_a_file_can_do_gives_the_files_result(site):
    program = site.install(Path(__file__).with_name("pages") / "file_features.py")
    host, plain = site.create(), site.host()
    plain.outside(SQLITE3, "app.db", "CREATE TABLE t(v)")
    done = host.run(PYTHON, program)
    assert done.stdout == plain.outside(PYTHON, program).stdout and "commit hook" in done.stdout
    [note] = done.stderr.splitlines()
    assert "copy.db was created beside the database" in note
    other = site.host()
    other.run("true")
    assert (other / "app.db").read_bytes() == (host / "final.db").read_bytes()
