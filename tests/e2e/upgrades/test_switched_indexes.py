"""Indexes that the frozen program computed are right after the switch, or reported as wrong."""
import pathlib
import random
import re

import pytest
import released_indexes
import releases
from conftest import SANITIZED, run, wait_until
from switching import EARLIER, KEEP, release, rules_of, sqlite_of, wait_switched

pytestmark = [pytest.mark.usefixtures("brisk"), pytest.mark.skipif(SANITIZED, reason="sanitizer builds link no frozen program")]

COLUMNS = {"a": "", "i": "INT", "r": "REAL", "n": "NUMERIC", "t": "TEXT", "c": "TEXT COLLATE NOCASE", "p": "COLLATE RTRIM", "b": "BLOB"}
ADDED = {"d": "INT DEFAULT 9007199254740993", "e": "DEFAULT 1.50", "f": "NUMERIC DEFAULT '1e2'"}
LITERALS = ["NULL", "TRUE", "FALSE", "0", "-0.0", "1", "-1", "0.1", "52.52", "1e2", "1e22", "1e23", "1e999", "-1e999", "0.30000000000000004",
            "0.3333333333333333", "123456789012345678901234567890", "9007199254740993", "9223372036854775807",
            "-9223372036854775808", "9223372036854775808", "0x10", "1_000", "''", "'a'", "'A'", "'a '", "'Äß'", "'1'", "' 1 '", "'1.0'", "'0.1'", "'1e2'",
            "'0x10'", "'inf'", "'9007199254740993'", "'9223372036854775808'", "x''", "x'31'", "x'41ff'", "x'410042'"]


def stable_sql(rnd, depth):
    """A random expression of what core/db/engine/index_sql.c calls stable."""
    def part():
        return stable_sql(rnd, depth - 1)

    if depth == 0:
        return rnd.choice([*COLUMNS, *ADDED] * 5 + LITERALS)
    return rnd.choice([
        lambda: f"({part()} {rnd.choice(['=', '<>', '<', '<=', '>', '>=', 'IS', 'IS NOT', 'AND', 'OR'])} {part()})",
        lambda: f"({part()} {rnd.choice(['IN', 'NOT IN'])} ({', '.join(rnd.sample(LITERALS, rnd.randint(1, 6)))}))",
        lambda: f"({part()} IN ({part()}, {part()}))",
        lambda: f"(({part()}, {part()}) {rnd.choice(['=', '<', 'IS'])} ({part()}, {part()}))",
        lambda: f"({part()} {rnd.choice(['ISNULL', 'NOTNULL', 'COLLATE NOCASE', 'COLLATE RTRIM'])})",
        lambda: f"{rnd.choice(['lower', 'upper', 'NOT '])}({part()})",
        lambda: stable_sql(rnd, 0)])()


def extra_entries(node, name, condition):
    return node.one(f"SELECT (SELECT sum(ncell) FROM dbstat WHERE name = '{name}') - (SELECT count(*) FROM t NOT INDEXED WHERE {condition})")


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.soak) for seed in range(1, 20))])
def test_the_indexes_that_need_no_check_are_right_after_the_switch(node, seed):
    rnd = random.Random(seed)
    values = LITERALS + ["CAST(x'41ff' AS TEXT)", "char(65, 0, 66)", "5e-324", "2.2250738585072011e-308"] + [repr(rnd.uniform(0, 1) * 10 ** rnd.randint(-30, 30)) for _ in range(30)]
    rows = [[value] * len(COLUMNS) for value in values] + [rnd.choices(values, k=len(COLUMNS)) for _ in range(100)]
    expressions = [sql for sql in (stable_sql(rnd, rnd.randint(1, 3)) for _ in range(300)) if not (" IN " in sql and "COLLATE" in sql)]
    node.start(KEEP).execute(
        f"CREATE TABLE t({', '.join(f'{name} {kind}' for name, kind in COLUMNS.items())})",
        "INSERT INTO t VALUES " + ", ".join(f"({', '.join(row)})" for row in rows),
        *(f"ALTER TABLE t ADD {name} {kind}" for name, kind in ADDED.items()),
        *(f"CREATE INDEX partial_{n} ON t(a) WHERE {sql}" for n, sql in enumerate(expressions)),
        *(f"CREATE INDEX value_{n} ON t(lower({sql}), {sql} = a)" for n, sql in enumerate(expressions) if not re.search("AND|OR|NOT|TRUE|FALSE", sql)),
        "CREATE TABLE u(j)", "CREATE INDEX checked ON u(j->>'a')")
    assert sqlite_of(node.restart()) == EARLIER
    assert wait_until(lambda: rules_of(node).get("indexes_to_check"), "the indexes") == "checked"
    wait_switched(release(node))
    assert node.query("PRAGMA integrity_check") == [["ok"]]
    assert [sql for n, sql in enumerate(expressions) if extra_entries(node, f"partial_{n}", sql)] == []


def test_a_long_list_of_indexes_says_how_many_it_omits(node):
    node.start(KEEP).execute("CREATE TABLE t(d)", *(f"CREATE INDEX by_day_{n} ON t(date(d))" for n in range(200)))
    node.restart()
    names, _, more = wait_until(lambda: rules_of(node).get("indexes_to_check"), "the indexes").partition(" and ")
    assert more == f"{200 - len(names.split(', '))} more"


def test_a_generated_column_concerns_only_the_indexes_that_use_it(node):
    uses = ["t(lower(DAY))", "t(d) WHERE t.day IS NULL", "t(d) WHERE [a \"b] > 1", "t('day')", "t(d) WHERE `later` > 1", "t(d) WHERE price = '1.5'"]
    node.start(KEEP).execute(
        'CREATE TABLE t(d, day AS (date(d)), "a ""b" AS (time(d)), later AS (day), kept AS (date(d)) STORED, daybreak, price TEXT DEFAULT 1.50)',
        *(f"CREATE INDEX uses_{n} ON {sql}" for n, sql in enumerate(uses)),
        "CREATE INDEX day ON t(lower(d))", "CREATE UNIQUE INDEX other ON t(d) WHERE daybreak IS NULL AND kept > '2026'")
    node.restart()
    assert set(wait_until(lambda: rules_of(node).get("indexes_to_check"), "the indexes").split(", ")) == {f"uses_{n}" for n in range(len(uses))}


def test_the_switch_rebuilds_the_wrong_indexes_and_no_others(node, mode):
    too_many, too_few = "date(d) = '2026-01-01'", "date(d) = '2026-01-02'"
    node.start(KEEP, *mode).execute(
        "CREATE TABLE t(d, name)", "INSERT INTO t VALUES('2026-01-01 24:00', 'Ann')", "CREATE INDEX by_day ON t(date(d))",
        f"CREATE INDEX too_many ON t(d) WHERE {too_many} -- a comment", f"CREATE INDEX too_few ON t(d) WHERE {too_few}",
        "CREATE INDEX in_list ON t(d) WHERE name IN ('ann' COLLATE NOCASE, 'x')", "CREATE INDEX still_right ON t(trim(d)) WHERE length(d)",
        "CREATE TABLE w(k PRIMARY KEY, active) WITHOUT ROWID", "CREATE INDEX still_right_too ON w(k) WHERE active",
        "CREATE TABLE x AS SELECT 1", "ALTER TABLE x ADD price TEXT DEFAULT 1.50", "CREATE INDEX by_default ON x(price)",
        "CREATE TABLE v AS SELECT 'inf' AS flag", "CREATE INDEX now_false ON v(flag) WHERE NOT flag",
        "CREATE TABLE y(k PRIMARY KEY, a, b) WITHOUT ROWID", "INSERT INTO y VALUES(1, 'inf', 0), (2, 1, 'inf')",
        "CREATE INDEX same_count ON y(k) WHERE a AND NOT b", "INSERT INTO w VALUES(1, 1), (2, 0), (3, '1')",
        "CREATE TABLE u(d, day AS (date(d)))", "INSERT INTO u SELECT d FROM t", "CREATE INDEX through_column ON u(d) WHERE day > '2026-01-01'")
    wait_switched(release(node))
    rebuilt = node.log().partition("or on extensions: ")[2].splitlines()[0]
    assert set(rebuilt.split(", ")) >= {"by_day", "too_many", "too_few", "through_column", "now_false", "by_default", "same_count"} and "still_right" not in rebuilt
    assert node.query("PRAGMA integrity_check") == [["ok"]]
    assert extra_entries(node, "too_many", too_many) == 0
    assert extra_entries(node, "in_list", "name IN ('ann' COLLATE NOCASE, 'x')") == 0


def start_directory(node, directory):
    node.data = f"{directory}/1"
    wait_switched(node.start())


def load_backup(node, directory):
    assert released_indexes.load_backup(node.start(), directory).status == 200


def restore_chain(node, directory):
    assert run("restore", "-from", releases.backup_config(directory), node.data)[0] == 0
    node.start()


def restore_chain_at_start(node, directory):
    node.start("-auto-restore", releases.backup_config(directory))
    assert not list(pathlib.Path(node.data).rglob("auto-restore.sqlite.*"))


def load_later_backup(node, directory):
    start_directory(node, directory)
    node.execute("CREATE TABLE later(a)")
    pathlib.Path(directory, "backup.db").write_bytes(node.get("/db/backup").body)
    node.stop().data = f"{directory}/2"
    load_backup(node, directory)


def load_dump(node, directory):
    dump = pathlib.Path(directory, "dump.sql").read_bytes()
    assert "error" not in node.start(KEEP).post("/db/load", dump, headers={"Content-Type": "text/plain"}).text
    wait_switched(release(node))


@pytest.mark.parametrize("way", [start_directory, load_backup, load_later_backup, restore_chain, restore_chain_at_start, load_dump])
@pytest.mark.parametrize("end", ["kill", pytest.param("stop", marks=pytest.mark.exhaustive)])
def test_rows_that_now_collide_in_a_unique_index_are_kept(node, directory, way, end):
    releases.unpack(f"{releases.TWELFTH}-indexes-colliding-{end}", directory)
    way(node, directory)
    for _ in range(2):
        assert sqlite_of(node) != EARLIER
        assert node.query("SELECT d FROM shift ORDER BY rowid") == released_indexes.DAYS
        assert node.one("SELECT count(*) FROM shift WHERE date(d) = '2026-01-02'") == 2
        assert "one_a_day" in node.get("/status?key=store.sqlite3.wrong_indexes").text
        node.kill().start(*node.flags)
