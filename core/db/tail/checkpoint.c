/* SPDX-License-Identifier: MIT */
/* Operations on whole database files. */
#include <sqlite3.h>
#include <sys/stat.h>

#include "core/base/progress.h"
#include "core/db/tail/tail.h"

enum {
    WAL_HEADER_BYTES = 32,
    FRAME_HEADER_BYTES = 24,
    POLL_STEPS = 10000,
    COPY_PAGES = 1000
};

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

enum err tail_explain(int rc, struct why *why)
{
    enum err e = ERR_CORRUPT;

    if (rc == SQLITE_OK) return ERR_OK;
    if (rc == SQLITE_FULL) e = ERR_NO_SPACE;
    if (rc == SQLITE_NOMEM) e = ERR_NOMEM;
    if (rc == SQLITE_IOERR || rc == SQLITE_CANTOPEN) e = ERR_IO;
    return why_set(why, e, "%s", sqlite3_errstr(rc));
}

/* --- reading --------------------------------------------------------------------------- */

/* Even a read-only connection would create a missing WAL, or delete one. This VFS does neither. */
static int tail_open_unchanged(sqlite3_vfs *vfs, const char *name, sqlite3_file *file,
                               int flags, int *out_flags)
{
    const int writes = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE;
    struct stat st;

    if (name && flags & SQLITE_OPEN_WAL && stat(name, &st) != 0) {
        name = "/dev/null"; /* reads as an empty WAL */
        flags = SQLITE_OPEN_SUBJOURNAL;
    }
    if (name) flags = (flags & ~writes) | SQLITE_OPEN_READONLY;
    return sqlite3_vfs_find("unix-none")->xOpen(vfs, name, file, flags, out_flags);
}

static int tail_keep_file(sqlite3_vfs *vfs, const char *name, int sync)
{
    (void)vfs, (void)name, (void)sync;
    return SQLITE_OK;
}

static int tail_poll(void *arg)
{
    (void)arg;
    progress_poll();
    return 0;
}

int tail_open_reader(sqlite3 **db, const struct tail_options *o, const char *path,
                     bool is_rqlites)
{
    static sqlite3_vfs unchanged;

    if (!unchanged.zName) {
        unchanged = *sqlite3_vfs_find("unix-none");
        unchanged.zName = "rq-unchanged";
        unchanged.xOpen = tail_open_unchanged;
        unchanged.xDelete = tail_keep_file;
        sqlite3_vfs_register(&unchanged, 0);
    }
    int rc = is_rqlites ? sqlite3_open_v2(path, db, SQLITE_OPEN_READONLY, unchanged.zName)
                        : sqlite3_open_v2(path, db, SQLITE_OPEN_READWRITE, NULL);

    if (rc) return is_rqlites ? SQLITE_PERM : rc;
    sqlite3_db_config(*db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, (int)is_rqlites, NULL);
    sqlite3_db_config(*db, SQLITE_DBCONFIG_TRUSTED_SCHEMA, 1, NULL);
    sqlite3_progress_handler(*db, POLL_STEPS, tail_poll, NULL);
    /* Exclusive locking keeps the WAL index in memory, so no -shm file is used. */
    if (is_rqlites)
        rc = sqlite3_exec(*db, "PRAGMA locking_mode=EXCLUSIVE", NULL, NULL, NULL);
    if (!rc)
        rc = sqlite3_exec(*db,
                          "PRAGMA query_only=1; PRAGMA synchronous=OFF; "
                          "PRAGMA ignore_check_constraints=1",
                          NULL, NULL, NULL);
    /* For their collations. One that writes while it loads can fail here. */
    if (!rc) (void)tail_load_extensions(*db, o);
    return is_rqlites && rc == SQLITE_CANTOPEN ? SQLITE_PERM : rc;
}

enum err tail_check_integrity(const struct tail_options *o, const char *path,
                              struct why *why)
{
    sqlite3 *db = NULL;
    int rc = tail_open_reader(&db, o, path, false);

    if (!rc && tail_select_number(
                   db, "SELECT integrity_check='ok' FROM pragma_integrity_check") != 1)
        rc = sqlite3_errcode(db) ? sqlite3_errcode(db) : SQLITE_CORRUPT;
    sqlite3_close(db);
    return tail_explain(rc, why);
}

enum err tail_copy(const struct tail_options *o, const char *from, const char *to,
                   struct why *why)
{
    sqlite3 *source = NULL, *copy = NULL;
    struct progress progress;
    int rc = tail_open_reader(&source, o, from, true);

    if (!rc) rc = sqlite3_open(to, &copy);
    if (!rc)
        rc = sqlite3_exec(copy, "PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF", NULL,
                          NULL, NULL);
    sqlite3_backup *backup =
        rc ? NULL : sqlite3_backup_init(copy, "main", source, "main");

    if (!rc && !backup) rc = SQLITE_NOMEM;
    progress_begin(&progress, o->logger, "copying rqlite's database file", 0);
    for (; !rc; progress_poll()) rc = sqlite3_backup_step(backup, COPY_PAGES) & 0xff;
    progress_end(&progress);
    sqlite3_backup_finish(backup);
    sqlite3_close(copy);
    sqlite3_close(source);
    return tail_explain(rc == SQLITE_DONE ? SQLITE_OK : rc, why);
}
