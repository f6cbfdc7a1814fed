/* SPDX-License-Identifier: MIT */
#include "core/db/vfs/vfs_spill.h"

#include <stdlib.h>
#include <string.h>

#include "core/db/sql/allowance.h"
#include "core/db/sql/rules.h"

enum { GROUP_PAGES = 256 };

struct spill_vfs {
    sqlite3_vfs vfs; /* first; a copy of base, whose other methods it keeps */
    sqlite3_vfs *base;
    size_t journal_bytes;
    bool used, abandoned;
};

struct spill_file {
    sqlite3_file file; /* first */
    struct spill_vfs *vfs;
    sqlite3_file *temp; /* owned; NULL until it is needed */
    sqlite3_int64 size; /* end of the written data */

    /* The database. */
    sqlite3_file *image; /* owned */
    uint32_t *
        *groups; /* owned; by page number: its slot in temp from 1, or 0 if unchanged */
    size_t n_groups;
    uint32_t n_slots;

    /* A journal. */
    uint8_t *head; /* owned; its first bytes */
    size_t capacity;
};

static struct spill_file *spill_of(sqlite3_file *file)
{
    return (struct spill_file *)(void *)file;
}

/* --- files of the base VFS ---------------------------------------------------------- */

static void spill_close_base(sqlite3_file *file)
{
    if (file && file->pMethods) file->pMethods->xClose(file);
    free(file);
}

static int spill_open_base(sqlite3_file **out, sqlite3_vfs *base, const char *name,
                           int flags)
{
    sqlite3_file *file = calloc(1, (size_t)base->szOsFile);
    int rc = file ? base->xOpen(base, name, file, flags, NULL) : SQLITE_NOMEM;

    if (rc == SQLITE_OK)
        *out = file;
    else
        spill_close_base(file);
    return rc;
}

static int spill_write_temp(struct spill_file *f, const void *data, int n,
                            sqlite3_int64 at)
{
    struct db_allowance *allowance = allowance_here();
    int rc = SQLITE_OK;

    f->vfs->used = true;
    if (!f->temp)
        rc = spill_open_base(&f->temp, f->vfs->base, NULL,
                             SQLITE_OPEN_TEMP_JOURNAL | SQLITE_OPEN_READWRITE |
                                 SQLITE_OPEN_CREATE | SQLITE_OPEN_EXCLUSIVE |
                                 SQLITE_OPEN_DELETEONCLOSE);
    if (rc == SQLITE_OK) rc = f->temp->pMethods->xWrite(f->temp, data, n, at);
    /* A full disk is local to this node, so it must not be recorded as a statement's result. */
    if (rc == SQLITE_FULL && !allowance->over) allowance->over = DB_OVER_DISK;
    return rc;
}

/* --- the database ------------------------------------------------------------------- */

/* NULL when out of memory. */
static uint32_t *spill_make_slot(struct spill_file *f, size_t page)
{
    size_t group = page / GROUP_PAGES;

    if (group >= f->n_groups) {
        size_t n = 2 * (group + 1);
        uint32_t **groups = realloc(f->groups, n * sizeof *groups);

        if (!groups) return NULL;
        memset(groups + f->n_groups, 0, (n - f->n_groups) * sizeof *groups);
        f->groups = groups;
        f->n_groups = n;
    }
    if (!f->groups[group]) f->groups[group] = calloc(GROUP_PAGES, sizeof(uint32_t));
    return f->groups[group] ? &f->groups[group][page % GROUP_PAGES] : NULL;
}

static int spill_read_page(struct spill_file *f, void *out, int n, sqlite3_int64 at)
{
    size_t page = (size_t)(at / DB_PAGE);
    size_t group = page / GROUP_PAGES;
    sqlite3_int64 slot = group < f->n_groups && f->groups[group]
                             ? f->groups[group][page % GROUP_PAGES]
                             : 0;

    if (slot == 0) return f->image->pMethods->xRead(f->image, out, n, at);
    return f->temp->pMethods->xRead(f->temp, out, n, (slot - 1) * DB_PAGE + at % DB_PAGE);
}

static int spill_write_page(struct spill_file *f, const void *data, int n,
                            sqlite3_int64 at)
{
    if (n != DB_PAGE || at % DB_PAGE != 0) return SQLITE_IOERR_WRITE;

    uint32_t *slot = spill_make_slot(f, (size_t)(at / DB_PAGE));
    if (!slot) return SQLITE_IOERR_NOMEM;

    sqlite3_int64 before = *slot ? *slot - 1 : f->n_slots;
    int rc = spill_write_temp(f, data, n, before * DB_PAGE);
    if (rc == SQLITE_OK && *slot == 0) *slot = ++f->n_slots;
    return rc;
}

/* --- journals ----------------------------------------------------------------------- */

/* How many of the n bytes at this offset come before end. */
static int spill_bytes_before(sqlite3_int64 end, int n, sqlite3_int64 at)
{
    if (at >= end) return 0;
    return end - at < n ? (int)(end - at) : n;
}

static bool spill_reserve_head(struct spill_file *f, size_t bytes)
{
    size_t most = f->vfs->journal_bytes;
    size_t capacity = 2 * bytes < most ? 2 * bytes : most;

    if (bytes <= f->capacity || capacity == f->capacity) return true;

    size_t more = capacity - f->capacity;
    if (!allowance_count(allowance_here(), (int64_t)more)) return false;

    uint8_t *head = realloc(f->head, capacity);
    if (!head) {
        (void)allowance_count(allowance_here(), -(int64_t)more);
        return false;
    }
    f->head = head;
    f->capacity = capacity;
    return true;
}

static int spill_read_journal(struct spill_file *f, uint8_t *out, int n, sqlite3_int64 at)
{
    sqlite3_int64 split = (sqlite3_int64)f->vfs->journal_bytes;
    int present = spill_bytes_before(f->size, n, at);
    int in_head = spill_bytes_before(split, present, at);
    int rc = SQLITE_OK;

    if (in_head > 0) memcpy(out, f->head + at, (size_t)in_head);
    if (in_head < present)
        rc = f->temp->pMethods->xRead(f->temp, out + in_head, present - in_head,
                                      at + in_head - split);
    memset(out + present, 0, (size_t)(n - present));
    return rc == SQLITE_OK && present < n ? SQLITE_IOERR_SHORT_READ : rc;
}

static int spill_write_journal(struct spill_file *f, const uint8_t *data, int n,
                               sqlite3_int64 at)
{
    sqlite3_int64 split = (sqlite3_int64)f->vfs->journal_bytes;
    int in_head = spill_bytes_before(split, n, at);

    if (!spill_reserve_head(f, (size_t)(at + n))) return SQLITE_IOERR_NOMEM;
    sqlite3_int64 hole = (at < split ? at : split) - f->size;

    if (hole > 0) memset(f->head + f->size, 0, (size_t)hole);
    if (in_head > 0) memcpy(f->head + at, data, (size_t)in_head);
    if (in_head == n) return SQLITE_OK;
    return spill_write_temp(f, data + in_head, n - in_head, at + in_head - split);
}

/* --- sqlite3_io_methods ------------------------------------------------------------- */

static int spill_close(sqlite3_file *file)
{
    struct spill_file *f = spill_of(file);

    spill_close_base(f->temp);
    spill_close_base(f->image);
    for (size_t i = 0; i < f->n_groups; i++) free(f->groups[i]);
    free(f->groups);
    free(f->head);
    (void)allowance_count(allowance_here(), -(int64_t)f->capacity);
    return SQLITE_OK;
}

static int spill_read(sqlite3_file *file, void *out, int n, sqlite3_int64 at)
{
    struct spill_file *f = spill_of(file);

    return f->image ? spill_read_page(f, out, n, at) : spill_read_journal(f, out, n, at);
}

static int spill_write(sqlite3_file *file, const void *data, int n, sqlite3_int64 at)
{
    struct spill_file *f = spill_of(file);
    int rc =
        f->image ? spill_write_page(f, data, n, at) : spill_write_journal(f, data, n, at);

    if (rc == SQLITE_OK && at + n > f->size) f->size = at + n;
    return rc;
}

static int spill_truncate(sqlite3_file *file, sqlite3_int64 size)
{
    if (size < spill_of(file)->size) spill_of(file)->size = size;
    return SQLITE_OK;
}

static int spill_size(sqlite3_file *file, sqlite3_int64 *out)
{
    struct spill_file *f = spill_of(file);
    int rc = SQLITE_OK;

    *out = 0;
    if (f->image) rc = f->image->pMethods->xFileSize(f->image, out);
    if (f->size > *out && !f->vfs->abandoned) *out = f->size;
    return rc;
}

/* These files are neither shared nor durable. */
static int spill_skip(sqlite3_file *file, int level)
{
    (void)file;
    (void)level;
    return SQLITE_OK;
}

static int spill_check_reserved(sqlite3_file *file, int *out)
{
    *out = 0;
    return spill_skip(file, 0);
}

static int spill_control(sqlite3_file *file, int op, void *arg)
{
    sqlite3_file *image = spill_of(file)->image;

    return image ? image->pMethods->xFileControl(image, op, arg) : SQLITE_NOTFOUND;
}

/* With this, SQLite never calls xSectorSize, and keeps the journal header small. */
static int spill_characteristics(sqlite3_file *file)
{
    (void)file;
    return SQLITE_IOCAP_POWERSAFE_OVERWRITE;
}

static const sqlite3_io_methods spill_methods = {
    .iVersion = 1,
    .xClose = spill_close,
    .xRead = spill_read,
    .xWrite = spill_write,
    .xTruncate = spill_truncate,
    .xSync = spill_skip,
    .xFileSize = spill_size,
    .xLock = spill_skip,
    .xUnlock = spill_skip,
    .xCheckReservedLock = spill_check_reserved,
    .xFileControl = spill_control,
    .xDeviceCharacteristics = spill_characteristics,
};

/* --- the VFS ------------------------------------------------------------------------ */

static int spill_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags,
                      int *out_flags)
{
    struct spill_vfs *v = (struct spill_vfs *)(void *)vfs;
    struct spill_file *f = spill_of(file);
    int rc = SQLITE_OK;

    if (!(flags &
          (SQLITE_OPEN_MAIN_DB | SQLITE_OPEN_MAIN_JOURNAL | SQLITE_OPEN_SUBJOURNAL)))
        return v->base->xOpen(v->base, name, file, flags, out_flags);
    *f = (struct spill_file){.vfs = v};
    if (flags & SQLITE_OPEN_MAIN_DB)
        rc = spill_open_base(&f->image, v->base, name, flags);
    if (rc == SQLITE_OK) file->pMethods = &spill_methods;
    if (out_flags) *out_flags = flags;
    return rc;
}

enum err vfs_spill_new(sqlite3_vfs **out, sqlite3_vfs *base, size_t journal_bytes,
                       struct why *why)
{
    struct spill_vfs *v = malloc(sizeof *v);

    *out = NULL;
    if (!v) return why_set(why, ERR_NOMEM, "out of memory");
    *v = (struct spill_vfs){.vfs = *base, .base = base, .journal_bytes = journal_bytes};
    v->vfs.xOpen = spill_open;
    if (v->vfs.szOsFile < (int)sizeof(struct spill_file))
        v->vfs.szOsFile = (int)sizeof(struct spill_file);
    *out = &v->vfs;
    return ERR_OK;
}

void vfs_spill_free(sqlite3_vfs *vfs)
{
    free(vfs);
}

bool vfs_spill_used(const sqlite3_vfs *vfs)
{
    return ((const struct spill_vfs *)(const void *)vfs)->used;
}

void vfs_spill_abandon(sqlite3_vfs *vfs)
{
    if (vfs) ((struct spill_vfs *)(void *)vfs)->abandoned = true;
}
