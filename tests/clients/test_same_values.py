"""Seeded SQL returns the same values through JSON, gRPC and the C client. SEED selects another run."""
import os
import random
import sqlite3
import subprocess
from pathlib import Path

import rqlited
from conftest import BIN, ROOT, VARIANT
from driver_fixtures import hosts
from stock_stubs import Client  # fails to import if the client's checked-in stubs are out of date

FROM_C = [lambda _: None, int, float.fromhex, lambda text: bytes.fromhex(text).decode(), bytes.fromhex]
EXPRESSIONS = ["i", "r", "s", "b", "i / 3", "i % 1000", "r / 7", "s || i", "hex(b)", "length(s)", "typeof(r)", "i < r"]


def random_row(rng):
    row = (rng.choice([-2**63, 2**63 - 1, 2**53 + 1, 0, rng.getrandbits(64) - 2**63]),
           rng.choice([5e-324, 1.7976931348623157e308, 1.0, rng.uniform(-1, 1) * 10.0**rng.randint(-300, 300)]),
           "".join(rng.choices("a\0\n\"\\<é\u2028😀", k=rng.randrange(9))), rng.randbytes(rng.randrange(9)))
    return [None if rng.random() < 0.1 else value for value in row]


def flat(rows):
    return [value for row in rows for value in row]


def from_json(value, expected):
    """JSON has one type of number, and blob_array returns lists."""
    return float(value) if isinstance(expected, float) else bytes(value) if isinstance(value, list) else value


def test_all_protocols_return_the_values_of_sqlite(cluster, tmp_path):
    rng, node = random.Random(os.environ.get("SEED", "1")), cluster.start(2).follower()
    program, lib = tmp_path / "print_values", Path(BIN).with_name("lib")
    sanitizer = {"asan": ["-fsanitize=address,undefined"], "tsan": ["-fsanitize=thread"]}.get(VARIANT, [])
    subprocess.check_call(["cc", *sanitizer, Path(__file__).with_name("print_values.c"), f"-I{ROOT}/clients/c/include",
                           f"-L{lib}", f"-Wl,-rpath,{lib}", "-lrqlite", "-o", program])
    db, reference, rows = rqlited.connect(hosts(node)), sqlite3.connect(":memory:"), [random_row(rng) for _ in range(3000)]
    for connection in db, reference:
        connection.execute("CREATE TABLE t(i INTEGER, r REAL, s TEXT, b BLOB)").executemany("INSERT INTO t VALUES (?, ?, ?, ?)", rows)
        connection.commit()
    queries = [f"SELECT {', '.join(rng.sample(EXPRESSIONS, 4))} FROM t WHERE rowid % {rng.randint(2, 40)} = 0 "
               f"ORDER BY {rng.randint(1, 4)}, rowid" for _ in range(20)]
    for sql in ["SELECT * FROM t", *queries]:
        expected = flat(reference.execute(sql))
        lines = subprocess.check_output([program, f"127.0.0.1:{node.raft}", sql], text=True).split()
        for name, values in {
            "Python": flat(db.execute(sql)),
            "stubs": flat(Client(node).query(sql).rows),
            "C": [FROM_C[int(line[0])](line[2:]) for line in lines],
            "JSON": [from_json(*pair) for pair in zip(flat(node.query(sql, params="?blob_array")), expected, strict=True)],
        }.items():
            assert list(map(repr, values)) == list(map(repr, expected)), (name, sql)
