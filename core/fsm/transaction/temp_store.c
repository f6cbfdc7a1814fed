/* SPDX-License-Identifier: MIT */
#include "core/fsm/transaction/temp_store.h"

#include <stdlib.h>
#include <string.h>

#include "core/base/rand.h"

struct stored {
    struct list link;
    uint64_t id;
    struct blob *image;
    char user[];
};

void temp_store_init(struct temp_store *s, struct db_privates *memory, uint64_t max_bytes)
{
    *s = (struct temp_store){.memory = memory, .max_bytes = max_bytes};
    pthread_mutex_init(&s->lock, NULL);
    map_init(&s->by_id, rand_entropy());
    list_init(&s->by_use);
}

/* Under the lock, like the next two. */
static void store_drop(struct temp_store *s, struct stored *item)
{
    (void)map_remove(&s->by_id, &item->id, sizeof item->id);
    list_remove(&item->link);
    s->bytes -= item->image->len;
    private_all_count(s->memory, -(int64_t)item->image->len);
    blob_unref(item->image);
    free(item);
}

/* Spares images below the average size, so that large ones do not evict small ones. */
static void store_shrink(struct temp_store *s, uint64_t bytes)
{
    for (struct list *l = s->by_use.next, *next; s->bytes > bytes; l = next) {
        next = l->next;
        if (l == &s->by_use) continue;
        struct stored *item = LIST_ITEM(l, struct stored, link);

        if (bytes == 0 || item->image->len * s->by_id.count >= s->bytes)
            store_drop(s, item);
    }
}

static struct stored *store_find(struct temp_store *s, uint64_t id, const char *user)
{
    struct stored *item = map_get(&s->by_id, &id, sizeof id);

    return item && strcmp(item->user, user ? user : "") == 0 ? item : NULL;
}

void temp_store_clear(struct temp_store *s)
{
    pthread_mutex_lock(&s->lock);
    store_shrink(s, 0);
    pthread_mutex_unlock(&s->lock);
}

bool temp_store_is_empty(struct temp_store *s)
{
    pthread_mutex_lock(&s->lock);
    bool empty = list_empty(&s->by_use);
    pthread_mutex_unlock(&s->lock);
    return empty;
}

void temp_store_fini(struct temp_store *s)
{
    temp_store_clear(s);
    map_fini(&s->by_id);
    pthread_mutex_destroy(&s->lock);
}

void temp_store_put(struct temp_store *s, uint64_t id, const char *user,
                    struct blob *image)
{
    struct stored *item = malloc(sizeof *item + strlen(user) + 1);

    if (!item) return;
    item->id = id;
    memcpy(item->user, user, strlen(user) + 1);
    pthread_mutex_lock(&s->lock);
    if (map_put(&s->by_id, &item->id, sizeof id, item, NULL) == ERR_OK) {
        item->image = blob_ref(image);
        list_push_back(&s->by_use, &item->link);
        s->bytes += image->len;
        private_all_count(s->memory, image->len);
        store_shrink(s, s->max_bytes);
    } else {
        free(item);
    }
    pthread_mutex_unlock(&s->lock);
}

struct blob *temp_store_get(struct temp_store *s, uint64_t id, const char *user)
{
    struct blob *image = NULL;

    pthread_mutex_lock(&s->lock);
    struct stored *item = store_find(s, id, user);
    if (item) {
        list_remove(&item->link);
        list_push_back(&s->by_use, &item->link);
        image = blob_ref(item->image);
    }
    pthread_mutex_unlock(&s->lock);
    return image;
}

void temp_store_remove(struct temp_store *s, uint64_t id, const char *user)
{
    pthread_mutex_lock(&s->lock);
    struct stored *item = store_find(s, id, user);
    if (item) store_drop(s, item);
    pthread_mutex_unlock(&s->lock);
}
