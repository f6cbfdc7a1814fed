/* SPDX-License-Identifier: MIT */
#include "core/db/engine/kept_views.h"

#include <stdlib.h>

#include "core/base/map.h"
#include "core/base/rand.h"
#include "core/db/engine/internal.h"

enum { READ_ATTEMPTS = 100 };

struct kept_view {
    struct list link;
    uint64_t key, used_ms;
    struct view view;
};

struct kept_views {
    struct views *views;

    pthread_mutex_t lock; /* guards the rest */
    struct map by_key;
    struct list by_use; /* the least recent first */
};

struct kept_views *kept_views_new(struct db *d)
{
    struct kept_views *kept = calloc(1, sizeof *kept);

    if (!kept) return NULL;
    kept->views = d->views;
    pthread_mutex_init(&kept->lock, NULL);
    map_init(&kept->by_key, rand_entropy());
    list_init(&kept->by_use);
    return kept;
}

void kept_views_free(struct kept_views *kept)
{
    if (!kept) return;
    kept_views_sweep(kept, UINT64_MAX);
    map_fini(&kept->by_key);
    pthread_mutex_destroy(&kept->lock);
    free(kept);
}

/* Under the lock, as the next. k may be NULL. */
static void kept_views_drop(struct kept_views *kept, struct kept_view *k)
{
    if (!k) return;
    (void)map_remove(&kept->by_key, &k->key, sizeof k->key);
    list_remove(&k->link);
    views_close(kept->views, &k->view);
    free(k);
}

static struct kept_view *kept_views_oldest(struct kept_views *kept)
{
    return list_empty(&kept->by_use)
               ? NULL
               : LIST_ITEM(kept->by_use.next, struct kept_view, link);
}

void kept_views_put(struct kept_views *kept, uint64_t key, struct view *view,
                    uint64_t now_ms)
{
    struct kept_view *k = malloc(sizeof *k);

    pthread_mutex_lock(&kept->lock);
    kept_views_drop(kept, map_get(&kept->by_key, &key, sizeof key));
    if (kept->by_key.count == KEPT_VIEWS_MAX)
        kept_views_drop(kept, kept_views_oldest(kept));
    if (k && (view ? views_copy(kept->views, &k->view, view)
                   : views_open(kept->views, &k->view))) {
        k->key = key;
        k->used_ms = now_ms;
        list_push_back(&kept->by_use, &k->link);
        if (map_put(&kept->by_key, &k->key, sizeof k->key, k, NULL))
            kept_views_drop(kept, k);
    } else {
        free(k);
    }
    pthread_mutex_unlock(&kept->lock);
}

bool kept_views_get(struct kept_views *kept, uint64_t key, uint64_t index,
                    struct view *out, uint64_t now_ms)
{
    pthread_mutex_lock(&kept->lock);
    struct kept_view *k = map_get(&kept->by_key, &key, sizeof key);
    bool found = k && kept_views_shows(&k->view, index) &&
                 (!out || views_copy(kept->views, out, &k->view));

    if (found) {
        k->used_ms = now_ms;
        list_remove(&k->link);
        list_push_back(&kept->by_use, &k->link);
    }
    pthread_mutex_unlock(&kept->lock);
    return found;
}

void kept_views_remove(struct kept_views *kept, uint64_t key)
{
    pthread_mutex_lock(&kept->lock);
    kept_views_drop(kept, map_get(&kept->by_key, &key, sizeof key));
    pthread_mutex_unlock(&kept->lock);
}

void kept_views_sweep(struct kept_views *kept, uint64_t now_ms)
{
    pthread_mutex_lock(&kept->lock);
    for (struct kept_view *k;
         (k = kept_views_oldest(kept)) && k->used_ms + KEPT_VIEWS_MS <= now_ms;)
        kept_views_drop(kept, k);
    pthread_mutex_unlock(&kept->lock);
}

size_t kept_views_count(struct kept_views *kept)
{
    pthread_mutex_lock(&kept->lock);
    size_t count = kept->by_key.count;
    pthread_mutex_unlock(&kept->lock);
    return count;
}

/* The transaction's state lies between the views that are opened before and after it
 * starts. True: they are equal, and the view is kept. */
static bool kept_views_try_read(struct kept_read *read, sqlite3_stmt *statement)
{
    struct views *views = read->kept->views;
    struct view before, after;
    bool exact = false;

    sqlite3_reset(statement);
    if (!views_open(views, &before)) return false;
    read->index = before.label.changed;
    if (sqlite3_step(statement) == SQLITE_ROW && views_open(views, &after)) {
        exact = after.clock == before.clock;
        views_close(views, &after);
    }
    if (exact) kept_views_put(read->kept, read->key, &before, read->now_ms);
    views_close(views, &before);
    return exact;
}

sqlite3_stmt *kept_views_begin_read(struct kept_read *read, struct db_reader *r)
{
    sqlite3_stmt *statement = NULL;
    bool was_internal = r->conn->internal, kept = false;

    r->conn->internal = true;
    /* It must notice a changed schema, which SQLite does not read while it runs. */
    sqlite3_prepare_v2(r->conn->sqlite, "SELECT EXISTS(SELECT 1 FROM sqlite_schema)", -1,
                       &statement, NULL);
    for (int i = 0; statement && !kept && i < READ_ATTEMPTS; i++)
        kept = kept_views_try_read(read, statement);
    r->conn->internal = was_internal;
    if (!kept) kept_views_remove(read->kept, read->key);
    return statement;
}
