/* SPDX-License-Identifier: MIT */
#include "core/node/repair/scrub.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "core/base/clock.h"
#include "core/base/doc.h"
#include "core/base/list.h"
#include "core/base/logger.h"
#include "core/base/mailbox.h"
#include "core/db/engine/snapshot.h"
#include "core/raft/snapshot/snapshot.h"
#include "core/raft/wal/wal.h"
#include "core/node/startup/identity.h"

enum {
    BYTES_PER_MS = 4096, /* 4 MB/s */
    PIECE_PAGES = 256,
    SAVE_PAGES = 1 << 16, /* between two records of its position: about a minute */
    IOPRIO_IDLE = 3 << 13 /* ioprio_set(2) */
};

/* The file holds the part in its upper half, and the page in the lower. It exists only during a round. */
#define POSITION_FILE "disk-check"
enum scrub_part { SCRUB_SNAPSHOTS, SCRUB_LOG, SCRUB_DATABASE };

struct scrub {
    struct scrub_options o;
    pthread_t thread;
    uint32_t part, pages_done; /* where the round is; its thread only */
    bool has_position_file;
    bool is_long; /* there is more than one piece, so its position is worth a file */
    pthread_mutex_t lock; /* guards the next four */
    pthread_cond_t wake;
    bool stop;
    char found[400]; /* what was found last; "" = nothing yet */
    uint64_t found_ns;
    _Atomic uint64_t bytes, rounds, ended_ns, places;
    struct {
        struct mail mail;
        atomic_bool posted, store, log;
    } damage; /* for the node thread to mend */
};

/* --- slowly ----------------------------------------------------------------------- */

/* At the disk only.  It needs little of a processor, and a node that ends waits for it. */
static void scrub_become_last(void)
{
    (void)syscall(SYS_ioprio_set, 1, 0, IOPRIO_IDLE); /* 1, 0: this thread */
}

/* False: it is to end. */
static bool scrub_rest(struct scrub *s, uint64_t ms)
{
    struct timespec until;
    bool go_on;

    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += (time_t)(ms / 1000);
    until.tv_nsec += (long)(ms % 1000) * 1000000;
    if (until.tv_nsec >= 1000000000) {
        until.tv_sec++;
        until.tv_nsec -= 1000000000;
    }
    pthread_mutex_lock(&s->lock);
    while (!s->stop && pthread_cond_timedwait(&s->wake, &s->lock, &until) == 0) {
    }
    go_on = !s->stop;
    pthread_mutex_unlock(&s->lock);
    return go_on;
}

static void scrub_after_piece(void *arg, size_t bytes)
{
    struct scrub *s = arg;

    atomic_fetch_add(&s->bytes, bytes);
    (void)scrub_rest(s, bytes / BYTES_PER_MS);
}

/* --- what is found ---------------------------------------------------------------- */

static void scrub_deliver_damage(struct mail *m, void *host)
{
    struct scrub *s = LIST_ITEM(m, struct scrub, damage.mail);

    atomic_store(&s->damage.posted, false);
    if (atomic_exchange(&s->damage.store, false)) s->o.ports->replace(host, true);
    if (atomic_exchange(&s->damage.log, false)) s->o.ports->replace(host, false);
}

static void scrub_note(struct scrub *s, const char *what)
{
    pthread_mutex_lock(&s->lock);
    snprintf(s->found, sizeof s->found, "%s", what);
    s->found_ns = clock_wall_ns(s->o.clock);
    pthread_mutex_unlock(&s->lock);
    atomic_fetch_add(&s->places, 1);
}

static bool scrub_is_damage(enum err e)
{
    return e == ERR_CORRUPT || e == ERR_IO || e == ERR_NOT_FOUND;
}

static void scrub_found(struct scrub *s, atomic_bool *where, const struct why *why,
                        const char *remedy)
{
    logger_warn(s->o.logger, "store", "disk corruption detected in %s: %s", why->text,
                remedy);
    scrub_note(s, why->text);
    atomic_store(where, true);
    if (!atomic_exchange(&s->damage.posted, true))
        (void)s->o.ports->back(s->o.host, &s->damage.mail, scrub_deliver_damage);
}

/* --- where it is ------------------------------------------------------------------ */

/* Without the file, a round only starts over. */
static void scrub_load_position(struct scrub *s)
{
    uint64_t position = 0;
    enum err e = identity_load(s->o.io, s->o.data_dir, POSITION_FILE, &position, NULL);

    s->has_position_file = e || position;
    if (e || position >> 32 > SCRUB_DATABASE) return;
    s->part = (uint32_t)(position >> 32);
    s->pages_done = (uint32_t)position;
}

static void scrub_save_position(struct scrub *s)
{
    uint64_t position = (uint64_t)s->part << 32 | s->pages_done;

    if (position)
        (void)!identity_save(s->o.io, s->o.data_dir, POSITION_FILE, position, NULL);
    else if (s->has_position_file)
        (void)!identity_forget(s->o.io, s->o.data_dir, POSITION_FILE, NULL);
    s->has_position_file = position != 0;
}

static void scrub_advance(struct scrub *s)
{
    s->pages_done += PIECE_PAGES;
    s->is_long = true;
    if (s->pages_done % SAVE_PAGES == 0) scrub_save_position(s);
}

/* --- a round ---------------------------------------------------------------------- */

/* Nothing is folded while a reader is open, so it is closed after each piece. */
static enum err scrub_read_snapshot(struct scrub *s, uint32_t first, uint8_t *piece,
                                    bool *more, struct why *why)
{
    struct snapshot_reader *r;
    uint32_t pages, n = 0;
    enum err e = snapshot_reader_open(s->o.store, &r, why);

    *more = false;
    if (e) return e == ERR_NOT_FOUND ? ERR_OK : e;
    pages = snapshot_reader_meta(r)->pages;
    if (first <= pages) n = pages - first + 1;
    *more = n > PIECE_PAGES;
    if (*more) n = PIECE_PAGES;
    e = snapshot_read(r, first, n, piece, why);
    snapshot_reader_close(r);
    scrub_after_piece(s, (size_t)n * SNAPSHOT_PAGE);
    return e;
}

static void scrub_check_snapshots(struct scrub *s)
{
    uint8_t *piece = malloc((size_t)PIECE_PAGES * SNAPSHOT_PAGE);
    struct why why = {0};
    bool more = piece != NULL;
    enum err e = snapshot_look(s->o.store, &why);

    while (more && !e && scrub_rest(s, 0)) {
        e = scrub_read_snapshot(s, s->pages_done + 1, piece, &more, &why);
        if (more && !e) scrub_advance(s);
    }
    free(piece);
    if (scrub_is_damage(e))
        scrub_found(s, &s->damage.store, &why, "another snapshot is taken");
}

static void scrub_check_log(struct scrub *s)
{
    char dir[IDENTITY_DIR_MAX];
    uint64_t seq = 0, last;
    struct why why = {0};
    enum err e = ERR_OK;

    identity_log_dir(dir, s->o.data_dir);
    while (!e && scrub_rest(s, 0))
        e = wal_look(s->o.io, dir, &seq, &last, scrub_after_piece, s, &why);
    if (e != ERR_NOT_FOUND && scrub_is_damage(e))
        scrub_found(s, &s->damage.log, &why,
                    s->o.ports->lacks_entries(s->o.host)
                        ? "what is lost has to come from other members"
                        : "a snapshot is taken, so that it is no longer needed");
}

/* Damage is told by the database itself, as to anybody who reads it. */
static void scrub_check_database(struct scrub *s)
{
    struct db_reader *r = NULL;
    uint64_t before = atomic_load(s->o.faults);
    struct why why = {0};
    bool more = true;

    if (s->o.db == NULL || db_reader_open(s->o.db, &r, &why) != ERR_OK) return;
    while (more && scrub_rest(s, 0)) {
        enum err e = db_reader_look(r, s->pages_done + 1, PIECE_PAGES, &more, &why);

        scrub_after_piece(s, (size_t)PIECE_PAGES * SNAPSHOT_PAGE);
        if (e && e != ERR_BUSY) break;
        if (more && !e) scrub_advance(s);
        more |= e == ERR_BUSY;
    }
    db_reader_close(r);
    if (atomic_load(s->o.faults) != before)
        scrub_note(s, why.code ? why.text : "the database file");
}

/* False: it was stopped. */
static bool scrub_finish_round(struct scrub *s)
{
    static void (*const check[])(struct scrub *) = {
        [SCRUB_SNAPSHOTS] = scrub_check_snapshots,
        [SCRUB_LOG] = scrub_check_log,
        [SCRUB_DATABASE] = scrub_check_database};

    do {
        check[s->part](s);
        if (!scrub_rest(s, 0)) break;
        s->part = (s->part + 1) % (SCRUB_DATABASE + 1);
        s->pages_done = 0;
    } while (s->part != SCRUB_SNAPSHOTS);
    if (s->is_long || s->has_position_file) scrub_save_position(s);
    return scrub_rest(s, 0);
}

static void *scrub_main(void *arg)
{
    struct scrub *s = arg;
    uint64_t begun_ns, took_ns;

    scrub_become_last();
    scrub_load_position(s);
    do {
        begun_ns = clock_mono_ns(s->o.clock);
        if (!scrub_finish_round(s)) break;
        atomic_fetch_add(&s->rounds, 1);
        atomic_store(&s->ended_ns, clock_wall_ns(s->o.clock));
        took_ns = clock_mono_ns(s->o.clock) - begun_ns;
    } while (scrub_rest(s, took_ns < s->o.period_ns ? (s->o.period_ns - took_ns) / 1000000
                                                    : 0));
    return NULL;
}

/* --- from outside ----------------------------------------------------------------- */

void scrub_free(struct scrub *s)
{
    if (s == NULL) return;
    pthread_cond_destroy(&s->wake);
    pthread_mutex_destroy(&s->lock);
    free(s);
}

enum err scrub_start(struct scrub **out, const struct scrub_options *o, struct why *why)
{
    struct scrub *s;

    *out = NULL;
    if (o->period_ns == 0) return ERR_OK;
    s = calloc(1, sizeof *s);
    if (s == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    s->o = *o;
    pthread_mutex_init(&s->lock, NULL);
    clock_cond_init(&s->wake);
    if (pthread_create(&s->thread, NULL, scrub_main, s) != 0) {
        scrub_free(s);
        return why_set(why, ERR_NOMEM, "cannot start the thread that checks the disk");
    }
    (void)pthread_setname_np(s->thread, "scrub");
    *out = s;
    return ERR_OK;
}

void scrub_stop(struct scrub *s)
{
    if (s == NULL) return;
    pthread_mutex_lock(&s->lock);
    s->stop = true;
    pthread_cond_signal(&s->wake);
    pthread_mutex_unlock(&s->lock);
    pthread_join(s->thread, NULL);
}

void scrub_status(struct scrub *s, struct doc *store)
{
    struct doc *d;

    if (s == NULL) return;
    d = doc_add_object(store, "disk_check");
    doc_add_uint(d, "rounds", atomic_load(&s->rounds));
    doc_add_uint(d, "bytes", atomic_load(&s->bytes));
    doc_add_uint(d, "damaged", atomic_load(&s->places));
    if (atomic_load(&s->rounds)) doc_add_time(d, "ended_at", atomic_load(&s->ended_ns));
    pthread_mutex_lock(&s->lock);
    if (s->found[0]) {
        doc_add_text(d, "found", s->found);
        doc_add_time(d, "found_at", s->found_ns);
    }
    pthread_mutex_unlock(&s->lock);
}
