# Transactions that a person begins in the shell, and that the server holds open.
import json

import pytest
from fake_connections import reported, state_of, with_connections

from test_shell import RQLITE, fake, server, shell, terminal  # noqa: F401
from test_shell_loses_nothing import pasted, table  # noqa: F401

pytestmark = pytest.mark.skipif(not RQLITE, reason="rqlite is not built")

NONE, OPEN, FAILED, DOUBTFUL = "", "*", "!", "?"


def say(t, line, sign, *shown):
    """Types a line; these patterns come, and then the prompt with that sign."""
    t.send(line + "\r")
    t.expect("\n")
    for pattern in shown:
        t.expect(pattern)
    assert t.expect(r":\d+([*!?]?)> ")[1] == sign, line


def ready(t):
    t.expect(r"\d> ")
    return t


# --- with rqlited ---------------------------------------------------------------------------------


def test_it_sees_its_own_changes_and_nobody_else_does_before_commit(table, terminal):
    t = ready(terminal(table))
    for end, count in ("ROLLBACK;", 3), ("COMMIT;", 1):
        say(t, "BEGIN", OPEN)
        say(t, "DELETE FROM t WHERE a>1;", OPEN, r"2 rows affected \(\d+\.\d{6} sec\)")
        say(t, "SELECT 100+count(*) FROM t", OPEN, r"\| 101 ")
        say(t, "CREATE TABLE made(a);", OPEN)
        say(t, ".tables", OPEN, r"\| made ")
        assert table.count() == 3
        say(t, end, NONE)
        assert table.count() == count


def test_begin_locking_is_held_by_the_server(table, terminal):
    t = ready(terminal(table))
    say(t, "BEGIN LOCKING;", OPEN)
    say(t, "DELETE FROM t WHERE a>1;", OPEN, "2 rows affected")
    say(t, "COMMIT;", NONE)
    assert table.count() == 1


def test_what_fails_or_is_out_of_place_leaves_it_open(table, terminal):
    t = ready(terminal(table))
    say(t, "BEGIN IMMEDIATE;", OPEN)
    say(t, "INSERT INTO t VALUES(4,4);", OPEN)
    say(t, "INSERT INTO t VALUES(1,1); ; -- x", OPEN, "UNIQUE constraint failed", "goes on without that")
    say(t, "BEGIN;", OPEN, "open already")
    say(t, "ROLLBACK TRAN;", OPEN, "does not know this form")
    say(t, ".import x.csv t", OPEN, "can't be a part of the transaction")
    say(t, "ATTACH ':memory:' AS m;", OPEN, "ends with its request")
    assert table.count() == 3
    say(t, "END;", NONE)
    assert table.count() == 4


def test_settings_and_temp_tables_belong_to_the_session(table, terminal, tmp_path):
    table.execute("PRAGMA foreign_keys=ON", "CREATE TABLE c(p INT REFERENCES t ON DELETE CASCADE)", "INSERT INTO c VALUES(1)")
    (tmp_path / "orphan.sql").write_text("INSERT INTO c VALUES(8);")
    (tmp_path / "orphan.csv").write_text("9\n")
    t = ready(terminal(table))
    say(t, "PRAGMA foreign_keys=OFF;", NONE)
    say(t, "BEGIN; PRAGMA legacy_alter_table=ON; DELETE FROM t; CREATE TEMP TABLE c(p); COMMIT;", NONE)
    say(t, "DELETE FROM c;", NONE, "0 row affected")
    say(t, "DROP TABLE c;", NONE)
    say(t, f".restore {tmp_path}/orphan.sql", NONE)
    say(t, f".import {tmp_path}/orphan.csv c", NONE)
    assert (table.count(), table.query("SELECT p FROM c")) == (0, [[1], [8], [9]])
    assert table.query("SELECT * FROM pragma_foreign_keys, pragma_legacy_alter_table") == [[1, 0]]


def test_a_savepoint_opens_one_and_its_release_commits(table, terminal):
    t = ready(terminal(table))
    for line in "SAVEPOINT a;", "DELETE FROM t;", "ROLLBACK TO a;", "SAVEPOINT a;", "DELETE FROM t WHERE a=1;", "RELEASE a;":
        say(t, line, OPEN)
    t.send("ROLLBACK\r")
    t.expect(r"(?s)ROLLBACK may go on.*\.\.\.> ")
    say(t, "TO nosuch;", OPEN, "no such savepoint")
    assert table.count() == 3
    say(t, "RELEASE A;", NONE)
    assert table.count() == 2


def test_a_deferred_key_can_be_mended_behind_commit(table, terminal):
    table.execute("PRAGMA foreign_keys=ON")
    table.execute("CREATE TABLE c(p REFERENCES t DEFERRABLE INITIALLY DEFERRED)")
    t = ready(terminal(table))
    say(t, "BEGIN; INSERT INTO c VALUES(9);", OPEN)
    say(t, "COMMIT;", OPEN, "FOREIGN KEY constraint failed", "not committed, and still open")
    say(t, "INSERT INTO t VALUES(9,9); COMMIT;", NONE)
    assert table.query("SELECT * FROM c") == [[9]]


def test_behind_a_conflict_nothing_is_run_until_rollback(table, terminal):
    t = ready(terminal(table))
    say(t, "BEGIN; SELECT count(*) FROM t; DELETE FROM t WHERE a=1;", OPEN)
    table.execute("INSERT INTO t VALUES(4,4)")
    say(t, "COMMIT;", FAILED, "transaction conflict")
    for line in "DELETE FROM t;", "SELECT 1;", ".tables", "BEGIN;", "COMMIT;":
        say(t, line, FAILED, "until you say ROLLBACK")
    say(t, "ROLLBACK;", NONE)
    assert table.count() == 4


def test_a_node_that_is_killed_loses_it_as_a_whole(table, terminal):
    t = ready(terminal(table))
    say(t, "BEGIN; DELETE FROM t WHERE a=1;", OPEN)
    table.kill()
    say(t, "DELETE FROM t WHERE a=2;", OPEN, "connection refused")
    table.start()
    say(t, "DELETE FROM t WHERE a=2;", FAILED, "transaction lost")
    say(t, "DELETE FROM t WHERE a=3;", FAILED)
    say(t, "ROLLBACK;", NONE)
    table.kill()
    say(t, "BEGIN;", FAILED, "connection refused")
    table.start()
    say(t, "DELETE FROM t;", FAILED)
    assert table.count() == 3


def test_it_goes_on_at_another_node(cluster, terminal):
    cluster.start(3)
    leader, follower = cluster.leader(), cluster.follower()
    leader.execute("CREATE TABLE t(a)")
    follower.address = ("-p", follower.http)
    t = ready(terminal(follower, "-a", f"127.0.0.1:{leader.http}"))
    say(t, "BEGIN; INSERT INTO t VALUES(1);", OPEN, "1 row affected")
    follower.kill()
    say(t, "INSERT INTO t VALUES(2);", OPEN, "1 row affected")
    say(t, "COMMIT;", NONE)
    assert leader.query("SELECT a FROM t") == [[1], [2]]


def test_behind_an_error_that_nobody_saw_nothing_is_done(table, terminal, tmp_path):
    rest = "DELETE FROM t WHERE a=1;\nINSERT INTO archive SELECT * FROM t;\nDELETE FROM t;\nCOMMIT;\n"
    (tmp_path / "s.sql").write_text(rest)
    t = ready(terminal(table))
    for keys in pasted(rest), f".read {tmp_path}/s.sql\r":
        say(t, "BEGIN;", OPEN)
        t.send(keys)
        t.expect("no such table: archive")
        t.expect(r"end it with ROLLBACK;[^>]*!> ")
        say(t, "COMMIT;", FAILED)
        say(t, "ROLLBACK;", NONE)
        assert table.count() == 3


def test_an_error_amid_a_line_is_as_one_amid_a_paste(table, terminal):
    t = ready(terminal(table))
    for rest in "DELETE FROM t WHERE a=2;", "ROLLBACK;", "COMMIT;":
        say(t, f"BEGIN; DELETE FROM t WHERE a=1; SELECT nope; {rest}", FAILED,
            "no such column", f"not run, nor what follows it.*{rest}", "end it with ROLLBACK")
        say(t, "COMMIT;", FAILED)
        say(t, "ROLLBACK;", NONE)
    assert table.count() == 3


def test_behind_a_begin_that_failed_nothing_is_run(table, terminal):
    t = ready(terminal(table))
    for line in ("BEGIN WORK;", "BEGIN IMEDIATE;", "START TRANSACTION;", "begn;", "BEIGN;", "SAVEPOINT a b;",
                 "BEGIN WORK; DELETE FROM t;", "SELECT nope; START TRANSACTION;", "BEGIN\u00a0TRANSACTION;", "\u200bBEGIN;"):
        say(t, line, FAILED, "no transaction was begun")
        say(t, "DELETE FROM t;", FAILED, "until you say ROLLBACK or BEGIN")
        say(t, "ROLLBACK;", NONE)
    t.send(pasted("SELECT nope;\nBEGIN WORK;\n"))
    t.expect(r"(?s)left out begins a transaction.*!> ")
    say(t, "ROLLBACK;", NONE)
    assert table.count() == 3
    say(t, "BEGIN WORK;", FAILED)
    say(t, "BEGIN; DELETE FROM t WHERE a=1;", OPEN)
    say(t, "BEGIN WORK;", OPEN)
    say(t, "COMMIT;", NONE)
    assert table.count() == 2


def test_a_missing_semicolon_swallows_no_begin(table):
    assert shell(*table.address, stdin="SELECT * FROM t\nBEGIN;\nDELETE FROM t;\nROLLBACK;\n").returncode != 0
    assert table.count() == 3
    assert shell(*table.address, stdin="SELECT a AS begin FROM t ORDER BY\nbegin;\nSELECT '\nBEGIN;\n';\n").returncode == 0


def test_a_copy_says_that_it_has_nothing_of_it(table, terminal, tmp_path):
    t = ready(terminal(table))
    say(t, "BEGIN; DELETE FROM t;", OPEN)
    for line in ".dump", f".dump {tmp_path}/d.sql", f".backup {tmp_path}/b.db":
        say(t, line, OPEN, "Warning: the (dump|backup) has only what is committed")


def test_a_paste_and_a_file_run_within_it(table, terminal, tmp_path):
    (tmp_path / "s.sql").write_text("DELETE FROM t WHERE a=2;\n")
    t = ready(terminal(table))
    t.send(pasted(f"BEGIN;\nDELETE FROM t WHERE a=1;\n.read {tmp_path}/s.sql\nSELECT 100+count(*) FROM t;\n"))
    t.expect(r"\| 101 [^>]*\*> ")
    assert table.count() == 3
    say(t, "COMMIT;", NONE)
    assert table.count() == 1


@pytest.mark.parametrize("keys", ["\x04", ".quit\r"])
def test_leaving_rolls_back_and_says_so(table, terminal, keys):
    t = ready(terminal(table))
    say(t, "BEGIN; DELETE FROM t;", OPEN)
    t.send(keys)
    t.expect("the transaction was rolled back")
    assert (t.end(), table.count()) == (0, 3)


# --- with a server that says what it is told ------------------------------------------------------


def going_on(state):
    return reported(state, autocommit=False)


def ours(fake, answers):
    """Responses by the request's state; a list gives one after the other, and its last for ever."""
    def respond(request):
        given = answers[state_of(request)]
        return given if not isinstance(given, list) else given.pop(0) if len(given) > 1 else given[0]

    return with_connections(fake, respond)


def sent(node):
    return [(state_of(r), *json.loads(r.body)) for r in node.requests if r.path.startswith("/db/") and r.body != b"[]"]


def test_for_rqlite_nothing_of_it_is_sent(fake, terminal):
    node = fake({})
    t = ready(terminal(node))
    say(t, "BEGIN;", FAILED, "rqlite would keep the transaction open")
    say(t, "DELETE FROM t;", FAILED)
    say(t, "ROLLBACK;", NONE)
    assert [r for r in node.requests if r.method == "POST"] == []


def test_an_answer_that_was_lost_is_asked_for_by_the_same_state(fake, terminal):
    node = ours(fake, {"idle": going_on("n1"), "n1": [None, going_on("n2")], "n2": [None, reported()]})
    t = ready(terminal(node))
    say(t, "BEGIN; DELETE FROM t; COMMIT;", NONE)
    assert sent(node) == [("idle", "BEGIN;"), *[("n1", "DELETE FROM t;")] * 2, *[("n2", "COMMIT")] * 2]
    assert not any("Idempotency-Key" in r.headers for r in node.requests)


def test_nothing_is_sent_behind_a_statement_without_an_answer(fake, terminal):
    """It would be given the answer to that, and be taken for done."""
    answers = {"idle": going_on("n1"), "n1": None}
    node = ours(fake, answers)
    t = ready(terminal(node))
    say(t, "BEGIN; DELETE FROM t;", FAILED)
    say(t, "COMMIT;", FAILED)
    answers["n1"] = reported()
    say(t, "ROLLBACK;", NONE)
    assert sent(node)[3:] == [("n1", "ROLLBACK")]


def test_a_commit_without_an_answer_can_be_asked_about(fake, terminal):
    answers = [reported(failure="OUTCOME_UNKNOWN", error="leadership lost while committing log"), (503, "leader not found")]
    t = ready(terminal(ours(fake, {"idle": going_on("n1"), "n1": answers})))
    say(t, "BEGIN; COMMIT;", DOUBTFUL, "as a whole or not at all")
    say(t, "DELETE FROM t;", DOUBTFUL)
    say(t, "COMMIT;", DOUBTFUL)
    answers[:] = [reported()]
    say(t, "COMMIT;", NONE, "was committed")


@pytest.mark.parametrize("answer, sign", [(reported(failure="REJECTED", error="transaction too large"), FAILED),
                                          ((503, "busy"), OPEN), ((422, "no"), OPEN), (reported(), FAILED)])
def test_a_refusal_ends_it_or_not(fake, terminal, answer, sign):
    t = ready(terminal(ours(fake, {"idle": going_on("n1"), "n1": answer})))
    say(t, "BEGIN; DELETE FROM t;", sign)
