/* SPDX-License-Identifier: MIT */
/*
 * copy_in: the content of another database takes the place of ours, through the WAL: whoever
 * reads goes on with the old content meanwhile.
 */
#include "core/base/progress.h"
#include "core/db/engine/internal.h"

enum { PIECE_PAGES = 1000 };

enum err db_copy_in(struct db *d, sqlite3 *from, const struct why *cause, struct why *why)
{
    db_growth_lift(d);
    sqlite3_backup *b = sqlite3_backup_init(d->w->sqlite, "main", from, "main");
    int rc = b ? SQLITE_OK : sqlite3_errcode(d->w->sqlite);
    struct progress progress = {0};

    while (b && (rc = sqlite3_backup_step(b, PIECE_PAGES)) == SQLITE_OK) {
        if (!progress.operation)
            progress_begin(&progress, d->logger, "replacing the database through its WAL",
                           (uint64_t)sqlite3_backup_pagecount(b) * DB_PAGE);
        progress_add(&progress, (uint64_t)PIECE_PAGES * DB_PAGE);
        steps_copied(&d->steps, PIECE_PAGES);
    }
    progress_end(&progress);
    if (b) {
        db_effect_mix(d, (uint64_t)sqlite3_backup_pagecount(b));
        rc = sqlite3_backup_finish(b);
    }
    if (rc == SQLITE_OK) return ERR_OK;
    if (cause && cause->code) return why_set(why, cause->code, "%s", cause->text);
    return dbconn_why(d->w, rc, why, "load");
}

enum err db_encode_empty(struct db *d, const char *encoding, struct why *why)
{
    sqlite3 *empty = NULL;
    /* It keeps the two numbers that the text may have set before. */
    char *sql = sqlite3_mprintf(
        "PRAGMA encoding=%Q; PRAGMA page_size=%d; CREATE TABLE t(a); DROP TABLE t;"
        "PRAGMA user_version=%lld; PRAGMA application_id=%lld",
        encoding, DB_PAGE, dbconn_int(d->w, "PRAGMA user_version"),
        dbconn_int(d->w, "PRAGMA application_id"));
    int rc = sql ? sqlite3_open(":memory:", &empty) : SQLITE_NOMEM;

    if (rc == SQLITE_OK) rc = sqlite3_exec(empty, sql, NULL, NULL, NULL);
    sqlite3_free(sql);
    enum err e = rc == SQLITE_OK
                     ? db_copy_in(d, empty, NULL, why)
                     : why_set(why, ERR_NOMEM, "load: %s", sqlite3_errstr(rc));
    sqlite3_close(empty);
    atomic_fetch_add(&d->replaced, 1);
    return e ? e : db_writer_reopen(d, true, why);
}
