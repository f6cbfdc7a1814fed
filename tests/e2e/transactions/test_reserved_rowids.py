"""Concurrent inserts do not conflict [transactions#rowids-time-and-randomness]."""
import pytest

from json_connection import Connection


@pytest.mark.parametrize("tables", [["history", "orders"], [f"t{i}" for i in range(700)]], ids=["two", "hundreds"])
def test_inserts_do_not_conflict_whatever_their_tables_are_named(node, tables):
    node.start().execute(*(f"CREATE TABLE {name}(a)" for name in tables), params="?transaction")
    a, b = Connection(node), Connection(node)
    a.run("BEGIN", "SELECT 1 FROM sqlite_schema LIMIT 0")
    b.run("BEGIN")
    for value, connection in enumerate([b, a]):
        connection.run(*(f"INSERT INTO {name} VALUES({value})" for name in tables))
        connection.run("COMMIT")
    assert node.query(f"SELECT a FROM {tables[0]} ORDER BY rowid") == [[0], [1]]
