/* SPDX-License-Identifier: MIT */
/* mix: random requests of all kinds, and the tables for them. */
#ifndef TESTS_UNIT_DB_MIX_H
#define TESTS_UNIT_DB_MIX_H

#include "core/base/rand.h"
#include "tests/unit/db/engine/db_test.h"

static const char *const pieces[] = {
    "INSERT INTO a(x) VALUES(random() % 50)",
    "INSERT INTO a(x, u) VALUES(1, abs(random()) % 20)",
    "INSERT INTO a(x, u) VALUES(2, abs(random()) % 20),(3, abs(random()) % 20)",
    "INSERT OR IGNORE INTO a(u) VALUES(abs(random()) % 20),(abs(random()) % 20)",
    "INSERT OR REPLACE INTO a(u) VALUES(abs(random()) % 20),(abs(random()) % 20)",
    "INSERT OR FAIL INTO a(u) VALUES(abs(random()) % 20),(abs(random()) % "
    "20),(abs(random()) % 20)",
    "INSERT OR ROLLBACK INTO a(u) VALUES(abs(random()) % 20)",
    "INSERT INTO r(v) VALUES(randomblob(abs(random()) % 20000))",
    "INSERT INTO a(id) VALUES(NULL),(NULL),('x')",
    "INSERT INTO a(x) WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c WHERE "
    "i<400) SELECT sum(i) FROM c",
    "INSERT INTO a(u) VALUES(abs(random()) % 20) ON CONFLICT(u) DO UPDATE SET x=x+1 "
    "RETURNING id, x",
    "UPDATE a SET u = u + 1 WHERE id % 3 = abs(random()) % 3",
    "UPDATE OR REPLACE a SET u = u + 1 WHERE id % 5 = 0",
    "UPDATE a SET x = changes() + total_changes() WHERE id = last_insert_rowid()",
    "DELETE FROM a WHERE id % 7 = abs(random()) % 7",
    "DELETE FROM a WHERE u > 15 RETURNING id",
    "DELETE FROM b",
    "INSERT INTO b VALUES(abs(random()) % 10, 'x', datetime('now'))",
    "REPLACE INTO b VALUES(abs(random()) % 10, 'y', CURRENT_TIMESTAMP)",
    "INSERT INTO b SELECT u, 'z', id FROM a WHERE u NOT NULL",
    "INSERT INTO c(a_id) SELECT id FROM a ORDER BY random() LIMIT 1",
    "INSERT INTO c(a_id) VALUES(abs(random()) % 10)",
    "DELETE FROM c WHERE id % 2",
    "INSERT INTO s(v) VALUES(random() % 1000)",
    "INSERT OR IGNORE INTO s(id, v) VALUES(abs(random()) % 40, 1),(NULL, 2)",
    "DELETE FROM s WHERE id % 2",
    "INSERT INTO ft(body) VALUES('some words ' || (random() % 10))",
    "DELETE FROM ft WHERE ft MATCH 'words' AND rowid % 2",
    "INSERT INTO tr VALUES(abs(random()) % 8)",
    "SELECT count(*) FROM a",
    "SELECT abs(-9223372036854775807-1)",
    "INSERT INTO nosuch VALUES(1)",
    "SELEC",
    "",
    "-- nothing",
    "INSERT INTO a(x) VALUES(1); INSERT INTO a(x) VALUES(2)",
    "INSERT INTO b VALUES(11, 'q', 1); INSERT INTO b VALUES(11, 'q', 1); INSERT INTO b "
    "VALUES(12, 'q', 1)",
    "BEGIN",
    "COMMIT",
    "ROLLBACK",
    "SAVEPOINT s1",
    "RELEASE s1",
    "ROLLBACK TO s1",
    "CREATE TABLE IF NOT EXISTS extra(a DEFAULT (random()), b)",
    "DROP TABLE IF EXISTS extra",
    "INSERT INTO extra(b) VALUES(random())",
    "CREATE INDEX IF NOT EXISTS a_x ON a(x)",
    "DROP INDEX IF EXISTS a_x",
    "CREATE TRIGGER IF NOT EXISTS ga AFTER INSERT ON a WHEN new.u > 10 BEGIN INSERT INTO "
    "tr VALUES(new.u); END",
    "CREATE TRIGGER IF NOT EXISTS gr BEFORE INSERT ON tr WHEN new.v = 3 BEGIN SELECT "
    "RAISE(ROLLBACK, 'three'); END",
    "CREATE TRIGGER IF NOT EXISTS gi BEFORE INSERT ON tr WHEN new.v = 4 BEGIN SELECT "
    "RAISE(IGNORE); END",
    "CREATE TRIGGER IF NOT EXISTS gf BEFORE INSERT ON b WHEN new.k = 5 BEGIN INSERT INTO "
    "ft(body) VALUES('five'); END",
    "DROP TRIGGER IF EXISTS ga",
    "DROP TRIGGER IF EXISTS gr",
    "DROP TRIGGER IF EXISTS gf",
    "PRAGMA foreign_keys=1",
    "PRAGMA foreign_keys=0",
    "PRAGMA defer_foreign_keys=1",
    "PRAGMA recursive_triggers=0",
    "PRAGMA user_version=9",
    "CREATE TABLE IF NOT EXISTS dp(id INTEGER PRIMARY KEY, r INT REFERENCES dp(id) "
    "DEFERRABLE INITIALLY DEFERRED)",
    "INSERT INTO dp(r) VALUES(abs(random()) % 5)",
    "DROP TABLE IF EXISTS dp",
    "CREATE TEMP TABLE IF NOT EXISTS tt(a)",
    "INSERT INTO tt VALUES(random())",
    "INSERT INTO b SELECT rowid, 't', a FROM tt WHERE rowid < 5",
    "VACUUM",
    "ANALYZE",
    "PRAGMA optimize",
    "INSERT INTO big(id) VALUES(9223372036854775807)",
    "INSERT INTO big(v) VALUES(1)",
    "DELETE FROM big",
    "INSERT INTO r(v) VALUES(1),(2)",
    "INSERT INTO r(id) VALUES(9223372036854775807)",
};

static inline void setup_mix(struct fixture *f)
{
    execute(f, "CREATE TABLE a(id INTEGER PRIMARY KEY, x, u UNIQUE)",
            "CREATE TABLE b(k PRIMARY KEY, v, t) WITHOUT ROWID",
            "CREATE TABLE c(id INTEGER PRIMARY KEY, a_id INT REFERENCES a(id) ON DELETE "
            "CASCADE)",
            "CREATE TABLE s(id INTEGER PRIMARY KEY AUTOINCREMENT, v)",
            "CREATE VIRTUAL TABLE ft USING fts5(body)", "CREATE TABLE tr(v)",
            "CREATE TABLE big(id INTEGER PRIMARY KEY AUTOINCREMENT, v)",
            "CREATE TABLE r(id INTEGER PRIMARY KEY, v)", NULL);
}

/* A request of random statements; common ones (the first half) more often than the
 * others. */
static inline size_t random_stmts(struct rand *r, struct db_stmt *out, size_t max,
                                  bool plain_only)
{
    size_t n = 1 + rand_below(r, max), all = sizeof pieces / sizeof *pieces;
    for (size_t i = 0; i < n; i++) {
        const char *sql =
            pieces[rand_below(r, plain_only || rand_below(r, 4) ? 31 : all)];
        out[i] = (struct db_stmt){.sql = sql, .sql_len = strlen(sql)};
    }
    return n;
}

#endif
