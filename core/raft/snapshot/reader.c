/* SPDX-License-Identifier: MIT */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/crc32c.h"
#include "core/raft/snapshot/internal.h"

struct snapshot_reader {
    struct snapshot_store *store;
    struct state *state; /* owned reference: keeps the files open */
    struct merge merge;
};

/* From here on nothing is folded. */
static struct state *reader_pin(struct snapshot_store *s)
{
    struct state *st;

    pthread_mutex_lock(&s->lock);
    s->readers++;
    st = store_state_ref(s->state);
    pthread_mutex_unlock(&s->lock);
    return st;
}

static void reader_unpin(struct snapshot_store *s, struct state *st)
{
    pthread_mutex_lock(&s->lock);
    s->readers--;
    pthread_mutex_unlock(&s->lock);
    store_state_unref(st);
}

enum err snapshot_reader_open(struct snapshot_store *s, struct snapshot_reader **out,
                              struct why *why)
{
    struct snapshot_reader *r = calloc(1, sizeof *r);
    enum err e = ERR_OK;

    *out = NULL;
    if (r == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    r->store = s;
    r->state = reader_pin(s);
    if (r->state->n == 0) e = why_set(why, ERR_NOT_FOUND, "there is no snapshot");
    if (!e) e = store_check(s, why);
    if (!e) e = layer_load_sums(r->state->layers[0], why);
    if (!e) e = merge_init(&r->merge, r->state, why);
    if (e) {
        snapshot_reader_close(r);
        return e;
    }
    *out = r;
    return ERR_OK;
}

enum err snapshot_count_sums(struct snapshot_store *s, struct why *why)
{
    struct state *st = reader_pin(s);
    enum err e;

    /* The base is opened last, and of its files that of the sums. */
    if (st->n == 0 || st->layers[0]->file == NULL)
        e = why_set(why, ERR_CORRUPT, "other files than that of the checksums are lost");
    else
        e = layer_count_sums(st->layers[0], why);
    if (!e) {
        pthread_mutex_lock(&s->lock);
        s->damage.code = ERR_OK;
        pthread_mutex_unlock(&s->lock);
    }
    reader_unpin(s, st);
    return e;
}

const struct snapshot_meta *snapshot_reader_meta(const struct snapshot_reader *r)
{
    return &r->state->meta;
}

enum err snapshot_read(struct snapshot_reader *r, uint32_t first, uint32_t n, void *out,
                       struct why *why)
{
    uint32_t pages = r->state->meta.pages;

    if (n == 0) return ERR_OK;
    if (first == 0 || n > pages || first > pages - n + 1)
        return why_set(why, ERR_INVALID,
                       "page %" PRIu32 " is not in a snapshot of %" PRIu32 " pages",
                       first, pages);
    return merge_read(&r->merge, first, n, out, why);
}

bool snapshot_sum(struct snapshot_reader *r, uint32_t page, uint32_t *out)
{
    struct place p;

    if (page == 0 || page > r->state->meta.pages) return false;
    if (merge_find(&r->merge, page, &p, NULL) || p.layer == NULL) return false;
    *out = merge_place_sum(&p);
    return true;
}

bool snapshot_same_page(const struct snapshot_reader *r, uint32_t page, const void *data)
{
    struct merge m = r->merge; /* its arrays are but hints of this reader's one thread */
    struct place p;

    if (page == 0 || page > r->state->meta.pages) return false;
    if (merge_find(&m, page, &p, NULL)) return false;
    return crc32c(0, data, SNAPSHOT_PAGE) == merge_place_sum(&p);
}

/* The same files once more, from disk. */
static enum err reader_look_at_layer(const struct layer *l, struct why *why)
{
    struct layer *again = layer_new(l->io, l->dir, l->id);
    enum err e;

    if (again == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    memcpy(again->name, l->name, sizeof again->name);
    memcpy(again->sums_name, l->sums_name, sizeof again->sums_name);
    again->pages = l->pages;
    again->n = l->n;
    again->sum = l->sum;
    if (l->numbers) {
        e = layer_open_delta(again, why);
    } else { /* which is longer while a fold is under way or has been cut short */
        e = layer_open_base(again, l->pages, true, why);
        if (!e) e = layer_load_sums(again, why);
    }
    layer_unref(again);
    return e;
}

enum err snapshot_look(struct snapshot_store *s, struct why *why)
{
    struct state *st = reader_pin(s), *now;
    struct why local = {0};
    enum err e = ERR_OK;

    for (uint32_t i = 0; i < st->n && !e; i++)
        e = reader_look_at_layer(st->layers[i], &local);
    now = store_state(s);
    if (now != st) e = ERR_OK; /* its files need not have their names any more */
    store_state_unref(now);
    reader_unpin(s, st);
    if (e && why) *why = local;
    return e ? e : store_look_at_manifest(s, why);
}

void snapshot_reader_close(struct snapshot_reader *r)
{
    if (r == NULL) return;
    merge_fini(&r->merge);
    reader_unpin(r->store, r->state);
    free(r);
}
