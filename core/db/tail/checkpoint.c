/* SPDX-License-Identifier: MIT */
/* Operations on copies of rqlite's database files. */
#include <inttypes.h>
#include <sqlite3.h>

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

    if (sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL) != SQLITE_OK) {
        sqlite3_close(db);
        return NULL;
    }
    sqlite3_db_config(db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
    sqlite3_exec(db, "PRAGMA locking_mode=EXCLUSIVE; PRAGMA query_only=1", NULL, NULL,
                 NULL);
    return db;
}

/* Enforcement can change any table, through triggers and failed transactions. */
static const char *tail_suggest_cause(sqlite3 *db, const struct tail_options *o)
{
    static const char keys[] =
        "SELECT 1 FROM sqlite_schema s, pragma_foreign_key_list(s.name)";

    if (o->foreign_keys || tail_select_number(db, keys) < 0)
        return "check that -fk and the extensions are the same";
    return "a missing -fk is the likely cause, since the log was replayed without "
           "foreign "
           "key checks and cascades. If rqlite had -fk, stop all nodes, run "
           "`rqlited revert` on each, and start them with -fk";
}

void tail_compare(const struct tail_options *o, const char *old_path)
{
    static const char tables[] = "SELECT name FROM sqlite_schema WHERE type='table' AND "
                                 "rootpage>0 AND name NOT LIKE 'sqlite_stat%'";
    sqlite3 *db = tail_open_unchanged(o->path), *old = tail_open_unchanged(old_path);
    sqlite3_stmt *s = NULL;

    if (db && old) sqlite3_prepare_v2(old, tables, -1, &s, NULL);
    while (s && sqlite3_step(s) == SQLITE_ROW) {
        const char *name = (const char *)sqlite3_column_text(s, 0);
        char *sql = sqlite3_mprintf("SELECT count(*) FROM \"%w\"", name);
        int64_t ours = tail_select_number(db, sql), theirs = tail_select_number(old, sql);

        if (ours >= 0 && theirs >= 0 && ours != theirs)
            logger_warn(o->logger, "adoption",
                        "table %.100s has %" PRId64 " rows, but %" PRId64
                        " in rqlite's database file. That file can lag after a kill; "
                        "otherwise %s",
                        name, ours, theirs, tail_suggest_cause(db, o));
        sqlite3_free(sql);
    }
    sqlite3_finalize(s);
    sqlite3_close(old);
    sqlite3_close(db);
}
