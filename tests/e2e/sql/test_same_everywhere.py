"""The same log gives the same data on every node [E1]: whatever its path, its mode, its processor, how
long it has been running, where it was restarted, and what its readers do.

SEED repeats a run, ROUNDS makes it longer (0: as long as `make test` has time for).  To find the statement behind a
difference, EACH=n compares after each request from the n-th on, and KEEP names a file for all requests.
"""
import os
import random
import re
import threading
import time

import pytest

from conftest import PATIENCE, SANITIZED, wait_until
from sql_generator import BASE, Generator, Plans, Views
from unit_program import run_unit_program

SEED = int(os.environ.get("SEED") or 1)
ROUNDS = int(os.environ.get("ROUNDS") or 0) or (2 if SANITIZED else 3)
LONG = 5 * PATIENCE  # seconds: some joins are large
REQUESTS = 60 if SANITIZED else 250  # in a round
REPLAYED = 200 if SANITIZED else 450 * (ROUNDS // 8 or 1)
PLANNED = 1 if SANITIZED else 7 * (ROUNDS // 8) or 3  # seeds, of 300 requests each
EACH = int(os.environ.get("EACH") or 0)
SNAPSHOTS = ["-raft-snap", "150", "-raft-snap-int", "100ms"]
OLD_PROCESSOR = {"GLIBC_TUNABLES": "glibc.cpu.hwcaps=-AVX2,-FMA,-FMA4,-AVX2_Usable,-FMA_Usable"}
READS = ["SELECT random(), hex(randomblob(20))", "SELECT a.x, b.y FROM a, b ORDER BY random() LIMIT 10",
         "SELECT group_concat(x) FROM b", "SELECT * FROM v ORDER BY y", "SELECT count(*) FROM f5 WHERE f5 MATCH 'alpha'"]


class Readers:
    """Somebody who reads from each node all the time."""

    def __init__(self, nodes):
        self.ended = threading.Event()
        self.threads = [threading.Thread(target=self.read, args=(n, i)) for i, n in enumerate(nodes)]
        for t in self.threads:
            t.start()

    def read(self, node, seed):
        rnd = random.Random(seed)
        while not self.ended.wait(0.02):
            try:
                node.post("/db/query?level=none&db_timeout=1s", rnd.sample(READS, 2))
            except (OSError, ValueError):
                pass  # it is being restarted

    def end(self):
        self.ended.set()
        for t in self.threads:
            t.join()


def contents(node):
    """Every row of every table as this node has it, by table, the schema included.  quote() tells types, infinity
    and the last bit of a number apart."""
    def rows(sql):
        answer = node.post("/db/query?level=none", [sql]).json["results"][0]
        return answer.get("error") or [" ".join(map(str, r)) for r in answer.get("values", [])]

    def name(text):
        return '"%s"' % text.replace('"', '""')

    found = {"settings": rows("SELECT * FROM pragma_user_version, pragma_application_id, pragma_encoding")}
    columns = node.post("/db/query?level=none", [
        "SELECT s.name, t.wr, group_concat(quote(c.name), ' ') FROM sqlite_schema AS s, pragma_table_list(s.name) AS t, "
        "pragma_table_xinfo(s.name) AS c WHERE s.type = 'table' AND t.schema = 'main' AND c.hidden <> 1 GROUP BY s.rowid"])
    tables = [("sqlite_schema", 0, "'type' 'name' 'tbl_name' 'sql'")] + columns.results[0].get("values", [])
    for table, without_rowid, listed in tables:
        quoted = ["quote(%s)" % name(c.replace("''", "'")) for c in listed[1:-1].split("' '")]
        found[table] = rows("SELECT %s FROM %s" % (", ".join(([] if without_rowid else ["rowid"]) + quoted), name(table)))
    return found


def difference(want, got):
    """Where two contents differ, for people; empty if they don't."""
    found = []
    for name in sorted(set(want) | set(got)):
        one, two = want.get(name, []), got.get(name, [])
        if one == two:
            continue
        if isinstance(one, str) or isinstance(two, str):
            found.append("%s: %.300s / %.300s" % (name, one, two))
            continue
        i = next((i for i, (x, y) in enumerate(zip(one, two)) if x != y), min(len(one), len(two)))
        found.append("%s, %d and %d rows, at %d: %.300s / %.300s" % (name, len(one), len(two), i, one[i:i + 1], two[i:i + 1]))
    return "; ".join(found)


class Story:
    def __init__(self, cluster, seed):
        self.cluster, self.seed = cluster, seed
        self.rnd = random.Random(seed)
        self.sent = []  # (index in the log, parameters, statements)

    def start(self):
        c = self.cluster
        c.add(*SNAPSHOTS)
        c.add("-on-disk", *SNAPSHOTS)
        third = c.add("-on-disk", "-on-disk-path", os.path.join(os.path.dirname(c[1].data), "a longer path", "db"), *SNAPSHOTS, launch=True)
        third.wait_ready()
        c.wait_voters(3)

        self.generator = Generator(self.rnd, *listed(c[1]))
        self.readers = Readers(c.nodes)
        return self

    def send(self, params, statements):
        """Through any node; nobody knows what became of it if one was just restarted."""
        node = self.rnd.choice(self.cluster.alive())
        began = time.monotonic()
        answer = node.post("/db/execute?raft_index" + params, statements, timeout=LONG)
        if answer.status == 503:  # there is no leader; it was not written
            time.sleep(0.05)
            return self.send(params, statements)
        assert answer.status == 200, self.about(answer.text)
        index = answer.json.get("raft_index")
        self.sent.append((index, params, statements, answer.text[:300], time.monotonic() - began))
        if EACH and len(self.sent) >= EACH:
            self.compare()

    def work(self):
        self.send("", BASE)
        for _ in range(REQUESTS):
            self.send(*self.generator.request())

    def disturb(self):
        """One node is not what it was; the rest of the cluster goes on."""
        node = self.rnd.choice(self.cluster.nodes)
        if self.rnd.random() < 0.5:
            node.kill()
        else:
            node.stop()
        env = dict(os.environ, **OLD_PROCESSOR) if self.rnd.random() < 0.5 else None
        for _ in range(self.rnd.randrange(0, 40)):
            self.send(*self.generator.request())
        node.start(env=env)

    def about(self, text):
        """What to look at: the statements at an index that a node has named."""
        names = [int(i) for i in re.findall(r"index (\d+)", text)]
        near = [s for s in self.sent if s[0] in names] or self.sent[-3:]
        return "SEED=%d, after %d requests: %s\n%s" % (self.seed, len(self.sent), text, "\n".join(map(str, near)))

    def compare(self):
        c = self.cluster
        for node in c.alive():
            assert "differs" not in node.log(), self.about(node.log()[-2000:])
        c.leader().write("CREATE TABLE IF NOT EXISTS mark(n)", "DELETE FROM mark", "INSERT INTO mark VALUES(%d)" % len(self.sent))
        for node in c.alive():
            wait_until(lambda n=node: n.post("/db/query?level=none", ["SELECT n FROM mark"]).results[0].get("values") == [[len(self.sent)]],
                       self.about("node %s to catch up" % node.id), LONG)
        first, *others = c.alive()
        want = contents(first)
        for node in others:
            found = difference(want, contents(node))
            assert not found, self.about("node %s differs from %s in %s" % (node.id, first.id, found))
        return sum(len(rows) for rows in want.values())


def listed(node):
    """What this SQLite has, for the generator."""
    return (node.query("SELECT DISTINCT name, narg, type FROM pragma_function_list ORDER BY 1, 2, 3"),
            [x for x, in node.query("SELECT name FROM pragma_pragma_list ORDER BY 1")],
            [x for x, in node.query("SELECT name FROM pragma_module_list ORDER BY 1")])


def tell(cluster, seed, rounds):
    story = Story(cluster, seed).start()
    try:
        for _ in range(rounds):
            story.work()
            story.disturb()
            assert len(cluster.alive()) == len(cluster.nodes), story.about("a node has ended")
            rows = story.compare()
    except OSError:
        ended = wait_until(lambda: [n for n in cluster.nodes if not n.alive()], "the node that does not answer to end")
        raise AssertionError(story.about("node %s has ended: %s" % (ended[0].id, ended[0].log()[-1500:]))) from None
    finally:
        story.readers.end()
        if os.environ.get("KEEP"):  # every request, to look at
            with open(os.environ["KEEP"], "w", encoding="utf-8") as f:
                f.writelines("%r\n" % (s,) for s in story.sent)
    return story, rows


@pytest.mark.exhaustive
@pytest.mark.usefixtures("brisk")
def test_e1_the_same_log_gives_the_same_data(cluster):
    story, rows = tell(cluster, SEED, ROUNDS)
    assert rows > 100
    good = sum('"error"' not in s[3] for s in story.sent)
    print("%d requests, %d without an error, %d rows" % (len(story.sent), good, rows))


def in_any_order(found):
    """A load ends settings such as reverse_unordered_selects.  It may make a search index anew that has real numbers
    which its texts lack."""
    return {table: rows if isinstance(rows, str) else sorted(rows) for table, rows in found.items() if not table.startswith("f5b_")}


def without_numbers(found):
    """A dump and VACUUM may number rows anew, and write the schema in another order."""
    return {table: [len(rows)] for table, rows in in_any_order(found).items() if not table.startswith("sqlite_")}


@pytest.mark.soak
def test_whatever_was_written_comes_back_from_each_kind_of_backup(make_node):
    node, other = make_node().start(), make_node().start()
    generator = Generator(random.Random(SEED), *listed(node))
    empty = other.get("/db/backup?fmt=delete").body
    for _ in range(ROUNDS):
        for params, statements in [("", BASE)] + [generator.request() for _ in range(REQUESTS // 2)]:
            node.post("/db/execute?" + params, statements, timeout=LONG)
        want = contents(node)
        for form, seen in ("", in_any_order), ("?vacuum", without_numbers), ("?fmt=sql", without_numbers):
            for data in empty, node.get("/db/backup" + form, timeout=LONG).body:
                answer = other.post("/db/load", data, timeout=LONG)
                assert answer.status == 200 and "error" not in answer.text, (SEED, form, answer)
            found = difference(seen(want), seen(contents(other)))
            assert not found, (SEED, form, found)


def write_request(f, params, statements, steps=0, script=False):
    """As test_replay.c reads it.  No script is in a transaction of its request."""
    f.write(b"%d %d %d %d\n" % ("transaction" in params and not script, steps, script, len(statements)))
    for sql, *values in (s if isinstance(s, list) else [s] for s in statements):
        f.write(b"%d %d %s\n" % (len(values), len(sql.encode()), sql.encode()))
        for value in values:
            text = b"" if value is None else str(value).encode()
            f.write(b"%s %d %s\n" % (b"n" if value is None else b"i" if isinstance(value, int) else b"t", len(text), text))


def replay(directory, seed, requests):
    name = os.path.join(directory, "requests")
    with open(name, "wb") as f:
        for request in requests:
            write_request(f, *request)
    run_unit_program("db/engine/test_replay", directory, REPLAY=name, SEED=str(seed))


@pytest.mark.exhaustive
@pytest.mark.soak("1", "2")
@pytest.mark.parametrize("seed", [pytest.param(SEED, marks=pytest.mark.soak), *range(SEED + 1, SEED + (2 if SANITIZED else 3))])
def test_e5_batches_and_restarts_change_nothing(node, directory, seed):
    """Within one process, and so thousands of requests in a second."""
    generator = Generator(random.Random(seed), *listed(node.start()))
    replay(directory, seed, (generator.request() if i % 150 else ("", BASE) for i in range(REPLAYED)))


@pytest.mark.soak
def test_e5_nor_do_they_change_a_plan(directory):
    for seed in range(SEED, SEED + PLANNED):
        rnd = random.Random(seed)
        plans = Plans(rnd)

        def request(plans=plans, rnd=rnd):
            params, statements = plans.request()
            script = len(statements) == 1 and isinstance(statements[0], str) and rnd.random() < 0.3
            return params, statements, rnd.choice([0, 0, 0, 0, 105, 150, 1000]), script

        replay(directory, seed, [plans.begin()] + [request() for _ in range(300)])


@pytest.mark.soak
def test_e1_nor_what_a_statement_costs(directory):
    for seed in range(SEED, SEED + PLANNED):
        rnd = random.Random(seed)
        views = Views(rnd)
        requests = [views.begin()] + [(*views.request(), rnd.random() < 0.1) for _ in range(200)]
        replay(directory, seed, [r if len(r[1]) == 1 else r[:3] for r in requests])


def test_e1_what_search_indexes_have_kept_does_not_show_in_a_transaction(node):
    """Before the restart some have kept a little from earlier writes; and together they have much."""
    words = " ".join("w%d" % i for i in range(4000))

    def fill(tables, *more):
        node.execute(*[["INSERT INTO f%d VALUES(?)" % i, words] for i in range(tables)], "INSERT INTO f0 VALUES('x')", *more,
                     params="?transaction")

    node.start().execute("CREATE TABLE o(x)", *["CREATE VIRTUAL TABLE f%d USING fts5(a)" % i for i in range(80)])
    fill(8)
    assert node.post("/snapshot").status == 200
    fill(76, "INSERT INTO o SELECT count(*) FROM f0_data")
    told = node.query("SELECT x FROM o")
    assert node.kill().start().query("SELECT x FROM o") == told
