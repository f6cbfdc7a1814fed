/* SPDX-License-Identifier: MIT */
/*
 * vfs_read: files as readers have them: those of another VFS, with four differences.
 *
 * Each page that is read from the database, or from its WAL, is a place where the reader
 * is asked if it has to end: one instruction of SQLite's machine may read them all, as
 * for count(*), and is interrupted by nothing else.
 *
 * What is read from a disk is compared with what was written (sums.c).
 *
 * Some step of SQLite may go on for ever without asking.  Its reader keeps a state of the
 * database, and with it all that was written since.  So that can be taken from it: from
 * then on whatever it reads is an error, and so is its answer.
 *
 * Temporary files, of sorters above all, lie in the scratch directory, also if the
 * database is in memory, and no larger than the reader's allowance lets them be.
 */
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/io.h"
#include "core/base/process.h"
#include "core/db/sql/scan_hint.h"
#include "core/db/vfs/read_ahead.h"
#include "core/db/vfs/temp_sums.h"
#include "core/db/vfs/vfs.h"
#include "core/db/vfs/sums.h"
#include "core/db/sql/allowance.h"

enum { TEMP_NAME_MAX = 512 };

struct read_vfs {
    sqlite3_vfs vfs; /* first; a copy of base, which its functions take for theirs */
    sqlite3_vfs *base, *disk;
    struct db_sums_home *sums; /* NULL: nobody asks */
    char *scratch_dir;         /* owned */
    atomic_uint n_temp;
    char name[40];
};

/* --- files of the database: as base has them, but for two functions ----------------- */

struct watched {                /* behind the file's struct */
    sqlite3_io_methods methods; /* first */
    const sqlite3_io_methods *base;
    struct db_sums *sums;        /* owned reference; may be NULL */
    struct db_allowance *reader; /* borrowed; whose connection it is; may be NULL */
    struct read_ahead *ahead;    /* owned; NULL except during a scan on disk */
    bool wal;
    bool has_locked; /* the wal-index, at least once */
};

/* If the WAL is empty, a new connection reads page 1 to learn that there is one. It holds no lock
 * against a load or a checkpoint yet, and it reads the page again once it does. */
static bool vfs_read_is_probe(const struct watched *w, const uint8_t *data, int n,
                              sqlite3_int64 at)
{
    enum { READ_VERSION_AT = 19, WAL_MODE = 2 };
    static const char MAGIC[] = "SQLite format 3";

    return !w->wal && !w->has_locked && at == 0 && n > READ_VERSION_AT &&
           !memcmp(data, MAGIC, sizeof MAGIC) && data[READ_VERSION_AT] == WAL_MODE;
}

static int vfs_read_watched_read(sqlite3_file *f, void *out, int n, sqlite3_int64 at)
{
    const struct watched *w = (const void *)f->pMethods;
    struct db_allowance *a = allowance_here();
    int rc;

    if (a && (allowance_over(a) || allowance_lost(a))) return SQLITE_INTERRUPT;
    rc = w->ahead && read_ahead_copy(w->ahead, f, w->base, out, n, at)
             ? SQLITE_OK
             : w->base->xRead(f, out, n, at);
    if (w->sums && (rc != SQLITE_OK || !vfs_read_is_probe(w, out, n, at)))
        rc = sums_read(w->sums, w->wal, out, (size_t)n, (uint64_t)at, rc);
    /* Others may have written there meanwhile. */
    return a && allowance_lost(a) ? SQLITE_INTERRUPT : rc;
}

static int vfs_read_summed_control(sqlite3_file *f, int op, void *argument)
{
    struct watched *w = (void *)f->pMethods;

    if (op != SCAN_HINT_FILE_CONTROL) return w->base->xFileControl(f, op, argument);
    free(w->ahead);
    w->ahead = *(bool *)argument ? read_ahead_new() : NULL;
    return SQLITE_OK;
}

/* With a damaged wal-index SQLite would try for ten seconds, or read what is not there. */
static int vfs_read_summed_lock(sqlite3_file *f, int slot, int n, int how)
{
    struct watched *w = (void *)f->pMethods;
    int rc = w->sums && (how & SQLITE_SHM_LOCK) ? sums_look_at_index(w->sums, f, false)
                                                : SQLITE_OK;

    w->has_locked = true;
    return rc == SQLITE_OK ? w->base->xShmLock(f, slot, n, how) : rc;
}

/* A read has one shared lock at a time.  Whoever exchanges hold has it. */
static int vfs_read_watched_lock(sqlite3_file *f, int slot, int n, int how)
{
    const struct watched *w = (const void *)f->pMethods;
    struct db_allowance *a = w->reader;
    int rc;

    if (how == (SQLITE_SHM_UNLOCK | SQLITE_SHM_SHARED) &&
        atomic_exchange(&a->hold, 0) == DB_HOLD_TAKEN) {
        a->lost = true;
        pthread_mutex_lock(&a->all->lock); /* until whoever took it is done with f */
        pthread_mutex_unlock(&a->all->lock);
        return SQLITE_OK;
    }
    rc = vfs_read_summed_lock(f, slot, n, how);
    if (rc == SQLITE_OK && how == (SQLITE_SHM_LOCK | SQLITE_SHM_SHARED)) {
        a->file = f;
        atomic_store(&a->hold, slot);
    }
    return rc;
}

void vfs_read_lose(struct db_reads *r, uint64_t before_ns)
{
    pthread_mutex_lock(&r->lock);
    for (struct list *l = r->readers.next; l != &r->readers; l = l->next) {
        struct db_allowance *a = LIST_ITEM(l, struct db_allowance, link);
        uint64_t began_ns = atomic_load(&a->began_ns);
        int slot = atomic_load(&a->hold);

        if (began_ns == 0 || began_ns >= before_ns || slot <= 0) continue;
        if (!atomic_compare_exchange_strong(&a->hold, &slot, DB_HOLD_TAKEN)) continue;
        (void)((const struct watched *)(const void *)a->file->pMethods)
            ->base->xShmLock(a->file, slot, 1, SQLITE_SHM_UNLOCK | SQLITE_SHM_SHARED);
    }
    pthread_mutex_unlock(&r->lock);
}

static int vfs_read_watched_close(sqlite3_file *f)
{
    const struct watched *w = (const void *)f->pMethods;

    sums_unref(w->sums);
    return w->base->xClose(f);
}

static void vfs_read_watch(sqlite3_file *f, void *behind, struct db_sums_home *sums,
                           int flags)
{
    struct watched *w = behind;

    w->base = f->pMethods;
    w->sums = NULL;
    w->ahead = NULL;
    w->has_locked = false;
    w->wal = (flags & SQLITE_OPEN_WAL) != 0;
    if (sums && flags & (SQLITE_OPEN_MAIN_DB | SQLITE_OPEN_WAL)) w->sums = sums_ref(sums);
    w->methods = *f->pMethods;
    w->methods.xRead = vfs_read_watched_read;
    w->methods.xClose = vfs_read_watched_close;
    if (w->sums) w->methods.xFileControl = vfs_read_summed_control;
    w->reader = allowance_here();
    if (w->base->iVersion > 1 && w->base->xShmLock)
        w->methods.xShmLock = w->reader ? vfs_read_watched_lock : vfs_read_summed_lock;
    f->pMethods = &w->methods;
}

/* --- temporary files ---------------------------------------------------------------- */

struct temp_file {
    sqlite3_file file;  /* first */
    sqlite3_file *real; /* behind this struct, and behind that its name */
    sqlite3_int64 size;
    struct temp_sums sums;
};

static struct temp_file *vfs_read_temp_of(sqlite3_file *f)
{
    return (struct temp_file *)(void *)f;
}

static void vfs_read_temp_resized(struct temp_file *t, sqlite3_int64 size)
{
    struct db_allowance *a = allowance_here();

    if (a && size < t->size) allowance_give_disk(a, (uint64_t)(t->size - size));
    if (size < t->size) temp_sums_forget(&t->sums, size);
    t->size = size;
}

static int vfs_read_temp_close(sqlite3_file *f)
{
    vfs_read_temp_resized(vfs_read_temp_of(f), 0);
    temp_sums_fini(&vfs_read_temp_of(f)->sums);
    return vfs_read_temp_of(f)->real->pMethods->xClose(vfs_read_temp_of(f)->real);
}

static int vfs_read_temp_read(sqlite3_file *f, void *out, int n, sqlite3_int64 at)
{
    struct db_allowance *a = allowance_here();

    if (a && allowance_over(a)) return SQLITE_INTERRUPT;
    return temp_sums_read(&vfs_read_temp_of(f)->sums, out, n, at);
}

static int vfs_read_temp_write(sqlite3_file *f, const void *data, int n, sqlite3_int64 at)
{
    struct db_allowance *a = allowance_here();
    struct temp_file *t = vfs_read_temp_of(f);
    sqlite3_int64 end = at + n;
    int rc;

    if (a && allowance_over(a)) return SQLITE_INTERRUPT;
    if (end > t->size) {
        if (a && !allowance_take_disk(a, (uint64_t)(end - t->size))) return SQLITE_FULL;
        t->size = end;
    }
    rc = temp_sums_write(&t->sums, data, n, at);
    if (rc == SQLITE_OK) rc = t->real->pMethods->xWrite(t->real, data, n, at);
    if (rc != SQLITE_OK) temp_sums_forget(&t->sums, at);
    return rc;
}

static int vfs_read_temp_truncate(sqlite3_file *f, sqlite3_int64 size)
{
    vfs_read_temp_resized(vfs_read_temp_of(f), size);
    return vfs_read_temp_of(f)->real->pMethods->xTruncate(vfs_read_temp_of(f)->real,
                                                          size);
}

static int vfs_read_temp_sync(sqlite3_file *f, int flags)
{
    (void)f;
    (void)flags;
    return SQLITE_OK;
}

static int vfs_read_temp_size(sqlite3_file *f, sqlite3_int64 *out)
{
    return vfs_read_temp_of(f)->real->pMethods->xFileSize(vfs_read_temp_of(f)->real, out);
}

static int vfs_read_temp_lock(sqlite3_file *f, int level)
{
    (void)f;
    (void)level;
    return SQLITE_OK;
}

static int vfs_read_temp_is_reserved(sqlite3_file *f, int *out)
{
    (void)f;
    *out = 0;
    return SQLITE_OK;
}

static int vfs_read_temp_control(sqlite3_file *f, int op, void *arg)
{
    (void)f;
    (void)op;
    (void)arg;
    return SQLITE_NOTFOUND; /* such as hints how large it will be */
}

static int vfs_read_temp_sector_size(sqlite3_file *f)
{
    return vfs_read_temp_of(f)->real->pMethods->xSectorSize(vfs_read_temp_of(f)->real);
}

static int vfs_read_temp_traits(sqlite3_file *f)
{
    return vfs_read_temp_of(f)->real->pMethods->xDeviceCharacteristics(
        vfs_read_temp_of(f)->real);
}

static const sqlite3_io_methods temp_methods = {
    .iVersion = 1,
    .xClose = vfs_read_temp_close,
    .xRead = vfs_read_temp_read,
    .xWrite = vfs_read_temp_write,
    .xTruncate = vfs_read_temp_truncate,
    .xSync = vfs_read_temp_sync,
    .xFileSize = vfs_read_temp_size,
    .xLock = vfs_read_temp_lock,
    .xUnlock = vfs_read_temp_lock,
    .xCheckReservedLock = vfs_read_temp_is_reserved,
    .xFileControl = vfs_read_temp_control,
    .xSectorSize = vfs_read_temp_sector_size,
    .xDeviceCharacteristics = vfs_read_temp_traits,
};

static int vfs_read_temp_open(struct read_vfs *v, sqlite3_file *file, int flags,
                              int *out_flags)
{
    struct temp_file *t = vfs_read_temp_of(file);
    char *name = (char *)file + sizeof *t + v->disk->szOsFile;
    int n = snprintf(name, TEMP_NAME_MAX - 1, "%s/sqlite-%p-%u", v->scratch_dir,
                     (void *)v, atomic_fetch_add(&v->n_temp, 1)),
        rc;

    file->pMethods = NULL;
    if (n >= TEMP_NAME_MAX - 1) return SQLITE_CANTOPEN;
    if (v->sums && !process_has_files()) return SQLITE_CANTOPEN; /* a client's read */
    name[n + 1] = '\0'; /* no URI parameters follow */
    t->real = (sqlite3_file *)(void *)(t + 1);
    t->size = 0;
    rc = v->disk->xOpen(v->disk, name, t->real, flags, out_flags);
    if (rc != SQLITE_OK && io_has_scratch(v->scratch_dir))
        rc = v->disk->xOpen(v->disk, name, t->real, flags, out_flags);
    if (rc != SQLITE_OK) return rc;
    t->sums = (struct temp_sums){.file = t->real, .raw = t->real->pMethods};
    file->pMethods = &temp_methods;
    return SQLITE_OK;
}

/* --- the VFS ------------------------------------------------------------------------ */

static int read_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags,
                     int *out_flags)
{
    struct read_vfs *v = (struct read_vfs *)(void *)vfs;
    int rc;

    if (!name) return vfs_read_temp_open(v, file, flags, out_flags);
    if (flags & SQLITE_OPEN_MAIN_JOURNAL) /* of a file that is mended, and of use to
                                           * nobody if that is broken off */
        return vfs_read_temp_open(v, file,
                                  (flags & ~SQLITE_OPEN_MAIN_JOURNAL) |
                                      SQLITE_OPEN_TEMP_JOURNAL |
                                      SQLITE_OPEN_DELETEONCLOSE,
                                  out_flags);
    rc = v->base->xOpen(v->base, name, file, flags, out_flags);
    if (rc == SQLITE_OK)
        vfs_read_watch(file, (char *)file + v->base->szOsFile, v->sums, flags);
    return rc;
}

static int vfs_read_larger(int a, int b)
{
    return a > b ? a : b;
}

enum err vfs_read_new(sqlite3_vfs **out, sqlite3_vfs *base, struct db_sums_home *sums,
                      const char *scratch_dir, struct why *why)
{
    struct read_vfs *v = calloc(1, sizeof *v);

    *out = NULL;
    if (v) v->scratch_dir = strdup(scratch_dir);
    if (!v || !v->scratch_dir) {
        free(v);
        return why_set(why, ERR_NOMEM, "database files: out of memory");
    }
    v->base = base;
    v->sums = sums;
    v->disk = sqlite3_vfs_find("unix");
    v->vfs = *base;
    v->vfs.pNext = NULL;
    snprintf(v->name, sizeof v->name, "rq-read-%p", (void *)v);
    v->vfs.zName = v->name;
    v->vfs.xOpen = read_open;
    v->vfs.szOsFile = vfs_read_larger(base->szOsFile + (int)sizeof(struct watched),
                                      (int)sizeof(struct temp_file) + v->disk->szOsFile +
                                          TEMP_NAME_MAX);
    if (sqlite3_vfs_register(&v->vfs, 0) != SQLITE_OK) {
        free(v->scratch_dir);
        free(v);
        return why_set(why, ERR_NOMEM, "database files: cannot register");
    }
    *out = &v->vfs;
    return ERR_OK;
}

void vfs_read_free(sqlite3_vfs *vfs)
{
    struct read_vfs *v = (struct read_vfs *)(void *)vfs;

    if (!v) return;
    sqlite3_vfs_unregister(vfs);
    free(v->scratch_dir);
    free(v);
}
