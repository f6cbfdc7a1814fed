"""SQL means here what it means in plain SQLite: the same rows, types, errors and counts.

Random statements go to both.  SEED repeats a run, ROUNDS makes it longer.  What differs on purpose is in docs/reference/sql.md.
"""
import os
import random
import re

import pytest

from conftest import SANITIZED
from plain_sqlite import plain, plain_program, same  # noqa: F401 (fixtures)
from sql_generator import BASE, FAIL, Generator
from test_same_everywhere import listed

SEED = int(os.environ.get("SEED") or 1)
ROUNDS = int(os.environ.get("ROUNDS") or 0) or (6 if SANITIZED else 60)
TIME = {"date", "time", "datetime", "julianday", "unixepoch", "strftime", "timediff", "current_date", "current_time", "current_timestamp"}
ROUNDED = set("sin cos tan asin acos atan atan2 sinh cosh tanh asinh acosh atanh exp ln log log2 log10 pow power".split())
OURS = TIME | ROUNDED | {"random", "randomblob", "total_changes", "changes", "geopoly_debug", "fts5_locale", "zeroblob"}


def difference(want, got):
    """For people: the first rows that differ, or all."""
    rows = [pair for pair in zip(want.get("values", []), got.get("values", [])) if not same(*pair)]
    return "SQLite: %.900r\nhere: %.900r" % (rows[0] if rows else (want, got))


class Still(Generator):
    """Without time, chance and the last digit of a logarithm, which a node decides in its own way."""

    def __init__(self, rnd, functions):
        super().__init__(rnd, [f for f in functions if f[0] not in OURS and f[0] not in FAIL], [], [])
        self.kinds = [(n, k) for n, k in self.kinds if k not in (self.every_pragma, self.every_module, self.setting, self.temporary,
                                                                self.large_rowid, self.vacuum, self.statistics)]

    def still(self, sql):
        sql = re.sub(r"\brandom\(\)", lambda _: str(self.rnd.randrange(-10**6, 10**6)), sql)
        sql = re.sub(r"randomblob\(3\)", lambda _: "x'%06x'" % self.rnd.randrange(2**24), sql)
        sql = re.sub(r"\b(exp|sin)\(", "sqrt(", sql)
        sql = re.sub(r"\bhex\(f\d\)", "hex(x)", sql)  # the number of a cursor
        sql = re.sub(r"\b(total_)?changes\(\)", "7", sql)
        sql = re.sub("922337203685477580[78]", "92233720368547758", sql)  # a rowid behind which SQLite draws them
        return sql.replace("'now'", "'2024-05-06 07:08:09'").replace("unixepoch()", "1714979289").replace("CURRENT_TIMESTAMP", "'then'")

    def broken(self, sql):
        """As people mistype it."""
        words = sql.split(" ")
        i = self.rnd.randrange(len(words))
        words[i:i + 1] = self.pick([], [words[i], words[i]], [words[i][:-1]], [self.pick("nosuch", "(", ")", "'", "SELECT", ",", "\"")])
        return " ".join(words)

    def string(self):
        sql = "temp."
        while "temp." in sql:  # which is gone with its request
            sql = self.still(self.statement())
        return self.broken(sql) if self.rnd.random() < 0.1 else sql


def compare(node, plain, path, statements):
    want = [plain.ask(s) for s in statements]
    answer = node.post(path, statements)
    for sql, w, g in zip(statements, want, answer.results):
        if path == "/db/query" and "error" in g:  # a read that was preempted has streamed the rows before its error
            g = {"error": g["error"]}
        more = "error" in w and g.get("error", "").startswith(w["error"] + ": ")  # what the limit is
        assert more or same(w, g), "%s\n%s" % (sql, difference(w, g))


@pytest.mark.soak("2", "3", "4")
@pytest.mark.parametrize("seed", range(SEED, SEED + 4))
def test_random_statements_give_the_same(node, plain, seed):
    node.start()
    generator = Still(random.Random(seed), listed(node)[0])
    compare(node, plain, "/db/request", ["CREATE TABLE rounds(n)", *(generator.still(s) for s in BASE)])
    for _ in range(ROUNDS):
        # A request must set last_insert_rowid() and changes() before it uses them.
        statements = ["INSERT INTO rounds VALUES(1)", *(generator.string() for _ in range(30))]
        compare(node, plain, "/db/request", statements)
        reads = ["SELECT count(*) FROM log"] + [s for s in statements if s.startswith("SELECT") and "last_insert_rowid" not in s]
        compare(node, plain, "/db/query", reads)
