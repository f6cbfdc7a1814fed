"""Random SQL for two interleaved connections. Few names and values make statements interact, and often fail."""
import re
from collections import namedtuple

RESET = ["DROP TABLE IF EXISTS " + name for name in ("child", "late", "parent", "pairs", "log", "extra")]
SCHEMA = [
    "CREATE TABLE parent(k INTEGER PRIMARY KEY, v UNIQUE CHECK (v <> 5))",
    "CREATE TABLE child(k INTEGER PRIMARY KEY AUTOINCREMENT, v REFERENCES parent ON DELETE CASCADE ON UPDATE SET NULL)",
    "CREATE TABLE late(k INTEGER PRIMARY KEY, v REFERENCES parent DEFERRABLE INITIALLY DEFERRED)",
    "CREATE TABLE pairs(k PRIMARY KEY, v NOT NULL) WITHOUT ROWID",
    "CREATE TABLE log(k, v)",
    "CREATE TRIGGER audit AFTER DELETE ON parent BEGIN INSERT INTO log VALUES (old.k, last_insert_rowid()); END",
    "INSERT INTO parent VALUES (1, 1), (2, 2), (3, 3)",
    "INSERT INTO child VALUES (1, 1), (2, 2)",
]
COUNTERS = "SELECT last_insert_rowid(), changes(), total_changes()"
# The server discards a TEMP database whose only table is an empty sqlite_sequence.
OBJECTS = "SELECT type, name, tbl_name FROM %s WHERE name <> 'sqlite_sequence' ORDER BY 1, 2"
CONTENTS = [COUNTERS, "SELECT * FROM main.sqlite_sequence", OBJECTS % "sqlite_master", OBJECTS % "temp.sqlite_master",
            *(f"SELECT k, v FROM {name} ORDER BY 1, 2" for name in "main.parent child late pairs main.log extra stage parent log".split())]

# {name} expands to one of its alternatives. Repeating an alternative makes it more likely.
GRAMMAR = {
    "statement": ["{write}"] * 7 + ["{read}"] * 5 + ["{control}"] * 4 + ["{temp}"] * 2 + ["{schema}", "{pragma}", "{pragma}", "{mistake}"],
    "n": list("123456"),
    "value": ["{n}"] * 6 + ["NULL", "'a'", "last_insert_rowid()", "changes()", "total_changes()"],
    "key": ["NULL", "{n}", "{value}"],
    "name": "parent parent child late pairs log stage".split(),
    "table": ["{name}"] * 8 + ["main.parent", "temp.stage", '"STAGE"', "extra", "recent"],
    "conflict": [""] * 4 + [" OR IGNORE", " OR REPLACE", " OR FAIL", " OR ROLLBACK"],
    "write": ["{change}", "{change}", "{change}", "{change} RETURNING k, v"],
    "change": [
        "INSERT{conflict} INTO {table}(v) VALUES ({value})",
        "INSERT{conflict} INTO {table} VALUES ({key}, {value})",
        "INSERT{conflict} INTO {table} VALUES ({key}, {value}), ({key}, {value})",
        "INSERT{conflict} INTO {table} SELECT k + {n}, v FROM {table} ORDER BY 1, 2 LIMIT 3",
        "INSERT INTO {table} VALUES ({n}, {value}) ON CONFLICT DO UPDATE SET v = excluded.v + 1",
        "WITH one(x) AS (SELECT {value}) REPLACE INTO {table} SELECT {n}, x FROM one",
        "UPDATE{conflict} {table} SET v = {value} WHERE k >= {n}",
        "UPDATE{conflict} {table} SET k = k + 1 WHERE k = {n}",
        "DELETE FROM {table} WHERE k = {n}",
        "DELETE FROM {table}",
    ],
    "read": [COUNTERS] * 3 + ["SELECT k, v FROM {table} ORDER BY 1, 2", "SELECT rowid, v, v LIKE 'A' FROM {table} ORDER BY 1",
                              "SELECT count(*) FROM {table} a JOIN {table} b USING (k)", OBJECTS % "sqlite_temp_master"],
    "savepoint": ["a", "A", "b"],
    "control": ["BEGIN", "BEGIN", "BEGIN IMMEDIATE", "COMMIT", "COMMIT", "END", "ROLLBACK",
                "SAVEPOINT {savepoint}", "SAVEPOINT {savepoint}", "RELEASE {savepoint}", "ROLLBACK TO {savepoint}"],
    "event": ["AFTER INSERT", "BEFORE INSERT", "AFTER UPDATE", "AFTER DELETE"],
    "action": ["INSERT INTO log SELECT changes(), last_insert_rowid() WHERE (SELECT count(*) FROM log) < 20",
               "DELETE FROM {name} WHERE k = {n}", "SELECT RAISE({raise}) FROM log WHERE k = {n}"],
    "raise": ["IGNORE", "ABORT, 'raised'", "FAIL, 'raised'", "ROLLBACK, 'raised'"],
    "temp": [
        "CREATE TEMP TABLE stage(k INTEGER PRIMARY KEY, v UNIQUE)",
        "CREATE TEMP TABLE IF NOT EXISTS stage(k INTEGER PRIMARY KEY AUTOINCREMENT, v)",
        "CREATE TABLE temp.stage(k PRIMARY KEY, v) WITHOUT ROWID",
        "CREATE TEMP TABLE {name} AS SELECT k, v FROM {table} ORDER BY 1, 2",
        "CREATE TEMP VIEW recent AS SELECT k, v FROM {name} WHERE k > 1",
        "CREATE TEMP TRIGGER watch {event} ON {name} BEGIN {action}; END",
        "CREATE TEMP TRIGGER redirect INSTEAD OF INSERT ON recent BEGIN {action}; END",
        "CREATE INDEX IF NOT EXISTS by_value ON stage(v)",
        "{drop}", "{drop}",
    ],
    "drop": ["DROP TABLE stage", "DROP TABLE IF EXISTS temp.{name}", "DROP VIEW recent", "DROP TRIGGER IF EXISTS watch"],
    "schema": ["CREATE TABLE extra(k INTEGER PRIMARY KEY, v)", "CREATE TABLE extra AS SELECT k, v FROM {table} ORDER BY 1, 2",
               "DROP TABLE extra", "ALTER TABLE stage RENAME TO extra",
               "CREATE TRIGGER guard {event} ON {name} BEGIN {action}; END", "DROP TRIGGER guard"],
    "setting": ["foreign_keys", "foreign_keys", "defer_foreign_keys", "recursive_triggers", "ignore_check_constraints"],
    "switch": ["ON", "1", "OFF"],
    "pragma": ["PRAGMA {setting} = {switch}"] * 4 + ["PRAGMA {setting}", "PRAGMA case_sensitive_like = {switch}", "PRAGMA table_info({name})",
                                                     "PRAGMA user_version = {n}", "PRAGMA user_version", "PRAGMA foreign_key_check(late)"],
    "mistake": ["SELEC 1", "SELECT missing FROM {table}", "INSERT INTO {table} VALUES (1)", "SELECT abs(-9223372036854775807 - 1) FROM {table}",
                "UPDATE {table} SET v = abs(-9223372036854775807 - 1)"],
    # Writes whose order shows in the result. They differ in shape and cost, which a scheduler may use.
    "job": ["UPDATE jobs SET v = v || {digit} WHERE k <= {n}", "UPDATE jobs SET v = {digit} || v", "REPLACE INTO jobs VALUES ({n}, {digit})",
            "INSERT INTO jobs SELECT NULL, group_concat(k) || {digit} FROM jobs", "DELETE FROM jobs WHERE k = {digit}"],
    "digit": ["{n}", "{n}", "(WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 500{n}) SELECT max(i) % 10 FROM c)"],
}
SCRIPTS = [["{statement}"] * 2, ["{statement}"] * 4, ["{write}", "{write}", COUNTERS], ["BEGIN", "{write}", "{statement}", "COMMIT"],
           ["BEGIN", "PRAGMA defer_foreign_keys = ON", "{write}"]]

# Sequences that random scripts rarely reach. Each step starts with the connection's number.
FIXED = [
    ["0 CREATE TEMP TABLE stage(k)", "0 BEGIN", "0 INSERT INTO log SELECT 1, count(*) FROM stage", "1 DROP TABLE IF EXISTS missing", "0 COMMIT"],
    ["0 BEGIN", "0 SELECT changes()", "1 DELETE FROM child", "0 SELECT count(*) FROM child"],
    *(["0 CREATE TEMP TRIGGER watch AFTER DELETE ON log BEGIN SELECT 1; END", "0 " + between,
       "0 CREATE TEMP TRIGGER watch AFTER DELETE ON missing BEGIN SELECT 1; END", "0 DROP TRIGGER watch"] for between in ("SELECT 1", "BEGIN")),
]


def expand(rng, text):
    return re.sub(r"{(\w+)}", lambda match: expand(rng, rng.choice(GRAMMAR[match[1]])), text)


def generate(rng, length, scripts=True):
    """A list of steps. Each is a connection, 0 or 1, and the statements to send as one string."""
    steps, connection = [(i, [expand(rng, "PRAGMA foreign_keys = {switch}")]) for i in (0, 1)], 0
    for _ in range(length):
        connection ^= rng.random() < 0.25
        templates = rng.choice(SCRIPTS) if scripts and rng.random() < 0.15 else ["{statement}"]
        steps.append((connection, [expand(rng, template) for template in templates]))
    return steps + [(i, [sql]) for sql in ("COMMIT", "ROLLBACK", *CONTENTS) for i in (0, 1)]


# Events of a cluster, which stand between a script's steps.
LeaderChange = namedtuple("LeaderChange", "is_kill")
# Calls that overlap: each reaches the leader before the next is sent, while a held write keeps all of them waiting.
Backlog = namedtuple("Backlog", "calls")
# transport: "client" is the one under test. A call that gives up has an unknown outcome, so the next call overwrites its row.
Call = namedtuple("Call", "sql transport at_follower gives_up")
JOBS = ["DROP TABLE IF EXISTS jobs", "DROP TABLE IF EXISTS carts", "CREATE TABLE jobs(k INTEGER PRIMARY KEY, v TEXT)",
        "CREATE TABLE carts(k INTEGER PRIMARY KEY, v)", "INSERT INTO jobs VALUES (1, ''), (2, ''), (3, '')"]
JOB_ROWS = "SELECT * FROM jobs UNION ALL SELECT * FROM carts"


def generate_backlog(rng):
    calls = []
    for number in range(rng.randint(4, 10)):
        sql = expand(rng, "{job}")
        if rng.random() < 0.15:
            calls.append(Call(f"REPLACE INTO carts SELECT {number}, 'paying'", rng.choice(["http1", "http2"]), rng.random() < 0.4, True))
            sql = f"REPLACE INTO carts VALUES ({number}, 'cancelled')"
        calls.append(Call(sql, rng.choice(["client", "http1", "http2"]), rng.random() < 0.4, False))
    return Backlog(calls)


def add_events(rng, steps, outcomes):
    """outcomes are SQLite's. A backlog begins where no transaction is open, because the write lease expires by the clock."""
    is_idle, places = [True, True], [0]
    for at, ((connection, _), outcome) in enumerate(zip(steps, outcomes, strict=True), 1):
        is_idle[connection] = outcome.autocommit
        places += [at] if all(is_idle) else []
    program, first = list(steps), 0
    if rng.random() < 0.5:
        first = rng.choice(places[:len(places) // 2 + 1])
        program.insert(first, generate_backlog(rng))
    if rng.random() < 0.4:  # only afterwards, since a lost TEMP table changes which transactions are open
        program.insert(rng.randint(first + 1, (first + len(program)) // 2), LeaderChange(rng.random() < 0.3))
    return program
