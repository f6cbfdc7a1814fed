"""No random value of a write reveals another. Each prediction inverts the generator of v1.6.0, and succeeds there."""
import itertools
import subprocess

import pytest
from conftest import BIN, VARIANT
from json_connection import Connection
from releases import TENTH, released_binary, released_launcher

MASK, GOLDEN = 2**64 - 1, 0x9e3779b97f4a7c15
MIXERS = [(30, 0xbf58476d1ce4e5b9), (27, 0x94d049bb133111eb), (31, 1)]
ACCOUNT = "CREATE TABLE account(name, id DEFAULT (hex(randomblob(16))), token DEFAULT (hex(randomblob(32))))"
EXTENSION = """
#include <sqlite3ext.h>
SQLITE_EXTENSION_INIT1
static void secret(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    char bytes[32];
    sqlite3_randomness(sizeof bytes, bytes);
    sqlite3_result_blob(c, bytes, sizeof bytes, SQLITE_TRANSIENT);
}
int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api)
{
    SQLITE_EXTENSION_INIT2(api);
    return sqlite3_create_function(db, "secret", 0, SQLITE_UTF8, 0, secret, 0, 0);
}
"""
APPLICATION = """
import sqlite3
db = sqlite3.connect('app.db')
for rows in 5, 1, 1, 1:
    for _ in range(rows):
        db.execute("INSERT INTO account(name) VALUES('a') RETURNING id").fetchall()
    db.commit()
"""


def rotate(x, bits):
    return (x << bits | x >> 64 - bits) & MASK


def outputs(a, b, c, d):
    """xoshiro256**."""
    while True:
        yield rotate(b * 5 & MASK, 7) * 9 & MASK
        a, b, c, d = a ^ d ^ b, b ^ c ^ a, c ^ a ^ b << 17 & MASK, rotate(d ^ b, 45)


def second_word(output):
    return rotate(output * pow(9, -1, 2**64) & MASK, 57) * pow(5, -1, 2**64) & MASK


def stream(seed, count):
    """So many words of a seed's values, as hex() shows them."""
    def splitmix(x):
        for shift, factor in MIXERS:
            x = (x ^ x >> shift) * factor & MASK
        return x

    words = outputs(*(splitmix(seed + i * GOLDEN & MASK) for i in range(1, 5)))
    return b"".join(word.to_bytes(8, "little") for word in itertools.islice(words, count)).hex().upper()


def seed_of(value):
    """From the first eight bytes of a statement's values."""
    x = second_word(int.from_bytes(bytes.fromhex(value[:16]), "little"))
    for shift, factor in reversed(MIXERS):
        x = x * pow(factor, -1, 2**64) & MASK
        x ^= x >> shift ^ x >> 2 * shift
    return x - 2 * GOLDEN & MASK


def of_statement(number):
    """What distinguishes the seed of a request's statement, counted from 1."""
    product = (number + 1) * GOLDEN
    return product & MASK ^ product >> 64


def follows(seen, secret):
    return secret in stream(seed_of(seen), 5000)


def token_from_id(node):
    node.execute("INSERT INTO account(name) VALUES('a')")
    return follows(*node.query("SELECT id, token FROM account")[0])


def key_from_its_start(node):
    node.execute("INSERT INTO account VALUES('a', 1, hex(randomblob(64)))")
    token = node.one("SELECT token FROM account")
    return follows(token[:16], token[16:])


def later_rows_of_an_update(node):
    node.execute("WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1000) INSERT INTO account(name) SELECT i FROM n",
                 "UPDATE account SET token = hex(randomblob(32))")
    (own,), *others = node.query("SELECT token FROM account")
    predicted = stream(seed_of(own), 4000)
    return any(token in predicted for token, in others)


def requests_of_a_queued_batch(node):
    for name in range(4):
        assert node.post("/db/execute?queue", [["INSERT INTO account(name) VALUES(?)", name]]).status == 200
    node.wait_rows("SELECT count(*) FROM account", [[4]])
    (own, _), *others = node.query("SELECT id, token FROM account")
    predicted = "".join(stream(seed_of(own) ^ of_statement(1) ^ of_statement(number), 6) for number in range(2, 9))
    return any(token in predicted for _, token in others)


def write_of_a_transaction(node):
    db = Connection(node)
    (seen,), = db.run("BEGIN", "INSERT INTO account(name) VALUES('a') RETURNING id")
    db.run("COMMIT")
    return follows(seen, node.one("SELECT token FROM account"))


def read_of_a_transaction(node):
    return follows(*Connection(node).run("BEGIN", "DELETE FROM account", "SELECT hex(randomblob(16)), hex(randomblob(32))")[0])


def statement_with_the_commit(node):
    Connection(node).run("BEGIN", "INSERT INTO account(name) VALUES('a')", "COMMIT")
    return follows(*node.query("SELECT id, token FROM account")[0])


def load_of_sql_text(node):
    assert "error" not in node.post("/db/load", "INSERT INTO account(name) VALUES('a');").text
    return follows(*node.query("SELECT id, token FROM account")[0])


def value_of_an_extension(node):
    node.execute("INSERT INTO account VALUES('a', hex(secret()), hex(secret()))")
    return follows(*node.query("SELECT id, token FROM account")[0])


def later_transactions_of_a_launcher(node):
    subprocess.run([node.launcher, "--nodes", f"127.0.0.1:{node.http}", "--db", "app.db", "--", "/usr/bin/python3", "-c", APPLICATION],
                   cwd=node.data + "/..", check=True)
    rows = node.query("SELECT id, token FROM account")
    # The launcher sets the lowest bit of each seed. Four consecutive outputs give its generator's state.
    seeds = [seed_of(seen) ^ of_statement(1) for seen, _ in rows[1:5]]
    for bits in itertools.product([0, 1], repeat=4):
        b0, b1, b2, b3 = (second_word(seed ^ bit) for seed, bit in zip(seeds, bits, strict=True))
        c1 = b1 ^ b0 ^ b0 << 17 & MASK
        a1 = b2 ^ b1 ^ c1
        a2 = b3 ^ b2 ^ c1 ^ a1 ^ b1 << 17 & MASK
        later = itertools.islice(outputs(a1, b1, c1, a2 ^ a1 ^ b1), 40)
        predicted = "".join(stream((seed | 1) ^ of_statement(1), 6) for seed in later)
        if any(token in predicted for _, token in rows[5:]):
            return True
    return follows(*rows[0])


PREDICTIONS = [token_from_id, key_from_its_start, later_rows_of_an_update, requests_of_a_queued_batch, write_of_a_transaction,
               read_of_a_transaction, statement_with_the_commit, load_of_sql_text, value_of_an_extension, later_transactions_of_a_launcher]


def successful_predictions(node, directory, launcher):
    subprocess.run(["cc", "-shared", "-fPIC", "-o", f"{directory}/secret.so", "-x", "c", "-"], input=EXTENSION, text=True, check=True)
    # The queue flushes when four requests have arrived.
    node.start("-extensions-path", f"{directory}/secret.so", "-write-queue-batch-size=4", "-write-queue-timeout=1h").execute(ACCOUNT)
    node.launcher = launcher
    return [predict for predict in PREDICTIONS if node.execute("DELETE FROM account") and predict(node)]


@pytest.mark.skipif(VARIANT == "tsan", reason="Python cannot load TSan with the launcher's library")
def test_no_prediction_succeeds(node, directory):
    assert successful_predictions(node, directory, f"{BIN}/rqlite-run") == []


@pytest.mark.soak
def test_every_prediction_succeeds_on_v1_6_0(node, directory):
    node.program = released_binary(TENTH)
    assert successful_predictions(node, directory, released_launcher(TENTH)) == PREDICTIONS


@pytest.mark.soak
def test_the_launcher_of_v1_6_0_is_no_longer_predictable(node, directory):
    assert successful_predictions(node, directory, released_launcher(TENTH)) == []
