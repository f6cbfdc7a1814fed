/* SPDX-License-Identifier: MIT */
#include "core/node/snapshotter/internal.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/base/doc.h"
#include "core/node/replica/readers.h"
#include "core/net/rpc/loop.h"

/* --- from thread to thread --------------------------------------------------------- */

static void snapshots_way_run(struct reader_job *j, struct db_reader *unused)
{
    struct way *w = LIST_ITEM(j, struct way, job);

    (void)unused;
    w->go(w);
}

static void snapshots_way_deliver(struct mail *m, void *node)
{
    struct way *w = LIST_ITEM(m, struct way, mail);

    (void)node;
    w->go(w);
}

void snapshots_way_aside(struct way *w, unsigned step)
{
    w->step = step;
    w->job.kind = READER_FIRST;
    w->job.run = snapshots_way_run;
    readers_submit(w->s->readers, &w->job);
}

bool snapshots_way_home(struct way *w, unsigned step)
{
    w->step = step;
    w->mail.deliver = snapshots_way_deliver;
    return loop_post(w->s->o.loop, &w->mail);
}

/* --- opening and closing ----------------------------------------------------------- */

enum err snapshots_new(struct snapshots **out, const struct snapshots_options *o,
                       struct why *why)
{
    struct snapshots *s = calloc(1, sizeof *s);
    struct snapshot_meta newest;
    struct snapshot_stats stats;
    enum err e;

    if (s == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    s->o = *o;
    s->last_changed = o->last_changed;
    if (o->node->on_disk) s->marked_ms = snapshots_now_ms(s);
    s->wants_ms = o->damaged ? 0 : UINT64_MAX;
    s->pinned_bytes = UINT64_MAX;
    atomic_store(&s->damaged, o->damaged);
    list_init(&s->sendings);
    e = snapshot_newest(o->store, &newest);
    if (e == ERR_OK) {
        snapshot_meta_fini(&newest);
    } else if (e == ERR_NOT_FOUND) {
        s->need_whole = true;
    } else {
        free(s);
        return why_set(why, e, "cannot read the newest snapshot");
    }
    if (!(s->wal_release = wal_release_new(s))) {
        free(s);
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    s->when.wal_ms = UINT64_MAX;
    snapshot_stats(o->store, &stats);
    s->when.peak_bytes = stats.bytes - stats.delta_bytes;
    snapshots_plan_check(s, snapshots_now_ms(s));
    pthread_mutex_init(&s->images.lock, NULL);
    list_init(&s->images.attached);
    staged_open(s);
    *out = s;
    return ERR_OK;
}

void snapshots_start(struct snapshots *s, struct readers *r)
{
    s->readers = r;
}

void snapshots_hurry(struct snapshots *s)
{
    atomic_store(&s->hurry, true);
    snapshot_pace(s->o.store, 0);
}

void snapshots_free(struct snapshots *s)
{
    if (s == NULL) return;
    snapshots_free_sending(s);
    snapshots_free_taking(s);
    snapshots_free_receiving(s);
    wal_release_free(s->wal_release);
    pthread_mutex_destroy(&s->images.lock);
    free(s);
}

bool snapshots_is_receiving(const struct snapshots *s)
{
    return s->receiving;
}

bool snapshots_busy(const struct snapshots *s)
{
    return s->taking || s->folding || s->receiving;
}

/* --- status ------------------------------------------------------------------------ */

static void snapshots_add_id(const char *id, void *arg)
{
    doc_add_text(arg, NULL, id);
}

void snapshots_status(struct snapshots *s, struct doc *store)
{
    struct doc *d = doc_add_object(store, "snapshot_store");
    struct snapshot_stats st;
    char dir[4096];

    snapshot_stats(s->o.store, &st);
    snprintf(dir, sizeof dir, "%.4000s/snapshots", s->o.node->data_dir);
    doc_add_text(d, "dir", dir);
    doc_add_uint(d, "dir_size", st.bytes);
    snapshot_each(s->o.store, snapshots_add_id, doc_add_array(d, "snapshots"));
    d = doc_add_object(store, "snapshot_cas");
    doc_add_null(d, "owner");
    doc_add_duration(d, "duration", 0);
}
