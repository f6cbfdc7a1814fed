"""Less common ways to change files under --dir: exchanges, hard links, exclusions, and databases that other programs write."""
import os

import pytest
from conftest import wait_until
from directory_hosts import create, export, fail_over, listing, rows, shell, stored, stored_on_return, wiki  # noqa: F401 (fixture)
from pages_hosts import SQLITE3, empty_site, site  # noqa: F401 (fixtures)

SYNC = "os.fsync(os.open('data', 0))"
LARGER = f"{SQLITE3} ../larger 'CREATE TABLE t AS SELECT 5 v; CREATE TABLE u AS SELECT randomblob(60000)'"


@pytest.mark.parametrize("names", [("data/a/f", "data/b/g"), ("data/a", "data/b"), ("data/a", "data/app.db"), ("out", "data/a"), ("data/a", "out")], ids="+".join)
def test_an_exchange_keeps_both_names(wiki, names):
    host = create(wiki, "mkdir a b ../out; echo 1 > a/f; echo 2 > b/g; echo 3 > ../out/h; cp app.db a/x.db; cp app.db b/y.db").start()
    first, second = (name.encode() for name in names)
    exchange = f"__import__('ctypes').CDLL(None).renameat2(-100, {first}, -100, {second}, 2)"
    worker, before = host.connect(), listing(host / "data")
    assert stored_on_return(host, worker, f"{exchange}, {SYNC}") == listing(host / "data") != before
    assert "outside" not in host.log()


def test_writes_are_noticed_after_the_opened_name_is_removed(wiki):
    host = create(wiki).start()
    worker = host.connect()
    fd = worker.evaluate("os.open('data/new', os.O_WRONLY | os.O_CREAT)")
    worker.evaluate(f"os.link('data/new', 'data/final'), os.unlink('data/new'), {SYNC}")
    assert stored_on_return(host, worker, f"os.write({fd}, b'late'), os.close({fd}), {SYNC}")["final"] == b"late"


def test_a_sync_has_the_writes_of_a_descriptor_that_does_not_append(wiki):
    host = create(wiki, "head -c 1000000 /dev/zero > f").start()
    worker = host.connect()
    fd = worker.evaluate("os.open('data/f', os.O_WRONLY)")
    appender = worker.evaluate("os.open('data/f', os.O_WRONLY | os.O_APPEND)")
    assert stored_on_return(host, worker, f"os.fsync({appender}), os.write({fd}, b'new'), os.fsync({fd})")["f"][:3] == b"new"


def test_a_commit_belongs_to_the_name_that_sqlite_opened(wiki):
    host = create(wiki).start()
    host.connect("PRAGMA journal_mode=WAL", "INSERT INTO t VALUES(1)")
    worker = host.try_worker()
    shell(worker, "mkdir links; ln app.db* links")
    worker.evaluate("connect('data/links/app.db')")
    assert stored_on_return(host, worker, "sql('INSERT INTO t VALUES(2)')")["links/app.db"] == [1, 2]


def test_a_file_cannot_be_renamed_to_a_missing_directory(wiki):
    host = create(wiki, "echo 1 > f; mkdir d")
    done = host.run("sh", "-c", "cd data; mv d e/ && mv f missing/", status=1)
    assert "Not a directory" in done.stderr and set(listing(host / "data")) == {"app.db", "e", "f"}


def test_the_logs_of_an_excluded_database_stay_with_it(wiki, node):
    flags = ["--exclude", "cache.db"]
    host = create(wiki, flags=flags).start(flags=flags)
    worker = host.connect()
    worker.evaluate("connect('data/cache.db'), sql('PRAGMA journal_mode=WAL', 'CREATE TABLE t AS SELECT 1 v')")
    worker.evaluate(SYNC)
    fail_over(node, host)
    assert os.listdir(export(wiki)) == ["app.db"]
    assert host.run("true", flags=flags).stderr == "" and rows(host / "data/cache.db") == [1]


def test_a_database_is_not_replicated_without_its_wal(wiki):
    create(wiki, f"{SQLITE3} app.db 'PRAGMA journal_mode=WAL' '.dbconfig no_ckpt_on_close on' 'INSERT INTO t VALUES(1)'", flags=["--exclude", "*-wal"])
    assert stored(wiki) == {"app.db": [1]}


def test_an_empty_file_need_not_be_readable(wiki):
    host = create(wiki).start()
    worker = host.connect()
    worker.evaluate("os.close(os.open('data/placeholder', os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0))")
    assert stored_on_return(host, worker, "sql('INSERT INTO t VALUES(1)')") == {"app.db": [1], "placeholder": b""}


def test_a_pause_in_overwriting_a_database_does_not_stop_the_program(wiki):
    host = create(wiki, LARGER).start(flags=["--lease", "4s"])
    worker = host.connect()
    fd = worker.evaluate("sql('INSERT INTO t VALUES(1)'), os.open('data/app.db', os.O_WRONLY)")[1]
    worker.evaluate(f"os.write({fd}, open('larger', 'rb').read(20480))")

    def has_reacted():
        worker.evaluate(SYNC)
        return (export(wiki) / "app.db").stat().st_size == 20480

    wait_until(has_reacted, "the first part")
    assert stored_on_return(host, worker, f"os.write({fd}, open('larger', 'rb').read()[20480:]), os.close({fd}), {SYNC}")["app.db"] == [5]


@pytest.mark.parametrize("content", ["[:20480]", " + b'signature'"], ids=["shorter", "longer"])
def test_a_synced_copy_keeps_a_size_that_differs_from_its_header(wiki, content):
    host = create(wiki, LARGER).start()
    worker = host.connect()
    worker.evaluate(f"sql('INSERT INTO t VALUES(1)'), os.write(fd := os.open('data/app.db', os.O_WRONLY), open('larger', 'rb').read(){content}), os.fsync(fd)")
    assert (export(wiki) / "app.db").read_bytes() == (host / "data/app.db").read_bytes()


def test_a_database_with_changed_free_pages_is_set_aside_with_the_reason(wiki, node):
    host = create(wiki, f"{SQLITE3} app.db 'PRAGMA secure_delete=OFF; CREATE TABLE u AS SELECT randomblob(200000) v; DELETE FROM u'").start()
    host.connect("INSERT INTO t VALUES(1)", "PRAGMA cache_size=2", "BEGIN", "INSERT INTO u VALUES(randomblob(150000))")
    fail_over(node, host)
    assert "perhaps only in unused pages" in host.run("true").stderr and rows(host / "data/app.db") == [1]


def test_a_copied_database_is_published_although_it_is_locked_at_once(wiki):
    host = create(wiki, "sqlite3 app.db 'INSERT INTO t VALUES(1)'").start()
    worker = host.connect()
    # After the removal of a database, nothing is published in the background.
    shell(worker, "cp app.db old.db; sync .; rm old.db; cp app.db copy.db")
    assert stored_on_return(host, worker, f"connect('data/copy.db'), sql('BEGIN IMMEDIATE'), {SYNC}")["copy.db"] == [1]
