/* SPDX-License-Identifier: MIT */
/*
 * overwrite: the database becomes other pages in place, and nothing goes through the WAL.
 *
 * On disk, the pages beyond the file's end are written first, since no reader looks there.  The
 * others can be replaced only while nobody reads.  If they are too many for readers to wait, all
 * goes through the WAL.  All locks of the wal-index are held
 * (https://www.sqlite.org/walformat.html, 2.3), so readers, of other programs too, wait
 * as they do while a WAL starts over.  The WAL is empty by then.  The header of the
 * wal-index changes before the locks are released, which tells every connection that what
 * it has cached is old.
 *
 * A crash in the middle leaves a torn file: its times are not those of the fingerprint,
 * so it is rebuilt from snapshot and log.  After a failure the locks are kept until the
 * connection is closed, which is what an applier does that cannot go on.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "core/base/progress.h"
#include "core/db/file/internal.h"

enum {
    PIECE_PAGES = 64, /* fits the CPU cache */
    WRITE_PAGES = 16,
    PAGES_MAX = 1 << 18, /* 1 GiB: SQLite gives up waiting for the locks after 10 s */
    READERS_WAIT_MS = 2000,
    VERSIONS_AT = 18,
    WAL_MODE = 2,
    PAGE_SIZE_AT = 16,
    COOKIE_AT = 40
};

/* The connection knows nothing of it. */
static enum err overwrite_failed(const struct db *d, int rc, struct why *why)
{
    enum err e = (rc & 0xff) == SQLITE_FULL                                ? ERR_NO_SPACE
                 : (rc & 0xff) == SQLITE_NOMEM || rc == SQLITE_IOERR_NOMEM ? ERR_NOMEM
                                                                           : ERR_IO;

    return why_set(why, e, "write %s: %s", d->file, sqlite3_errstr(rc));
}

/* What a backup by SQLite leaves: a schema cookie that makes everybody look again. */
static enum err overwrite_set_head(uint8_t *page, uint32_t cookie, struct why *why)
{
    if (memcmp(page, "SQLite format 3", 16) != 0 ||
        (page[PAGE_SIZE_AT] << 8 | page[PAGE_SIZE_AT + 1]) != DB_PAGE)
        return why_set(why, ERR_CORRUPT, "the first page is no database's");
    memset(page + VERSIONS_AT, WAL_MODE, 2);
    for (int i = 0; i < 4; i++) page[COOKIE_AT + i] = (uint8_t)(cookie >> (24 - 8 * i));
    return ERR_OK;
}

/* In pieces: SQLite's own files take less than 128 KiB at once; and see io.h. */
static int overwrite_write_run(sqlite3_file *f, uint64_t first, uint64_t n,
                               const uint8_t *data)
{
    int rc = SQLITE_OK;

    for (uint64_t at = 0; at < n && rc == SQLITE_OK; at += WRITE_PAGES) {
        uint64_t some = n - at < WRITE_PAGES ? n - at : WRITE_PAGES;

        rc = f->pMethods->xWrite(f, data + at * DB_PAGE, (int)(some * DB_PAGE),
                                 (sqlite3_int64)((first - 1 + at) * DB_PAGE));
    }
    return rc;
}

struct overwrite {
    struct db *db;
    const struct db_pages *from;
    uint32_t cookie;
    struct db_wal wal;
    struct progress progress;
};

/* The pages after `start`, up to and including `end`. */
static enum err overwrite_write_range(struct overwrite *o, uint64_t start, uint64_t end,
                                      struct why *why)
{
    uint8_t *piece = malloc((size_t)PIECE_PAGES * DB_PAGE);
    enum err e = ERR_OK;
    int rc = SQLITE_OK;

    if (!piece) return why_set(why, ERR_NOMEM, "out of memory");
    for (uint64_t at = start; at < end && !e && rc == SQLITE_OK; at += PIECE_PAGES) {
        uint32_t n = (uint32_t)MIN(end - at, PIECE_PAGES);

        e = o->from->read(o->from->arg, (uint32_t)at + 1, n, piece, why);
        if (!e && at == 0) e = overwrite_set_head(piece, o->cookie, why);
        if (!e) rc = overwrite_write_run(o->wal.main, at + 1, n, piece);
        steps_copied(&o->db->steps, n);
        progress_add(&o->progress, (uint64_t)n * DB_PAGE);
    }
    free(piece);
    return e || rc == SQLITE_OK ? e : overwrite_failed(o->db, rc, why);
}

static bool overwrite_lock(struct overwrite *o, unsigned wait_ms)
{
    for (unsigned ms = 0;; ms++) {
        db_unguard(o->db);
        if (wal_index_lock(o->db->w->sqlite, &o->wal)) return true;
        db_guard(o->db);
        if (ms >= wait_ms) return false;
        (void)nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
    }
}

static void overwrite_unlock(struct overwrite *o, uint32_t pages)
{
    wal_index_renew(&o->wal, pages);
    wal_index_unlock(&o->wal);
    db_guard(o->db);
}

/* With the locks held. */
static enum err overwrite_write_all(struct overwrite *o, bool *done, struct why *why)
{
    uint32_t old = o->wal.pages, pages = o->from->n;
    uint32_t locked = o->db->path && old > 0 ? MIN(old, pages) : pages;
    enum err e;

    if (locked > PAGES_MAX) {
        overwrite_unlock(o, old);
        return ERR_OK;
    }
    o->db->changes.fresh.unknown = true;
    if (locked < pages) {
        overwrite_unlock(o, old); /* the wal-index now states the size, not the file */
        e = overwrite_write_range(o, locked, pages, why);
        if (e || !overwrite_lock(o, READERS_WAIT_MS)) return e;
    }
    e = overwrite_write_range(o, 0, locked, why);
    if (e) return e;
    int rc =
        o->wal.main->pMethods->xTruncate(o->wal.main, (sqlite3_int64)pages * DB_PAGE);

    if (rc != SQLITE_OK) return overwrite_failed(o->db, rc, why);
    overwrite_unlock(o, pages);
    *done = true;
    return ERR_OK;
}

/* The pages read well, before anything of ours is given up. */
static enum err overwrite_look_at_first(const struct db_pages *from, struct why *why)
{
    uint8_t page[DB_PAGE];
    enum err e = from->read(from->arg, 1, 1, page, why);

    return e ? e : overwrite_set_head(page, 0, why);
}

enum err dbfile_overwrite(struct db *d, const struct db_pages *from, bool *done,
                          struct why *why)
{
    struct overwrite o = {.db = d,
                          .from = from,
                          .cookie =
                              (uint32_t)dbconn_int(d->w, "PRAGMA schema_version") + 1};

    *done = false;
    if (from->n == 0) return ERR_OK;
    enum err e = overwrite_look_at_first(from, why);

    if (e || !db_wal_empty(d) || !overwrite_lock(&o, 0)) return e;
    progress_begin(&o.progress, d->logger, "replacing the database",
                   (uint64_t)from->n * DB_PAGE);
    e = overwrite_write_all(&o, done, why);
    progress_end(&o.progress);
    return e;
}
