/* SPDX-License-Identifier: MIT */
/*
 * sums: what each page of the database's files on disk is, so that a disk that gives back
 * something else is noticed by whoever reads: a client's request, an entry, a snapshot.
 *
 * SQLite's files are others' to read, too, and have no place for checksums.  So they are
 * kept in memory: a CRC32C of each page of the main file and of each frame of the WAL,
 * noted where they are written.  After a restart those of the main file come from the
 * newest snapshot, which it then is (reuse.c).
 *
 * The wal-index is a file, too, but SQLite has it mapped, and trusts it.  It is kept in memory as
 * far as the system allows (vfs_clock.c).  And it is compared with what the write connection has
 * left there, and with the pages of the frames that were written.
 *
 * What this process has not written, or not in whole pages, is not known and passes.
 * Other programs read without this.
 *
 * Threads: any.  SQLite's locks keep a page from being read while it is written.
 */
#include <sqlite3.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/bytes.h"
#include "core/base/clock.h"
#include "core/base/crc32c.h"
#include "core/db/vfs/sums.h"
#include "core/db/vfs/wal_index.h"
#include "core/db/sql/rules.h"
#include "core/db/sql/allowance.h"

enum {
    BLOCK = 1 << 14, /* pages */
    BLOCKS = 1 << 18,
    WAL_HEAD = 32,
    FRAME_HEAD = 24,
    FRAME = FRAME_HEAD + DB_PAGE,
    INDEX_LOOK_NS = 10000000 /* for each of its blocks: 300 times what a look takes */
};

typedef _Atomic uint32_t sum_t; /* 0: not known */

struct table { /* grows while others look things up */
    _Atomic(sum_t *) *blocks;
    atomic_uint end;   /* nothing is known from there on */
    uint32_t n_blocks; /* none is there from there on; the writer's */
};

struct db_sums {
    atomic_uint refs;
    struct db_sums_home *home;
    struct table main, wal;
    struct table pages; /* no sums: the number of the page in each frame */
    struct {
        pthread_mutex_t lock;
        _Atomic uint64_t look_ns; /* when all of it is looked at next */
        atomic_bool damaged;
        struct wal_index_head left;
        bool known;  /* left is: the write connection is there, and does not write */
        bool guards; /* and left.copied: nobody else can make a checkpoint */
        bool copies; /* that connection may have changed it since */
    } index;
};

struct db_sums *sums_new(struct db_sums_home *home)
{
    struct db_sums *s = calloc(1, sizeof *s);

    if (!s) return NULL;
    atomic_store(&s->refs, 1);
    s->home = home;
    s->main.blocks = calloc(BLOCKS, sizeof *s->main.blocks);
    s->wal.blocks = calloc(BLOCKS, sizeof *s->wal.blocks);
    s->pages.blocks = calloc(BLOCKS, sizeof *s->pages.blocks);
    pthread_mutex_init(&s->index.lock, NULL);
    if (s->main.blocks && s->wal.blocks && s->pages.blocks) return s;
    sums_unref(s);
    return NULL;
}

static void sums_table_fini(struct table *t)
{
    for (uint32_t i = 0; i < t->n_blocks; i++) free((void *)atomic_load(&t->blocks[i]));
    free((void *)t->blocks);
}

void sums_unref(struct db_sums *s)
{
    if (!s || atomic_fetch_sub(&s->refs, 1) > 1) return;
    sums_table_fini(&s->main);
    sums_table_fini(&s->wal);
    sums_table_fini(&s->pages);
    pthread_mutex_destroy(&s->index.lock);
    free(s);
}

/* --- one page ----------------------------------------------------------------------- */

static uint32_t sums_sum_of(const void *page)
{
    uint32_t sum = crc32c(0, page, DB_PAGE);

    return sum ? sum : 1;
}

/* One that cannot be noted, for want of memory, is not known. */
static void sums_table_set(struct table *t, uint32_t at, uint32_t sum)
{
    sum_t *block = atomic_load(&t->blocks[at / BLOCK]);

    if (!block) {
        if (!sum || !(block = calloc(BLOCK, sizeof *block))) return;
        atomic_store(&t->blocks[at / BLOCK], block);
        if (at / BLOCK >= t->n_blocks) t->n_blocks = at / BLOCK + 1;
    }
    atomic_store_explicit(&block[at % BLOCK], sum, memory_order_release);
    if (at >= atomic_load(&t->end)) atomic_store(&t->end, at + 1);
}

static uint32_t sums_table_get(const struct table *t, uint32_t at)
{
    const sum_t *block = atomic_load(&t->blocks[at / BLOCK]);

    return block ? atomic_load_explicit(&block[at % BLOCK], memory_order_acquire) : 0;
}

static void sums_table_cut(struct table *t, uint32_t from)
{
    for (uint32_t at = from; at < atomic_load(&t->end); at++) sums_table_set(t, at, 0);
    if (from < atomic_load(&t->end)) atomic_store(&t->end, from);
}

/* --- what is read and written ------------------------------------------------------- */

struct piece { /* of a file: the whole pages in it */
    struct table *table;
    uint64_t first; /* page or frame, from 0 */
    size_t n, skip; /* so many, behind so many bytes */
    bool parts;     /* and parts of others */
};

static struct piece sums_piece_of(struct db_sums *s, bool wal, size_t len, uint64_t at)
{
    struct piece p = {.table = wal ? &s->wal : &s->main};

    if (wal) { /* SQLite writes and reads the page of a frame by itself */
        p.first = at < WAL_HEAD ? 0 : (at - WAL_HEAD) / FRAME;
        p.n = len == DB_PAGE && at == WAL_HEAD + p.first * FRAME + FRAME_HEAD;
        return p;
    }
    p.first = (at + DB_PAGE - 1) / DB_PAGE;
    p.skip = (size_t)(p.first * DB_PAGE - at);
    p.n = len > p.skip ? (len - p.skip) / DB_PAGE : 0;
    p.parts = p.skip > 0 || p.n * DB_PAGE + p.skip < len;
    return p;
}

static bool sums_is_known(uint64_t page)
{
    return page < (uint64_t)BLOCK * BLOCKS;
}

void sums_written(struct db_sums *s, bool wal, const void *data, size_t len, uint64_t at,
                  bool done)
{
    struct piece p = sums_piece_of(s, wal, len, at);
    const uint8_t *page = (const uint8_t *)data + p.skip;

    if (wal && at == 0) sums_table_cut(p.table, 0); /* it starts over */
    if (wal && at >= WAL_HEAD && (at - WAL_HEAD) % FRAME < FRAME_HEAD &&
        sums_is_known(p.first))
        sums_table_set(&s->pages, (uint32_t)p.first,
                       done && len == FRAME_HEAD ? get_be32(data) : 0);
    if (p.parts || (!done && !wal)) {
        for (uint64_t i = at / DB_PAGE; i * DB_PAGE < at + len; i++)
            if (sums_is_known(i)) sums_table_set(p.table, (uint32_t)i, 0);
    }
    for (size_t i = 0; i < p.n && sums_is_known(p.first + i); i++, page += DB_PAGE)
        sums_table_set(p.table, (uint32_t)(p.first + i), done ? sums_sum_of(page) : 0);
}

void sums_truncated(struct db_sums *s, bool wal, uint64_t size)
{
    uint64_t pages = wal ? size / FRAME : (size + DB_PAGE - 1) / DB_PAGE;

    if (sums_is_known(pages)) sums_table_cut(wal ? &s->wal : &s->main, (uint32_t)pages);
}

static void sums_tell_text(struct db_sums *s, const char *text)
{
    struct db_sums_home *h = s->home;
    bool now;

    pthread_mutex_lock(&h->lock);
    now = h->now == s; /* and not of a file that was replaced */
    pthread_mutex_unlock(&h->lock);
    if (now && h->damaged) h->damaged(h->arg, text);
}

static void sums_tell(struct db_sums *s, const char *what, bool wal, uint64_t number)
{
    struct db_allowance *reader = allowance_here();
    char text[100];

    if (reader && allowance_lost(reader)) return; /* others write where it reads */
    snprintf(text, sizeof text, "%s %llu of its %s %s", wal ? "frame" : "page",
             (unsigned long long)number + 1, wal ? "WAL" : "database file", what);
    sums_tell_text(s, text);
}

int sums_read(struct db_sums *s, bool wal, const void *data, size_t len, uint64_t at,
              int rc)
{
    struct piece p = sums_piece_of(s, wal, len, at);
    const uint8_t *page = (const uint8_t *)data + p.skip;

    if (rc != SQLITE_OK && rc != SQLITE_IOERR_SHORT_READ) {
        if (rc == SQLITE_IOERR_READ || rc == SQLITE_IOERR_CORRUPTFS)
            sums_tell(s, "cannot be read", wal, p.first);
        return rc;
    }
    for (size_t i = 0; i < p.n && sums_is_known(p.first + i); i++, page += DB_PAGE) {
        uint32_t sum = sums_table_get(p.table, (uint32_t)(p.first + i));

        if (sum == 0 || sum == sums_sum_of(page)) continue;
        sums_tell(s, "is not what was written", wal, p.first + i);
        return SQLITE_IOERR_DATA;
    }
    return rc;
}

/* --- the wal-index ------------------------------------------------------------------ */

static uint32_t sums_page_of(void *arg, uint32_t frame)
{
    const struct db_sums *s = arg;

    /* A frame without a sum is not ours: its number is of an earlier WAL. */
    return sums_table_get(&s->wal, frame - 1) ? sums_table_get(&s->pages, frame - 1) : 0;
}

/* If whole pages were cut off, SQLite reads none of them: it takes the database for malformed. */
static bool sums_has_its_end(struct db_sums *s, sqlite3_file *main)
{
    uint64_t end = (uint64_t)atomic_load(&s->main.end) * DB_PAGE;
    uint8_t page[DB_PAGE];
    sqlite3_int64 size;

    return main->pMethods->xFileSize(main, &size) != SQLITE_OK || (uint64_t)size >= end ||
           main->pMethods->xRead(main, page, DB_PAGE, (sqlite3_int64)(end - DB_PAGE)) !=
               SQLITE_IOERR_DATA;
}

static bool sums_look_is_due(struct db_sums *s)
{
    return clock_mono_ns(clock_real()) >= atomic_load(&s->index.look_ns);
}

static int sums_index_is_damaged(struct db_sums *s)
{
    atomic_store(&s->index.damaged, true);
    sums_tell_text(s, "the index of its WAL is not what was written");
    return SQLITE_IOERR_DATA;
}

/* Under its lock.  What a transaction has left must not have been changed by others meanwhile. */
static void sums_note_index(struct db_sums *s, sqlite3_file *main)
{
    uint32_t copied = s->index.left.copied;

    s->index.known = wal_index_read_head(main, &s->index.left);
    if (s->index.known &&
        (!wal_index_is_whole(&s->index.left) ||
         (s->index.guards && !s->index.copies && s->index.left.copied != copied)))
        (void)sums_index_is_damaged(s);
    s->index.copies = !s->index.known;
}

/* Under its lock.  all: more than the head. */
static int sums_look(struct db_sums *s, sqlite3_file *main, bool all)
{
    const struct wal_index_head *left = &s->index.left;
    struct wal_index_head now;
    uint32_t blocks = 0;

    if (atomic_load(&s->index.damaged)) return SQLITE_IOERR_DATA;
    if (!s->index.known || !wal_index_read_head(main, &now)) return SQLITE_OK;
    if (memcmp(now.both, left->both, sizeof now.both) != 0 ||
        (s->index.guards && !s->index.copies && now.copied != left->copied) ||
        (all && !wal_index_is_sound(main, left, sums_page_of, s, &blocks)))
        return sums_index_is_damaged(s);
    if (!all) return SQLITE_OK;
    if (!sums_has_its_end(s, main)) return SQLITE_IOERR_DATA;
    atomic_store(&s->index.look_ns, clock_mono_ns(clock_real()) +
                                        (uint64_t)(blocks ? blocks : 1) * INDEX_LOOK_NS);
    return SQLITE_OK;
}

int sums_look_at_index(struct db_sums *s, sqlite3_file *main, bool now)
{
    if (!now && !atomic_load(&s->index.damaged) && !sums_look_is_due(s)) return SQLITE_OK;
    pthread_mutex_lock(&s->index.lock);
    int rc = sums_look(s, main, now || sums_look_is_due(s));
    pthread_mutex_unlock(&s->index.lock);
    return rc;
}

int sums_lock_index(struct db_sums *s, sqlite3_file *main, int slot, int n, int how,
                    int (*lock)(sqlite3_file *, int, int, int))
{
    bool writes = slot == WAL_INDEX_WRITE_LOCK, takes = how & SQLITE_SHM_LOCK;
    bool guards =
        slot <= WAL_INDEX_CHECKPOINT_LOCK && slot + n > WAL_INDEX_CHECKPOINT_LOCK;
    /* To copy frames back, to start over and to recover, SQLite keeps readers out. */
    bool copies =
        takes && (how & SQLITE_SHM_EXCLUSIVE) &&
        (n > 1 || (slot != WAL_INDEX_WRITE_LOCK && slot <= WAL_INDEX_FIRST_READ_LOCK));
    int rc = SQLITE_OK;

    if (!writes && !guards && !copies) {
        if (takes) rc = sums_look_at_index(s, main, false);
        return rc == SQLITE_OK ? lock(main, slot, n, how) : rc;
    }
    pthread_mutex_lock(&s->index.lock);
    /* All of it before a checkpoint. */
    int found = sums_look(s, main, guards || sums_look_is_due(s));
    rc = takes && found != SQLITE_OK ? found : lock(main, slot, n, how);
    if (rc == SQLITE_OK) {
        s->index.copies |= copies;
        if (guards) s->index.guards = takes;
        if (writes) s->index.known = !takes;
        if (s->index.known && (writes || guards)) sums_note_index(s, main);
    }
    pthread_mutex_unlock(&s->index.lock);
    return rc;
}

void sums_leave_index(struct db_sums *s)
{
    pthread_mutex_lock(&s->index.lock);
    s->index.known = s->index.guards = false;
    pthread_mutex_unlock(&s->index.lock);
}

/* --- whose they are ----------------------------------------------------------------- */

void sums_init(struct db_sums_home *h, void (*damaged)(void *arg, const char *what),
               void *arg)
{
    *h = (struct db_sums_home){.damaged = damaged, .arg = arg};
    pthread_mutex_init(&h->lock, NULL);
}

void sums_fini(struct db_sums_home *h)
{
    sums_unref(h->now);
    pthread_mutex_destroy(&h->lock);
}

struct db_sums *sums_ref(struct db_sums_home *h)
{
    struct db_sums *s;

    pthread_mutex_lock(&h->lock);
    s = h->now;
    if (s) atomic_fetch_add(&s->refs, 1);
    pthread_mutex_unlock(&h->lock);
    return s;
}

void sums_use(struct db_sums_home *h, struct db_sums *s)
{
    struct db_sums *old;

    pthread_mutex_lock(&h->lock);
    old = h->now;
    h->now = s;
    pthread_mutex_unlock(&h->lock);
    sums_unref(old);
}

void sums_forget(struct db_sums_home *h)
{
    struct db_sums *s = sums_ref(h);

    if (s) sums_table_cut(&s->main, 0);
    sums_unref(s);
}

void sums_know(struct db_sums_home *h, const struct db_pages *from)
{
    struct db_sums *s = from->sum ? sums_ref(h) : NULL;
    uint32_t sum;

    for (uint32_t page = 1; s && page <= from->n && sums_is_known(page); page++)
        if (from->sum(from->arg, page, &sum))
            sums_table_set(&s->main, page - 1, sum ? sum : 1);
    sums_unref(s);
}
