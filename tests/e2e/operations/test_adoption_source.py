"""An adoption uses rqlite's database file where the replayed log confirms it, and its verdict names every difference."""
import contextlib
import gzip
import os
import random
import shutil
import sqlite3
import tempfile
from pathlib import Path

import pytest
import rqlite_histories
from rqlite_files import LOGGED_AT, V7, V8, V10, command, field, write_file, write_log
from test_adoption import PEER, assert_refused, assert_rows, contents, edit, revert, unpack

ATOMIC = field(1, 1)
TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, n DEFAULT 0, at DEFAULT (unixepoch()), token DEFAULT (hex(randomblob(8))))"
INSERT = "INSERT INTO t(id) VALUES(1)"
INSERTED = f"INSERT INTO t VALUES(1, 0, {LOGGED_AT + 1}, 'theirs')"  # as rqlite executed it, in the next second
COUNT = "UPDATE t SET n = n + 1"
LOCKED = f"{COUNT} WHERE at = {LOGGED_AT + 1}"  # matches nothing in the replay
LATER = "CREATE TABLE later(v)"


def assert_verdict(node, verdict, source, *warnings):
    status = node.get("/status").json["adoption"]
    assert (status["verdict"], status["source"], len(status["warnings"])) == (verdict, source, len(warnings)), status
    for part, text in zip(warnings, status["warnings"], strict=True):
        assert part in text and "WARNING: " + text in node.log()
    assert node.log().count("verdict: ") == 1


@pytest.mark.parametrize("checkpointed", [False, True], ids=["wal", "checkpointed"])
@pytest.mark.parametrize("store", [V10, V8, V7])
def test_the_files_clock_and_random_values_are_kept(node, store, checkpointed):
    write_log(node, store, command(TABLE), command(INSERT), command(COUNT))
    write_file(node, TABLE, INSERTED, COUNT, checkpointed=checkpointed)
    before = contents(node)
    assert node.start("-on-disk").query("SELECT * FROM t") == [[1, 1, LOGGED_AT + 1, "theirs"]]
    assert_verdict(node, "equal", "file", *["was checkpointed"] * checkpointed)
    assert revert(node.kill()).returncode == 0 and contents(node) == before


@pytest.mark.exhaustive
def test_an_edit_that_looks_like_a_random_value_is_reported(node):
    write_log(node, V8, command(TABLE, INSERT))
    write_file(node, TABLE, INSERTED, "UPDATE t SET token = 'edited'", checkpointed=True)
    assert_verdict(node.start(), "equal", "file", "another program edited. Compared with the replayed log, table t differs")


@pytest.mark.exhaustive
def test_a_row_that_was_deleted_by_its_random_value_does_not_return(node):
    delete = "DELETE FROM t WHERE token = 'theirs'"
    write_log(node, V8, command(TABLE, INSERT, delete))
    write_file(node, TABLE, INSERTED, delete)
    assert_refused(node, "its database file and its log disagree")
    assert node.start("-adopt-from=file").one("SELECT count(*) FROM t") == 0


@pytest.mark.exhaustive
def test_a_file_that_is_only_behind_is_completed_despite_writes_without_effect(node):
    write_log(node, V10, command(TABLE, LATER), command(COUNT, INSERT, "DELETE FROM later WHERE v", "CREATE INDEX i ON t(token)", "SELECT * FROM t"))
    write_file(node, TABLE, LATER)
    assert node.start().one("SELECT count(*) FROM t") == 1


BY_TOKEN = "DELETE FROM t WHERE token = 'theirs'"
BY_COPY = "DELETE FROM t WHERE id IN (SELECT id FROM c WHERE token = 'theirs'); DELETE FROM c"
COPY = TABLE.replace(" t(", " c(")
PLAIN_COPY = "CREATE TABLE c(id, token)"
DELETIONS = {  # the schema, and writes that leave rqlite's tables empty
    "key": (["CREATE TABLE t(token TEXT PRIMARY KEY DEFAULT (lower(hex(randomblob(16)))), id)"], [INSERT, BY_TOKEN] * 10),
    "subquery": ([TABLE], [INSERT, "DELETE FROM t WHERE id IN (SELECT id FROM t WHERE token = 'theirs')"]),
    "view": ([TABLE, "CREATE VIEW v AS SELECT id, token k FROM t"], [INSERT, "DELETE FROM t WHERE id IN (SELECT id FROM v WHERE k = 'theirs')"]),
    "trigger": ([TABLE, "CREATE VIEW v AS SELECT 1 k", f"CREATE TRIGGER g INSTEAD OF INSERT ON v BEGIN {BY_TOKEN}; END"], [INSERT, "INSERT INTO v VALUES(1)"]),
    "using": ([TABLE], [INSERT, "DELETE FROM t WHERE id IN (SELECT id FROM t JOIN (SELECT 'theirs' token) USING(token))"]),
    "natural": ([TABLE, "CREATE VIEW v AS SELECT id FROM t NATURAL JOIN (SELECT 'theirs' token)"], [INSERT, "DELETE FROM t WHERE id IN v"]),
    "virtual": ([TABLE[:-1] + ", k AS (token))"], [INSERT, "DELETE FROM t WHERE k = 'theirs'"]),
    "stored": ([TABLE[:-1] + ", k AS (token) STORED)"], [INSERT, "DELETE FROM t WHERE k = 'theirs'"]),
    "copy-in-the-row": ([TABLE], [INSERT, "UPDATE t SET n = token", "DELETE FROM t WHERE n = 'theirs'"]),
    "copy-by-trigger": ([TABLE, PLAIN_COPY, "CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO c VALUES(new.id, new.token); END"], [INSERT, BY_COPY]),
    "copy-of-the-table": ([TABLE, COPY], [INSERT, "INSERT INTO c SELECT * FROM t", "DELETE FROM t", BY_TOKEN.replace(" t ", " c ")]),
    "copy-that-remains": ([TABLE, PLAIN_COPY], [INSERT, "INSERT INTO c SELECT id, token FROM t", "DELETE FROM t", BY_TOKEN.replace(" t ", " c ")]),
    "found-earlier": ([TABLE, LATER], [INSERT, "INSERT INTO later SELECT id FROM t WHERE token = 'theirs'", "DELETE FROM t WHERE id IN later", "DELETE FROM later"]),
    "no-default": ([TABLE], ["INSERT INTO t(n) VALUES(hex(randomblob(8)))", "DELETE FROM t WHERE n = 'theirs'"]),
    "transaction": ([TABLE], [f"BEGIN; {INSERT}; {BY_TOKEN}; COMMIT"]),
}


@pytest.mark.exhaustive
@pytest.mark.parametrize("way", DELETIONS)
def test_each_way_to_delete_a_row_by_its_random_value_is_refused(node, way):
    schema, writes = DELETIONS[way]
    write_log(node, V10, command(*schema), *map(command, writes))
    write_file(node, *schema)
    assert_refused(node, "its database file and its log disagree")


@pytest.mark.parametrize("miss", ["DELETE FROM t WHERE n > 5", "UPDATE t SET n = 1 WHERE id = 99", f"{INSERT} ON CONFLICT(id) DO UPDATE SET n = 0 WHERE n > 0",
                                  "DELETE FROM t WHERE id IN (SELECT id FROM t WHERE n > 5)", "DELETE FROM t2 WHERE token = 'older'"],
                         ids=["delete", "update", "upsert", "subquery", "other-table"])
def test_a_file_that_is_only_behind_is_completed_if_no_write_reads_a_random_value(node, miss):
    schema = [TABLE, TABLE.replace(" t(", " t2(")]
    write_log(node, V10, command(*schema), command(INSERT), command(miss))
    write_file(node, *schema)
    assert node.start().query("SELECT id, n FROM t") == [[1, 0]]
    assert_verdict(node, "differs", "file", "taken from the log", "new random values")


def with_parameters(sql, *values, name=b""):
    return command(more=field(2, field(1, sql.encode()) + b"".join(field(2, field(1, 2 * v) + field(6, name)) for v in values)))


def test_the_log_completes_half_a_string_and_the_verdict_survives_a_restart(node):
    write_log(node, V10, command(TABLE), with_parameters(f"{INSERT}; UPDATE t SET n = n + ?; INSERT INTO t(n) VALUES(last_insert_rowid() + ?)", 5, 7))
    write_file(node, TABLE, INSERTED, "UPDATE t SET n = 5")
    assert node.start().query("SELECT n, at FROM t") == [[5, LOGGED_AT + 1], [8, LOGGED_AT]]
    assert_verdict(node, "differs", "file", "table t differs: 0 only in the file, 1 only in the replay, 0 changed", "new random values")
    status = node.get("/status").json["adoption"]
    shutil.rmtree(node.kill().in_data("before-adoption"))
    assert node.start("-adopt-from=log").get("/status").json["adoption"] == status | {"kept_bytes": 0}


def test_a_write_that_changes_only_a_time_is_not_applied_twice(node):
    extend = "UPDATE t SET at = at + 1"
    write_log(node, V10, command(TABLE, INSERT, extend))
    write_file(node, TABLE, INSERTED, extend)
    assert node.start().one("SELECT at FROM t") == LOGGED_AT + 1
    assert_verdict(node, "differs", "log", "computed again: table t differs: 0 only in the file, 0 only in the replay, 1 changed (at, token)")


@pytest.mark.exhaustive
def test_a_file_that_a_restart_rebuilt_keeps_its_values(node):
    write_log(node, V10, command(TABLE, INSERT), field(1, 3), second_term_from=3)
    write_file(node, TABLE, INSERTED)
    assert node.start().query("SELECT at, token FROM t") == [[LOGGED_AT + 1, "theirs"]]
    assert_verdict(node, "equal", "file")


@pytest.mark.exhaustive
def test_a_file_that_a_restart_rebuilt_in_part_is_not_used(node):
    write_log(node, V10, command(TABLE, INSERT, LATER), field(1, 3), second_term_from=3)
    write_file(node, TABLE, INSERTED)
    assert node.start().one("SELECT at FROM t") == LOGGED_AT
    assert_verdict(node, "differs", "log", "taken from the log", "new random values", "computed again")


@pytest.mark.parametrize("change", ["n = 7", "at = at + 60", "at = at - 2", "token = 'older'"])
def test_an_edited_or_torn_file_is_reported_and_not_used(node, change):
    rotate = "UPDATE t SET token = 'explicit'"
    write_log(node, V8, command(TABLE, INSERT, rotate, LATER))
    write_file(node, TABLE, INSERTED, rotate, LATER, f"UPDATE t SET {change}", checkpointed=True)
    assert node.start().query("SELECT * FROM t") == [[1, 0, LOGGED_AT, "explicit"]]
    assert_verdict(node, "differs", "log", "1 changed")


@pytest.mark.exhaustive
def test_a_file_with_a_torn_index_is_not_used(node):
    index = "CREATE INDEX i ON t(upper(token))"
    write_log(node, V8, command(TABLE, index, INSERT))
    write_file(node, TABLE, index, INSERTED, checkpointed=True)
    edit(Path(node.in_data("db.sqlite")), b"THEIRS", b"OTHERS")
    node.flags = ["-adopt-from=file"]
    assert_refused(node, "-adopt-from=file cannot use")
    assert_verdict(node.start("-adopt-from="), "differs", "log", "computed again")


@pytest.mark.exhaustive
def test_an_unreadable_file_is_reported(node):
    write_log(node, V8, command(LATER))
    Path(node.in_data("db.sqlite")).write_bytes(b"x" * 8192)
    assert_verdict(node.start(), "unconfirmed", "log", "cannot be read", "confirms the replayed log")


@pytest.mark.exhaustive
def test_a_file_on_another_file_system_is_used(node):
    write_log(node, V8, command(TABLE, INSERT))
    write_file(node, TABLE, INSERTED)
    with tempfile.TemporaryDirectory(dir="/dev/shm") as other:
        for path in Path(node.data).glob("db.sqlite*"):
            shutil.move(path, other)
        assert node.start("-on-disk-path", f"{other}/db.sqlite").one("SELECT token FROM t") == "theirs"
        node.kill()


@pytest.mark.parametrize("later", [[], [LATER]], ids=["last", "earlier"])
@pytest.mark.parametrize("committed", [0, 1])
def test_a_transaction_that_does_not_prepare_has_the_files_result(node, committed, later):
    write_log(node, V10, command(TABLE, INSERT), command(COUNT, "UPDATE t SET m = 1", kind=6, more=ATOMIC), command(*later))
    write_file(node, TABLE, INSERTED, *[COUNT] * committed, *later)
    assert node.start().one("SELECT n FROM t") == committed
    assert ("the file was used" in node.log()) != committed


def test_a_parameter_name_must_begin_with_a_letter(node):
    write_log(node, V7, command(LATER), *(with_parameters("INSERT INTO later VALUES(:ä)", 4, name=name.encode()) for name in (":ä", "ä", "€")))
    assert node.start().query("SELECT rowid, v FROM later") == [[1, 4]]


def test_updates_that_depend_on_a_time_are_kept(node):
    write_log(node, V10, command(TABLE, INSERT, LOCKED, LATER))
    write_file(node, TABLE, INSERTED, LOCKED, LATER)
    assert node.start().one("SELECT n FROM t") == 1
    assert_verdict(node, "equal", "file", "1 changed (n, at, token)")


@pytest.mark.parametrize("source, rows", [("file", [[1]]), ("log", [[0], [9]])])
def test_a_file_that_diverged_and_lacks_writes_needs_the_operators_choice(node, source, rows):
    write_log(node, V10, command(TABLE, INSERT, LOCKED, LATER), command("INSERT INTO t(n) VALUES(9)"))
    write_file(node, TABLE, INSERTED, LOCKED, LATER)
    assert_refused(node, "-adopt-from=file or -adopt-from=log")
    assert "entries 2 to 3" in node.log() and "1 only in the replay, 1 changed" in node.log() and "on the last leader" in node.log()
    assert node.start(f"-adopt-from={source}").query("SELECT n FROM t") == rows
    assert_verdict(node, "equal" if source == "file" else "differs", source, "-adopt-from")


@pytest.mark.exhaustive
def test_a_lost_foreign_keys_pragma_loses_no_rows(node):
    writes = ["CREATE TABLE p(id PRIMARY KEY, v)", "CREATE TABLE c(p REFERENCES p ON DELETE CASCADE)", "INSERT INTO p VALUES(1, 1)",
              "INSERT INTO c VALUES(1)", "INSERT INTO c VALUES(9)", "REPLACE INTO p VALUES(1, 2)"]
    write_log(node, V8, command(*writes))
    write_file(node, *writes)
    assert node.start("-fk").query("SELECT p FROM c") == [[1], [9]]
    assert_verdict(node, "equal", "file", "table c differs: 2 only in the file")


@pytest.mark.parametrize("store", [V7, V8])
def test_an_open_transaction_is_not_rolled_back_silently(node, store):
    write_log(node, store, command(LATER), command(f"BEGIN; {LATER}; COMMIT"), command("INSERT INTO later VALUES(1)"))
    node.flags = ["-on-disk"]
    if store == V7:  # it closed the idle connection
        write_file(node, LATER, "INSERT INTO later VALUES(1)", checkpointed=True)
        assert_refused(node, "-adopt-from=file")
    else:
        write_file(node, LATER)
        assert_verdict(node.start(), "equal", "log", "open transaction")


RECENT = ["CREATE TABLE s(v ANY) STRICT", "INSERT INTO s VALUES('[7]' ->> 0)", "INSERT INTO s VALUES('[8]' ->> 0)",
          "DELETE FROM s WHERE v > unixepoch()"]


@pytest.mark.parametrize("logged, applied", [(4, 4), (3, 2), (2, 1)], ids=["confirmed", "confirmed-earlier", "unconfirmed"])
def test_release_dependent_sql_is_refused_only_if_the_file_does_not_confirm_it(node, logged, applied):
    write_log(node, V7, *map(command, RECENT[:logged]))
    write_file(node, *RECENT[:applied], checkpointed=True)
    if applied == 1:
        assert_refused(node, "log entry 3: it has ->>()")
        assert "-adopt-from=log" in node.log()
        node.flags = ["-adopt-from=log"]
    assert node.start().query("SELECT v FROM s") == [[7], [8]][:logged - 1]


SHAPES = ["CREATE TABLE w(g AS (v + 1), v, k COLLATE NOCASE, r REAL, PRIMARY KEY(r DESC, k)) WITHOUT ROWID",
          "CREATE TABLE a(id INTEGER PRIMARY KEY AUTOINCREMENT, v)", 'CREATE TABLE "o""d"(_rowid_, v)', "CREATE TABLE b(v)"]
WRITES = ["REPLACE INTO w VALUES({n}, 'a', {n} % 3)", "REPLACE INTO w VALUES({n}, 'A', {n} % 3)", "REPLACE INTO w VALUES(1, x'00', {n} / 2.0)",
          "UPDATE OR REPLACE w SET r = r + 1, v = v + 1", "DELETE FROM w WHERE v % 2", "INSERT INTO a(v) VALUES({n})", "DELETE FROM a",
          "UPDATE OR IGNORE a SET id = id + 100", "UPDATE sqlite_sequence SET seq = seq + 1", 'INSERT INTO "o""d" VALUES(1, {n})',
          "INSERT INTO b VALUES({n}), (0)", "DELETE FROM b WHERE v", "VACUUM", "PRAGMA user_version = {n}", "ALTER TABLE a ADD c{n} DEFAULT 1",
          "BEGIN; DROP TABLE b; CREATE TABLE b(v); COMMIT", "BEGIN; DELETE FROM w; ROLLBACK", "CREATE TABLE c{n} AS SELECT * FROM w"]


@pytest.mark.parametrize("seed", range(int(os.environ.get("ROUNDS", "6"))))
def test_a_file_at_any_position_is_completed_to_plain_sqlites_rows(node, seed):
    draw = random.Random(seed)
    writes = SHAPES + [draw.choice(WRITES).format(n=n) for n in range(60)]
    write_log(node, V10, *map(command, [TABLE, INSERT, *writes]))
    write_file(node, TABLE, INSERTED, *writes[:draw.randint(0, 70)])
    node.start()
    with contextlib.closing(sqlite3.connect(":memory:")) as plain:
        plain.executescript(";".join([TABLE, INSERTED, *writes]))
        for sql in "* FROM t", "v, hex(k), r FROM w", "* FROM a", 'oid, * FROM "o""d"', "rowid, * FROM b", "* FROM sqlite_sequence, pragma_user_version":
            assert node.query(f"SELECT {sql}") == list(map(list, plain.execute(f"SELECT {sql}")))
    assert "disagree" not in node.log()


@pytest.mark.exhaustive
@pytest.mark.parametrize("share", [0, 0.5, 0.9])
def test_a_truncated_wal_loses_no_write(node, share):
    facts = unpack(node, "v8-killed-load")
    os.truncate(node.in_data("db.sqlite-wal"), int(share * os.path.getsize(node.in_data("db.sqlite-wal"))))
    assert_rows(node.start(), facts)
    assert "writes were taken from the log" in node.log()


@pytest.mark.exhaustive
def test_a_load_that_the_file_lacks_is_applied_although_it_restores_the_files_base(node):
    os.makedirs(node.data)
    write_file(node, TABLE, INSERTED)
    write_log(node, V8, command(TABLE, INSERT), field(1, 4) + field(2, gzip.compress(field(1, Path(node.in_data("db.sqlite")).read_bytes()))))
    assert node.start().query("SELECT name FROM sqlite_schema") == []


@pytest.mark.exhaustive
@pytest.mark.parametrize("loads", [1, 2])
def test_a_file_that_is_based_on_a_reloaded_backup_is_used(node, loads):
    os.makedirs(node.data)
    write_file(node, TABLE, checkpointed=True)
    load = field(1, 4) + field(2, gzip.compress(field(1, Path(node.in_data("db.sqlite")).read_bytes())))
    write_log(node, V8, command(TABLE) if loads == 1 else load, load, command(INSERT, f"{LOCKED} AND n = 0"))
    write_file(node, TABLE, "PRAGMA wal_checkpoint(TRUNCATE)", INSERTED, LOCKED)
    assert node.start().one("SELECT n FROM t") == 1


@pytest.mark.soak
def test_a_write_of_more_rows_than_are_tracked_in_memory_is_confirmed(node):
    fill = "INSERT INTO later WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 1200000) SELECT i FROM c"
    write_log(node, V8, command(TABLE, INSERT, LATER, fill))
    write_file(node, TABLE, INSERTED, LATER, fill)
    assert_verdict(node.start(), "equal", "file")


# --- clusters ---

def write_cluster(cluster, *more):
    """Node 3 was the leader, and the followers' files have their own tokens."""
    nodes = cluster.nodes = [cluster.make_node(name) for name in "123"]
    for node in nodes:
        write_log(node, V10, command(TABLE, INSERT, *more), voters=nodes, voted_for=nodes[2])
        write_file(node, TABLE, INSERTED.replace("theirs", f"of {node.id}"), *more)
    return nodes


@pytest.mark.usefixtures("brisk")
def test_a_cluster_keeps_its_last_leaders_copy(cluster):
    first, _, leader = write_cluster(cluster)
    leader.launch()
    assert first.start().one("SELECT token FROM t") == "of 3"
    assert_verdict(leader, "equal", "file")
    assert_verdict(first, "received", "cluster")


@pytest.mark.soak
@pytest.mark.usefixtures("brisk")
def test_a_cluster_without_its_last_leader_waits_briefly_and_warns(cluster):
    first, second, _ = write_cluster(cluster)
    second.launch()
    assert first.start().one("SELECT at FROM t") == LOGGED_AT and "waiting briefly" in first.log()
    assert_verdict(first, "differs", "log", "computed again", "only the copy of node 1 is kept")


@pytest.mark.exhaustive
@pytest.mark.usefixtures("brisk")
def test_a_leader_that_needs_the_operators_choice_keeps_the_others_waiting(cluster):
    nodes = write_cluster(cluster, LOCKED)
    before = list(map(contents, nodes))
    for node in [node.launch() for node in reversed(nodes)]:
        node.wait_readyz("node 3 disagree: restart that node with -adopt-from")
    assert list(map(contents, nodes)) == before
    nodes[2].stop()
    nodes[0].wait_log("no response from node 3")
    assert "node 3 disagree" in nodes[0].get("/readyz").text
    assert nodes[2].start("-adopt-from=file").query("SELECT n, token FROM t") == [[1, "of 3"]]


@pytest.mark.soak
@pytest.mark.usefixtures("brisk")
def test_a_leader_whose_copy_does_not_convert_votes_for_another(cluster):
    first, _, leader = write_cluster(cluster)
    edit(Path(leader.in_data("raft.db")), command(TABLE, INSERT), command(TABLE, INSERT, kind=8))
    leader.launch()
    assert first.start().one("SELECT count(*) FROM t") == 1 and "another node's is tried" in leader.log()


@pytest.mark.soak
@pytest.mark.skipif(not PEER, reason="needs rqlite in RQLITE_PEER")
@pytest.mark.parametrize("seed", range(10))
def test_a_history_on_rqlite_is_adopted_or_its_difference_reported(directory, seed):
    rqlite_histories.record(directory, PEER, seed)
    assert rqlite_histories.check(directory)[3] == []
