/* SPDX-License-Identifier: MIT */
/* Operations on copies of rqlite's database files. */
#include <sqlite3.h>
#include <string.h>

#include "core/base/logger.h"
#include "core/db/tail/tail.h"

enum { WAL_HEADER_BYTES = 32, FRAME_HEADER_BYTES = 24 };

/* -1 on an error. */
static int64_t tail_select_number(sqlite3 *db, const char *sql)
{
    sqlite3_stmt *s = NULL;
    int64_t n = -1;

    if (sql && sqlite3_prepare_v2(db, sql, -1, &s, NULL) == SQLITE_OK &&
        sqlite3_step(s) == SQLITE_ROW)
        n = sqlite3_column_int64(s, 0);
    sqlite3_finalize(s);
    return n;
}

enum err tail_checkpoint(const char *path, uint64_t wal_bytes, struct why *why)
{
    sqlite3 *db = NULL;
    int frames = 0, copied = 0;
    enum err e = ERR_OK;
    int rc = sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL);

    if (!rc)
        rc = sqlite3_exec(db, "PRAGMA synchronous=OFF; PRAGMA schema_version", NULL, NULL,
                          NULL);
    if (!rc)
        rc = sqlite3_wal_checkpoint_v2(db, "main", SQLITE_CHECKPOINT_FULL, &frames,
                                       &copied);
    if (rc) {
        e = why_set(why, rc == SQLITE_FULL ? ERR_NO_SPACE : ERR_CORRUPT, "%s",
                    sqlite3_errmsg(db));
    } else {
        int64_t frame = tail_select_number(db, "PRAGMA page_size") + FRAME_HEADER_BYTES;

        if (copied != frames || WAL_HEADER_BYTES + frames * frame != (int64_t)wal_bytes)
            e = why_set(why, ERR_CORRUPT, "it is corrupt after frame %d", frames);
    }
    sqlite3_close(db);
    return e;
}

/* Exclusive locking keeps the WAL index in memory, so no -shm file is needed. */
static sqlite3 *tail_open_unchanged(const char *path)
{
    sqlite3 *db = NULL;

    if (sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL) !=
        SQLITE_OK) {
        sqlite3_close(db);
        return NULL;
    }
    sqlite3_db_config(db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
    sqlite3_exec(db, "PRAGMA locking_mode=EXCLUSIVE; PRAGMA query_only=1", NULL, NULL,
                 NULL);
    return db;
}

static bool tail_same_value(sqlite3_value *a, sqlite3_value *b)
{
    const int type = sqlite3_value_type(a);

    if (type != sqlite3_value_type(b)) return false;
    if (type == SQLITE_INTEGER) return sqlite3_value_int64(a) == sqlite3_value_int64(b);
    if (type == SQLITE_FLOAT) return sqlite3_value_double(a) == sqlite3_value_double(b);
    const int len = sqlite3_value_bytes(a);

    if (len != sqlite3_value_bytes(b)) return false;
    const void *x = sqlite3_value_blob(a), *y = sqlite3_value_blob(b);

    return len == 0 || (x && y && memcmp(x, y, (size_t)len) == 0);
}

/* Also false on an error. */
static bool tail_same_rows(sqlite3 *db, sqlite3 *old, const char *sql)
{
    sqlite3_stmt *a = NULL, *b = NULL;
    bool same = sql && !sqlite3_prepare_v2(db, sql, -1, &a, NULL) &&
                !sqlite3_prepare_v2(old, sql, -1, &b, NULL) &&
                sqlite3_column_count(a) == sqlite3_column_count(b);
    int rc = SQLITE_ROW;

    while (same && rc == SQLITE_ROW) {
        rc = sqlite3_step(a);
        same = sqlite3_step(b) == rc;
        for (int i = 0; same && i < sqlite3_data_count(a); i++)
            same =
                tail_same_value(sqlite3_column_value(a, i), sqlite3_column_value(b, i));
    }
    sqlite3_finalize(a);
    sqlite3_finalize(b);
    return same && rc == SQLITE_DONE;
}

static bool tail_same_tables(sqlite3 *db, sqlite3 *old, struct logger *logger)
{
    /* The layout of a full-text or spatial index depends on SQLite's version. */
    static const char tables[] =
        "SELECT name FROM pragma_table_list WHERE schema='main' AND name NOT GLOB "
        "'sqlite_*' AND (type='table' OR type='shadow' AND name GLOB '*_content') "
        "ORDER BY 1";
    sqlite3_stmt *s = NULL;
    bool same =
        !sqlite3_prepare_v2(old, tables, -1, &s, NULL) && tail_same_rows(db, old, tables);

    while (s && sqlite3_step(s) == SQLITE_ROW) {
        const char *name = (const char *)sqlite3_column_text(s, 0);
        char *sql = sqlite3_mprintf("SELECT * FROM \"%w\" NOT INDEXED", name);

        if (!tail_same_rows(db, old, sql)) {
            same = false;
            logger_warn(logger, "adoption",
                        "table %.100s differs from that in rqlite's database file. That "
                        "file can lack the last writes, and column defaults can read the "
                        "clock or random(); otherwise check that -fk and the extensions "
                        "are the same",
                        name);
        }
        sqlite3_free(sql);
    }
    return sqlite3_finalize(s) == SQLITE_OK && same;
}

#define UNCONFIRMED "no database file of rqlite's confirms the replayed log"

void tail_compare(const struct tail_options *o, const char *old_path)
{
    sqlite3 *db = tail_open_unchanged(o->path);
    sqlite3 *old = old_path ? tail_open_unchanged(old_path) : NULL;
    const bool same = db && old && tail_same_tables(db, old, o->logger);

    sqlite3_close(old);
    sqlite3_close(db);
    /* A rejected write looks the same as one that the file has not received. */
    if (o->risks->rejections || (!same && o->risks->foreign_keys))
        logger_warn(
            o->logger, "adoption",
            UNCONFIRMED ", which ran %s -fk on a schema with foreign keys. If "
                        "rqlite ran %s -fk, the data may differ: stop all nodes, run "
                        "`rqlited revert` on each, and start them with rqlite's flags",
            o->foreign_keys ? "with" : "without", o->foreign_keys ? "without" : "with");
    if (!same && o->risks->real_digits)
        logger_warn(o->logger, "adoption",
                    UNCONFIRMED
                    ", which may convert reals to text. If you ran exactly "
                    "v10.0.0, such text had 15 digits and now has up to 17; to keep it, "
                    "revert and take a snapshot in rqlite");
}
