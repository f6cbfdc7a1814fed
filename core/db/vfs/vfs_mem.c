/* SPDX-License-Identifier: MIT */
/*
 * vfs_mem: files on the heap, for a database without a disk under it.
 *
 * SQLite's own memdb has no WAL, so a writer there blocks every reader; this VFS has one,
 * with the wal-index that many connections of one process share.
 *
 *     root[1024] -> leaf[1024] -> chunk (1 MiB)        1 TiB per file
 *
 * Chunks never move, so a reader needs no lock: pointers and size are published by atomic
 * stores, and SQLite's WAL protocol keeps anyone from reading bytes that are being
 * written (a checkpoint writes a page only if every reader finds it in the WAL, and
 * truncates only what no reader's snapshot holds).  Memory is mapped for the purpose, so
 * a truncated file gives it back at once, with its addresses.  A reader that has lost its
 * state (vfs_read.c) may still be copying from there, so each handle counts its copies.
 *
 * Where memory ends, further chunks are in a file of the scratch directory, at the same
 * place: whoever changes every row has as much in the WAL as in the database, and a write
 * that is in the log has to be applied.  They are in memory again when the file has been
 * cut, as a WAL soon is, or after a restart.
 *
 * Locks: those of the wal-index are one atomic counter each; the file lock of the
 * rollback modes, hardly used in WAL mode, is under a mutex, as is the list of names.
 */
#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#include <linux/magic.h>

#include "core/base/clock.h"
#include "core/base/io.h"
#include "core/base/process.h"
#include "core/db/vfs/vfs.h"
#include "core/db/sql/rules.h"
#include "core/db/sql/weight.h"
#include "core/db/sql/allowance.h"

enum { CHUNK_BYTES = 1 << 20, SLOTS = 1024, PATH_MAX_BYTES = 512 };

struct leaf {
    _Atomic(uint8_t *) chunk[SLOTS];
    atomic_bool on_disk[SLOTS]; /* what it holds is in the overflow */
};

struct mem_file {
    struct list link; /* in the file system's list, while it has a name */
    char *name;       /* owned; NULL: temporary */
    unsigned refs;    /* open handles, and 1 for the name; under fs->mutex */
    bool wal;

    _Atomic(struct leaf *) root[SLOTS];
    _Atomic uint64_t size;
    struct io_file *overflow; /* owned; NULL: all is in memory */
    const char *scratch_dir;  /* borrowed; for that */

    pthread_mutex_t mutex; /* of what follows */
    struct list handles;
    unsigned n_shared;
    const struct mem_handle *reserved, *pending, *exclusive;
    void **regions; /* wal-index; owned */
    int n_regions;

    atomic_int
        shm_lock[SQLITE_SHM_NLOCK]; /* number of shared holders, or -1: exclusive */
    atomic_uint barrier;
};

struct mem_handle {
    sqlite3_file base; /* first */
    struct db_vfs_mem *fs;
    struct mem_file *file;
    struct list link;                   /* in the file's handles */
    atomic_uint n_copies;               /* from a chunk, under way */
    int level;                          /* SQLITE_LOCK_* */
    unsigned shm_shared, shm_exclusive; /* slots held */
};

struct db_vfs_mem {
    sqlite3_vfs vfs;
    pthread_mutex_t mutex;
    struct list files;
    const char *scratch_dir; /* borrowed */
    char name[40];
};

static struct mem_handle *mem_handle_of(sqlite3_file *f)
{
    return (struct mem_handle *)(void *)f;
}

static struct db_vfs_mem *mem_fs_of(sqlite3_vfs *v)
{
    return v->pAppData;
}

/* --- bytes -------------------------------------------------------------------------- */

static struct leaf *mem_leaf_at(struct mem_file *f, uint64_t n)
{
    if (n >= (uint64_t)SLOTS * SLOTS) return NULL;
    return atomic_load_explicit(&f->root[n / SLOTS], memory_order_acquire);
}

static uint8_t *mem_chunk_at(struct mem_file *f, uint64_t n)
{
    struct leaf *leaf = mem_leaf_at(f, n);

    return leaf ? atomic_load(&leaf->chunk[n % SLOTS]) : NULL;
}

static bool mem_is_on_disk(struct mem_file *f, uint64_t n)
{
    struct leaf *leaf = mem_leaf_at(f, n);

    return leaf && atomic_load_explicit(&leaf->on_disk[n % SLOTS], memory_order_acquire);
}

/* The kernel ends a process that takes more than its control group may have, and would do
 * so again at each start.  So it ends before, while there is enough for the pages that SQLite
 * keeps.  For a WAL it ends while no write has to be refused yet (space.h): it is soon empty
 * again.  It takes a moment to ask, so that is done now and then. */
static bool memory_ends(struct mem_file *f, uint64_t n, bool disk)
{
    enum {
        EVERY = 4,
        LEAST = 24 << 20,
        PARTS = 12,
        WAL_LEAST = 128 << 20,
        WAL_PARTS = 3
    };
    uint64_t all, left;

    if (n % EVERY != EVERY - 1) return n > 0 && mem_is_on_disk(f, n - 1);
    left = process_memory_left(&all);
    disk &= f->wal;
    return left < (disk ? WAL_LEAST : LEAST) && left < all / (disk ? WAL_PARTS : PARTS);
}

/* Only the one who may write the file calls this.  NULL: memory has no room for it, or less
 * than is left alone while the disk may have some. */
static uint8_t *mem_chunk_make(struct mem_file *f, uint64_t n, bool disk)
{
    if (n >= (uint64_t)SLOTS * SLOTS) return NULL;
    struct leaf *leaf = atomic_load_explicit(&f->root[n / SLOTS], memory_order_acquire);
    if (!leaf) {
        leaf = calloc(1, sizeof *leaf);
        if (!leaf) return NULL;
        atomic_store_explicit(&f->root[n / SLOTS], leaf, memory_order_release);
    }
    if (mem_is_on_disk(f, n)) return NULL;
    uint8_t *chunk = atomic_load_explicit(&leaf->chunk[n % SLOTS], memory_order_acquire);
    if (!chunk) {
        if (memory_ends(f, n, disk)) return NULL;
        chunk = mmap(NULL, CHUNK_BYTES, PROT_READ | PROT_WRITE,
                     MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        if (chunk == MAP_FAILED) return NULL;
        atomic_store_explicit(&leaf->chunk[n % SLOTS], chunk, memory_order_release);
    }
    return chunk;
}

/* Some directories are in memory themselves. */
static bool mem_overflow_open(struct mem_file *f)
{
    const struct io_ops *disk = io_real()->ops;
    struct statfs st;
    char path[4200];

    if (!f->scratch_dir || !io_has_scratch(f->scratch_dir) ||
        statfs(f->scratch_dir, &st) != 0 || st.f_type == TMPFS_MAGIC ||
        st.f_type == RAMFS_MAGIC)
        return false;
    snprintf(path, sizeof path, "%.4000s/memory-%p", f->scratch_dir, (void *)f);
    (void)disk->unlink(io_real(), path, NULL);
    if (disk->open(io_real(), &f->overflow, path, IO_EXCL, NULL) != ERR_OK) return false;
    (void)disk->unlink(io_real(), path, NULL);
    return true;
}

/* After mem_chunk_make(), which had no memory.  False: nor is there room on the disk. */
static bool mem_overflow_write(struct mem_file *f, uint64_t off, const void *data,
                               size_t len)
{
    struct leaf *leaf = mem_leaf_at(f, off / CHUNK_BYTES);

    if (!leaf || (!f->overflow && !mem_overflow_open(f))) return false;
    if (!mem_is_on_disk(f, off / CHUNK_BYTES) &&
        io_ask_room(f->scratch_dir, CHUNK_BYTES, NULL) != ERR_OK)
        return false;
    if (io_real()->ops->write(f->overflow, off, data, len, NULL) != ERR_OK) return false;
    atomic_store_explicit(&leaf->on_disk[off / CHUNK_BYTES % SLOTS], true,
                          memory_order_release);
    return true;
}

/* Zeros behind its end. */
static bool mem_overflow_read(struct mem_file *f, uint64_t off, void *out, size_t len)
{
    size_t got;

    if (io_real()->ops->read(f->overflow, off, out, len, &got, NULL) != ERR_OK)
        return false;
    memset((char *)out + got, 0, len - got);
    return true;
}

/* After a chunk has left its slot, which later copies see. */
static void mem_await_copies(struct mem_file *f)
{
    pthread_mutex_lock(&f->mutex);
    for (struct list *l = f->handles.next; l != &f->handles; l = l->next)
        while (atomic_load(&LIST_ITEM(l, struct mem_handle, link)->n_copies) > 0)
            (void)nanosleep(&(struct timespec){.tv_nsec = 1000}, NULL);
    pthread_mutex_unlock(&f->mutex);
}

/* Give back the memory of chunks from number n up to end; they are zeros then. */
static void mem_chunks_empty(struct mem_file *f, uint64_t n, uint64_t end)
{
    for (; n < end; n++) {
        struct leaf *leaf = mem_leaf_at(f, n);
        uint8_t *chunk = leaf ? atomic_exchange(&leaf->chunk[n % SLOTS], NULL) : NULL;

        if (leaf) atomic_store(&leaf->on_disk[n % SLOTS], false);
        if (!chunk) continue;
        mem_await_copies(f);
        munmap(chunk, CHUNK_BYTES);
    }
}

static void mem_chunks_free(struct mem_file *f)
{
    for (size_t i = 0; i < SLOTS; i++) {
        struct leaf *leaf = atomic_load(&f->root[i]);

        for (size_t k = 0; leaf && k < SLOTS; k++) {
            uint8_t *chunk = atomic_load(&leaf->chunk[k]);

            if (chunk) munmap(chunk, CHUNK_BYTES);
        }
        free(leaf);
    }
}

/* From within one chunk. */
static void mem_copy(struct mem_handle *h, uint64_t off, void *out, size_t len)
{
    atomic_fetch_add(&h->n_copies, 1);
    const uint8_t *chunk = mem_chunk_at(h->file, off / CHUNK_BYTES);

    if (chunk)
        memcpy(out, chunk + off % CHUNK_BYTES, len);
    else
        memset(out, 0, len);
    atomic_fetch_sub_explicit(&h->n_copies, 1, memory_order_release);
}

static int mem_read(sqlite3_file *file, void *out, int amount, sqlite3_int64 offset)
{
    struct mem_file *f = mem_handle_of(file)->file;
    uint64_t size = atomic_load_explicit(&f->size, memory_order_acquire);
    uint64_t off = (uint64_t)offset;
    size_t left = (size_t)amount, have = off >= size ? 0 : size - off;
    uint8_t *to = out;
    int rc = SQLITE_OK;

    if (have < left) {
        memset(to + have, 0, left - have);
        left = have;
        rc = SQLITE_IOERR_SHORT_READ;
    }
    while (left > 0) {
        size_t at = off % CHUNK_BYTES,
               n = CHUNK_BYTES - at < left ? CHUNK_BYTES - at : left;
        if (!mem_is_on_disk(f, off / CHUNK_BYTES))
            mem_copy(mem_handle_of(file), off, to, n);
        else if (!mem_overflow_read(f, off, to, n))
            return SQLITE_IOERR_READ;
        to += n;
        off += n;
        left -= n;
    }
    return rc;
}

/* Before a large write to new memory: one call costs less than a fault for each page.
 * Kernels before 5.14 reject it, and the pages are then faulted in as usual. */
static void mem_prefault(uint8_t *start, size_t len)
{
    if (len >= (size_t)4 * DB_PAGE) (void)madvise(start, len, MADV_POPULATE_WRITE);
}

static int mem_write(sqlite3_file *file, const void *data, int amount,
                     sqlite3_int64 offset)
{
    struct mem_file *f = mem_handle_of(file)->file;
    uint64_t off = (uint64_t)offset;
    size_t left = (size_t)amount;
    const uint8_t *from = data;

    while (left > 0) {
        size_t at = off % CHUNK_BYTES,
               n = CHUNK_BYTES - at < left ? CHUNK_BYTES - at : left;
        uint8_t *chunk = mem_chunk_make(f, off / CHUNK_BYTES, true);
        if (!chunk && !mem_overflow_write(f, off, from, n)) {
            chunk = mem_chunk_make(f, off / CHUNK_BYTES, false);
            if (!chunk) return weight_lacks(SQLITE_IOERR_NOMEM);
        }
        if (chunk && off >= atomic_load_explicit(&f->size, memory_order_relaxed))
            mem_prefault(chunk + at, n);
        if (chunk) memcpy(chunk + at, from, n);
        from += n;
        off += n;
        left -= n;
    }
    if (off > atomic_load_explicit(&f->size, memory_order_relaxed))
        atomic_store_explicit(&f->size, off, memory_order_release);
    return SQLITE_OK;
}

static int mem_truncate(sqlite3_file *file, sqlite3_int64 size)
{
    struct mem_file *f = mem_handle_of(file)->file;
    uint64_t to = (uint64_t)size,
             old = atomic_load_explicit(&f->size, memory_order_relaxed);

    if (to < old) {
        uint8_t *last = mem_chunk_at(f, to / CHUNK_BYTES);
        size_t at = to % CHUNK_BYTES;
        atomic_store_explicit(&f->size, to, memory_order_release);
        if (at > 0 && last) memset(last + at, 0, CHUNK_BYTES - at);
        if (f->overflow && io_real()->ops->truncate(f->overflow, to, NULL) != ERR_OK)
            return SQLITE_IOERR_TRUNCATE;
        mem_chunks_empty(f, (to + CHUNK_BYTES - 1) / CHUNK_BYTES,
                         (old + CHUNK_BYTES - 1) / CHUNK_BYTES);
    } else {
        atomic_store_explicit(&f->size, to, memory_order_release);
    }
    return SQLITE_OK;
}

static int mem_size(sqlite3_file *file, sqlite3_int64 *out)
{
    *out = (sqlite3_int64)atomic_load_explicit(&mem_handle_of(file)->file->size,
                                               memory_order_acquire);
    return SQLITE_OK;
}

static int mem_sync(sqlite3_file *file, int flags)
{
    (void)file;
    (void)flags;
    return SQLITE_OK;
}

/* --- the lock of the file itself ---------------------------------------------------- */

static int mem_lock(sqlite3_file *file, int level)
{
    struct mem_handle *h = mem_handle_of(file);
    struct mem_file *f = h->file;
    int rc = SQLITE_OK;

    if (h->level >= level) return SQLITE_OK;
    pthread_mutex_lock(&f->mutex);
    if (level == SQLITE_LOCK_SHARED) {
        if (f->pending || f->exclusive) {
            rc = SQLITE_BUSY;
        } else {
            f->n_shared++;
        }
    } else if (level == SQLITE_LOCK_RESERVED) {
        if (f->reserved && f->reserved != h)
            rc = SQLITE_BUSY;
        else
            f->reserved = h;
    } else { /* EXCLUSIVE, by way of PENDING */
        if ((f->reserved && f->reserved != h) || (f->pending && f->pending != h)) {
            rc = SQLITE_BUSY;
        } else if (f->n_shared > 1) {
            f->pending = h;
            h->level = SQLITE_LOCK_PENDING;
            rc = SQLITE_BUSY;
        } else {
            f->pending = f->exclusive = h;
        }
    }
    if (rc == SQLITE_OK) h->level = level;
    pthread_mutex_unlock(&f->mutex);
    return rc;
}

static int mem_unlock(sqlite3_file *file, int level)
{
    struct mem_handle *h = mem_handle_of(file);
    struct mem_file *f = h->file;

    if (h->level <= level) return SQLITE_OK;
    pthread_mutex_lock(&f->mutex);
    if (f->exclusive == h) f->exclusive = NULL;
    if (f->pending == h) f->pending = NULL;
    if (f->reserved == h) f->reserved = NULL;
    if (level == SQLITE_LOCK_NONE) f->n_shared--;
    h->level = level;
    pthread_mutex_unlock(&f->mutex);
    return SQLITE_OK;
}

static int mem_check_reserved(sqlite3_file *file, int *out)
{
    struct mem_file *f = mem_handle_of(file)->file;
    pthread_mutex_lock(&f->mutex);
    *out = f->reserved != NULL;
    pthread_mutex_unlock(&f->mutex);
    return SQLITE_OK;
}

/* --- the wal-index ------------------------------------------------------------------ */

static int mem_shm_map(sqlite3_file *file, int region, int bytes, int extend,
                       void volatile **out)
{
    struct mem_file *f = mem_handle_of(file)->file;
    int rc = SQLITE_OK;

    *out = NULL;
    pthread_mutex_lock(&f->mutex);
    if (region >= f->n_regions && extend) {
        void **grown = realloc(f->regions, (size_t)(region + 1) * sizeof *grown);
        if (!grown)
            rc = weight_lacks(SQLITE_IOERR_NOMEM);
        else
            f->regions = grown;
        while (rc == SQLITE_OK && f->n_regions <= region) {
            void *p = calloc(1, (size_t)bytes);
            if (!p)
                rc = weight_lacks(SQLITE_IOERR_NOMEM);
            else
                f->regions[f->n_regions++] = p;
        }
    }
    if (rc == SQLITE_OK && region < f->n_regions) *out = f->regions[region];
    pthread_mutex_unlock(&f->mutex);
    return rc;
}

static bool mem_shm_try_shared(atomic_int *lock)
{
    int v = atomic_load_explicit(lock, memory_order_relaxed);
    while (v >= 0)
        if (atomic_compare_exchange_weak_explicit(lock, &v, v + 1, memory_order_acq_rel,
                                                  memory_order_relaxed))
            return true;
    return false;
}

static bool mem_shm_try_exclusive(atomic_int *lock)
{
    int v = 0;
    return atomic_compare_exchange_strong_explicit(lock, &v, -1, memory_order_acq_rel,
                                                   memory_order_relaxed);
}

static void mem_shm_release(struct mem_handle *h, int slot)
{
    unsigned bit = 1u << slot;
    if (h->shm_exclusive & bit)
        atomic_store_explicit(&h->file->shm_lock[slot], 0, memory_order_release);
    else if (h->shm_shared & bit)
        atomic_fetch_sub_explicit(&h->file->shm_lock[slot], 1, memory_order_acq_rel);
    h->shm_exclusive &= ~bit;
    h->shm_shared &= ~bit;
}

static int mem_shm_lock(sqlite3_file *file, int offset, int n, int flags)
{
    struct mem_handle *h = mem_handle_of(file);
    struct mem_file *f = h->file;

    if (flags & SQLITE_SHM_UNLOCK) {
        for (int i = offset; i < offset + n; i++) mem_shm_release(h, i);
        return SQLITE_OK;
    }
    for (int i = offset; i < offset + n; i++) {
        unsigned bit = 1u << i;
        bool shared = (flags & SQLITE_SHM_SHARED) != 0;
        if ((shared ? h->shm_shared : h->shm_exclusive) & bit) continue;
        if (!(shared ? mem_shm_try_shared(&f->shm_lock[i])
                     : mem_shm_try_exclusive(&f->shm_lock[i]))) {
            while (i-- > offset) mem_shm_release(h, i);
            return SQLITE_BUSY;
        }
        if (shared)
            h->shm_shared |= bit;
        else
            h->shm_exclusive |= bit;
    }
    return SQLITE_OK;
}

/* A read-modify-write on one variable orders everything before it in one thread with
 * everything after it in the next. */
static void mem_shm_barrier(sqlite3_file *file)
{
    atomic_fetch_add_explicit(&mem_handle_of(file)->file->barrier, 1,
                              memory_order_seq_cst);
}

static int mem_shm_unmap(sqlite3_file *file, int delete)
{
    struct mem_handle *h = mem_handle_of(file);
    struct mem_file *f = h->file;

    for (int i = 0; i < SQLITE_SHM_NLOCK; i++) mem_shm_release(h, i);
    if (!delete) return SQLITE_OK;
    pthread_mutex_lock(&f->mutex);
    for (int i = 0; i < f->n_regions; i++) free(f->regions[i]);
    free(f->regions);
    f->regions = NULL;
    f->n_regions = 0;
    pthread_mutex_unlock(&f->mutex);
    return SQLITE_OK;
}

static int mem_file_control(sqlite3_file *file, int op, void *arg)
{
    struct mem_handle *h = mem_handle_of(file);

    switch (op) {
    case SQLITE_FCNTL_LOCKSTATE: *(int *)arg = h->level; return SQLITE_OK;
    default: return SQLITE_NOTFOUND;
    }
}

static int mem_sector_size(sqlite3_file *file)
{
    (void)file;
    return 4096;
}

static int mem_characteristics(sqlite3_file *file)
{
    (void)file;
    return SQLITE_IOCAP_ATOMIC | SQLITE_IOCAP_SAFE_APPEND | SQLITE_IOCAP_SEQUENTIAL |
           SQLITE_IOCAP_POWERSAFE_OVERWRITE;
}

/* --- names -------------------------------------------------------------------------- */

static void mem_file_unref(struct mem_file *f)
{
    if (--f->refs > 0) return;
    mem_chunks_free(f);
    io_real()->ops->close(f->overflow);
    for (int i = 0; i < f->n_regions; i++) free(f->regions[i]);
    free(f->regions);
    pthread_mutex_destroy(&f->mutex);
    free(f->name);
    free(f);
}

static struct mem_file *mem_file_new(const struct db_vfs_mem *fs, const char *name)
{
    struct mem_file *f = calloc(1, sizeof *f);
    if (!f) return NULL;
    list_init(&f->link);
    list_init(&f->handles);
    f->scratch_dir = fs->scratch_dir;
    if (name && !(f->name = strdup(name))) {
        free(f);
        return NULL;
    }
    pthread_mutex_init(&f->mutex, NULL);
    return f;
}

static struct mem_file *mem_file_find(struct db_vfs_mem *fs, const char *name)
{
    for (struct list *l = fs->files.next; l != &fs->files; l = l->next) {
        struct mem_file *f = LIST_ITEM(l, struct mem_file, link);
        if (strcmp(f->name, name) == 0) return f;
    }
    return NULL;
}

static void mem_file_forget(struct mem_file *f)
{
    list_remove(&f->link);
    mem_file_unref(f);
}

static int mem_close(sqlite3_file *file)
{
    struct mem_handle *h = mem_handle_of(file);

    mem_unlock(file, SQLITE_LOCK_NONE);
    pthread_mutex_lock(&h->file->mutex);
    list_remove(&h->link);
    pthread_mutex_unlock(&h->file->mutex);
    pthread_mutex_lock(&h->fs->mutex);
    mem_file_unref(h->file);
    pthread_mutex_unlock(&h->fs->mutex);
    return SQLITE_OK;
}

static const sqlite3_io_methods mem_methods = {
    .iVersion = 2,
    .xClose = mem_close,
    .xRead = mem_read,
    .xWrite = mem_write,
    .xTruncate = mem_truncate,
    .xSync = mem_sync,
    .xFileSize = mem_size,
    .xLock = mem_lock,
    .xUnlock = mem_unlock,
    .xCheckReservedLock = mem_check_reserved,
    .xFileControl = mem_file_control,
    .xSectorSize = mem_sector_size,
    .xDeviceCharacteristics = mem_characteristics,
    .xShmMap = mem_shm_map,
    .xShmLock = mem_shm_lock,
    .xShmBarrier = mem_shm_barrier,
    .xShmUnmap = mem_shm_unmap,
};

static int vfs_open(sqlite3_vfs *v, const char *name, sqlite3_file *file, int flags,
                    int *out_flags)
{
    struct db_vfs_mem *fs = mem_fs_of(v);
    struct mem_handle *h = mem_handle_of(file);
    int rc = SQLITE_OK;

    memset(h, 0, sizeof *h);
    pthread_mutex_lock(&fs->mutex);
    struct mem_file *f = name ? mem_file_find(fs, name) : NULL;
    if (f && (flags & SQLITE_OPEN_EXCLUSIVE) && (flags & SQLITE_OPEN_CREATE)) {
        rc = SQLITE_CANTOPEN;
    } else if (!f && name && !(flags & SQLITE_OPEN_CREATE)) {
        rc = SQLITE_CANTOPEN;
    } else if (!f) {
        f = mem_file_new(fs, name);
        if (f) f->wal = (flags & SQLITE_OPEN_WAL) != 0;
        if (!f) {
            rc = weight_lacks(SQLITE_NOMEM);
        } else if (name && !(flags & SQLITE_OPEN_DELETEONCLOSE)) {
            list_push_back(&fs->files, &f->link);
            f->refs++;
        }
    }
    if (rc == SQLITE_OK) {
        f->refs++;
        h->fs = fs;
        h->file = f;
        pthread_mutex_lock(&f->mutex);
        list_push_back(&f->handles, &h->link);
        pthread_mutex_unlock(&f->mutex);
        h->base.pMethods = &mem_methods;
        if (out_flags) *out_flags = flags;
    }
    pthread_mutex_unlock(&fs->mutex);
    return rc;
}

static int vfs_delete(sqlite3_vfs *v, const char *name, int sync_dir)
{
    struct db_vfs_mem *fs = mem_fs_of(v);
    (void)sync_dir;
    pthread_mutex_lock(&fs->mutex);
    struct mem_file *f = mem_file_find(fs, name);
    if (f) mem_file_forget(f);
    pthread_mutex_unlock(&fs->mutex);
    return f ? SQLITE_OK : SQLITE_IOERR_DELETE_NOENT;
}

static int vfs_access(sqlite3_vfs *v, const char *name, int flags, int *out)
{
    struct db_vfs_mem *fs = mem_fs_of(v);
    (void)flags;
    pthread_mutex_lock(&fs->mutex);
    *out = mem_file_find(fs, name) != NULL;
    pthread_mutex_unlock(&fs->mutex);
    return SQLITE_OK;
}

static int vfs_full_path(sqlite3_vfs *v, const char *name, int n, char *out)
{
    (void)v;
    sqlite3_snprintf(n, out, "%s", name);
    return SQLITE_OK;
}

static int vfs_time_ms(sqlite3_vfs *v, sqlite3_int64 *out)
{
    (void)v;
    *out = (sqlite3_int64)(clock_wall_ns(clock_real()) / 1000000) + 210866760000000;
    return SQLITE_OK;
}

static int vfs_time(sqlite3_vfs *v, double *out)
{
    sqlite3_int64 ms;
    int rc = vfs_time_ms(v, &ms);
    *out = (double)ms / 86400000.0;
    return rc;
}

static int vfs_last_error(sqlite3_vfs *v, int n, char *out)
{
    (void)v;
    (void)n;
    (void)out;
    return 0;
}

enum err vfs_mem_new(struct db_vfs_mem **out, const char *scratch_dir, struct why *why)
{
    struct db_vfs_mem *m = calloc(1, sizeof *m);
    const sqlite3_vfs *unix_vfs = sqlite3_vfs_find(NULL); /* extensions are real files */

    *out = NULL;
    if (!m || !unix_vfs) {
        free(m);
        return why_set(why, ERR_NOMEM, "in-memory file system: out of memory");
    }
    snprintf(m->name, sizeof m->name, "rq-memory-%p", (void *)m);
    m->scratch_dir = scratch_dir;
    list_init(&m->files);
    pthread_mutex_init(&m->mutex, NULL);
    m->vfs = (sqlite3_vfs){
        .iVersion = 2,
        .szOsFile = sizeof(struct mem_handle),
        .mxPathname = PATH_MAX_BYTES,
        .zName = m->name,
        .pAppData = m,
        .xOpen = vfs_open,
        .xDelete = vfs_delete,
        .xAccess = vfs_access,
        .xFullPathname = vfs_full_path,
        .xDlOpen = unix_vfs->xDlOpen,
        .xDlError = unix_vfs->xDlError,
        .xDlSym = unix_vfs->xDlSym,
        .xDlClose = unix_vfs->xDlClose,
        .xRandomness = unix_vfs->xRandomness,
        .xSleep = unix_vfs->xSleep,
        .xCurrentTime = vfs_time,
        .xGetLastError = vfs_last_error,
        .xCurrentTimeInt64 = vfs_time_ms,
    };
    if (sqlite3_vfs_register(&m->vfs, 0) != SQLITE_OK) {
        pthread_mutex_destroy(&m->mutex);
        free(m);
        return why_set(why, ERR_NOMEM, "in-memory file system: cannot register");
    }
    *out = m;
    return ERR_OK;
}

void vfs_mem_free(struct db_vfs_mem *m)
{
    if (!m) return;
    sqlite3_vfs_unregister(&m->vfs);
    while (!list_empty(&m->files))
        mem_file_forget(LIST_ITEM(m->files.next, struct mem_file, link));
    pthread_mutex_destroy(&m->mutex);
    free(m);
}

sqlite3_vfs *vfs_mem_vfs(struct db_vfs_mem *m)
{
    return &m->vfs;
}

uint64_t vfs_mem_size(struct db_vfs_mem *m, const char *name)
{
    pthread_mutex_lock(&m->mutex);
    struct mem_file *f = mem_file_find(m, name);
    uint64_t size = f ? atomic_load_explicit(&f->size, memory_order_acquire) : 0;
    pthread_mutex_unlock(&m->mutex);
    return size;
}

static enum err mem_no_memory(struct why *why)
{
    return why_set(why, ERR_NOMEM, "in-memory database: out of memory");
}

/* n pages from number at + 1 on, for which memory has no room. */
static enum err mem_fill_overflow(struct mem_file *f, const struct db_pages *from,
                                  uint64_t at, uint32_t n, struct why *why)
{
    size_t len = (size_t)n * DB_PAGE;
    uint8_t *piece = malloc(len);
    enum err e = piece ? from->read(from->arg, (uint32_t)at + 1, n, piece, why)
                       : mem_no_memory(why);

    if (!e && !mem_overflow_write(f, at * DB_PAGE, piece, len)) e = mem_no_memory(why);
    free(piece);
    return e;
}

/* It has no name yet, so nothing else looks at it. */
static enum err mem_fill(struct mem_file *f, const struct db_pages *from, struct why *why)
{
    enum { CHUNK_PAGES = CHUNK_BYTES / DB_PAGE };
    enum err e = ERR_OK;

    for (uint64_t at = 0; at < from->n && !e; at += CHUNK_PAGES) {
        uint64_t left = from->n - at;
        uint32_t n = left < CHUNK_PAGES ? (uint32_t)left : CHUNK_PAGES;
        uint8_t *chunk = mem_chunk_make(f, at / CHUNK_PAGES, true);

        if (chunk) mem_prefault(chunk, CHUNK_BYTES);
        e = chunk ? from->read(from->arg, (uint32_t)at + 1, n, chunk, why)
                  : mem_fill_overflow(f, from, at, n, why);
        if (!e && chunk && n < CHUNK_PAGES)
            memset(chunk + (size_t)n * DB_PAGE, 0, CHUNK_BYTES - (size_t)n * DB_PAGE);
    }
    atomic_store_explicit(&f->size, (uint64_t)from->n * DB_PAGE, memory_order_release);
    return e;
}

enum err vfs_mem_fill(struct db_vfs_mem *m, const char *name, const struct db_pages *from,
                      struct why *why)
{
    struct mem_file *f = mem_file_new(m, name), *old;

    if (!f) return mem_no_memory(why);
    f->refs = 1;
    enum err e = mem_fill(f, from, why);
    pthread_mutex_lock(&m->mutex);
    if (e) {
        mem_file_unref(f);
    } else {
        old = mem_file_find(m, name);
        if (old) mem_file_forget(old);
        list_push_back(&m->files, &f->link);
    }
    pthread_mutex_unlock(&m->mutex);
    return e;
}
