"""Directories whose indexes hold values that a later state machine version corrects. releases.py writes them."""
import pathlib
import tempfile

import releases
from conftest import Node, wait_until

ROWS = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) "

# --- v1.5.0: instr() and trim() ---------------------------------------------------------------

FILE_SCHEMA = ["CREATE TABLE file(id INTEGER PRIMARY KEY, body, trimmed AS (rtrim(body, x'a0')), stored AS (instr(body, x'ff')) STORED)",
               "INSERT INTO file VALUES (1, ''), (2, x'61a0'), (3, x'018080ff')",
               "CREATE INDEX by_position ON file(instr(body, x'ff'))", "CREATE INDEX by_column ON file(trimmed)",
               "CREATE INDEX partial ON file(id) WHERE rtrim(body, x'a0') <> 'a'"]
FILE_LOOKUPS = ("SELECT (SELECT id FROM file INDEXED BY by_position WHERE instr(body, x'ff') = 4), (SELECT id FROM file INDEXED BY by_column WHERE trimmed = 'a'),"
                " (SELECT group_concat(id) FROM file INDEXED BY partial WHERE rtrim(body, x'a0') <> 'a')")
WRONG, RIGHT = [[None, None, "1,2,3"]], [[3, 2, "1,3"]]
REWRITE = "DELETE FROM file WHERE id = 2", "INSERT INTO file VALUES (2, x'61a0')"

# --- v1.6.0: the additions of SQLite 3.54 -----------------------------------------------------

DATE_SCHEMA = [
    """CREATE TABLE t(id INTEGER PRIMARY KEY, created DEFAULT '2027-02-10', shift DEFAULT 'end of year', gone, instructions,
       name DEFAULT (trim(' a ')) CHECK(trim(name) <> '' AND date(created, shift) IS NOT 1), "Due" AS (date(created, 'end of month')),
       later GENERATED ALWAYS AS (due || '!') VIRTUAL, kept AS (format('%j', name)) STORED, day AS (date(created)), quoted AS (format('%J', id)) UNIQUE)""",
    "INSERT INTO t(id) VALUES(1), (2)",
    "CREATE TABLE date(a, b)", "CREATE INDEX on_date ON date(a, b) WHERE a"]
# An affected partial index is always rebuilt, so these show the selection itself.
AFFECTED = {"direct": "(date(created, 'end of month'))", "by_column": "(date(created, shift))", "through": "(LATER)",
            "joined": "(date(created, 'end of' || ' day')) WHERE id", "chosen": "(date(created, CASE id WHEN 1 THEN shift ELSE id || ' days' END))",
            "condition": "(id) WHERE \"printf\"('%5j', name) <> ''", "weekday": "(id) WHERE strftime('%d', created, '+1 day', 'weekday -1')"}
UNAFFECTED = {"by_day": "(date(created))", "plain": "(name) WHERE gone IS NULL", "stored": "(kept) WHERE id", "virtual": "(day) WHERE id",
              "literals": "(strftime('%j', created, 'weekday 1', '-1 day'), format('%%j %s', shift)) WHERE id", "exact": "(trim(name)) WHERE id",
              "amounts": "(date(created, '+' || id || ' day', id || ' Days', printf('-%d month', id), (id + 1) || ' hour')) WHERE id"}
DATE_LOOKUPS = ("SELECT (SELECT count(*) FROM t INDEXED BY direct WHERE date(created, 'end of month') = '2027-02-28'),"
                " (SELECT count(*) FROM t INDEXED BY through WHERE later = '2027-02-28!'), (SELECT id FROM t WHERE quoted = '\"2\"'),"
                " (SELECT count(*) FROM t INDEXED BY direct WHERE date(created, 'end of month') IS NULL)")
OLD, NEW = [[0, 0, None, 2]], [[2, 2, 2, 0]]
LARGE_ROWS = 8000

# --- v1.7.0: unicode(), substr() and large REAL defaults ---------------------------------------

CODE_SCHEMA = ["CREATE TABLE t(id INTEGER PRIMARY KEY, a, n, code AS (unicode(a)))", "INSERT INTO t VALUES(1, char(65535), -2000000000)",
               "ALTER TABLE t ADD b REAL DEFAULT 9007199254740993", "ALTER TABLE t ADD c DOUBLE DEFAULT ('-9007199254740993')",
               "ALTER TABLE t ADD third REAL DEFAULT 0.3333333333333333", "ALTER TABLE t ADD whole INT DEFAULT 9007199254740993"]
CODE_AFFECTED = {"by_code": "(code)", "by_start": "(substr(a, n))", "by_b": "(b)", "by_c": "(id, c)", "far": "(SUBSTRING(a, -2000000000))",
                 "domain": "(substr(a, instr(a, '@') + 1)) WHERE id"}
CODE_UNAFFECTED = {"prefix": "(substr(a, 1, 3), substr(a, n, n)) WHERE id", "suffix": "(substr(a, -3), substr(a, 2)) WHERE id",
                   "defaults": "(third, whole) WHERE id"}
CODE_LOOKUPS = ("SELECT (SELECT count(*) FROM t INDEXED BY by_code WHERE code = unicode(char(65535))),"
                " (SELECT count(*) FROM t INDEXED BY by_start WHERE substr(a, n) = substr(char(65535), -2000000000)),"
                " (SELECT count(*) FROM t INDEXED BY by_b WHERE b = 9007199254740992.0)")

# --- v2.0.0: a unique index whose values collide in SQLite 3.55.0 ------------------------------

DAYS = [["2026-01-01 24:00"], ["2026-01-02 09:00"], ["2026-01-05 24:00"]]


def freeze(release, name, write, end=Node.stop, flags=()):
    """Stores the directory, a full backup as backup.db, and any incremental one."""
    with tempfile.TemporaryDirectory() as directory:
        node = releases.single_node(releases.released_binary(release), directory).start(*flags)
        write(node, directory)
        if not flags:
            pathlib.Path(directory, "backup.db").write_bytes(node.get("/db/backup").body)
        end(node)
        parts = [part for part in ("1", "backup.db", "dump.sql", "store") if pathlib.Path(directory, part).exists()]
        releases.pack(f"{release}-indexes-{name}", directory, {}, parts)


def unpack(release, name, node, directory):
    releases.unpack(f"{release}-indexes-{name}", directory)
    node.data = f"{directory}/1"
    return node


def load_backup(node, directory):
    return node.post("/db/load", pathlib.Path(directory, "backup.db").read_bytes(), headers={"Content-Type": "application/octet-stream"})


def write_files(node, _directory):
    node.execute(*FILE_SCHEMA)
    assert node.query(FILE_LOOKUPS) == WRONG
    node.execute(*REWRITE, "CREATE TABLE t AS SELECT id FROM file WHERE trimmed = 'a'")
    refused = node.execute("INSERT INTO t SELECT 'a' LIKE hex(zeroblob(600))", errors=True)
    assert "pattern too complex" in refused[0]["error"]
    node.post("/db/execute", ["CREATE TABLE IF NOT EXISTS if(a)", "INSERT INTO t VALUES (1)"])


def write_collision(node, directory):
    node.execute(*FILE_SCHEMA, "CREATE TABLE u(v)", "CREATE UNIQUE INDEX collides ON u(rtrim(v, x'a0'))", "INSERT INTO u VALUES ('a'), (x'61a0')")
    node.restart("-auto-backup", releases.backup_config(directory)).wait_log("has a new base")


def write_similar_words(node, _directory):
    node.execute("CREATE TABLE t(mail CHECK(trim(mail) <> ''), gone, instructions, instrument_id DEFAULT (unhex('41')), a AS (trim(mail)))",
                 "CREATE UNIQUE INDEX t_mail ON t(mail) WHERE gone IS NULL", "CREATE INDEX trimmed ON t(a) WHERE gone IS NULL")


def make_v1_5_0():
    for end in Node.kill, Node.stop:
        freeze(releases.NINTH, end.__name__, write_files, end)
    freeze(releases.NINTH, "colliding", write_collision)
    freeze(releases.NINTH, "similar", write_similar_words)


def write_dates(node, _directory):
    node.execute(*DATE_SCHEMA, *(f'CREATE INDEX "{name}" ON t{text}' for name, text in (AFFECTED | UNAFFECTED).items()))
    assert node.query(DATE_LOOKUPS) == OLD
    node.execute("CREATE TABLE nulls AS SELECT count(*) FROM t INDEXED BY through WHERE later IS NULL")


def large(shift, has_rolled_back=False):
    """Returns a function that writes an index of 7 MB. A rollback leaves v1.7.0's version in `rules-known`."""
    def write(node, _directory):
        if has_rolled_back:
            old, node.program = node.program, releases.released_binary(releases.ELEVENTH)
            node.restart().execute("CREATE TABLE risen(a)")
            wait_until(lambda: node.get("/status?key=store.rules.in_use").json == 23, "version 23")
            node.execute("INSERT INTO risen VALUES(1)")
            assert node.post("/snapshot").status == 200
            node.program = old
            node.restart()
        node.execute("CREATE TABLE t(mail, created, shift)", "CREATE INDEX large ON t(date(created, shift), mail)",
                     ROWS % LARGE_ROWS + f"INSERT INTO t SELECT printf('%0800d', i), '2027-02-10', '{shift}' FROM n")
        assert node.post("/snapshot").status == 200
    return write


def make_v1_6_0():
    for end in Node.kill, Node.stop:
        freeze(releases.TENTH, end.__name__, write_dates, end)
    for name, write in [("large", large("end of month")), ("large-rolled-back", large("end of month", True)), ("large-right", large("+1 day"))]:
        freeze(releases.TENTH, name, write, flags=["-on-disk"])


def write_codes(node, _directory):
    node.execute(*CODE_SCHEMA, *(f"CREATE INDEX {name} ON t{text}" for name, text in (CODE_AFFECTED | CODE_UNAFFECTED).items()))


def write_large_defaults(node, _directory):
    node.execute("CREATE TABLE u(a, pad); INSERT INTO u VALUES(1, 0)", "ALTER TABLE u ADD b REAL NOT NULL DEFAULT 9007199254740993",
                 "CREATE UNIQUE INDEX collides ON u(b)", "INSERT INTO u VALUES(2, 0, 9007199254740992)", "CREATE INDEX coll ON u(a + 1)")


def make_v1_7_0():
    freeze(releases.ELEVENTH, "kill", write_codes, Node.kill)
    freeze(releases.ELEVENTH, "colliding", write_large_defaults)


def write_days(node, directory):
    """The colliding row is an entry after the chain's base, so SQLite 3.55.0 would refuse it in a replay. Also stores dump.sql."""
    node.execute("CREATE TABLE shift(d)", "CREATE UNIQUE INDEX one_a_day ON shift(date(d))", "CREATE INDEX by_day ON shift(date(d), d)",
                 ["INSERT INTO shift VALUES(?)", *DAYS[0]])
    node.restart("-auto-backup", releases.backup_config(directory)).wait_log("has a new base")
    response = node.post("/db/execute?raft_index", [["INSERT INTO shift VALUES(?)", *day] for day in DAYS[1:]])
    releases.wait_uploaded(directory, response.json["raft_index"])
    assert node.query("SELECT d FROM shift ORDER BY rowid") == DAYS
    pathlib.Path(directory, "dump.sql").write_bytes(node.get("/db/backup?fmt=sql").body)


def make_v2_0_0():
    for end in Node.kill, Node.stop:
        freeze(releases.TWELFTH, f"colliding-{end.__name__}", write_days, end)


GENERATORS = {releases.NINTH: make_v1_5_0, releases.TENTH: make_v1_6_0, releases.ELEVENTH: make_v1_7_0, releases.TWELFTH: make_v2_0_0}
