/* SPDX-License-Identifier: MIT */
/*
 * vfs_image: one file, or pages from elsewhere, to be read as a whole SQLite database.
 *
 * A database in WAL mode says so in its header, and SQLite then wants a -wal and a -shm
 * file beside it.  An image that was sent to us is complete by itself and may lie where
 * nothing can be made beside it, so this VFS shows it as one in the old journal mode.  It
 * writes to it only if it was opened to be mended, with all other files elsewhere.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/db/vfs/vfs.h"
#include "core/base/io.h"
#include "core/db/sql/rules.h"
#include "core/db/sql/trust.h"

struct image_vfs {
    sqlite3_vfs vfs;
    sqlite3_vfs *base;
    char name[40];
    const struct db_pages *from; /* NULL: a file */
    struct why *why;             /* why a page could not be had */
    sqlite3_vfs *mending;        /* owned; with temporary files; NULL: it only reads */
    bool private;                /* vfs_image_private() */
};

struct image_file {
    sqlite3_file base; /* first */
    struct image_vfs *owner;
    int fd;         /* -1: pages */
    uint8_t *ahead; /* owned; pages read ahead, from number first on */
    uint32_t first, n;
    sqlite3_int64 previous; /* file: offset of the last read */
    unsigned adjacent;      /* file: consecutive reads of neighbouring pages */
};

enum {
    VERSIONS_AT = 18, /* file format write and read version: 2 = WAL */
    AHEAD_PAGES = 64  /* SQLite asks for one at a time */
};

static struct image_file *image_of(sqlite3_file *f)
{
    return (struct image_file *)(void *)f;
}

static int image_close(sqlite3_file *f)
{
    if (image_of(f)->fd >= 0) close(image_of(f)->fd);
    free(image_of(f)->ahead);
    return SQLITE_OK;
}

/* Have the page with that number, from 0 on, read ahead. */
static bool image_fetch(struct image_file *f, uint32_t number)
{
    const struct db_pages *from = f->owner->from;
    uint32_t left = from->n - number;

    if (number >= f->first && number < f->first + f->n) return true;
    f->n = 0;
    f->first = number;
    left = left < AHEAD_PAGES ? left : AHEAD_PAGES;
    if (from->read(from->arg, number + 1, left, f->ahead, f->owner->why) != ERR_OK)
        return false;
    f->n = left;
    return true;
}

static int image_read_pages(struct image_file *f, uint8_t *to, int amount,
                            sqlite3_int64 offset)
{
    int got = 0;

    while (got < amount && (offset + got) / DB_PAGE < f->owner->from->n) {
        uint32_t number = (uint32_t)((offset + got) / DB_PAGE);
        int in_page = (int)((offset + got) % DB_PAGE), n = DB_PAGE - in_page;

        if (!image_fetch(f, number)) return -1;
        if (n > amount - got) n = amount - got;
        memcpy(to + got, f->ahead + (size_t)(number - f->first) * DB_PAGE + in_page,
               (size_t)n);
        got += n;
    }
    return got;
}

/* Each from where it is now, which may be another state than the time before. */
static int image_read_page(struct image_file *f, uint8_t *to, int amount,
                           sqlite3_int64 offset)
{
    const struct db_pages *from = f->owner->from;
    int in_page = (int)(offset % DB_PAGE);
    uint8_t *whole = amount == DB_PAGE ? to : f->ahead;

    if (offset / DB_PAGE >= from->n) return 0;
    if (in_page + amount > DB_PAGE ||
        from->read(from->arg, (uint32_t)(offset / DB_PAGE) + 1, 1, whole, f->owner->why))
        return -1;
    if (whole != to) memcpy(to, whole + in_page, (size_t)amount);
    return amount;
}

/* Scans are served from an aligned window, because SQLite's check also walks backwards.
 * Scattered reads bypass it. */
static int image_read_file(struct image_file *f, uint8_t *to, int amount,
                           sqlite3_int64 offset)
{
    enum { WINDOW = 32 * DB_PAGE, SCAN_READS = 4 };
    sqlite3_int64 start = offset - offset % WINDOW;
    bool cached = f->n > 0 && f->first == start / DB_PAGE;

    f->adjacent = llabs(offset - f->previous) <= 2LL * amount ? f->adjacent + 1 : 0;
    f->previous = offset;
    if (!cached && f->adjacent >= SCAN_READS) {
        if (!f->ahead) f->ahead = malloc(WINDOW);
        int64_t got = f->ahead ? io_read_all(f->fd, start, f->ahead, WINDOW) : 0;

        f->first = (uint32_t)(start / DB_PAGE);
        f->n = got > 0 ? (uint32_t)(got / DB_PAGE) : 0;
        cached = f->n > 0;
    }
    if (!cached || offset - start + amount > (sqlite3_int64)f->n * DB_PAGE)
        return (int)io_read_all(f->fd, offset, to, (size_t)amount);
    memcpy(to, f->ahead + (offset - start), (size_t)amount);
    return amount;
}

static int image_read(sqlite3_file *file, void *out, int amount, sqlite3_int64 offset)
{
    struct image_file *f = image_of(file);
    uint8_t *to = out;
    int got = f->fd >= 0          ? image_read_file(f, to, amount, offset)
              : f->owner->private ? image_read_page(f, to, amount, offset)
                                  : image_read_pages(f, to, amount, offset);

    if (got < 0) return SQLITE_IOERR_READ;
    if (got < amount) memset(to + got, 0, (size_t)amount - (size_t)got);
    for (int at = VERSIONS_AT; at < VERSIONS_AT + 2; at++)
        if (offset <= at && at < offset + got && to[at - offset] == 2)
            to[at - offset] = 1;
    return got < amount ? SQLITE_IOERR_SHORT_READ : SQLITE_OK;
}

static int image_write(sqlite3_file *file, const void *data, int amount,
                       sqlite3_int64 offset)
{
    struct image_file *f = image_of(file);

    if (!f->owner->mending) return SQLITE_READONLY;
    f->n = f->adjacent = 0;
    if (io_write_all(f->fd, offset, data, (size_t)amount)) return SQLITE_OK;
    return err_is_no_space(errno) ? SQLITE_FULL : SQLITE_IOERR_WRITE;
}

static int image_truncate(sqlite3_file *file, sqlite3_int64 size)
{
    struct image_file *f = image_of(file);

    if (!f->owner->mending) return SQLITE_READONLY;
    f->n = 0;
    return ftruncate(f->fd, size) == 0 ? SQLITE_OK : SQLITE_IOERR_TRUNCATE;
}

static int image_nothing(sqlite3_file *f, int flags)
{
    (void)f, (void)flags;
    return SQLITE_OK;
}

static int image_size(sqlite3_file *file, sqlite3_int64 *out)
{
    struct image_file *f = image_of(file);
    struct stat st;

    if (f->fd < 0) {
        *out = (sqlite3_int64)f->owner->from->n * DB_PAGE;
    } else {
        if (fstat(f->fd, &st) != 0) return SQLITE_IOERR_FSTAT;
        *out = st.st_size;
    }
    return SQLITE_OK;
}

static int image_check_reserved(sqlite3_file *f, int *out)
{
    (void)f;
    *out = 0;
    return SQLITE_OK;
}

static int image_file_control(sqlite3_file *f, int op, void *arg)
{
    (void)f, (void)op, (void)arg;
    return SQLITE_NOTFOUND;
}

static int image_sector_size(sqlite3_file *f)
{
    (void)f;
    return 4096;
}

static bool image_takes_changes(const struct image_vfs *v)
{
    return v->mending || v->private;
}

static int image_characteristics(sqlite3_file *f)
{
    return image_takes_changes(image_of(f)->owner) ? 0 : SQLITE_IOCAP_IMMUTABLE;
}

static const sqlite3_io_methods image_methods = {
    .iVersion = 1,
    .xClose = image_close,
    .xRead = image_read,
    .xWrite = image_write,
    .xTruncate = image_truncate,
    .xSync = image_nothing,
    .xFileSize = image_size,
    .xLock = image_nothing,
    .xUnlock = image_nothing,
    .xCheckReservedLock = image_check_reserved,
    .xFileControl = image_file_control,
    .xSectorSize = image_sector_size,
    .xDeviceCharacteristics = image_characteristics,
};

/* Only the image: whatever else SQLite wants (temporary files) is kept in memory, or
 * where mending has it. */
static int image_open(sqlite3_vfs *v, const char *name, sqlite3_file *file, int flags,
                      int *out_flags)
{
    struct image_file *f = image_of(file);

    memset(f, 0, sizeof *f);
    f->owner = v->pAppData;
    f->fd = -1;
    if (!name || !(flags & SQLITE_OPEN_MAIN_DB)) return SQLITE_CANTOPEN;
    if (f->owner->from)
        f->ahead = malloc((size_t)(f->owner->private ? 1 : AHEAD_PAGES) * DB_PAGE);
    else
        f->fd = open(name, (f->owner->mending ? O_RDWR : O_RDONLY) | O_CLOEXEC);
    if (f->fd < 0 && !f->ahead) return f->owner->from ? SQLITE_NOMEM : SQLITE_CANTOPEN;
    f->base.pMethods = &image_methods;
    if (out_flags)
        *out_flags =
            image_takes_changes(f->owner) ? SQLITE_OPEN_READWRITE : SQLITE_OPEN_READONLY;
    return SQLITE_OK;
}

static int image_delete(sqlite3_vfs *v, const char *name, int sync_dir)
{
    (void)v, (void)name, (void)sync_dir;
    return SQLITE_IOERR_DELETE_NOENT;
}

static int image_access(sqlite3_vfs *v, const char *name, int flags, int *out)
{
    (void)v, (void)name, (void)flags;
    *out = 0;
    return SQLITE_OK;
}

static int image_full_path(sqlite3_vfs *v, const char *name, int n, char *out)
{
    (void)v;
    sqlite3_snprintf(n, out, "%s", name);
    return SQLITE_OK;
}

static int image_time(sqlite3_vfs *v, double *out)
{
    sqlite3_vfs *base = ((struct image_vfs *)v->pAppData)->base;

    return base->xCurrentTime(base, out);
}

static int image_last_error(sqlite3_vfs *v, int n, char *out)
{
    (void)v, (void)n, (void)out;
    return 0;
}

static int image_register(sqlite3_vfs **vfs, const struct db_pages *from, struct why *why)
{
    struct image_vfs *v = calloc(1, sizeof *v);

    *vfs = NULL;
    if (!v) return SQLITE_NOMEM;
    snprintf(v->name, sizeof v->name, "rq-image-%p", (void *)v);
    v->base = sqlite3_vfs_find(NULL);
    v->from = from;
    v->why = why;
    v->vfs = (sqlite3_vfs){
        .iVersion = 1,
        .szOsFile = sizeof(struct image_file),
        .mxPathname = 4096,
        .zName = v->name,
        .pAppData = v,
        .xOpen = image_open,
        .xDelete = image_delete,
        .xAccess = image_access,
        .xFullPathname = image_full_path,
        .xDlOpen = v->base->xDlOpen,
        .xDlError = v->base->xDlError,
        .xDlSym = v->base->xDlSym,
        .xDlClose = v->base->xDlClose,
        .xRandomness = v->base->xRandomness,
        .xSleep = v->base->xSleep,
        .xCurrentTime = image_time,
        .xGetLastError = image_last_error,
    };
    int rc = sqlite3_vfs_register(&v->vfs, 0);
    if (rc != SQLITE_OK) {
        free(v);
        return rc;
    }
    *vfs = &v->vfs;
    return SQLITE_OK;
}

int vfs_image_private(sqlite3_vfs **vfs, const struct db_pages *from, struct why *why)
{
    int rc = image_register(vfs, from, why);

    if (rc == SQLITE_OK) ((struct image_vfs *)(*vfs)->pAppData)->private = true;
    return rc;
}

static int image_open_image(sqlite3 **out, sqlite3_vfs **vfs, const char *path,
                            const struct db_pages *from, const char *scratch_dir,
                            struct why *why)
{
    int rc = image_register(vfs, from, why);

    *out = NULL;
    if (rc != SQLITE_OK) return rc;
    struct image_vfs *v = (*vfs)->pAppData;
    if (scratch_dir && vfs_read_new(&v->mending, &v->vfs, NULL, scratch_dir, why))
        return SQLITE_NOMEM;
    rc = sqlite3_open_v2(path, out,
                         (scratch_dir ? SQLITE_OPEN_READWRITE : SQLITE_OPEN_READONLY) |
                             SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_URI,
                         scratch_dir ? v->mending->zName : v->name);
    if (rc == SQLITE_OK) {
        trust_harden(*out); /* whoever made the file chose its schema */
        rc =
            sqlite3_exec(*out,
                         scratch_dir ? "PRAGMA journal_mode=TRUNCATE" /* it has no name */
                                     : "PRAGMA temp_store=MEMORY",
                         NULL, NULL, NULL);
    }
    return rc;
}

int vfs_image_open(sqlite3 **out, sqlite3_vfs **vfs, const char *path)
{
    return image_open_image(out, vfs, path, NULL, NULL, NULL);
}

int vfs_image_mend(sqlite3 **out, sqlite3_vfs **vfs, const char *path,
                   const char *scratch_dir)
{
    return image_open_image(out, vfs, path, NULL, scratch_dir, NULL);
}

int vfs_image_open_pages(sqlite3 **out, sqlite3_vfs **vfs, const struct db_pages *from,
                         struct why *why)
{
    return image_open_image(out, vfs, "/image", from, NULL, why);
}

void vfs_image_close(sqlite3 *sqlite, sqlite3_vfs *vfs)
{
    sqlite3_close(sqlite);
    if (!vfs) return;
    vfs_read_free(((struct image_vfs *)vfs->pAppData)->mending);
    sqlite3_vfs_unregister(vfs);
    free(vfs->pAppData);
}
