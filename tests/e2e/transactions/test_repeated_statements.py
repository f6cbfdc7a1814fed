"""A transaction's log entry holds the SQL of a repeated statement once."""
import contextlib
import random
import sqlite3

import pytest

from chaos import SEED
from conftest import wait_until
from test_history import Backup
from test_transactions import TABLE, begin

SMALL = ["-tx-max-memory", str(16 << 20)]  # a sixteenth of the default
BULK = "CREATE TABLE bulk(id INTEGER PRIMARY KEY, name TEXT, n INTEGER)"
INSERT = "INSERT INTO bulk VALUES (?, ?, ?)"
CHECKSUM = "SELECT count(*), total(n) FROM bulk WHERE name = 'name ' || id"


def rows(first, end):
    return ((i, f"name {i}", i) for i in range(first, end))


def batches(count):
    return ([[INSERT, *row] for row in rows(i, min(i + 1000, count))] for i in range(0, count, 1000))


def checksum(count):
    return [[count, count * (count - 1) // 2]]


def load_until_refused(node, count):
    tx = begin(node)
    for batch in batches(count):
        if (response := tx.send(*batch)).status != 200:
            return response
    return tx.send("COMMIT")


def test_a_sixteenth_of_the_memory_holds_a_sixteenth_of_a_million_rows(node):
    node.start(*SMALL).execute(BULK)
    refusal = load_until_refused(node, 500_000)
    assert refusal.status == 413 and refusal.text.startswith("transaction too large") and "-tx-max-memory" in refusal.text
    assert node.query(CHECKSUM) == checksum(0)
    assert load_until_refused(node, 62_500).results == [{}]
    assert node.query(CHECKSUM) == checksum(62_500)


@pytest.mark.soak
@pytest.mark.parametrize("mib", [290, 400])
def test_a_node_with_little_memory_commits_all_rows_or_none(node, mode, mib):
    node.start(command=["prlimit", f"--as={mib << 20}", *node.command(*mode)]).execute(BULK)
    response = load_until_refused(node, 1_000_000)
    print(response)
    assert response.status == 200 or "memory" in response.text
    assert node.query(CHECKSUM) == checksum(1_000_000 if response.outcome == [{}] else 0)
    wait_until(lambda: node.post("/db/execute", ["REPLACE INTO bulk(id) VALUES (0)"]).outcome, "a small write")


def test_alternating_statements_share_their_sql_and_names(node):
    node.start(*SMALL).execute(TABLE)
    name = "n" * 2000
    tx = begin(node)
    for _ in range(10):
        tx.run(*[[f"INSERT INTO t(v) VALUES (:{name} + {i % 5})", {name: 1}] for i in range(300)])
    tx.commit()
    assert node.query("SELECT count(*), sum(v) FROM t") == [[3000, 9000]]


def test_each_repetition_has_its_own_random_values(node):
    node.start().execute(TABLE, "INSERT INTO t VALUES (9223372036854775807, NULL)")  # later rowids are random
    tx = begin(node, *["INSERT INTO t(v) VALUES (random()), (random()); INSERT INTO t(v) VALUES (random())"] * 200)
    seen = tx.rows("SELECT * FROM t")
    tx.commit()
    assert node.query("SELECT * FROM t") == seen and node.one("SELECT count(DISTINCT v) FROM t") == 600


def seed_of(blob):
    """Inverts the first output of core/base/rand.c, up to a constant."""
    def divide(x, factor):
        return x * pow(factor, -1, 2**64) % 2**64

    def unshift(x, bits):
        return x ^ x >> bits ^ x >> 2 * bits

    x = divide(int.from_bytes(bytes.fromhex(blob), "little"), 9)
    x = divide(x >> 7 | x % 128 << 57, 5)
    x = unshift(divide(unshift(divide(unshift(x, 31), 0x94d049bb133111eb), 27), 0xbf58476d1ce4e5b9), 30)
    return (x - 2 * 0x9e3779b97f4a7c15) % 2**64


def test_a_random_value_does_not_reveal_those_of_other_statements(node):
    node.start().execute(TABLE)
    begin(node, *["INSERT INTO t(v) VALUES (hex(randomblob(8)))"] * 100).commit()
    low_bits = [seed_of(value) % 16 for value, in node.query("SELECT v FROM t ORDER BY id")]
    assert low_bits[16:] != low_bits[:-16]  # as they would be if the seeds were evenly spaced


def test_a_changed_result_of_a_repetition_is_a_conflict(node):
    node.start().execute(BULK)
    tx = begin(node, *next(batches(10)))
    node.execute([INSERT, 7, "other", 0])
    tx.refused(409, "transaction conflict")
    assert node.query("SELECT name FROM bulk") == [["other"]]


def test_a_restart_and_a_restore_give_the_rows_of_sqlite(node, directory):
    print(f"SEED={SEED}")
    rand, backup = random.Random(SEED), Backup(directory)
    schema = "CREATE TABLE t(k INTEGER PRIMARY KEY, v)"
    node.start(*backup.flags).execute(schema)
    wait_until(lambda: backup.links("base"), "the base backup")
    statements = []
    for _ in range(1000):
        key, value = rand.randrange(100), rand.choice([None, -2**63, 2**63 - 1, 0, 0.5, "", "é" * 100])
        statements.append(rand.choice([
            ("INSERT INTO t(v) VALUES (?)", [value]), ("SELECT v FROM t WHERE k = ?", [key]), (f"UPDATE t SET v = ? WHERE k = {key}", [value]),
            ("REPLACE INTO t VALUES (:k, :v)", {"k": key, "v": value}), ("REPLACE INTO t VALUES (:k, :v)", {"v": value, "k": key})]))
    with contextlib.closing(sqlite3.connect(":memory:")) as model:
        for statement in (schema, []), *statements:
            model.execute(*statement)
        expected = dict(model.execute("SELECT * FROM t"))
    sent = [[sql, args] if isinstance(args, dict) else [sql, *args] for sql, args in statements]
    begin(node, *sent[:-5]).commit(*sent[-5:])
    assert wait_until(lambda: backup.try_restore()[1], "the transaction's backup") == expected
    assert dict(node.kill().start().query("SELECT * FROM t")) == expected
