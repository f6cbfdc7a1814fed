/* SPDX-License-Identifier: MIT */
/*
 * The TEMP databases of connections between their transactions, on the leader.
 *
 * Each version is immutable and has an ID of its own, so a client can never get an older or
 * newer one by mistake. Nothing is replicated. When the store is full, the least recently
 * used are evicted, and their clients get an error.
 *
 * Threads: any.
 */
#ifndef CORE_FSM_TRANSACTION_TEMP_STORE_H
#define CORE_FSM_TRANSACTION_TEMP_STORE_H

#include <pthread.h>

#include "core/base/list.h"
#include "core/base/map.h"
#include "core/db/engine/private.h"

struct temp_store {
    struct db_privates *memory; /* counts bytes too */
    uint64_t max_bytes;

    pthread_mutex_t lock; /* guards the rest */
    struct map by_id;
    struct list by_use; /* the least recently used first */
    uint64_t bytes;
};

void temp_store_init(struct temp_store *s, struct db_privates *memory,
                     uint64_t max_bytes);
void temp_store_fini(struct temp_store *s);
void temp_store_clear(struct temp_store *s);
bool temp_store_is_empty(struct temp_store *s);

/* Takes its own reference. If memory runs out, the image is not stored. */
void temp_store_put(struct temp_store *s, uint64_t id, const char *user,
                    struct blob *image);
/* A new reference; NULL if that user has no such image. A NULL user means "". */
struct blob *temp_store_get(struct temp_store *s, uint64_t id, const char *user);
void temp_store_remove(struct temp_store *s, uint64_t id, const char *user);

#endif
