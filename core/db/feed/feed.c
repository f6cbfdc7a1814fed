/* SPDX-License-Identifier: MIT */
/*
 * Records follow each other at offsets that go on from file to file.  A file's name has the offset
 * at which it begins, and the entry behind which: "<offset>-<index>.changes".  No entry is in two.
 *
 *     first file ... last file                   | tail, in memory |
 *                                          flushed                 end
 *                      published is anywhere in the last file, or in the tail
 *
 * Readers copy from the tail under the lock, and read files without it.  The writer changes nothing
 * before published, unless it counts a new generation.
 */
#include "core/db/feed/feed.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/base/clock.h"
#include "core/base/io.h"
#include "core/base/logger.h"
#include "core/base/repeats.h"
#include "core/db/sql/told.h"

enum {
    TAIL_BYTES = 128 << 10,
    PIECE_BYTES = 32 << 10,
    FILE_BYTES = 4 << 20,
    FILES_LEAST = 8,
    READ_TRIES = 3,
    PATH_BYTES = 4200
};
#define NAME    "%020" PRIu64 "-%020" PRIu64 ".changes"
#define NOWHERE UINT64_MAX

struct part { /* a file */
    uint64_t base, after;
};

struct feed {
    struct feed_options o;
    char dir[4096];

    struct io_file
        *file; /* owned; the last one, or NULL.  The writer's, as the next five */
    uint64_t end;
    uint64_t added_at; /* the entry of the last record */
    uint64_t lost_at;  /* what should be there is not, from here on; or NOWHERE */
    struct why lost;
    struct repeats said;
    atomic_uint call; /* odd while the writer waits for the disk */

    pthread_mutex_t
        lock; /* guards the rest; the writer reads without it what only he changes */
    struct buf parts; /* of struct part, the oldest first; once begun, at least one */
    uint64_t flushed, published, synced;
    uint64_t floor, first_floor, index;
    uint64_t sound;    /* nothing before this offset is read: there is damage */
    uint64_t moved_at; /* as in struct feed_state */
    uint64_t delivered;
    uint64_t generation;
    bool begun; /* and not about to begin anew */
    uint64_t news, changed_at[DB_TABLES_BITS];
    struct list waiters;
    uint8_t tail[TAIL_BYTES];
};

static size_t feed_n_parts(const struct feed *f)
{
    return f->parts.len / sizeof(struct part);
}

static struct part *feed_part(const struct feed *f, size_t i)
{
    return (struct part *)(void *)f->parts.data + i;
}

static struct part *feed_last(const struct feed *f)
{
    return feed_part(f, feed_n_parts(f) - 1);
}

/* The last one that begins no later than the entry behind index. */
static size_t feed_part_behind(const struct feed *f, uint64_t index)
{
    size_t i = feed_n_parts(f) - 1;

    while (i > 0 && feed_part(f, i)->after > index) i--;
    return i;
}

static void feed_path(const struct feed *f, char out[PATH_BYTES], struct part p)
{
    snprintf(out, PATH_BYTES, "%s/" NAME, f->dir, p.base, p.after);
}

static enum err feed_open_part(const struct feed *f, struct io_file **out, struct part p,
                               int flags, struct why *why)
{
    char path[PATH_BYTES];

    feed_path(f, path, p);
    return f->o.io->ops->open(f->o.io, out, path, flags, why);
}

/* Before the writer goes to the disk, and after it. */
static void feed_count_call(struct feed *f)
{
    atomic_fetch_add_explicit(&f->call, 1, memory_order_relaxed);
}

unsigned feed_disk_call(const struct feed *f)
{
    unsigned call = atomic_load_explicit(&f->call, memory_order_relaxed);

    return call % 2 ? call : 0;
}

/* One that stays is found again by the next start. */
static void feed_remove(struct feed *f, struct part p)
{
    char path[PATH_BYTES];

    feed_path(f, path, p);
    feed_count_call(f);
    (void)!f->o.io->ops->unlink(f->o.io, path, NULL);
    feed_count_call(f);
}

/* --- opening ------------------------------------------------------------------------ */

static void feed_note_file(const char *name, void *feed)
{
    struct feed *f = feed;
    struct part p;
    char again[64];

    if (sscanf(name, "%20" SCNu64 "-%20" SCNu64, &p.base, &p.after) != 2) return;
    snprintf(again, sizeof again, NAME, p.base, p.after);
    if (strcmp(name, again) == 0) buf_append(&f->parts, &p, sizeof p);
}

static int feed_by_base(const void *a, const void *b)
{
    uint64_t x = ((const struct part *)a)->base, y = ((const struct part *)b)->base;

    return (x > y) - (x < y);
}

enum err feed_open(struct feed **out, const struct feed_options *o, struct why *why)
{
    struct feed *f = *out = calloc(1, sizeof *f);

    if (!f) return why_set(why, ERR_NOMEM, "out of memory");
    f->o = *o;
    if (f->o.owed_bytes < o->bytes) f->o.owed_bytes = o->bytes;
    snprintf(f->dir, sizeof f->dir, "%s", o->dir);
    f->lost_at = NOWHERE;
    pthread_mutex_init(&f->lock, NULL);
    list_init(&f->waiters);
    buf_init(&f->parts, 0);
    (void)!o->io->ops->list(o->io, f->dir, feed_note_file, f, NULL);
    if (!buf_reserve(&f->parts, sizeof(struct part)))
        return why_set(why, ERR_NOMEM, "out of memory");
    qsort(f->parts.data, feed_n_parts(f), sizeof(struct part), feed_by_base);
    return ERR_OK;
}

static void feed_close_file(struct feed *f)
{
    feed_count_call(f);
    f->o.io->ops->close(f->file);
    feed_count_call(f);
    f->file = NULL;
}

void feed_close(struct feed *f)
{
    if (!f) return;
    feed_close_file(f);
    buf_fini(&f->parts);
    pthread_mutex_destroy(&f->lock);
    free(f);
}

bool feed_keeps(const struct feed *f)
{
    return f->o.owed_bytes > 0;
}

bool feed_is_offered(const struct feed *f)
{
    return f->o.bytes > 0;
}

uint64_t feed_most(const struct feed *f)
{
    return f->o.owed_bytes;
}

/* --- giving up ---------------------------------------------------------------------- */

/* Under the lock. */
static void feed_tell(struct feed *f, uint64_t tables)
{
    struct list *l;

    f->news++;
    for (; tables; tables &= tables - 1) f->changed_at[__builtin_ctzll(tables)] = f->news;
    while ((l = list_pop_front(&f->waiters))) {
        struct feed_waiter *w = LIST_ITEM(l, struct feed_waiter, link);

        w->wake(w);
    }
}

static void feed_drop_oldest(struct feed *f)
{
    struct part oldest = *feed_part(f, 0);

    pthread_mutex_lock(&f->lock);
    buf_consume(&f->parts, sizeof oldest);
    if (f->floor < feed_part(f, 0)->after) f->floor = feed_part(f, 0)->after;
    pthread_mutex_unlock(&f->lock);
    feed_remove(f, oldest);
}

bool feed_give_way(struct feed *f)
{
    if (!f->begun || feed_n_parts(f) == 1) return false;
    while (feed_n_parts(f) > 1) feed_drop_oldest(f);
    logger_warn(f->o.logger, "changes",
                "the changes up to entry %" PRIu64 " are given up: the disk is full",
                feed_last(f)->after);
    return true;
}

/* Nothing is read until feed_go_back(), and who reads a file now does not believe it. */
static void feed_halt(struct feed *f)
{
    feed_close_file(f);
    pthread_mutex_lock(&f->lock);
    f->generation++;
    f->begun = false;
    pthread_mutex_unlock(&f->lock);
}

/* Keep the first n files up to that offset, and go on behind index.  n may be 0. */
static void feed_go_back(struct feed *f, size_t n, uint64_t offset, uint64_t index,
                         uint64_t changed)
{
    for (size_t i = feed_n_parts(f); i-- > n;) feed_remove(f, *feed_part(f, i));
    pthread_mutex_lock(&f->lock);
    f->begun = true;
    buf_clear(&f->parts);
    buf_advance(&f->parts, n * sizeof(struct part));
    if (n == 0)
        buf_append(&f->parts, &(struct part){offset, changed}, sizeof(struct part));
    f->end = f->flushed = f->published = f->synced = offset;
    f->sound = 0;
    f->floor = feed_part(f, 0)->after;
    if (f->generation == 1) f->first_floor = f->floor;
    f->index = index;
    f->added_at = f->moved_at = changed;
    f->lost_at = NOWHERE;
    feed_tell(f, DB_TABLES_ALL);
    pthread_mutex_unlock(&f->lock);
}

/* --- writing ------------------------------------------------------------------------ */

static enum err feed_write_once(struct feed *f, const void *data, size_t len,
                                struct why *why)
{
    struct io *io = f->o.io;
    enum err e = ERR_OK;

    feed_count_call(f);
    if (!f->file) e = io->ops->mkdir(io, f->dir, why);
    if (!f->file && !e) e = feed_open_part(f, &f->file, *feed_last(f), IO_CREATE, why);
    if (!e) e = io->ops->write(f->file, f->flushed - feed_last(f)->base, data, len, why);
    feed_count_call(f);
    return e;
}

/* At flushed, which is behind them then.  False: lost says why not. */
static bool feed_write(struct feed *f, const void *data, size_t len)
{
    enum err e;

    if (len == 0) return true;
    while ((e = feed_write_once(f, data, len, &f->lost)) == ERR_NO_SPACE &&
           feed_n_parts(f) > 1)
        feed_drop_oldest(f);
    if (e) return false;
    pthread_mutex_lock(&f->lock);
    f->flushed += len;
    pthread_mutex_unlock(&f->lock);
    return true;
}

static bool feed_flush(struct feed *f)
{
    return feed_write(f, f->tail, (size_t)(f->end - f->flushed));
}

/* No record lies partly in a file and partly in the tail. */
static bool feed_put(struct feed *f, const struct feed_record *r)
{
    const uint64_t size = FEED_RECORD_HEAD + (uint64_t)r->len + FEED_RECORD_TAIL;
    uint8_t head[FEED_RECORD_HEAD], tail[FEED_RECORD_TAIL], *to;

    if (size > TAIL_BYTES - (f->end - f->flushed) && !feed_flush(f)) return false;
    if (size > TAIL_BYTES) {
        feed_record_frame(r, head, tail);
        return feed_write(f, head, sizeof head) && feed_write(f, r->change, r->len) &&
               feed_write(f, tail, sizeof tail);
    }
    to = f->tail + (f->end - f->flushed);
    feed_record_frame(r, to, to + FEED_RECORD_HEAD + r->len);
    if (r->len > 0) memcpy(to + FEED_RECORD_HEAD, r->change, r->len);
    return true;
}

bool feed_takes(const struct feed *f, uint64_t bytes)
{
    return f->lost_at == NOWHERE && bytes <= UINT32_MAX &&
           f->end - f->published + bytes <= f->o.owed_bytes;
}

void feed_lack(struct feed *f)
{
    if (f->lost_at != NOWHERE) return;
    f->lost_at = f->end;
    (void)why_set(
        &f->lost, ERR_TOO_BIG,
        "one write has changed more than may be kept, or than there is memory for");
}

void feed_add(struct feed *f, const struct feed_record *r)
{
    if (r->commit != FEED_RECORD_MARK) f->added_at = r->index;
    if (!feed_takes(f, r->len))
        feed_lack(f);
    else if (feed_put(f, r))
        f->end += FEED_RECORD_HEAD + (uint64_t)r->len + FEED_RECORD_TAIL;
    else
        f->lost_at = f->end;
}

uint64_t feed_place(const struct feed *f)
{
    return f->lost_at == NOWHERE ? f->end : NOWHERE;
}

void feed_take_back(struct feed *f, uint64_t place)
{
    if (place == NOWHERE) return; /* something was missing before it */
    CHECK(place >= f->published);
    f->lost_at = NOWHERE;
    f->end = place;
    if (place >= f->flushed) return;
    pthread_mutex_lock(&f->lock);
    f->flushed = place;
    pthread_mutex_unlock(&f->lock);
    feed_count_call(f);
    (void)!f->o.io->ops->truncate(f->file, place - feed_last(f)->base,
                                  NULL); /* only for room */
    feed_count_call(f);
}

/* The next file, if the last one is large enough, or damaged. */
static void feed_turn(struct feed *f)
{
    uint64_t bytes = (f->o.bytes ? f->o.bytes : f->o.owed_bytes) / FILES_LEAST;
    struct part next = {f->end, f->index};

    if (bytes > FILE_BYTES) bytes = FILE_BYTES;
    if (bytes < TAIL_BYTES) bytes = TAIL_BYTES;
    pthread_mutex_lock(&f->lock);
    bool damaged = f->sound > feed_last(f)->base;
    pthread_mutex_unlock(&f->lock);
    if ((!damaged && f->end - feed_last(f)->base < bytes) || !feed_flush(f)) return;
    feed_close_file(f);
    pthread_mutex_lock(&f->lock);
    buf_append(&f->parts, &next, sizeof next); /* or else the last one goes on */
    pthread_mutex_unlock(&f->lock);
}

static bool feed_is_too_long(struct feed *f)
{
    uint64_t bytes = f->end - feed_part(f, 0)->base;
    bool owed;

    if (feed_n_parts(f) == 1 || bytes <= f->o.bytes) return false;
    pthread_mutex_lock(&f->lock);
    owed = feed_part(f, 1)->after > f->delivered;
    pthread_mutex_unlock(&f->lock);
    return !owed || bytes > f->o.owed_bytes;
}

static void feed_give_up_all(struct feed *f, uint64_t index)
{
    char more[REPEATS_MORE];

    if (repeats_tell(&f->said, 1, f->lost.code, clock_mono_ns(clock_real()) / 1000000,
                     more))
        logger_log(f->o.logger, f->lost.code == ERR_TOO_BIG ? LOGGER_INFO : LOGGER_WARN,
                   "changes",
                   "the changes up to entry %" PRIu64
                   " are given up, and subscribers are notified: %s%s",
                   index, f->lost.text, more);
    feed_halt(f);
    feed_go_back(f, 0, 0, index, index);
}

bool feed_is_due(const struct feed *f)
{
    return f->lost_at != NOWHERE ||
           f->end - f->published > f->o.owed_bytes / (2 * FILES_LEAST);
}

void feed_publish(struct feed *f, uint64_t index, uint64_t changed, uint64_t tables)
{
    bool moves = f->end > f->published;

    if (f->lost_at != NOWHERE) {
        feed_give_up_all(f, index);
        return;
    }
    pthread_mutex_lock(&f->lock);
    f->published = f->end;
    f->index = index;
    if (moves && f->moved_at < f->added_at) f->moved_at = f->added_at;
    if (f->moved_at < changed) f->moved_at = changed;
    if (moves || tables) feed_tell(f, tables);
    pthread_mutex_unlock(&f->lock);
    if (!moves) return;
    while (feed_is_too_long(f))
        feed_drop_oldest(f); /* first: the newest stay, however many */
    feed_turn(f);
}

/* --- snapshots ---------------------------------------------------------------------- */

void feed_mark(struct feed *f, uint64_t hash)
{
    if (!feed_keeps(f)) return;
    feed_add(f, &(struct feed_record){
                    .index = f->index, .time_ms = hash, .commit = FEED_RECORD_MARK});
    if (f->lost_at != NOWHERE || !feed_flush(f)) {
        feed_take_back(
            f,
            f->published); /* a start from that snapshot has none of the earlier ones */
        return;
    }
    pthread_mutex_lock(&f->lock);
    f->published = f->end;
    pthread_mutex_unlock(&f->lock);
}

/* The file that has that offset, or the oldest; *end: of what is published of it.  Under the lock. */
static struct part feed_part_at(const struct feed *f, uint64_t offset, uint64_t *end)
{
    size_t i = feed_n_parts(f) - 1;

    *end = f->flushed < f->published ? f->flushed : f->published;
    for (; i > 0 && feed_part(f, i)->base > offset; i--) *end = feed_part(f, i)->base;
    return *feed_part(f, i);
}

static enum err feed_sync_part(const struct feed *f, struct part p,
                               uint64_t pace_until_ms, struct why *why)
{
    struct io_file *file;
    enum err e = feed_open_part(f, &file, p, IO_WRITE, why);

    if (e) return e == ERR_NOT_FOUND ? ERR_OK : e; /* given up meanwhile */
    if (f->o.io->ops->trickle) f->o.io->ops->trickle(file, 0, pace_until_ms);
    e = f->o.io->ops->sync(file, why);
    f->o.io->ops->close(file);
    return e;
}

void feed_sync(struct feed *f, uint64_t pace_until_ms)
{
    struct why why;
    bool named = false;
    enum err e = ERR_OK;

    pthread_mutex_lock(&f->lock);
    const uint64_t generation = f->generation,
                   until = f->flushed < f->published ? f->flushed : f->published;
    while (!e && f->begun && f->generation == generation && f->synced < until) {
        uint64_t end;
        struct part p = feed_part_at(f, f->synced, &end);

        named |= p.base >= f->synced;
        f->synced = end;
        pthread_mutex_unlock(&f->lock);
        e = feed_sync_part(f, p, pace_until_ms, &why);
        pthread_mutex_lock(&f->lock);
    }
    pthread_mutex_unlock(&f->lock);
    if (!e && named) e = f->o.io->ops->sync_dir(f->o.io, f->dir, &why);
    if (e)
        logger_warn(f->o.logger, "changes", "a loss of power may give up older ones: %s",
                    why.text);
}

/* What is behind the mark in that file, which is cut there.  0: there is none. */
static uint64_t feed_cut_at_mark(const struct feed *f, struct part p, uint64_t index,
                                 uint64_t hash)
{
    const struct io_ops *ops = f->o.io->ops;
    struct io_file *file = NULL;
    struct feed_record r = {0};
    struct buf b;
    uint64_t size = 0, found = 0;

    buf_init(&b, 0);
    if (!feed_open_part(f, &file, p, IO_WRITE, NULL)) (void)!ops->size(file, &size, NULL);
    for (uint64_t offset = 0; offset < size && !found && r.index <= index;
         offset += b.len) {
        buf_clear(&b);
        if (feed_record_read(file, f->o.io, offset, size, TAIL_BYTES, &b, NULL)) break;
        for (size_t at = 0; !found && feed_record_next(&b, &at, &r);)
            if (r.commit == FEED_RECORD_MARK && r.index == index && r.time_ms == hash)
                found = offset + at;
    }
    if (found && ops->truncate(file, found, NULL)) found = 0;
    ops->close(file);
    buf_fini(&b);
    return found ? p.base + found : 0;
}

/* Does that file end where the next one begins? */
static bool feed_leads_to(const struct feed *f, struct part p, struct part next)
{
    struct io_file *file = NULL;
    uint64_t size = 0;

    if (!feed_open_part(f, &file, p, IO_READ, NULL))
        (void)!f->o.io->ops->size(file, &size, NULL);
    f->o.io->ops->close(file);
    return size > 0 && size == next.base - p.base && p.after < next.after;
}

/* Offsets begin anew when all is given up, and a loss of power may bring back files from before.  So
 * only those stay that lead to file i without a break.  Returns where that is then. */
static size_t feed_drop_strays(struct feed *f, size_t i)
{
    size_t first = i;

    while (first > 0 && feed_leads_to(f, *feed_part(f, first - 1), *feed_part(f, first)))
        first--;
    for (size_t n = 0; n < first; n++) feed_drop_oldest(f);
    return i - first;
}

void feed_begin_at(struct feed *f, uint64_t index, uint64_t changed, uint64_t hash)
{
    uint64_t offset = 0;
    size_t i = 0;

    feed_halt(f);
    if (feed_keeps(f) && feed_n_parts(f) > 0) {
        i = feed_part_behind(f, index);
        offset = feed_cut_at_mark(f, *feed_part(f, i), index, hash);
    }
    feed_go_back(f, offset ? feed_drop_strays(f, i) + 1 : 0, offset, index, changed);
}

/* --- reading ------------------------------------------------------------------------ */

void feed_delivered(struct feed *f, uint64_t index)
{
    pthread_mutex_lock(&f->lock);
    f->delivered = index;
    pthread_mutex_unlock(&f->lock);
}

void feed_state(struct feed *f, struct feed_state *out)
{
    pthread_mutex_lock(&f->lock);
    *out = (struct feed_state){.begun = f->begun,
                               .floor = f->floor,
                               .first_floor = f->first_floor,
                               .index = f->index,
                               .moved_at = f->moved_at,
                               .news = f->news};
    if (f->begun) out->bytes = f->published - feed_part(f, 0)->base;
    pthread_mutex_unlock(&f->lock);
}

uint64_t feed_tables_since(struct feed *f, uint64_t news)
{
    uint64_t tables = 0;

    pthread_mutex_lock(&f->lock);
    for (int i = 0; i < DB_TABLES_BITS; i++)
        tables |= (uint64_t)(f->changed_at[i] > news) << i;
    pthread_mutex_unlock(&f->lock);
    return tables;
}

bool feed_wait(struct feed *f, struct feed_waiter *w, uint64_t news)
{
    pthread_mutex_lock(&f->lock);
    bool waits = f->news == news;
    if (waits && !list_linked(&w->link)) list_push_back(&f->waiters, &w->link);
    pthread_mutex_unlock(&f->lock);
    return waits;
}

bool feed_unwait(struct feed *f, struct feed_waiter *w)
{
    pthread_mutex_lock(&f->lock);
    bool waited = list_linked(&w->link);
    if (waited) list_remove(&w->link);
    pthread_mutex_unlock(&f->lock);
    return waited;
}

/* Under the lock, as the next three.  Have the cursor's offset be no later than what it wants. */
static enum err feed_seek(const struct feed *f, struct feed_cursor *c, struct why *why)
{
    bool placed = c->generation == f->generation;

    if (!f->begun) return why_set(why, ERR_NOT_READY, "the database is being rebuilt");
    if (!placed && c->within)
        return why_set(why, ERR_ABORTED, "the database was rebuilt");
    if (!c->within && c->since >= f->moved_at)
        c->offset = f->published;
    else if (c->since < f->floor)
        return why_set(why, ERR_NOT_FOUND,
                       "the changes behind entry %" PRIu64 " are given up", c->since);
    else if (!placed || c->offset < feed_part(f, 0)->base)
        c->offset = feed_part(f, feed_part_behind(f, c->since))->base;
    if (c->offset < f->sound) c->offset = f->sound;
    c->generation = f->generation;
    return ERR_OK;
}

static enum err feed_read_tail(const struct feed *f, uint64_t offset, struct buf *out,
                               struct why *why)
{
    buf_append(out, f->tail + (offset - f->flushed), (size_t)(f->published - offset));
    return buf_error(out) ? why_set(why, buf_error(out), "no memory for a change")
                          : ERR_OK;
}

/* The file with that offset cannot be read any further. */
static enum err feed_find_damaged(struct feed *f, uint64_t offset, struct why *why)
{
    uint64_t floor = f->moved_at;

    f->sound = f->published;
    for (size_t i = feed_n_parts(f); i-- > 0 && feed_part(f, i)->base > offset;) {
        floor = feed_part(f, i)->after;
        f->sound = feed_part(f, i)->base;
    }
    if (floor > f->floor) {
        f->floor = floor;
        logger_warn(f->o.logger, "changes",
                    "the changes up to entry %" PRIu64 " are given up: %s", floor,
                    why->text);
    }
    return why->code = ERR_NOT_FOUND;
}

/* What the disk refuses again and again is damaged: another node may have it. */
static enum err feed_read_piece(const struct feed *f, struct io_file *file,
                                uint64_t offset, uint64_t end, struct buf *out,
                                struct why *why)
{
    for (int i = 0; i < READ_TRIES; i++) {
        enum err e = feed_record_read(file, f->o.io, offset, end, PIECE_BYTES, out, why);

        if (e != ERR_IO) return e;
    }
    return ERR_CORRUPT;
}

/* It lets go of the lock meanwhile.  Nothing is read if the feed has changed under it. */
static enum err feed_read_file(struct feed *f, const struct feed_cursor *c,
                               struct buf *out, struct why *why)
{
    struct io_file *file = NULL;
    size_t before = out->len;
    uint64_t end;
    struct part p = feed_part_at(f, c->offset, &end);

    if (c->hurries) return why_set(why, ERR_BUSY, "it is in a file");
    pthread_mutex_unlock(&f->lock);
    enum err e = feed_open_part(f, &file, p, IO_READ, why);
    if (!e) e = feed_read_piece(f, file, c->offset - p.base, end - p.base, out, why);
    f->o.io->ops->close(file);
    pthread_mutex_lock(&f->lock);
    if (f->generation != c->generation || c->offset < feed_part(f, 0)->base ||
        c->offset < f->sound) {
        buf_truncate(out, before);
        return ERR_OK;
    }
    return e == ERR_CORRUPT || e == ERR_NOT_FOUND ? feed_find_damaged(f, c->offset, why)
                                                  : e;
}

/* Of what has been appended to out, take away what the cursor does not want, and move it on. */
static void feed_pass(struct feed_cursor *c, struct buf *out, size_t from)
{
    struct feed_record r;
    size_t kept = from;

    c->offset += out->len - from;
    for (size_t at = from, begin = from; feed_record_next(out, &at, &r); begin = at) {
        if (r.commit == FEED_RECORD_MARK || r.index <= c->since) continue;
        if (kept < begin) memmove(out->data + kept, out->data + begin, at - begin);
        kept += at - begin;
        c->since = r.index - 1;
        c->within = r.index;
    }
    buf_truncate(out, kept);
}

enum err feed_read(struct feed *f, struct feed_cursor *c, struct buf *out,
                   struct why *why)
{
    struct why local = {0};
    size_t from = out->len;

    pthread_mutex_lock(&f->lock);
    enum err e = feed_seek(f, c, &local);
    if (!e && c->offset < f->published)
        e = c->offset < f->flushed ? feed_read_file(f, c, out, &local)
                                   : feed_read_tail(f, c->offset, out, &local);
    const uint64_t index = f->index;
    c->at_end = !e && c->generation == f->generation &&
                c->offset + (out->len - from) == f->published;
    c->news = f->news;
    pthread_mutex_unlock(&f->lock);
    if (e) return why_set(why, e, "%s", local.text);
    feed_pass(c, out, from);
    if (!c->at_end) return ERR_OK;
    c->within = 0;
    if (c->since < index) c->since = index;
    return ERR_OK;
}
