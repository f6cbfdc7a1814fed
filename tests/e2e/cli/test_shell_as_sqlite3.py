# A script ends as it does in the sqlite3 shell, or with status 1 and as it would if it were cut off behind one of its lines.
#
#     ROUNDS=5000 SEED=7 python3 -m pytest tests/e2e/cli/test_shell_as_sqlite3.py -k random
import os
import random
import shutil
import subprocess

import pytest

from test_shell import RQLITE, server, shell  # noqa: F401
from test_shell_loses_nothing import ways  # noqa: F401

pytestmark = pytest.mark.skipif(not RQLITE or not shutil.which("sqlite3"), reason="needs rqlite and sqlite3")

START = """CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p ON DELETE CASCADE);
CREATE TABLE t(a CHECK(a<>'bad')); CREATE TABLE arch(a); CREATE TABLE log(n);
INSERT INTO p VALUES(1),(2); INSERT INTO c VALUES(1),(2); INSERT INTO t VALUES('x'),('X');"""
DEFERRING = """CREATE TABLE d(p REFERENCES p DEFERRABLE INITIALLY DEFERRED); CREATE TABLE e(p REFERENCES p ON DELETE RESTRICT);
CREATE TABLE f(p REFERENCES p); CREATE VIRTUAL TABLE r USING rtree(id, a, b); INSERT INTO p VALUES(3); INSERT INTO e VALUES(3);"""
COUNTING = """CREATE VIEW told AS SELECT n FROM counted; CREATE VIEW counted AS SELECT changes() AS n;
CREATE TRIGGER g AFTER DELETE ON c BEGIN INSERT INTO arch VALUES('gone'); END;
CREATE TRIGGER h BEFORE INSERT ON arch WHEN new.a='asks' BEGIN INSERT INTO log VALUES(changes()); END;"""
RESET_COUNTERS = "INSERT INTO log(rowid) VALUES(0); DELETE FROM log; DELETE FROM log;"
SETTINGS = ["recursive_triggers", "legacy_alter_table", "case_sensitive_like", "ignore_check_constraints"]
SCHEMA = "SELECT type || ' ' || name || ' ' || coalesce(sql LIKE '%REFERENCES \"p2\"%', 0) FROM main.sqlite_schema ORDER BY 1"
STATE = [SCHEMA, "SELECT 'version ' || user_version FROM pragma_user_version"] + [
    f"SELECT '{name} ' || quote({column}) FROM main.{name}"
    for name, column in (("p", "id"), ("p2", "id"), ("c", "p"), ("t", "a"), ("arch", "a"), ("log", "n"),
                         ("d", "p"), ("e", "p"), ("f", "p"), ("r", "id"))]


def prefixes_in_sqlite3(start, keys, lines):
    """The state behind no line, the first, the first two, ... all."""
    text = ""
    for n in range(len(lines) + 1):
        text += "\n".join([".open :memory:", start, RESET_COUNTERS, f"PRAGMA foreign_keys={keys};",
                           ".output /dev/null", *lines[:n], "ROLLBACK;", ".output", ".headers off", *(sql + ";" for sql in STATE), ".print ===", ""])
    out = subprocess.run(["sqlite3"], input=text, capture_output=True, text=True).stdout
    return [state.splitlines() for state in out.split("===\n")[:-1]]


def compare(node, tmp_path, lines, keys, way, start=START):
    """Gives the status."""
    drops = [f"DROP {kind} IF EXISTS {name}" for kind, name in node.query("SELECT type, name FROM sqlite_schema")]
    node.execute("PRAGMA foreign_keys=0", *drops, "PRAGMA user_version=0", *(f"PRAGMA {name}=0" for name in SETTINGS), start,
                 f"PRAGMA foreign_keys={keys}")
    status, out = ways(node, tmp_path, "\n".join(lines) + "\n")[way]()
    state = [row[0] for result in node.post("/db/query", STATE).results for row in result.get("values", [])]
    wanted = prefixes_in_sqlite3(start, keys, lines)
    story = "\n".join([f"by {way}, keys={keys}, start={start[len(START):][:16]}:", *lines, out, f"{state}", f"{wanted[-1]}"])
    assert (status == 0 and state == wanted[-1]) or (status == 1 and state in wanted and "rr" in out.lower()), story
    return status


def switch(r, name):
    value = r.choice(["ON", "OFF"] * 8 + ["1", "0", "yes", "'no'", "[off]", "`off`", '"true"', "00", "disable", "2", "-1", "256", "'of''f'"])
    name = r.choice([name] * 8 + [name.upper(), f"main.{name}", f"[{name}]", f"'temp'.\"{name}\"", f"nosuch.{name}"])
    return r.choice(["PRAGMA %s=%s;"] * 20 + ["pragma %s (%s);", "PRAGMA /* */ %s = %s ;", "PRAGMA %s==%s;", "PRAGMA %s=%s now;",
                                              "PRAGMA %s(%s;", "EXPLAIN PRAGMA %s=%s;"]) % (name, value)


CONTROL = ["BEGIN;", "COMMIT;", "ROLLBACK;", "END TRANSACTION;", "SAVEPOINT s;", "SAVEPOINT 'a''b';", "RELEASE s;", "RELEASE [a'b];",
           "ROLLBACK TO s;", "ROLLBACK TRANSACTION x TO SAVEPOINT \"S\";", "ROLLBACK TRANSACTION s;"]
MISTYPED = ["ROLLBACK s;", "ROLLBACK TRAN;", "ROLLBACK SAVEPOINT s;", "ROLLBACK TO;", "COMMIT WORK;", "COMMIT TRANSACTION 1;", "END IF;",
            "ROLLBACK TRANSACTION ALL;", "BEGIN WORK;", "BEGIN TRANSACTION TO s;", "SAVEPOINT;", "SAVEPOINT SAVEPOINT s;", "RELEASE s now;",
            "RELEASE SAVEPOINT;", "ROLBACK;", "PRAGMA journal_mode=WAL DELETE FROM c;", "VACUUM main DELETE FROM c;", "DETACH m DELETE FROM c;",
            "DROP TABLE t now;", "PRAGMA encoding='UTF-16' DELETE FROM c;"]
WRITES = ["DELETE FROM p WHERE id=1;", "DELETE FROM p;", "INSERT INTO c VALUES(99);", "INSERT INTO p VALUES(NULL);", "DELETE FROM t;",
          "INSERT INTO arch SELECT * FROM t;", "INSERT INTO arch SELECT '' || a FROM t;", "DELETE FROM t WHERE a LIKE 'x';",
          "INSERT INTO t VALUES('y');", "INSERT INTO t VALUES('bad');", "UPDATE t SET a=a||'.';", "INSERT INTO arch VALUES('asks');"]
ASKING = ["INSERT INTO log VALUES(changes());", "INSERT INTO p VALUES(NULL); INSERT INTO log VALUES(last_insert_rowid());",
          "INSERT INTO log SELECT n FROM told;", "SELECT count(*) FROM t;"]
TEMPORARY = ["CREATE TEMP TABLE t(a);", "CREATE TABLE temp.[T](a);", "CREATE TEMP TABLE p(id INTEGER PRIMARY KEY);", "DROP TABLE t;",
             "DROP TABLE IF EXISTS temp.t;", "DROP VIEW IF EXISTS t;", "DROP INDEX IF EXISTS t;", "DROP TRIGGER IF EXISTS t;", "DROP TABLE p;",
             "CREATE TEMP VIEW t AS SELECT 'v' AS a;", "CREATE TEMP TABLE k(a); ALTER TABLE k RENAME TO t;",
             "CREATE TEMP TABLE t(a); ALTER TABLE t RENAME TO k;", "CREATE TEMP TABLE \"t\"\"x\"(a);",
             "CREATE TEMP TRIGGER t AFTER DELETE ON main.t BEGIN INSERT INTO arch VALUES(old.a); END;",
             "ATTACH ':memory:' AS m; CREATE TABLE m.t(a);", "DETACH m;", "INSERT INTO arch SELECT count(*) FROM m.t;"]
OTHER = ["ALTER TABLE p RENAME TO p2;", "INSERT INTO p2 VALUES(7);", "VACUUM;", "PRAGMA user_version(5);", "PRAGMA synchronous=OFF;",
         "PRAGMA foreign_keys;", "PRAGMA ignore_check_constraints;", ".headers on"]


DEFER, NO_LONGER = "PRAGMA defer_foreign_keys=ON;", "PRAGMA defer_foreign_keys=OFF;"
TIES = ["CREATE TEMP TABLE z(a);", "PRAGMA recursive_triggers=ON;", "SELECT 1;"]
OWING = [DEFER, DEFER, NO_LONGER, "INSERT INTO d VALUES(9);", "INSERT INTO f VALUES(9);", "REPLACE INTO p VALUES(9);", "REPLACE INTO p VALUES(9);",
         "DELETE FROM p WHERE id>2;", "INSERT OR IGNORE INTO p VALUES(3);", "DELETE FROM d;", "DELETE FROM f;", "DELETE FROM t WHERE a LIKE 'x';",
         "INSERT INTO r VALUES(NULL, 1, 2);"]
LIKE = ["PRAGMA case_sensitive_like=ON;", "PRAGMA case_sensitive_like=OFF;"]  # in no transaction, where an R*Tree is in SQLite's way


def deferring_lines(r):
    lines = [r.choice(TIES)]
    for _ in range(r.randint(2, 5)):
        begin, end = r.choice([("BEGIN;", "COMMIT;")] * 2 + [("BEGIN;", "ROLLBACK;"), ("SAVEPOINT s;", "RELEASE s;")])
        lines += [begin, *r.choices(OWING, k=r.randint(1, 3)), end] if r.random() < 0.4 else [r.choice(OWING + LIKE)]
    return lines


@pytest.mark.soak
def test_random_scripts_defer_keys_as_in_sqlite3_or_are_refused(server, tmp_path):
    rounds, seed, done = int(os.environ.get("ROUNDS", 20)), int(os.environ.get("SEED", 1)), 0
    for n in range(rounds):
        r = random.Random(f"{seed} {n}")
        done += compare(server, tmp_path, deferring_lines(r), 1, r.choice(["pipe", "file", "read"]), START + DEFERRING) == 0
    assert done > rounds / 5, "to refuse all is no art"


@pytest.mark.parametrize("tie", TIES[:2])
@pytest.mark.parametrize("name, status, text", [
    ("COMMIT checks", 1, f"BEGIN;|{DEFER}|INSERT INTO f VALUES(9);|COMMIT;|{NO_LONGER}"),
    ("and ends deferring", 1, f"BEGIN;|{DEFER}|COMMIT;|DELETE FROM p WHERE id=3;|INSERT INTO p VALUES(3);"),
    ("so does a statement by itself", 1, "INSERT INTO d VALUES(9);|INSERT INTO p VALUES(9);"),
    ("what is mended in time is taken", 0, f"{DEFER}|BEGIN;|INSERT INTO f VALUES(9);|INSERT INTO d VALUES(9);|INSERT INTO p VALUES(9);|COMMIT;"),
    ("LIKE changes beside an R*Tree", 0, f"INSERT INTO r VALUES(1, 1, 2);|{LIKE[0]}|DELETE FROM t WHERE a LIKE 'x';"),
])
def test_keys_are_checked_where_a_file_would(server, tmp_path, tie, name, status, text):
    assert compare(server, tmp_path, [tie, *text.split("|")], 1, "file", START + DEFERRING) == status


def test_keys_may_be_deferred_before_begin(server, tmp_path):
    lines = [DEFER, "BEGIN;", "INSERT INTO f VALUES(9);", "INSERT INTO p VALUES(9);", "COMMIT;", "PRAGMA foreign_keys=OFF;", "DELETE FROM p;"]
    assert compare(server, tmp_path, lines, 1, "pipe", START + DEFERRING) == 0


def some_lines(r, weights, n, depth=0):
    """Transactions and savepoints mostly come in pairs: else hardly any script would run."""
    lines = []
    for kind in r.choices(range(10), weights, k=n):
        if kind == 0 and depth < 2:
            begin, *ends = r.choice([("BEGIN;", "COMMIT;", "ROLLBACK;"), ("BEGIN TRANSACTION mig;", "COMMIT TRANSACTION mig;")] * (depth == 0) +
                                    [("SAVEPOINT s;", "RELEASE s;", "ROLLBACK TO s; RELEASE s;")])
            lines += [begin, *some_lines(r, weights, r.randint(1, 3), depth + 1), r.choice(ends)]
        elif kind in (1, 2):
            lines.append(switch(r, "foreign_keys" if kind == 1 else r.choice(SETTINGS)))
        else:
            lines.append(r.choice([WRITES, CONTROL, MISTYPED, ASKING, TEMPORARY, OTHER, WRITES][max(kind - 3, 0)]))
    return lines


@pytest.mark.soak
def test_random_scripts_end_as_in_sqlite3_or_are_refused(server, tmp_path):
    rounds, seed, done = int(os.environ.get("ROUNDS", 40)), int(os.environ.get("SEED", 1)), 0
    for n in range(rounds):
        r = random.Random(f"{seed} {n}")
        weights = [3, *(r.choice([0, w]) for w in (4, 2)), 3, *(r.choice([0, w]) for w in (1, 0.5, 2, 5, 2)), 2]
        lines = "\n".join(some_lines(r, weights, r.randint(2, 6))).replace("(NULL); ", "(NULL);\n").splitlines()
        keys, start = r.randint(0, 1), START + r.choice(["", "", COUNTING])
        done += compare(server, tmp_path, lines, keys, r.choice(["pipe", "file", "read"]), start) == 0
        said = [line.upper() for line in lines if "foreign_keys" in line.lower()]
        if not said or (len(said) > 1 and lines[0] == "PRAGMA foreign_keys=OFF;" and lines[1] in WRITES):
            assert server.one("PRAGMA foreign_keys") == keys, lines
    assert done > rounds / 5, "to refuse all is no art"


@pytest.mark.parametrize("name, keys, status, text", [
    ("a mistyped ROLLBACK ends nothing", 0, 1, "BEGIN;|INSERT INTO arch SELECT * FROM t;|SAVEPOINT s;|ROLLBACK s;|DELETE FROM t;|COMMIT;"),
    ("nor does that of another SQL", 0, 1, "BEGIN;|ROLLBACK TRAN;|DELETE FROM t;|ROLLBACK;"),
    ("a transaction may have a name", 0, 0, "BEGIN TRANSACTION mig;|DELETE FROM t;|COMMIT TRANSACTION mig;"),
    ("keys come on within one request", 0, 0, "PRAGMA recursive_triggers=ON;|PRAGMA foreign_keys=ON;|DELETE FROM p;"),
    ("and for half of a script", 0, 0, "CREATE TEMP TABLE k(a);|DELETE FROM p WHERE id=1;|PRAGMA foreign_keys=ON;|DELETE FROM p;"),
    ("keys matter to ALTER", 1, 0, "PRAGMA foreign_keys=ON;|PRAGMA legacy_alter_table=ON;|ALTER TABLE p RENAME TO p2;|PRAGMA foreign_keys=OFF;|INSERT INTO p2 VALUES(7);"),
    ("a value may have any quotes", 1, 0, "CREATE TEMP TABLE k(a);|PRAGMA foreign_keys=[off];|DELETE FROM p;"),
    ("an unknown value is not guessed", 1, 1, "PRAGMA foreign_keys=disable;|DELETE FROM p;"),
    ("a PRAGMA is skipped only if that is all", 0, 1, "PRAGMA journal_mode=WAL INSERT INTO arch SELECT * FROM t;"),
    ("a setting outlives ROLLBACK", 0, 0, "BEGIN;|PRAGMA case_sensitive_like=ON;|ROLLBACK;|DELETE FROM t WHERE a LIKE 'x';"),
    ("a PRAGMA that writes does not", 0, 0, "BEGIN;|PRAGMA user_version(5);|ROLLBACK;"),
    ("a DROP that is undone is none", 0, 0, "BEGIN;|CREATE TEMP TABLE p(x);|SAVEPOINT s;|DROP TABLE p;|ROLLBACK TO s;|COMMIT;|DELETE FROM p;"),
    ("nor is a CREATE", 0, 0, "BEGIN;|CREATE TEMP TABLE c(x);|ROLLBACK;|DROP TABLE c;"),
    ("an empty text hides no name", 0, 0, "BEGIN;|CREATE TEMP TABLE t(a);|COMMIT;|INSERT INTO arch SELECT '' FROM t;"),
])
def test_what_was_guessed_wrong_once(server, tmp_path, name, keys, status, text):
    for way in "pipe", "file":
        assert compare(server, tmp_path, text.split("|"), keys, way) == status, way


@pytest.mark.parametrize("asks", ["INSERT INTO arch VALUES('asks');", "INSERT INTO log SELECT n FROM told;"])
def test_triggers_and_views_that_were_there_may_ask_for_changes(server, tmp_path, asks):
    for way in "pipe", "file":
        assert compare(server, tmp_path, ["DELETE FROM t;", asks], 0, way, START + COUNTING) == 0


def test_a_script_that_switches_keys_both_ways_leaves_them_as_they_were(server, tmp_path):
    off, on, first, second = "PRAGMA foreign_keys=off;", "PRAGMA foreign_keys=on;", "DELETE FROM p WHERE id=1;", "DELETE FROM p;"
    for lines in ([off, "BEGIN;", first, "COMMIT;", on], [on, first, off, second], [off, first, on, second], [on, first, off],
                  [off, first, on, second, "ROLLBACK now;"]):
        for keys in 0, 1:
            assert compare(server, tmp_path, lines, keys, "read") == (lines[-1] == "ROLLBACK now;")
            assert server.one("PRAGMA foreign_keys") == keys, lines


def test_output_off_makes_no_file(server, tmp_path):
    done = shell(*server.address, ".output off", cwd=tmp_path)
    assert (done.returncode, (tmp_path / "off").exists()) == (0, False)
