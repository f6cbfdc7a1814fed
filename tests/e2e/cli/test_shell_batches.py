"""A script's transactions run on the server's connection, in as few requests as possible."""
import json
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from conftest import PATIENCE, RQLITE
from fake_connections import reported, with_connections
from test_shell import environment, fake, server, shell  # noqa: F401 (fixtures)
from test_shell_loses_nothing import bodies, script, table  # noqa: F401 (fixture)

Fake = Callable[..., Any]
WRITES = ["BEGIN;", "INSERT INTO t VALUES(4, 4);", "DELETE FROM t WHERE a < 3;"]


def lines(*statements: str) -> str:
    return "\n".join([*statements, ""])


def piped(node: Any) -> subprocess.Popen[str]:
    return subprocess.Popen([RQLITE, "-q", "-list", *map(str, node.address)], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                            stderr=subprocess.STDOUT, text=True, env=environment())


@pytest.mark.quick
@pytest.mark.parametrize("statements, shown, count", [
    (["BEGIN;", "CREATE TABLE u(y);", ".tables", "COMMIT;"], "0 row affected\nt\nu\n", 3),
    (["BEGIN;", "SELECT count(*) FROM t;", ".separator ,", "SELECT count(*), 2 FROM t;", "COMMIT;"], "3\n3,2\n", 3),
    (["BEGIN IMMEDIATE;", ".once out", "SELECT a FROM t;", "DELETE FROM t;", "COMMIT;"], "3 rows affected\n", 0),
    (["BEGIN LOCKING;", "INSERT INTO t VALUES(4, 4);", "COMMIT;"], "1 row affected\n", 4),
    (["BEGIN ISOLATION LEVEL READ COMMITTED;", "SELECT a FROM t WHERE a = 1 FOR UPDATE;", "DELETE FROM t;", "END;"], "1\n3 rows affected\n", 0),
], ids=["tables", "format", "once", "locking", "read-committed"])
def test_a_transaction_may_have_commands_and_locks(table: Any, tmp_path: Path, statements: list[str], shown: str, count: int) -> None:  # noqa: F811
    text = lines(*statements)
    done = shell("-q", "-list", *table.address, stdin=text, cwd=tmp_path)
    assert (done.returncode, done.stdout, done.stderr, table.count()) == (0, shown, "", count)
    if ".once" in text:
        assert (tmp_path / "out").read_text() == "1\n2\n3\n"


def requests_of(start: Fake, text: str) -> list[tuple[bool, list[str]]]:
    """Whether each request is atomic, and its statements."""
    def respond(request: Any) -> Any:
        return reported(autocommit="transaction&" in request.path or json.loads(request.body) == ["COMMIT"])

    node = with_connections(start, respond)
    assert script(node, text)[0] == 0
    return [("transaction&" in path, body) for path, body in bodies(node) if body]


def test_a_whole_transaction_is_one_request(fake: Fake) -> None:  # noqa: F811
    assert requests_of(fake, lines(*WRITES, "COMMIT;")) == [(True, WRITES[1:])]


def test_a_command_splits_a_transaction_into_two_batches(fake: Fake) -> None:  # noqa: F811
    assert requests_of(fake, lines(*WRITES, ".print", *WRITES[1:], "COMMIT;")) == [(False, WRITES), (False, WRITES[1:]), (False, ["COMMIT"])]


@pytest.mark.parametrize("command", [".print", ".timer off"])
@pytest.mark.parametrize("first", [True, False])
def test_an_error_in_any_batch_commits_nothing(table: Any, command: str, first: bool) -> None:  # noqa: F811
    parts = ["INSERT INTO t VALUES(9, 'z');", command]
    status, out = script(table, lines(*WRITES, *(parts if first else parts[::-1]), "COMMIT;", "DELETE FROM t;"))
    assert (status, table.query("SELECT a FROM t ORDER BY a")) == (1, [[1], [2], [3]])
    assert out.count("nothing of the transaction was done") == 1 and "as this failed: INSERT INTO t VALUES(9, 'z');" in out


@pytest.mark.parametrize("response", [None, (502, ""), reported(failure="OUTCOME_UNKNOWN", error="leadership lost while committing log")])
def test_a_commit_with_an_unknown_outcome_names_its_last_write(fake: Fake, response: Any) -> None:  # noqa: F811
    status, out = script(with_connections(fake, lambda _: response), lines(*WRITES, "SELECT 1;", "COMMIT;"))
    assert status == 1 and f"check whether this was applied: {WRITES[-1]}" in out and "nothing of" not in out


def test_a_program_that_waits_for_rows_gets_them_before_commit(table: Any) -> None:  # noqa: F811
    with piped(table) as process:
        assert process.stdin and process.stdout
        print(*WRITES, "SELECT 40 + count(*) FROM t;", sep="\n", file=process.stdin, flush=True)
        assert "42\n" in process.stdout
        assert table.count() == 3
        process.communicate("COMMIT;\n", timeout=PATIENCE)
    assert (process.returncode, table.count()) == (0, 2)


@pytest.mark.exhaustive
@pytest.mark.parametrize("before, after, error", [
    ("CREATE TEMP TABLE k AS SELECT * FROM t;", "DROP TABLE t;", "TEMP"),
    ("BEGIN; DELETE FROM t WHERE a = 1;", "DELETE FROM t WHERE a = 2;\nCOMMIT;", "nothing of the transaction was done")], ids=["temp", "transaction"])
def test_a_script_stops_when_its_state_is_lost(table: Any, before: str, after: str, error: str) -> None:  # noqa: F811
    with piped(table) as process:
        assert process.stdin and process.stdout
        print(before, ".print ready", sep="\n", file=process.stdin, flush=True)
        assert "ready\n" in process.stdout
        table.kill()
        table.start()
        out = process.communicate(lines(after, "INSERT INTO t VALUES(4, 4);"), timeout=PATIENCE)[0]
    assert (process.returncode, table.count()) == (1, 3) and error in out, out


def test_an_error_after_attach_undoes_the_script(table: Any) -> None:  # noqa: F811
    status, out = script(table, lines("ATTACH ':memory:' AS m;", "CREATE TABLE m.k AS SELECT * FROM t;", "DELETE FROM t;",
                                      "INSERT INTO t SELECT * FROM m.nosuch;", "DETACH m;"))
    assert (status, table.count()) == (1, 3) and "one transaction from here on: ATTACH" in out


ATTACH = "ATTACH ':memory:' AS m; CREATE TABLE m.k AS SELECT a FROM t;"
SECOND = "ATTACH ':memory:' AS n;"


@pytest.mark.parametrize("statements, error", [
    (["DETACH m;", "INSERT INTO k VALUES(1);"], "no such table: k"),
    (["DETACH other;"], "no such database: other"),
    ([SECOND, "DETACH m;", "INSERT INTO k VALUES(1);"], "next to each other"),
    (["CREATE TEMP TABLE j(a);", "DETACH m;"], "cannot be combined with TEMP objects"),
    (["VACUUM;", "DELETE FROM t WHERE rowid = 2;"], "put VACUUM after DETACH"),
    (["DETACH m;", ATTACH, SECOND, "DETACH [M];", "DETACH n;", "CREATE TEMP TABLE j(a);"], None)],
    ids=["detached", "unknown", "one-of-two", "temp", "vacuum", "again"])
def test_detach_takes_effect_or_is_an_error(table: Any, statements: list[str], error: str | None) -> None:  # noqa: F811
    status, out = script(table, lines(ATTACH, *statements))
    assert (status == 1 and error in out) if error else status == 0, out


@pytest.mark.parametrize("statements", [
    ["SELECT * FROM k;", "DELETE FROM t;"], ["DELETE FROM t RETURNING *;"], ["SELECT * FROM k;", "DETACH m;", "DELETE FROM t;"]],
    ids=["attached", "returning", "detached"])
def test_a_failed_export_after_attach_deletes_nothing(table: Any, statements: list[str]) -> None:  # noqa: F811
    status, out = script(table, lines(".output /dev/full", ATTACH, *statements))
    assert (status, table.count()) == (1, 3), out


@pytest.mark.parametrize("end", [["VACUUM;"], ["VACUUM;", "DETACH m;"], ["DETACH m;", "VACUUM;"]], ids=["attached", "before", "after"])
def test_vacuum_after_attach_is_run(table: Any, end: list[str]) -> None:  # noqa: F811
    assert script(table, lines("CREATE TABLE big AS SELECT zeroblob(100000);", "DROP TABLE big;", ATTACH, *end))[0] == 0
    assert table.query("PRAGMA freelist_count") == [[0]]


@pytest.mark.parametrize("change, value", [
    ("INSERT INTO log VALUES(last_insert_rowid());", 7),
    ("UPDATE a SET id = 8; INSERT INTO log VALUES(changes());", 1),
    ("DELETE FROM a; INSERT INTO log VALUES(total_changes());", 2),
    ("INSERT INTO log VALUES(3);", 3)], ids=["insert", "update", "delete", "values"])
def test_a_migration_that_resets_counters_is_not_taken_for_a_dump(server: Any, change: str, value: int) -> None:  # noqa: F811
    text = lines("CREATE TABLE a(id INTEGER PRIMARY KEY AUTOINCREMENT);", "INSERT INTO a VALUES(7);",
                 "BEGIN;", "CREATE TABLE log(x);", change, "DELETE FROM sqlite_sequence;", "COMMIT;")
    assert script(server, text)[0] == 0
    assert server.query("SELECT x, (SELECT count(*) FROM sqlite_sequence) FROM log") == [[value, 0]]


@pytest.mark.parametrize("statement", ["INSERT INTO k VALUES(1);", "BEGIN; DELETE FROM t; COMMIT;"], ids=["temp", "transaction"])
def test_a_script_reuses_its_socket_and_marks_each_retry(fake: Fake, statement: str) -> None:  # noqa: F811
    seen = []

    def respond(request: Any) -> Any:
        seen.append(request)
        return None if len(seen) == 20 else reported(has_temp=True)

    node, other = with_connections(fake, respond), with_connections(fake, respond)
    assert script(node, lines(*[statement] * 20), "-a", other.name)[0] == 0
    assert [",retry" in request.path for request in seen] == [False] * 20 + [True]
    assert len({request.port for request in seen}) < 20


@pytest.mark.skipif(not shutil.which("sqlite3"), reason="needs sqlite3")
def test_a_dump_of_sqlite3_restores_the_same_database(server: Any) -> None:  # noqa: F811
    source = ("CREATE TABLE a(id INTEGER PRIMARY KEY AUTOINCREMENT, r); INSERT INTO a VALUES(3, 9e999), (5, 0); DELETE FROM a WHERE id = 5;"
              "CREATE VIRTUAL TABLE f USING fts5(x); INSERT INTO f VALUES('hello'), ('other');")
    query = "SELECT id, r > 1e308, x, seq FROM a, f('hello'), sqlite_sequence;"
    dump, expected = (subprocess.check_output(["sqlite3", ":memory:", source, last], text=True) for last in (".dump", query))
    assert "writable_schema" in dump and expected
    assert script(server, dump)[0] == 0
    assert script(server, query, "-list") == (0, expected)


@pytest.mark.parametrize("first", ["BEGIN;", "SAVEPOINT s;", "PRAGMA foreign_keys=OFF;"])
def test_rqlite_gets_nothing_that_would_hold_for_all_its_clients(fake: Fake, first: str) -> None:  # noqa: F811
    node = fake({("GET", "/status"): (200, '{"store":{"db_conf":{"fk_constraints":true}}}')})
    status, out = script(node, lines(first, "DELETE FROM t;", "COMMIT;"))
    assert (status, bodies(node)) == (1, []) and ".restore" in out
