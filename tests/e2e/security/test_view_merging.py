"""A limited user's query uses the indexes behind a view, and no error in it depends on a hidden row."""
import random
import sqlite3

import pytest
from limited_users import User, start

ROWS = range(1, 61)
VIEWS = {
    "v_plain": "SELECT id, k, s FROM t WHERE k <> 7",
    "v_tenant": "SELECT id, k, s FROM t WHERE k = 3",
    "v_call": "SELECT id, k, s FROM t WHERE abs(k) <> 7",
    "v_exists": "SELECT id, k, s FROM t WHERE EXISTS (SELECT 1 FROM shown WHERE shown.k = t.k)",
    "v_list": "SELECT id, k, s FROM t WHERE k IN (SELECT k FROM shown)",
    "v_join": "SELECT id, t.k, s FROM t JOIN shown ON shown.k = t.k",
    "v_ordered": "SELECT id, t.k, s FROM t CROSS JOIN shown ON shown.k = t.k",
    "v_nested": "SELECT * FROM v_plain WHERE id > 2",
    "v_renamed": "SELECT id, k, s FROM v_join",
    "v_subquery": "SELECT * FROM (SELECT DISTINCT id, k, s FROM t WHERE k <> 7)",
    "v_outer": "SELECT id, t.k, s FROM t LEFT JOIN shown USING (k) WHERE shown.k IS NOT NULL",
    "v_union": "SELECT * FROM t WHERE k < 7 UNION ALL SELECT * FROM t WHERE k > 7",
    "v_mixed": "SELECT * FROM mine WHERE id NOT IN (SELECT id FROM t WHERE k = 7)",
    "v_empty": "SELECT id, k, s FROM t, unfilled",
}
SCHEMA = [
    "CREATE TABLE t(id INTEGER PRIMARY KEY, k INT, s TEXT)", "CREATE INDEX t_s ON t(s)", "CREATE TABLE unfilled(x)", "CREATE TABLE shown(k INT)",
    "CREATE TABLE mine(id INTEGER PRIMARY KEY, k INT, s TEXT)", "INSERT INTO shown VALUES(1), (2), (3), (8)",
    # The rows with k = 7 are hidden. Only their s is not JSON.
    "INSERT INTO t VALUES" + ",".join(f"({i}, {i % 10}, '{'x' if i % 10 == 7 else i}')" for i in ROWS),
    "INSERT INTO mine SELECT id, id, id FROM t",
    *(f"CREATE VIEW {name} AS {sql}" for name, sql in VIEWS.items()),
]
HARMLESS = ["a.id = 17", "a.id = 13", "a.k = 3", "a.k = 7", "a.s >= 'x'", "a.s > '5'", "a.id BETWEEN 5 AND 30", "(a.id = 7 OR a.s = '3')",
            "a.id IN (SELECT value FROM json_each('[3,7,13,17]'))", "a.id IN (SELECT id FROM mine)", "a.s IN (SELECT s || '' FROM mine)",
            "a.s LIKE '1%'", "a.id NOT IN (SELECT k + 1 FROM mine WHERE id < 9)"]
# Each fails on a hidden row, and on no other.
PROBES = ["json(a.s)", "json(a.s) > ''", "a.id >= json(a.s) - 0", "iif(a.k = 7, json(a.s), 1)", "NOT json_array_length(a.s)",
          "(a.id = 1 OR json(a.s))", "EXISTS (SELECT 1 FROM mine m WHERE json(a.s))", "a.id IN (SELECT json(a.s) + 0)",
          "json(a.s) IN (SELECT s FROM mine)", "(SELECT json(a.s))"]
JOINS = ["{v} a", "{v} a JOIN mine b ON b.id = a.id", "mine b JOIN {v} a ON a.id = b.k", "mine b CROSS JOIN {v} a ON a.s = b.s",
         "{v} a CROSS JOIN mine b ON b.k = a.k", "{v} a JOIN {w} b ON b.id = a.id", "{w} b CROSS JOIN {v} a ON a.k = b.k",
         "{v} a LEFT JOIN mine b ON b.id = a.id + 30", "(SELECT * FROM {v}) a", "{v} a JOIN (SELECT id, json(s) j FROM mine) b ON b.j = a.s"]


@pytest.fixture
def user(cluster, tmp_path):
    node = start(cluster, tmp_path, {"app": ["query:v_*", "query:mine*", "execute:mine"]})
    node.execute(*SCHEMA)
    return User(node, "app")


def test_queries_of_a_view_use_its_keys(user):
    for sql in ["SELECT s FROM v_plain WHERE s LIKE 'n%' AND id > 5 ORDER BY id LIMIT 10",
                "SELECT v.s FROM mine JOIN v_plain v ON v.id = mine.k WHERE mine.id = 5 AND mine.s LIKE 'n%'",
                "SELECT s FROM v_plain WHERE id IN (SELECT value FROM json_each('[1,2]'))",
                "SELECT a.s FROM v_plain a JOIN v_call b ON b.id = a.k WHERE a.id = 5",
                "SELECT s FROM v_nested WHERE id IN (SELECT k + 1 FROM mine) AND s GLOB 'n*'"]:
        plan = str(user.result("EXPLAIN QUERY PLAN " + sql)["values"])
        assert "SEARCH t USING INTEGER PRIMARY KEY" in plan and "SCAN t" not in plan and " v_" not in plan, (sql, plan)


def test_the_error_of_a_list_does_not_depend_on_a_hidden_row(user):
    for view in VIEWS:
        errors = {user.result(f"SELECT 1 FROM {view} WHERE s = '{s}' AND +id IN (SELECT json('x') FROM mine)").get("error") for s in ("x", "absent")}
        assert len(errors) == 1, view


@pytest.mark.parametrize("condition", ["+id IN (SELECT s FROM mine ORDER BY json('x'))", "+id IN (SELECT failing FROM mine_computed)"])
def test_a_list_of_one_column_may_fail_too(user, condition):
    user.node.execute("CREATE TABLE mine_computed AS SELECT 'x' AS x", "ALTER TABLE mine_computed ADD failing AS (json(x))")
    for view in VIEWS:
        assert len({user.result(f"SELECT 1 FROM {view} WHERE s = '{s}' AND {condition}").get("error") for s in ("x", "absent")}) == 1, view


@pytest.mark.parametrize("body", ["SELECT max(id) AS x FROM t HAVING json('x')", "SELECT sum(9223372036854775807) AS x FROM t",
                                  "SELECT DISTINCT id AS x FROM t ORDER BY json('x')"])
def test_the_error_of_a_joined_view_does_not_depend_on_a_hidden_row(user, body):
    user.node.execute("CREATE VIEW v_failing AS " + body)
    for view in VIEWS:
        sql = f"SELECT 1 FROM {view} a CROSS JOIN v_failing b WHERE s = ? AND b.x = a.id"
        assert len({user.result([sql, s]).get("error") for s in ("x", "absent")}) == 1, view


@pytest.mark.parametrize("body", ["SELECT s, json(s) AS j FROM t WHERE k <> 7", "SELECT s, json(s) AS j FROM t WHERE k <> 7 GROUP BY s",
                                  "SELECT s, j FROM (SELECT k, s, json(s) AS j FROM t) WHERE k <> 7", "SELECT s, json(s) AS j FROM v_join",
                                  "SELECT s, 1 AS j FROM t WHERE k < 7 UNION ALL SELECT s, json(s) FROM t WHERE k > 7"])
def test_a_column_of_a_view_is_not_computed_for_a_hidden_row(user, body):
    user.node.execute("CREATE VIEW v_computed AS " + body)
    assert "error" not in user.result("SELECT 1 FROM v_computed WHERE s BETWEEN 'w' AND 'y' AND j = 1")


@pytest.mark.parametrize("body", ["SELECT s FROM t WHERE k <> 7 AND json(s)", "SELECT DISTINCT s FROM t WHERE k <> 7 AND json(s)",
                                  "SELECT s FROM shown CROSS JOIN t ON t.k = shown.k WHERE json(s)", "SELECT s FROM v_plain WHERE json(s)",
                                  "SELECT s FROM (SELECT k, s, json(s) AS j FROM t) WHERE k <> 7 AND j"])
def test_a_query_does_not_reorder_the_conditions_of_a_view(user, body):
    user.node.execute("CREATE VIEW v_own AS " + body)
    assert len({user.result("SELECT s FROM v_own " + rest).get("error") for rest in ("", "WHERE s > 'w'", "WHERE s = '3'", "ORDER BY s")}) == 1


def test_no_automatic_index_computes_a_column_of_a_hidden_row(user):
    user.node.execute("ALTER TABLE t ADD j AS (json(s))", "CREATE VIEW v_generated AS SELECT k, j FROM t WHERE k IN (SELECT k FROM shown)")
    assert "error" not in user.result("SELECT b.j FROM mine a CROSS JOIN v_generated b ON b.k = a.k")


@pytest.mark.parametrize("condition", [
    "json_valid(s) AND s ->> '$' = 1", "(NOT json_valid(s) OR s ->> '$' = 1)", "(id = 2 OR json(s) = '1')",
    "json_valid(?1) AND id IN (SELECT value FROM json_each(?1))", "?1 = '' AND id IN (SELECT value FROM json_each(?1))"])
def test_a_term_still_protects_the_next_one(user, condition):
    user.node.execute("UPDATE t SET s = 'text' WHERE id = 2")
    sql = [f"SELECT id FROM v_plain WHERE {condition}", *["x"] * ("?" in condition)]
    result = user.result(sql)
    assert (result.get("error"), result.get("values", [])) == (None, user.node.query(sql))


def test_a_view_of_readable_tables_has_the_plans_of_an_administrator(user):
    user.node.execute("CREATE VIEW v_open AS SELECT * FROM mine WHERE k <> 7", "CREATE INDEX mine_s ON mine(s COLLATE NOCASE)")
    for sql in ["SELECT * FROM v_open WHERE s LIKE '1%'", "SELECT * FROM v_open WHERE id = (SELECT abs(-5))",
                "SELECT * FROM json_each('[1]') j JOIN v_open v ON v.id = j.value",
                "SELECT * FROM v_open a LEFT JOIN v_open b ON b.id = a.k WHERE a.id = 1 AND a.s LIKE '%1'"]:
        assert user.result("EXPLAIN QUERY PLAN " + sql)["values"] == user.node.query("EXPLAIN QUERY PLAN " + sql), sql


def test_a_constant_does_not_replace_the_columns_that_hide_a_row(user):
    user.node.execute("CREATE VIEW v_both AS SELECT t.k, shown.k AS other, s FROM t CROSS JOIN shown ON shown.k = t.k")
    assert "error" not in user.result("SELECT 1 FROM v_both WHERE k = 7 AND other = 7 AND json(s)")


@pytest.mark.parametrize("count", [200, pytest.param(20000, marks=pytest.mark.soak)])
def test_results_are_those_of_a_table_with_the_shown_rows(user, count):
    plain, copy, dice = sqlite3.connect(":memory:"), sqlite3.connect(":memory:"), random.Random(count)
    plain.executescript(";".join(SCHEMA))
    for name in "mine", *VIEWS:
        copy.execute(f"CREATE TABLE {name}(id INT, k INT, s TEXT)")
        copy.executemany(f"INSERT INTO {name} VALUES(?, ?, ?)", plain.execute(f"SELECT * FROM {name}"))
    for _ in range(count):
        terms = dice.sample(HARMLESS, dice.randrange(3)) + dice.sample(PROBES, dice.randrange(1, 3))
        dice.shuffle(terms)
        sources = dice.choice(JOINS).format(v=dice.choice(list(VIEWS)), w=dice.choice(list(VIEWS)))
        sql = f"SELECT {dice.choice(['a.id, a.s', 'count(*), max(a.id)'])} FROM {sources} WHERE {' AND '.join(terms)} ORDER BY 1"
        result = user.result(sql)
        assert (result.get("error"), result.get("values", [])) == (None, [list(row) for row in copy.execute(sql)]), sql
    plain.close()
    copy.close()
