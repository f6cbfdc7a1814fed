"""The output of .print and .echo keeps its place among the results of statements that are sent together."""
import subprocess

import pytest
from conftest import PATIENCE, RQLITE
from test_shell import commands, environment
from test_shell_activity import server  # noqa: F401

BODY = ["INSERT INTO t VALUES(1);", ".print one", "SELECT a FROM t;", ".print two  'and  three'", "SELECT 4;", ".print five"]
OUTPUT = ["one", "1", "two and  three", "4", "five"]


def run(server, *lines, **how):
    return commands(server, ".mode list", ".headers off", *lines, **how).splitlines()


@pytest.mark.parametrize("first, last", [("BEGIN;", "COMMIT;"), ("BEGIN;", "ROLLBACK;"), ("SAVEPOINT a;", "RELEASE a;"),
                                         ("CREATE TEMP TABLE x(a);", "")])
def test_print_follows_the_rows_before_it(server, first, last):
    assert run(server, first, *BODY, last, ".print end")[-6:] == [*OUTPUT, "end"]


def test_print_keeps_its_place_when_rows_are_written_out_before_a_delete(server, tmp_path):
    run(server, ".output rows", "CREATE TEMP TABLE x(a);", *BODY, "DELETE FROM t;", ".print end", cwd=tmp_path)
    assert (tmp_path / "rows").read_text().splitlines() == [*OUTPUT, "end"]


def test_each_echo_precedes_its_result(server):
    lines = run(server, ".echo on", "BEGIN;", "SELECT 1;", ".print x", "SELECT 2;", "COMMIT;")
    assert lines == ["BEGIN;", "SELECT 1;", "1", ".print x", "x", "SELECT 2;", "2", "COMMIT;"]


def test_print_goes_to_the_output_that_was_current(server, tmp_path):
    lines = run(server, "CREATE TEMP TABLE x(a);", ".print before", ".once rows", "SELECT 1;", ".print after", cwd=tmp_path)
    assert (tmp_path / "rows").read_text() == "1\n"
    assert [line for line in lines if "affected" not in line] == ["before", "after"]


@pytest.mark.parametrize("end", [["SELECT nix;", "COMMIT;"], []], ids=["fails", "unfinished"])
def test_a_failed_transaction_loses_no_label(server, end):
    row, label, error, *_ = run(server, "BEGIN;", "SELECT 1;", ".print label", *end)
    assert (row, label) == ("1", "label") and error.startswith(("Error", "ERR!"))


def test_a_program_that_waits_for_a_label_gets_it(server):
    with subprocess.Popen([RQLITE, "-q", *map(str, server.address)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                          env=environment()) as process:
        print("BEGIN;", "SELECT 1;", ".print ready", sep="\n", file=process.stdin, flush=True)
        assert "ready\n" in process.stdout
        process.communicate("COMMIT;\n", timeout=PATIENCE)
        assert process.returncode == 0
