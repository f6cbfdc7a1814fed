/* SPDX-License-Identifier: MIT */
/*
 * Time is counted in frames of the WAL, on through its restarts.  A version of a page is seen by
 * the views from the frame that wrote it until the one that wrote the next.  A view reads the
 * oldest version that was put aside and ends after it; if there is none, the page has not changed
 * in the files since.
 *
 * Two locks, so that the writer does not wait at each commit for a reader that has lost its core.
 */
#include "core/db/vfs/views.h"

#include <endian.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/map.h"
#include "core/base/rand.h"

enum { AT_CHANGE = 24, AT_PAGES = 28, AT_VALID_FOR = 92 }; /* in the first page */

struct version {
    struct list link;
    struct version *older; /* of the same page */
    uint64_t from, until;  /* from may be too early, where no view is */
    uint32_t page;
    uint8_t data[DB_PAGE];
};

struct views {
    pthread_rwlock_t files; /* who reads pages shares it; guards the next four */
    struct map newest;      /* versions, by page */
    struct list versions;
    uint64_t bytes;
    uint64_t looked; /* frames up to this time have been dealt with */

    pthread_mutex_t lock; /* guards the next six */
    struct list open;     /* the oldest first; none that is lost */
    size_t n_open;
    bool closed; /* some were, since the last sweep */
    bool has_now;
    struct view now;
    uint64_t commits; /* odd while one is in progress */
    pthread_cond_t committed;

    uint64_t base,
        last; /* the writer's: time before the WAL's first frame, and its last */
    uint32_t salt[2];
    uint64_t published_clock, published_change; /* of the last views_publish() */
    uint64_t most;
    _Atomic uint64_t *used;
};

struct views *views_new(void)
{
    struct views *vs = calloc(1, sizeof *vs);
    pthread_rwlockattr_t attr;

    if (!vs) return NULL;
    pthread_rwlockattr_init(&attr);
    pthread_rwlockattr_setkind_np(&attr, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    pthread_rwlock_init(&vs->files, &attr);
    pthread_rwlockattr_destroy(&attr);
    pthread_mutex_init(&vs->lock, NULL);
    pthread_cond_init(&vs->committed, NULL);
    map_init(&vs->newest, rand_entropy());
    list_init(&vs->versions);
    list_init(&vs->open);
    return vs;
}

void views_limit(struct views *vs, uint64_t most, _Atomic uint64_t *used)
{
    vs->most = most;
    vs->used = used;
}

/* --- versions; all under both locks ------------------------------------------------- */

static struct view *views_at(struct list *l)
{
    return LIST_ITEM(l, struct view, link);
}

static bool views_sees(const struct view *v, uint32_t page, uint64_t from, uint64_t until)
{
    return v->clock >= from && v->clock < until && v->pages >= page;
}

/* Mostly it is the oldest view that does, the newest, or none. */
static bool views_want(const struct views *vs, uint32_t page, uint64_t from,
                       uint64_t until)
{
    if (vs->n_open == 0 || views_at(vs->open.next)->clock >= until) return false;
    if (views_sees(views_at(vs->open.next), page, from, until)) return true;
    for (struct list *l = vs->open.prev; l != &vs->open && views_at(l)->clock >= from;
         l = l->prev)
        if (views_sees(views_at(l), page, from, until)) return true;
    return false;
}

/* The key of the map lies in the newest version. */
static void views_drop(struct views *vs, struct version *k)
{
    struct version *newer = map_get(&vs->newest, &k->page, sizeof k->page);

    if (newer != k) {
        while (newer->older != k) newer = newer->older;
        newer->older = k->older;
    } else if (k->older) { /* it takes over, as a new key might need memory */
        struct version *older = k->older;

        k->older = older->older;
        k->from = older->from;
        k->until = older->until;
        memcpy(k->data, older->data, DB_PAGE);
        k = older;
    } else {
        (void)map_remove(&vs->newest, &k->page, sizeof k->page);
    }
    list_remove(&k->link);
    free(k);
    vs->bytes -= sizeof *k;
    atomic_fetch_sub(vs->used, sizeof *k);
}

/* The older versions of a page come first in the list. */
static void views_drop_unwanted(struct views *vs)
{
    if (!vs->closed) return;
    vs->closed = false;
    for (struct list *l = vs->versions.next, *next; l != &vs->versions; l = next) {
        struct version *k = LIST_ITEM(l, struct version, link);

        next = l->next;
        if (!views_want(vs, k->page, k->from, k->until)) views_drop(vs, k);
    }
    if (vs->bytes > 0) return;
    map_fini(&vs->newest);
    map_init(&vs->newest, vs->newest.seed);
}

static void views_unlist(struct views *vs, struct view *v)
{
    list_remove(&v->link);
    vs->n_open--;
    vs->closed = true;
}

static void views_lose_oldest(struct views *vs, enum view_loss why)
{
    struct view *v = views_at(vs->open.next);

    atomic_store(&v->lost, why);
    views_unlist(vs, v);
}

static void views_lose_all(struct views *vs, enum view_loss why)
{
    while (vs->n_open > 0) views_lose_oldest(vs, why);
    views_drop_unwanted(vs);
    vs->has_now = false;
}

static bool views_shed_locked(struct views *vs, uint64_t bytes)
{
    if (vs->bytes <= bytes || vs->n_open == 0) return false;

    uint64_t oldest = views_at(vs->open.next)->clock;
    while (vs->n_open > 0 && views_at(vs->open.next)->clock == oldest)
        views_lose_oldest(vs, VIEW_TOO_OLD);
    views_drop_unwanted(vs);
    return true;
}

static bool views_put_aside(struct views *vs, const struct db_wal *w, uint32_t page,
                            uint32_t frame, uint64_t from, uint64_t until)
{
    struct version *k = malloc(sizeof *k);
    void *older = NULL;

    if (!k) return false;
    k->page = page;
    if (wal_index_read(w, page, frame, k->data, NULL) != ERR_OK ||
        map_put(&vs->newest, &k->page, sizeof k->page, k, &older) != ERR_OK) {
        free(k);
        return false;
    }
    k->older = older;
    k->from = from;
    k->until = until;
    list_push_back(&vs->versions, &k->link);
    vs->bytes += sizeof *k;
    atomic_fetch_add(vs->used, sizeof *k);
    return true;
}

struct pass {
    struct views *vs;
    const struct db_wal *w;
};

/* With that frame the page has become another, or is no more. */
static void views_keep(void *arg, uint32_t page, uint32_t frame)
{
    const struct pass *p = arg;
    struct views *vs = p->vs;
    const struct version *newest = map_get(&vs->newest, &page, sizeof page);
    uint64_t from = newest ? newest->until : 0, until = vs->base + frame;
    uint32_t before;

    if (!views_want(vs, page, from, until)) return;
    bool found = wal_index_find(p->w, page, frame - 1, &before, NULL) == ERR_OK;
    if (before && vs->base + before > from) from = vs->base + before;
    if (!found || (views_want(vs, page, from, until) &&
                   !views_put_aside(vs, p->w, page, before, from, until)))
        views_lose_all(vs, VIEW_UNREADABLE);
    while (views_shed_locked(vs, vs->most)) continue;
}

static void views_keep_all(struct views *vs, const struct db_wal *w)
{
    struct pass p = {vs, w};
    uint32_t after = vs->looked > vs->base ? (uint32_t)(vs->looked - vs->base) : 0,
             most = 0;

    if (vs->n_open == 0 || after == w->frames) return;
    if (wal_index_each(w, after, views_keep, &p, NULL) != ERR_OK)
        views_lose_all(vs, VIEW_UNREADABLE);
    for (struct list *l = vs->open.next; l != &vs->open; l = l->next)
        if (views_at(l)->pages > most) most = views_at(l)->pages;
    for (uint32_t page = most; page > w->pages; page--) views_keep(&p, page, w->frames);
}

/* --- the writer --------------------------------------------------------------------- */

static void views_set_clock(struct views *vs, const struct db_wal *w)
{
    if (memcmp(vs->salt, w->salt, sizeof vs->salt) != 0 ||
        vs->base + w->frames < vs->last)
        vs->base = vs->last;
    memcpy(vs->salt, w->salt, sizeof vs->salt);
    vs->last = vs->base + w->frames;
}

/* A WAL that is all copied may start over at any time: nobody looks into it any more. */
static void views_set_now(struct views *vs, const struct db_wal *w,
                          struct view_label label)
{
    views_set_clock(vs, w);
    if (!vs->has_now || vs->now.clock != vs->last) vs->now.serial++;
    /* Entries that wrote no page have changed nothing. */
    if (!vs->has_now) vs->published_change = 0;
    if (vs->published_change && vs->published_clock == vs->last)
        label.changed = vs->published_change;
    vs->now.label = label;
    vs->now.clock = vs->last;
    vs->now.pages = w->pages;
    vs->now.frames = w->copied < w->frames ? w->frames : 0;
    vs->has_now = true;
}

void views_publish(struct views *vs, const struct db_wal *w, struct view_label label)
{
    pthread_mutex_lock(&vs->lock);
    views_set_now(vs, w, label);
    vs->published_clock = vs->last;
    vs->published_change = vs->now.label.changed;
    pthread_mutex_unlock(&vs->lock);
}

void views_begin_commit(struct views *vs)
{
    pthread_mutex_lock(&vs->lock);
    vs->commits++;
    pthread_mutex_unlock(&vs->lock);
}

void views_end_commit(struct views *vs, const struct db_wal *w, struct view_label label)
{
    pthread_mutex_lock(&vs->lock);
    if (vs->has_now) views_set_now(vs, w, label);
    vs->commits++;
    pthread_mutex_unlock(&vs->lock);
    pthread_cond_broadcast(&vs->committed);
}

/* A view that is opened from here on sees the last frame, and wants nothing older. */
void views_before_checkpoint(struct views *vs, const struct db_wal *w)
{
    pthread_rwlock_wrlock(&vs->files);
    pthread_mutex_lock(&vs->lock);
    if (!w->main) {
        views_lose_all(vs, VIEW_UNREADABLE);
    } else {
        views_drop_unwanted(vs);
        if (vs->has_now) views_set_now(vs, w, vs->now.label);
        views_set_clock(vs, w);
        views_keep_all(vs, w);
        vs->looked = vs->last;
    }
    pthread_mutex_unlock(&vs->lock);
}

void views_after_checkpoint(struct views *vs, const struct db_wal *w,
                            struct view_label label)
{
    pthread_mutex_lock(&vs->lock);
    if (!w->main) {
        views_lose_all(vs, VIEW_UNREADABLE);
    } else {
        for (struct list *l = vs->open.next; l != &vs->open; l = l->next)
            if (w->copied >= w->frames) views_at(l)->frames = 0;
        if (vs->has_now) views_set_now(vs, w, label);
    }
    pthread_mutex_unlock(&vs->lock);
    pthread_rwlock_unlock(&vs->files);
}

void views_lose(struct views *vs, enum view_loss why)
{
    pthread_rwlock_wrlock(&vs->files);
    pthread_mutex_lock(&vs->lock);
    views_lose_all(vs, why);
    pthread_mutex_unlock(&vs->lock);
    pthread_rwlock_unlock(&vs->files);
}

/* --- the others --------------------------------------------------------------------- */

bool views_open(struct views *vs, struct view *v)
{
    pthread_mutex_lock(&vs->lock);
    for (uint64_t first = vs->commits; first % 2 && vs->commits == first && vs->has_now;)
        pthread_cond_wait(&vs->committed, &vs->lock);
    bool has_now = vs->has_now;
    if (has_now) {
        *v = vs->now;
        list_push_back(&vs->open, &v->link);
        vs->n_open++;
    }
    pthread_mutex_unlock(&vs->lock);
    return has_now;
}

bool views_copy(struct views *vs, struct view *to, struct view *from)
{
    pthread_mutex_lock(&vs->lock);
    bool whole = !atomic_load(&from->lost);
    if (whole) {
        *to = *from;
        list_push_front(&from->link, &to->link);
        vs->n_open++;
    }
    pthread_mutex_unlock(&vs->lock);
    return whole;
}

void views_move(struct views *vs, struct view *to, struct view *from)
{
    pthread_mutex_lock(&vs->lock);
    *to = *from;
    list_init(&to->link);
    if (list_linked(&from->link)) list_push_front(&from->link, &to->link);
    list_remove(&from->link);
    pthread_mutex_unlock(&vs->lock);
}

void views_close(struct views *vs, struct view *v)
{
    pthread_mutex_lock(&vs->lock);
    if (!atomic_load(&v->lost)) views_unlist(vs, v);
    pthread_mutex_unlock(&vs->lock);
}

static enum err views_read_locked(struct views *vs, const struct view *v,
                                  const struct db_wal *files, uint32_t page, uint8_t *out,
                                  struct why *why)
{
    const struct version *k = map_get(&vs->newest, &page, sizeof page);
    uint32_t frame;
    enum err e;

    if (atomic_load(&v->lost)) return why_set(why, ERR_STALE, "the state is gone");
    if (k && k->until > v->clock) {
        while (k->older && k->older->until > v->clock) k = k->older;
        memcpy(out, k->data, DB_PAGE);
        return ERR_OK;
    }
    e = wal_index_find(files, page, v->frames, &frame, why);
    return e ? e : wal_index_read(files, page, frame, out, why);
}

static void views_put_number(uint8_t *at, uint32_t n)
{
    n = htobe32(n);
    memcpy(at, &n, sizeof n);
}

enum err views_read(struct views *vs, const struct view *v, const struct db_wal *files,
                    uint32_t page, uint8_t *out, struct why *why)
{
    pthread_rwlock_rdlock(&vs->files);
    enum err e = views_read_locked(vs, v, files, page, out, why);
    pthread_rwlock_unlock(&vs->files);
    if (e || page != 1) return e;
    views_put_number(out + AT_CHANGE, v->serial);
    views_put_number(out + AT_PAGES, v->pages);
    views_put_number(out + AT_VALID_FOR, v->serial);
    return ERR_OK;
}

bool views_shed(struct views *vs, uint64_t bytes)
{
    pthread_rwlock_wrlock(&vs->files);
    pthread_mutex_lock(&vs->lock);
    views_drop_unwanted(vs);
    bool shed = views_shed_locked(vs, bytes);
    pthread_mutex_unlock(&vs->lock);
    pthread_rwlock_unlock(&vs->files);
    return shed;
}

void views_sweep(struct views *vs)
{
    (void)views_shed(vs, UINT64_MAX);
}

void views_free(struct views *vs)
{
    if (!vs) return;
    CHECK(vs->n_open == 0 && vs->bytes == 0);
    map_fini(&vs->newest);
    pthread_rwlock_destroy(&vs->files);
    pthread_cond_destroy(&vs->committed);
    pthread_mutex_destroy(&vs->lock);
    free(vs);
}
