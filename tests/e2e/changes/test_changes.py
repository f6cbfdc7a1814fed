"""GET /db/changes: all that docs/guides/change-data.md says.

CHANGES is the number of random changes that a copy has to follow through kills, SEED their seed.
"""
import concurrent.futures
import glob
import json
import os
import random
import shutil
import signal
import sqlite3
import time

import pytest

from conftest import SANITIZED, Node, basic, wait_until
from followers import WHOLE, Copy, Follower, Stream, Writer
from test_disk_faults import disk, library  # noqa: F401 (fixtures)

SEED = int(os.environ.get("SEED") or 1)
CHANGES = int(os.environ.get("CHANGES") or 2000)
SERIES = "WITH RECURSIVE n(i) AS (VALUES(1) UNION ALL SELECT i + 1 FROM n WHERE i < %d) "
SMALL = ["-changes-max-size", str(1 << 20)]
QUICK = ["-raft-heartbeat-timeout", "500ms", "-raft-election-timeout", "500ms", "-raft-leader-lease-timeout", "500ms"]
both_protocols = pytest.mark.parametrize("http2", [False, pytest.param(True, marks=pytest.mark.skipif(
    not shutil.which("curl"), reason="curl is not installed"))], ids=["http1", "http2"])


def write(node, *statements, params="", errors=False):
    """The index of that write."""
    answer = node.post("/db/execute?raft_index" + params, list(statements))
    assert errors or "error" not in answer.text, answer
    return answer.json.get("raft_index")


def mark(node):
    """The index of a write that has a message for whoever wants all tables."""
    return write(node, "CREATE TABLE IF NOT EXISTS marks(a)", "INSERT INTO marks VALUES(NULL)")


def told(node, *statements, query="", **more):
    """The events of one request."""
    with Stream(node, "since=%d&%s" % (mark(node), query)) as s:
        index = write(node, *statements, **more)
        messages = s.until(mark(node))[:-1]
    assert [m.id for m in messages] in ([], [index])
    return messages[0].data["events"] if messages else []


def briefly(events):
    return [(e["op"], e["sql"]) if "sql" in e else (e["op"], e["table"], *e.get("after", e.get("before")).values()) for e in events]


def history(node, since, last, query=WHOLE):
    with Stream(node, "since=%d&%s" % (since, query)) as s:
        return s.until(last)


def floor(node):
    """Behind which index the node has all, by its own words."""
    with Stream(node, "since=0") as s:
        return 0 if s.status == 200 else int(s.text.split("behind index ")[1].split()[0])


def files(node):
    return sorted(glob.glob(node.in_data("changes", "*.changes")))


def snapshot(node):
    assert node.post("/snapshot").status == 200


def fill(node, n, size=50000):
    """The indexes of so many writes."""
    node.execute("CREATE TABLE IF NOT EXISTS filled(a)")
    return [write(node, "INSERT INTO filled VALUES(zeroblob(%d))" % size) for _ in range(n)]


def load(node, path):
    with open(path, "rb") as f:
        assert node.post("/db/load", f.read(), headers={"Content-Type": "application/octet-stream"}).results == []


def check_copies(node, *requests):
    """A copy that follows these requests is equal to the node, and so is one that begins behind them."""
    copy = Copy()
    with Stream(node, WHOLE + "&snapshot=1") as s:
        copy.take_rows(s)
        for request in requests:
            write(node, *([request] if isinstance(request, str) else request))
        assert all([copy.apply(m.data) for m in s.until(mark(node))])
    copy.check(node)
    with Stream(node, WHOLE + "&snapshot=1") as s:
        assert copy.take_rows(s) == copy.check(node)


# --- what is told ---------------------------------------------------------------------------------

@both_protocols
def test_a_group_has_its_index_its_time_and_its_rows(running, http2):
    first = write(running, "CREATE TABLE t(id INTEGER PRIMARY KEY, n)")
    with Stream(running, http2=http2) as s:
        assert (s.headers["Content-Type"].split(";")[0], s.headers["X-Rqlite-Index"]) == ("text/event-stream", str(first))
        assert [s.message().comment, s.message()] == ["open", (None, first, None, None)]
        begun = time.time()
        index = write(running, "INSERT INTO t(n) VALUES('a')", "UPDATE t SET id = 0, n = 'b'", "UPDATE t SET id = -7", "DELETE FROM t")
        m = s.next()
    assert begun * 1000 - 1 <= m.data.pop("commit_timestamp") <= time.time() * 1000
    assert m == (None, index, {"index": index, "events": [
        {"op": "INSERT", "table": "t", "new_row_id": 1, "after": {"id": 1, "n": "a"}},
        {"op": "UPDATE", "table": "t", "old_row_id": 1, "before": {"id": 1, "n": "a"}, "after": {"id": 0, "n": "b"}},
        {"op": "UPDATE", "table": "t", "new_row_id": -7, "before": {"id": 0, "n": "b"}, "after": {"id": -7, "n": "b"}},
        {"op": "DELETE", "table": "t", "old_row_id": -7, "before": {"id": -7, "n": "b"}}]}, None)


def test_values_and_columns(node):
    node.start().execute("CREATE TABLE t(a)", "CREATE TABLE w(v AS (k + 1), s AS (k * 2) STORED, k PRIMARY KEY) WITHOUT ROWID")
    insert = "INSERT INTO t VALUES(2.0), (9e999), (-9e999), (x'00ff'), (CAST(x'61ff62' AS TEXT)), ('a' || char(0, 10)), (NULL)"
    rest = ["a\ufffdb", "a\0\n", None]
    for query, want in (("", [2, 1e999, -1e999, "AP8="]), ("exact&blob_array", [2.0, 1e999, -1e999, [0, 255]])):
        assert repr([e["after"]["a"] for e in told(node, insert, query=query)]) == repr(want + rest)
    assert told(node, "INSERT INTO w VALUES(3)") == [{"op": "INSERT", "table": "w", "after": {"k": 3, "s": 6}}]
    node.execute("ALTER TABLE w ADD later DEFAULT 'so'")
    assert told(node, "DELETE FROM w") == [{"op": "DELETE", "table": "w", "before": {"k": 3, "s": 6, "later": "so"}}]


def test_rows_of_triggers_keys_replace_and_create_as(node):
    node.start("-fk").execute("CREATE TABLE p(k PRIMARY KEY)", "CREATE TABLE c(k REFERENCES p ON DELETE CASCADE)", "CREATE TABLE l(k)",
                              "CREATE TRIGGER g AFTER INSERT ON p BEGIN INSERT INTO c VALUES(new.k); END")
    assert briefly(told(node, "INSERT INTO p VALUES(1)")) == [("INSERT", "p", 1), ("INSERT", "c", 1)]
    assert briefly(told(node, "REPLACE INTO p VALUES(1)")) == [("DELETE", "p", 1), ("DELETE", "c", 1), ("INSERT", "p", 1), ("INSERT", "c", 1)]
    assert briefly(told(node, ["CREATE TABLE a AS SELECT k + ? AS k FROM p", 4])) == [("INSERT", "a", 5)]
    assert briefly(told(node, "INSERT INTO l VALUES(1); ALTER TABLE l ADD z", "INSERT INTO l VALUES(2, 3)",
                        "PRAGMA foreign_keys=ON; DROP TABLE p", query="ddl")) == [
        ("INSERT", "l", 1), ("DDL", "ALTER TABLE l ADD z"), ("INSERT", "l", 2, 3), ("DELETE", "p", 1), ("DELETE", "c", 1), ("DDL", "DROP TABLE p")]
    assert {e["table"] for e in told(node, "CREATE VIRTUAL TABLE f USING fts5(x)", "INSERT INTO f VALUES('a')")} == {
        "f_config", "f_content", "f_data", "f_docsize", "f_idx"}


def test_nothing_that_was_rolled_back_is_told(running):
    running.execute("PRAGMA foreign_keys=ON", "CREATE TABLE t(a UNIQUE)", "INSERT INTO t VALUES(0)",
                    "CREATE TABLE d(a REFERENCES t(a) DEFERRABLE INITIALLY DEFERRED)")
    one, two = "INSERT INTO t VALUES(1)", "INSERT INTO t VALUES(2)"
    for statements, params, stay in [
            (["BEGIN", one, "CREATE TABLE x AS SELECT 1", "ROLLBACK", two], "", [2]),
            (["BEGIN", one], "", []),
            ([one, "SELEC"], "&transaction", []),
            (["SAVEPOINT a", one, "SAVEPOINT b", two, "ROLLBACK TO b", "RELEASE a"], "", [1]),
            (["SAVEPOINT a", one, "ROLLBACK TO a", two, "RELEASE a"], "", [2]),
            (["BEGIN", "SAVEPOINT a", "SAVEPOINT b", one, "RELEASE b", "ROLLBACK TO a", two, "COMMIT"], "", [2]),
            (["INSERT INTO t VALUES(1), (0)", two], "", [2]),
            (["BEGIN", "INSERT INTO t VALUES(1), (0)", two, "COMMIT"], "", [2]),
            (["INSERT OR FAIL INTO t VALUES(1), (0), (2)"], "", [1]),
            (["BEGIN", one, "INSERT OR ROLLBACK INTO t VALUES(0)"], "", []),
            ([one, "INSERT INTO d VALUES(9)"], "", [1]),
            ([one, "INSERT INTO d VALUES(9)"], "&transaction", []),
            (["CREATE UNIQUE INDEX i ON t(nothing)", "ALTER TABLE t ADD b CHECK(a > 0)", "CREATE TABLE IF NOT EXISTS t(a)"], "", []),
            ([SERIES % 10**9 + "INSERT INTO t SELECT i FROM n"], "&db_timeout=1ms", [])]:
        assert briefly(told(running, *statements, params=params, errors=True, query="ddl")) == [("INSERT", "t", a) for a in stay], statements
        assert running.query("SELECT a FROM t WHERE a > 0") == [[a] for a in stay]
        running.execute("DELETE FROM t WHERE a > 0")


def test_counters_statistics_temporary_tables_and_pragmas_are_not_told(node):
    node.start().execute("CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, a UNIQUE)", "INSERT INTO t VALUES(1, 1)")
    assert told(node, "UPDATE sqlite_sequence SET seq = 9", "ANALYZE", "DELETE FROM sqlite_stat1", "PRAGMA optimize", "VACUUM", "REINDEX",
                "PRAGMA user_version=3", "CREATE TEMP TABLE x AS SELECT 1", "INSERT INTO x VALUES(2)", "ALTER TABLE x ADD b",
                "CREATE TEMP TRIGGER g AFTER INSERT ON t BEGIN SELECT 1; END", "DROP TABLE x", query="ddl") == []
    for name in ("sqlite_stat1", "IF EXISTS main.[SQLITE_stat1] -- so"):
        assert told(node, "ANALYZE", "DROP TABLE " + name, query="ddl") == []


def test_a_load_is_one_event(running):
    with Stream(running, "tables=other") as s:
        for path, kind in (("/db/load", "text/plain"), ("/db/load", "application/octet-stream"), ("/boot", "application/octet-stream")):
            body = "CREATE TABLE t(a); INSERT INTO t VALUES(1), (2);" if kind == "text/plain" else running.get("/db/backup").body
            assert running.post(path, body, headers={"Content-Type": kind}).status == 200
            m = s.next()
            assert (m.event, m.data["events"]) == ("load", [{"op": "LOAD"}]), path
        assert s.until(write(running, "CREATE TABLE other AS SELECT 1"))[:-1] == []


@pytest.mark.parametrize("encoding", ["UTF-16le", "UTF-16be"])
def test_a_database_in_utf_16(node, directory, encoding):
    db = sqlite3.connect(os.path.join(directory, "db"))
    db.executescript("PRAGMA encoding='%s'; CREATE TABLE tü(ä TEXT, b); INSERT INTO tü VALUES('€😀', x'0102')" % encoding)
    db.close()
    load(node.start(), os.path.join(directory, "db"))
    check_copies(node, "ALTER TABLE tü ADD c DEFAULT 'é😀'", ["UPDATE tü SET b = ä || 1", ["INSERT INTO tü VALUES(?, ?, 1)", 5, "ß"]],
                 "INSERT INTO tü VALUES(printf('%.*c', 9000, '€'), '', 2)", "CREATE TABLE u AS SELECT * FROM tü", "DELETE FROM tü WHERE c = 2")


WIDE = ",".join("c%d" % i for i in range(2000))
STORIES = {
    "fts5": ["CREATE VIRTUAL TABLE f USING fts5(x)", ["INSERT INTO f VALUES('a b')", "INSERT INTO f VALUES('b c')"], "UPDATE f SET x = 'd'",
             ["BEGIN", "INSERT INTO f VALUES('e')", "ALTER TABLE f RENAME TO g", "INSERT INTO g VALUES('h')", "COMMIT"],
             "INSERT INTO g(g) VALUES('rebuild')", "CREATE VIRTUAL TABLE gone USING fts5(x)", "DROP TABLE gone"],
    "fts4": ["CREATE VIRTUAL TABLE f USING fts4(x)", SERIES % 300 + "INSERT INTO f SELECT hex(randomblob(20)) FROM n",
             "DELETE FROM f WHERE rowid % 2", "INSERT INTO f(f) VALUES('optimize')"],
    "rtree": ["CREATE VIRTUAL TABLE r USING rtree(id, a, b)", SERIES % 300 + "INSERT INTO r SELECT i, i, i + 1 FROM n", "DELETE FROM r WHERE id > 9"],
    "whole tables": ["CREATE TABLE a(k PRIMARY KEY, v); CREATE TABLE b(k PRIMARY KEY, v); CREATE TABLE c(k INTEGER PRIMARY KEY, v)",
                     "CREATE TABLE w(k PRIMARY KEY, v) WITHOUT ROWID; CREATE TABLE x(k PRIMARY KEY, v) WITHOUT ROWID",
                     "CREATE TABLE d(k INTEGER PRIMARY KEY, v); INSERT INTO a VALUES(1, zeroblob(9000)), (2, 2)", "INSERT INTO b SELECT * FROM a",
                     "INSERT INTO c SELECT * FROM a; INSERT INTO d SELECT * FROM c", "INSERT INTO w SELECT * FROM a; INSERT INTO x SELECT * FROM w",
                     "DELETE FROM a; DELETE FROM w"],
    "vacuum": ["CREATE TABLE t(a); INSERT INTO t VALUES(1), (2), (3); DELETE FROM t WHERE a = 1", "VACUUM", "UPDATE t SET a = 4"],
    "defaults": ["CREATE TABLE t(a); INSERT INTO t VALUES(1), (2)",
                 *("ALTER TABLE t ADD c%d %s" % c for c in enumerate(["DEFAULT TRUE", "REAL DEFAULT '2'", "TEXT DEFAULT 1.5", "INT DEFAULT 2.0",
                                                                      "DEFAULT (CAST(1 AS TEXT))", "DEFAULT -9223372036854775808", "DEFAULT word"])),
                 "UPDATE t SET a = 3 WHERE a = 1", "DELETE FROM t WHERE a = 2"],
    "keys": ["CREATE TABLE t(a, b COLLATE NOCASE, c, PRIMARY KEY(c, b, c, b COLLATE BINARY)) WITHOUT ROWID", "INSERT INTO t VALUES(1, 'x', 2)",
             "UPDATE t SET b = 'X'", "CREATE TABLE u(k INTEGER PRIMARY KEY DESC, v)", "INSERT INTO u VALUES(7, 1); UPDATE u SET k = 8"],
    "the most columns": ["CREATE TABLE t(%s)" % WIDE, "INSERT INTO t(rowid, c1999) VALUES(5, 1), (6, 2)", "UPDATE t SET c70 = 3",
                         "CREATE TABLE u AS SELECT * FROM t"],
    "a table with the name of a pragma": ["CREATE TABLE pragma_table_list(a)", "INSERT INTO pragma_table_list VALUES(1)",
                                          "CREATE VIRTUAL TABLE \"it's\" USING fts5(x)"],
    "indexes that have all columns": ["CREATE TABLE t(a, b); CREATE INDEX i ON t(b, a); CREATE INDEX j ON t(a)",
                                      "CREATE TABLE w(a PRIMARY KEY, b UNIQUE) WITHOUT ROWID",
                                      "INSERT INTO t VALUES(3, 2), (1, 3), (2, 1); INSERT INTO w SELECT * FROM t"],
}


@pytest.mark.parametrize("story", STORIES)
def test_a_copy_comes_to_the_same(node, story):
    check_copies(node.start(), *STORIES[story])


# --- following ------------------------------------------------------------------------------------

def test_since_last_event_id_and_tables(node):
    node.start().execute("CREATE TABLE a(x)", "CREATE TABLE b(x)", "CREATE TABLE c(x)")
    ids = [write(node, "INSERT INTO %s VALUES(1)" % t) for t in "abc"]
    made = write(node, "CREATE TABLE d(x)")
    write(node, "DELETE FROM d")
    last = write(node, "DELETE FROM b", "DELETE FROM a")
    assert [m.id for m in history(node, 0, last, "")] == [*ids, last]
    assert [m.id for m in history(node, ids[0], last, "tables=a&ddl")] == [made, last]
    assert [(m.id, len(m.data["events"])) for m in history(node, 0, last, "tables=A,c,none")] == [(ids[0], 1), (ids[2], 1), (last, 1)]
    for query in ("since=0", "snapshot=1", "since=x&snapshot=1"):
        with Stream(node, query, {"Last-Event-ID": str(ids[1])}) as s:
            assert (s.headers["X-Rqlite-Index"], s.next().id) == (str(ids[1]), ids[2])
    for query, status in (("since=", 400), ("since=-1", 400), ("since=1x", 400), ("since=" + "9" * 20, 400), ("since=1&snapshot=1", 400),
                          ("tables=" + "x," * 255 + "x", 200), ("tables=" + "x," * 256 + "x", 400), ("tables=" + "x" * 20000, 400),
                          ("since=%d" % (last + 100), 409), ("since=%d&snapshot=0" % last, 200)):
        with Stream(node, query) as s:
            assert s.status == status, query
    assert node.post("/db/changes").status == 405


def test_a_view_or_a_virtual_table_cannot_be_subscribed_to(node):
    last = write(node.start(), "CREATE TABLE t(a)", "CREATE VIEW v AS SELECT a FROM t", "CREATE VIRTUAL TABLE docs USING fts5(a)")
    for query, words in ("tables=t,V", "V has no changes of its own, because it is a view"), ("tables=docs&snapshot=1", "virtual table"):
        with Stream(node, query) as s:
            assert s.status == 400, query
        assert words in node.get("/db/changes?" + query).text
    with Stream(node, "tables=v", {"Last-Event-ID": str(last)}) as s:
        assert s.status == 200
    with Stream(node, "tables=docs_content,later") as s:
        index = write(node, "INSERT INTO docs VALUES('a')")
        assert s.next().id == index


def test_a_batch_of_queued_writes_is_one_message(node):
    node.start("-write-queue-batch-size", "3", "-write-queue-timeout", "1h").execute("CREATE TABLE t(a)")
    with Stream(node) as s:
        for a in range(3):
            assert node.post("/db/execute?queue", [["INSERT INTO t VALUES(?)", a]]).status == 200
        assert briefly(s.next().data["events"]) == [("INSERT", "t", a) for a in range(3)]


def test_ddl_is_told_whatever_stands_before_it(node):
    assert told(node.start(), "CREATE TABLE u(a)", query="ddl=false") == []
    for before in ";", "SELECT 1;; ;", "/* ; */ ; -- ;\n", "\ufeff", "\f;\ufeff":
        assert [e["sql"].rstrip(";") for e in told(node, before + "CREATE TABLE t(a);" + before + "DROP TABLE t", query="ddl")] == [
            "CREATE TABLE t(a)", "DROP TABLE t"], before


def test_what_a_loaded_file_has_behind_a_statement_of_its_schema_is_not_told(node, directory):
    made = ["CREATE TABLE t(a DEFAULT ';')", "CREATE VIEW v AS SELECT 1", "CREATE INDEX i ON t(a)", "CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT 1; END"]
    db = sqlite3.connect(path := os.path.join(directory, "edited.db"))
    db.executescript(";".join(made) + "; PRAGMA writable_schema = ON; UPDATE sqlite_master SET sql = sql || '; DROP TABLE victim'")
    db.close()
    with open(path, "rb") as f:
        assert node.start().post("/db/load", f.read()).status == 200
    with Stream(node, "snapshot=1&ddl") as s:
        assert [e["sql"] for e in s.next().data["events"]] == made


def test_it_needs_the_permissions_query_and_changes(node, directory):
    node.login = "all:x"
    node.start("-auth", set_users(directory, both="query changes", **{p: p for p in ("all", "query", "changes", "execute", "backup")}))
    for node.login in None, "both:y", "execute:x", "backup:x", "query:x", "changes:x", "both:x":
        for query in ("", "snapshot=1"):
            with Stream(node, query) as s:
                assert s.status == (200 if node.login == "both:x" else 401), (node.login, query)


def test_what_is_rolled_back_again_and_again_is_not_written_each_time(node):
    def written():
        with open("/proc/%d/io" % node.process.pid, encoding="ascii") as f:
            return int(dict(line.split(": ") for line in f)["wchar"])

    node.start(*SMALL).execute("CREATE TABLE t(%s)" % ("n" * 50000), SERIES % 15 + "INSERT INTO t SELECT i FROM n")
    since, before = mark(node), written()
    write(node, "SAVEPOINT a;" + "UPDATE t SET rowid = rowid; ROLLBACK TO a;" * 500 + "RELEASE a")
    assert written() - before < 20 << 20
    assert len(history(node, since, mark(node))) == 1


def set_users(directory, **perms):
    path = os.path.join(directory, "users")
    with open(path + ".new", "w", encoding="ascii") as f:
        json.dump([{"username": name, "password": p.partition(":")[2] or "x", "perms": p.partition(":")[0].split()} for name, p in perms.items()], f)
    os.replace(f.name, path)
    return path


def test_a_stream_ends_when_its_user_may_not_begin_one(node, directory):
    node.login = "root:x"
    users = dict.fromkeys(("gone", "lowered", "changed", "reader"), "query changes")
    node.start("-auth", set_users(directory, root="all", **users)).execute("CREATE TABLE t(a)")
    streams = {(user, path): Stream(node, "q=SELECT+*+FROM+t", {"Authorization": basic(user + ":x")}, path=path)
               for user in ("root", *users) for path in ("/db/changes", "/db/watch")}
    node.execute("INSERT INTO t VALUES('known')")
    for s in streams.values():
        next(m for m in s if "known" in str(m.data))
    set_users(directory, new="query", lowered="changes", changed="query changes:y", reader="query", root="all")
    node.wait_log("credentials read again")
    node.execute("INSERT INTO t VALUES('secret')")
    for (user, path), s in streams.items():
        with s:
            stays = user == "root" or (user, path) == ("reader", "/db/watch")
            assert "secret" in str(s.next().data) if stays else [m.data for m in s] == [{"error": "unauthorized: the users have changed"}]


def test_a_restored_cluster_refuses_the_id_of_another(node, make_node):
    node.start().execute("CREATE TABLE t(a)")
    backup = node.get("/db/backup").body
    index = write(node, "INSERT INTO t VALUES('before')")
    with Stream(node, f"since={index - 1}") as s:
        assert s.next().id == index
        position = s.position
    assert position.startswith(f"{index}-")
    later = write(node.restart(), "INSERT INTO t VALUES('later')")
    with Stream(node, headers={"Last-Event-ID": position}) as s:
        assert s.next() and s.position == position.replace(str(index), str(later), 1)
    restored = make_node().start()
    assert restored.post("/db/load", backup).status == 200
    wait_until(lambda: write(restored, "INSERT INTO t VALUES('after')") > index, "the new log to pass that index")
    for query, headers in (f"since={position}", None), ("snapshot", {"Last-Event-ID": position}):
        with Stream(restored, query, headers) as s:
            assert s.status == 409 and "another cluster" in s.text
    for malformed in f"{index}-", position + "0", position[:-1], position.removeprefix(str(index)):
        assert restored.get("/db/changes?since=" + malformed).status == 400


def test_one_user_does_not_get_all_streams(node, directory):
    node.login = "root:x"
    node.start("-auth", set_users(directory, root="all", greedy="query changes"), "-http-max-requests", "16")
    streams = [Stream(node, headers={"Authorization": basic("greedy:x")}) for _ in range(8)] + [Stream(node)]
    assert [s.status for s in streams] == [200] * 6 + [503] * 2 + [200]


def test_a_start_that_applies_more_than_fits_at_once_keeps_the_newest(node):
    fill(node.start(*SMALL), 1)
    write(node, SERIES % 40 + "INSERT INTO filled SELECT zeroblob(50000) FROM n; DELETE FROM filled WHERE rowid > 1")  # too large by itself
    ids = [write(node, "UPDATE filled SET a = a") for _ in range(30)]
    assert [m.id for m in history(node.kill().start(), ids[-4], ids[-1])] == ids[-3:]


def test_damage_in_the_newest_file_costs_nothing_that_comes_later(node):
    fill(node.start(), 5)
    with open(files(node)[-1], "r+b") as f:
        f.seek(2000)
        f.write(b"damage")
    with Stream(node, "since=0") as s:
        assert [m.event for m in s][-1] == "error"
    since = floor(node)
    ids = fill(node, 5)
    assert [m.id for m in history(node, since, ids[-1])] == ids and floor(node) == since
    snapshot(node)
    assert [m.id for m in history(node.kill().start(), ids[0], ids[-1])] == ids[1:]


def test_a_snapshot_does_not_make_gigabytes_of_a_small_database(node):
    node.start().execute("CREATE TABLE t(%s)" % ("n" * 100000), SERIES % 10000 + "INSERT INTO t SELECT i FROM n")
    with Stream(node, "snapshot=1") as s:
        assert s.status != 200 and "begin with /db/backup" in s.text


def test_a_long_default_is_not_read_for_each_row_without_an_end(node):
    node.start(*SMALL).execute("CREATE TABLE t(a)", SERIES % 2000 + "INSERT INTO t SELECT i FROM n", "ALTER TABLE t ADD c INTEGER DEFAULT '%s1'" % ("0" * 500000))
    assert briefly(told(node, "DELETE FROM t WHERE a = 1")) == [("DELETE", "t", 1, 1)]
    assert write(node, "DELETE FROM t") == floor(node)


def test_a_virtual_table_comes_behind_what_it_reads(node):
    node.start().execute("CREATE TABLE t(body)", "CREATE VIEW v AS SELECT * FROM t", "CREATE VIRTUAL TABLE f USING fts4(content='v')",
                         "CREATE VIRTUAL TABLE g USING fts4(content='t')", "CREATE TABLE u(body)", "DROP TABLE t", "CREATE TABLE t(body)")
    with Stream(node, "snapshot=1&ddl") as s:
        sqlite3.connect(":memory:").executescript(";".join(e["sql"] for e in s.next().data["events"]))


def test_a_snapshot_compiles_no_view(node):
    views = ["CREATE VIEW v%d AS SELECT x.a FROM v%d x, v%d y" % (i + 1, i, i) for i in range(14)]
    node.start().execute("CREATE VIEW v0 AS SELECT 1 a", *views, *("CREATE VIEW w%d AS SELECT * FROM v14" % i for i in range(500)))  # seconds each
    with Stream(node, "snapshot=1") as s:
        assert s.next().event == "ready"


def test_a_node_may_keep_nothing(node):
    fill(node.start(), 3)
    snapshot(node)
    assert files(node)
    fill(node.restart("-changes-max-size=0"), 3)
    assert [Stream(node, query).status for query in ("", "snapshot=1")] == [501, 501]
    assert files(node) == []


def test_streams_leave_half_of_the_requests_to_others(node):
    node.start("-http-max-requests", "8")
    streams = [Stream(node) for _ in range(6)]
    assert [s.status for s in streams] == [200] * 4 + [503] * 2
    index = mark(node)
    assert [s.next().id for s in streams[:4]] == [index] * 4
    streams[0].close()
    wait_until(lambda: mark(node) and Stream(node).status == 200, "the place of one who has gone")


@both_protocols
def test_a_node_that_stops_says_so(node, http2):
    with Stream(node.start(), http2=http2) as s:
        s.until(mark(node))
        node.stop()
        assert [(m.event, m.data) for m in s] == [("error", {"error": "the node is shutting down"})]


@pytest.mark.exhaustive
@pytest.mark.parametrize("stay", [False, pytest.param(True, marks=pytest.mark.soak)], ids=["they-go", "they-stay"])
def test_readers_who_take_nothing_hold_up_nobody(node, stay):
    """Those who stay have the ten seconds that each response has when the node stops."""
    fill(node.start(), 12, 1000000)
    before = node.rss()
    silent = [Stream(node, query, window=4096) for query in ["since=0"] * 4 + ["snapshot=1"]]
    assert [s.status for s in silent] == [200] * 5
    assert len(history(node, 0, mark(node), "")) == 13
    assert SANITIZED or node.rss() - before < 40 << 20
    for s in [] if stay else silent:
        s.close()
    node.stop()


@pytest.mark.soak
@pytest.mark.parametrize("to_the_end", [False, pytest.param(True, marks=pytest.mark.soak)], ids=["heartbeat", "error"])
def test_without_a_leader_come_heartbeats_that_move_the_id_on_and_then_an_error(cluster, to_the_end):
    leader, node = cluster.start(1, *QUICK)[1], cluster.add("-raft-non-voter", *QUICK)
    with Stream(node, "tables=none") as s:
        index = mark(leader)
        node.wait_rows("SELECT count(*) FROM marks", [[1]])
        leader.kill()
        assert next((m for m in iter(s.message, None) if m.id == index), None) == (None, index, None, "heartbeat")
        if to_the_end:
            assert [(m.event, m.data["error"].split(":")[0]) for m in s] == [("error", "leader not found")]
    node.kill()


@pytest.mark.exhaustive
def test_a_slow_reader_is_told_and_has_no_gap(node):
    with Stream(node.start(*SMALL), window=4096) as s:
        ids = fill(node, 300, 40000)
        *got, end = s
    assert [m.id for m in got] == ids[:len(got)]
    assert end.event == "error" and end.data["error"].startswith("too old")
    assert Stream(node, "since=%d" % got[-1].id).status == 410


def test_a_silent_reader_is_closed(node, clock):
    fill(node.start("-http-stall-timeout", "1h"), 12, 1000000)
    with Stream(node) as idle, Stream(node, "since=0", window=4096) as silent:
        def is_open():
            with open("/proc/net/tcp", encoding="ascii") as f:
                return ":%04X 0100007F:%04X 01 " % (node.http, silent.socket.getsockname()[1]) in f.read()
        clock.advance_until(lambda: not is_open(), "the node to close the connection")
        assert len(idle.until(mark(node))) == 1


# --- beginning with the rows there are ------------------------------------------------------------

@both_protocols
def test_a_snapshot_is_followed_by_what_came_after_it(running, http2):
    schema = ["CREATE TABLE t(a)", "CREATE INDEX i ON t(a)", "CREATE VIEW v AS SELECT 1", "CREATE TABLE u(a)"]
    index = write(running, *schema, SERIES % 5000 + "INSERT INTO t SELECT i FROM n", "INSERT INTO u VALUES(0)")
    with Stream(running, "snapshot=1&ddl&tables=t", http2=http2) as s:
        later = write(running, "DELETE FROM t WHERE a = 5000")
        *rows, ready, change = s.until(later)
    assert len(rows) > 1 and [(m.event, m.id, m.data["snapshot"]) for m in rows] == [(None, None, n + 1) for n in range(len(rows))]
    assert not any(m.data.get("commit_timestamp") for m in rows)
    assert briefly(e for m in rows for e in m.data["events"]) == [
        ("DDL", schema[0]), ("DDL", schema[3]), ("DDL", schema[2]), *(("INSERT", "t", i + 1) for i in range(5000)), ("DDL", schema[1])]
    assert (ready.event, ready.id, s.headers["X-Rqlite-Index"]) == ("ready", index, str(index))
    assert briefly(change.data["events"]) == [("DELETE", "t", 5000)]


@pytest.mark.soak
def test_snapshots_count_among_the_backups_under_way(node):
    fill(node.start(), 12, 1000000)
    held = []
    while (s := Stream(node, "snapshot=1", window=4096)).status == 200:
        held.append(s)
        assert len(held) < 50
    assert (s.status, node.get("/db/backup?raft_index").status) == (503, 503)
    for s in held:
        s.close()
    wait_until(lambda: node.get("/db/backup?raft_index").status == 200, "room for a backup")


# --- what a node keeps ----------------------------------------------------------------------------

def test_the_latest_are_kept_and_the_oldest_given_up(node):
    ids = fill(node.start(*SMALL), 60)
    first = floor(node)
    assert 15 <= len(ids) - ids.index(first) <= 22 and sum(map(os.path.getsize, files(node))) <= 1 << 20
    assert [m.id for m in history(node, first, ids[-1], "")] == ids[ids.index(first) + 1:]
    refused = Stream(node, "since=%d" % (first - 1))
    assert refused.status == 410 and refused.text.startswith("too old") and "/db/backup?raft_index" in refused.text


@pytest.mark.exhaustive
@pytest.mark.parametrize("end", ["kill", "stop"])
def test_the_stream_is_the_same_after_a_restart(running, end):
    for snapshots in (False, True, False):
        fill(running, 4)
        if snapshots:
            snapshot(running)
        last = fill(running, 2)[-1]
        before = history(running, 0, last, "ddl")
        getattr(running, end)().start()
        assert history(running, 0, mark(running), "ddl")[:-1] == before


def test_a_write_that_is_larger_than_the_limit(node):
    first, = fill(node.start(*SMALL), 1)
    large = SERIES % 50 + "INSERT INTO filled SELECT zeroblob(50000) FROM n"
    with Stream(node) as s:
        for undone in (["BEGIN", large, "ROLLBACK"], ["SAVEPOINT a", large, "ROLLBACK TO a", "RELEASE a"]):
            assert [briefly(m.data["events"]) for m in s.until(write(node, *undone, "INSERT INTO filled VALUES(1)"))] == [[("INSERT", "filled", 1)]]
        assert history(node, 0, first, "")
        index = write(node, large)
        assert [(m.event, m.data["error"][:7]) for m in s] == [("error", "too old")]
    assert (floor(node), node.one("SELECT count(*) FROM filled")) == (index, 53)
    node.wait_log("one write has changed more than may be kept")
    assert len(history(node, index, mark(node))) == 1


def flip(path):
    with open(path, "r+b") as f:
        f.seek(60000)
        f.write(b"!")


def put_a_stranger_before(path):
    """With the records of another time, and a name that puts it just there."""
    base, after = map(int, os.path.basename(path)[:-len(".changes")].split("-"))
    where = os.path.dirname(path)
    shutil.copy(sorted(glob.glob(where + "/*.changes"))[0], "%s/%020d-%020d.changes" % (where, base - os.path.getsize(path) // 3, after - 1))


@pytest.mark.parametrize("harm", [flip, os.unlink, lambda path: os.truncate(path, 70000), put_a_stranger_before],
                         ids=["damaged", "missing", "short", "foreign"])
def test_a_bad_file_costs_the_older_changes_and_leaves_no_gap(node, harm):
    ids = fill(node.start(*SMALL), 16)
    snapshot(node)
    node.stop()
    harm(files(node)[2])
    for name in ("notes", "1-2.changes"):
        open(node.in_data("changes", name), "wb").close()
    node.start()
    ids.append(mark(node))
    for i, since in enumerate(ids[:-1]):
        with Stream(node, "since=%d" % since) as s:
            got = []
            for m in s if s.status == 200 else []:
                got += [m.id] if m.id else []
                if m.id == ids[-1]:
                    break
            assert s.status in (200, 410) and got == ids[i + 1:][:len(got)]
    first = floor(node)
    assert 0 < first <= ids[8]
    assert [m.id for m in history(node, first, ids[-1], "")] == [i for i in ids if i > first]


@pytest.mark.exhaustive
def test_a_full_disk_fails_no_write(node, disk):  # noqa: F811
    fill(node.start(env=disk.env()), 4)
    disk.fail("write", "ENOSPC", "/changes/")
    ids = fill(node, 6)
    snapshot(node)
    assert floor(node) in ids
    disk.heal()
    ids += fill(node, 6)
    for _ in range(2):
        first = floor(node)
        assert first <= ids[5] + 1 and [m.id for m in history(node, first, ids[-1], "")] == [i for i in ids if i > first]
        node.kill().start()


def test_a_file_that_hangs_holds_up_only_who_reads_files(node, disk):  # noqa: F811
    ids = fill(node.start(env=disk.env()), 5)
    disk.fail("read", "HANG", "/changes/")
    try:
        behind = [Stream(node, "since=0") for _ in range(8)]  # on each thread
        for _ in range(8):
            assert briefly(told(node, "INSERT INTO filled VALUES(1)")) == [("INSERT", "filled", 1)]
        behind.pop().close()
    finally:
        disk.heal()
    assert all([m.id for m in s.until(ids[-1])] == ids for s in behind)


def test_a_recovery_gives_up_all(node):
    last = fill(node.start(), 2)[-1]
    node.stop()
    with open(node.in_data("raft", "peers.json"), "w", encoding="ascii") as f:
        json.dump([{"id": node.id, "address": "127.0.0.1:%d" % node.raft}], f)
    first = floor(node.start())
    assert [Stream(node, "since=%d" % i).status for i in (last, last + 5)] == [410, 410]  # others may have been further
    assert first >= last and len(history(node, first, mark(node))) == 1


# --- clusters -------------------------------------------------------------------------------------

@pytest.mark.exhaustive
def test_a_leader_takes_an_index_that_it_has_and_is_still_applying(node):
    index = mark(node.start()) + 1
    with concurrent.futures.ThreadPoolExecutor() as pool:
        slow = pool.submit(write, node, SERIES % 3000000 + "INSERT INTO marks SELECT count(*) FROM n")
        wait_until(lambda: Stream(node, "since=%d" % index).status == 200, "the entry")
        assert slow.result() == index


@pytest.mark.soak
def test_each_node_knows_an_index_of_another_cluster_from_one_that_it_has_yet_to_get(cluster):
    leader = cluster.start(1)[1]
    node = cluster.add("-raft-non-voter")
    assert Stream(node, "since=%d" % (mark(leader) + 50)).status == 409
    write(leader, SERIES % 2000000 + "INSERT INTO marks SELECT count(*) FROM n")  # which holds the other up
    with Stream(node, "since=%d" % mark(leader)) as s:
        assert s.status == 200 and [mark(leader)] == [s.next().id]


def test_all_nodes_tell_the_same_and_one_that_was_sent_a_snapshot_tells_what_came_after(cluster):
    cluster.start(1)
    cluster.add("-raft-non-voter", "-on-disk")
    cluster.add("-raft-non-voter")
    writer = Writer(cluster.nodes[:2], SEED).set_up()
    since = writer.mark()
    for _ in range(120):
        writer.step()
    last = writer.mark()
    streams = [history(node, since, last) for node in cluster.nodes]
    assert streams[0] == streams[1] == streams[2]

    cluster[3].kill()
    fill(cluster[1], 3)
    assert cluster[1].post("/snapshot?trailing_logs=1").status == 200
    for node in (cluster[3].start(), cluster.add("-raft-non-voter")):
        cluster.wait_same("SELECT count(*) FROM filled", node)
        first, end = floor(node), mark(cluster[1])
        assert first > last and history(node, first, end) == history(cluster[1], first, end)


@pytest.mark.exhaustive
def test_entries_that_wait_for_room_in_the_database_are_told_once(cluster, disk):  # noqa: F811
    leader = cluster.start(1)[1]
    node = cluster.make_node("2").start("-join", "127.0.0.1:%d" % leader.raft, "-raft-non-voter", "-on-disk", env=disk.env())
    writer = Writer([leader], SEED).set_up()
    since = writer.mark()
    node.wait_rows("SELECT count(*) FROM marks", leader.query("SELECT count(*) FROM marks"))
    disk.fail("write", "ENOSPC", "/db.sqlite")
    for _ in range(40):
        writer.step()
    last = writer.mark()
    node.wait_log("the disk is full")
    disk.heal()
    node.wait_rows("SELECT count(*) FROM marks", leader.query("SELECT count(*) FROM marks"))
    assert history(node, since, last) == history(leader, since, last)


@pytest.mark.exhaustive
def test_nodes_with_and_without_a_tap_end_writes_at_the_same_place(cluster):
    cluster.start(1)
    cluster.add("-changes-max-size=0", "-raft-non-voter")
    cluster.add(*SMALL, "-raft-non-voter")
    cluster[1].execute("CREATE TABLE t(a, b)", SERIES % 3000 + "INSERT INTO t SELECT 0, zeroblob(i) FROM n", "ALTER TABLE t ADD c DEFAULT 'x'")
    for sql in ("UPDATE t SET a = a + 1 WHERE rowid < {n}", "CREATE TABLE u{n} AS SELECT a, c FROM t WHERE rowid < {n} * 2; UPDATE t SET a = a + 1 WHERE rowid < 300"):
        low, high = 1, 3000
        while high - low > 1:  # the most rows that there are steps for
            n = (low + high) // 2
            low, high = (low, n) if "error" in cluster[1].post("/db/execute?db_timeout=62us", [sql.format(n=n)]).text else (n, high)
        assert 1 < low < 2999
    cluster.wait_same("SELECT sum(a), (SELECT group_concat(name) FROM sqlite_schema) FROM t")


@pytest.mark.soak
def test_a_copy_stays_equal_through_kills_of_leaders_and_of_itself(cluster, monkeypatch):
    """The proof: Chinook, and CHANGES changes at random."""
    monkeypatch.setattr(Node, "timeouts", QUICK)
    often = ["-raft-snap", "150", "-raft-snap-int", "100ms"]
    cluster.start(2, *often)
    cluster.add("-on-disk", *often)
    cluster.wait_voters(3)
    writer, r = Writer(cluster.nodes, SEED, loads=0.002).set_up(), random.Random(SEED)
    follower = Follower(cluster.nodes, SEED)
    writers = [writer, *(Writer(cluster.nodes, r.random()) for _ in range(2))]

    def write_on(writer, n):
        for _ in range(n):
            writer.step()

    while follower.counts["changes"] < CHANGES:
        leader = cluster.leader()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            others = [pool.submit(write_on, w, 100) for w in writers[1:]]
            write_on(writer, r.randrange(20, 80))
            leader.process.send_signal(r.choice([signal.SIGKILL] * 3 + [signal.SIGTERM]))
            write_on(writer, 40)
            for other in others:
                other.result()
        leader.wait_end()
        follower.counts["leaders"] += 1
        leader.start()
        index = writer.mark()
        follower.wait(lambda: (follower.index or 0) >= index, "the follower to catch up")
    copy = follower.finish(writer)
    for node in cluster.nodes:
        wait_until(lambda: int(node.get("/db/backup?raft_index").headers["X-Rqlite-Index"]) > follower.last, "the last write")
        copy.check(node)
    print(follower.counts)
