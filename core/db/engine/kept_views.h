/* SPDX-License-Identifier: MIT */
/*
 * Kept views: the snapshot of each connection's latest read, for a few seconds. A client
 * whose SELECT is unfinished can start transactions on it, and one that reads to the end
 * needs no request to release it.
 *
 * A snapshot is named by a log index at which the database had that content. Keeping is
 * best effort: when the store is full the least recently used view goes, and the client
 * finds out from the index that its next transaction reports.
 *
 * Threads: any.
 */
#ifndef CORE_DB_ENGINE_KEPT_VIEWS_H
#define CORE_DB_ENGINE_KEPT_VIEWS_H

#include "core/db/engine/db.h"
#include "core/db/vfs/views.h"

enum { KEPT_VIEWS_MS = 4000, KEPT_VIEWS_MAX = 4096 };

struct kept_views; /* opaque */

struct kept_views *kept_views_new(struct db *d); /* NULL when out of memory */
void kept_views_free(struct kept_views *kept);   /* NULL is allowed */

/* Replace the connection's view with a copy of an open one; NULL means the newest. */
void kept_views_put(struct kept_views *kept, uint64_t key, struct view *view,
                    uint64_t now_ms);
/* Renew the connection's view if it shows that index, and open a copy unless out is NULL. */
bool kept_views_get(struct kept_views *kept, uint64_t key, uint64_t index,
                    struct view *out, uint64_t now_ms);
void kept_views_remove(struct kept_views *kept, uint64_t key);
/* Close the views that have expired. */
void kept_views_sweep(struct kept_views *kept, uint64_t now_ms);
size_t kept_views_count(struct kept_views *kept);

/* A read that keeps its snapshot. */
struct kept_read {
    struct kept_views *kept;
    uint64_t key, now_ms;
    uint64_t index; /* result: the read includes all changes up to it; 0 = unknown */
};

/* Start a read transaction on the reader, and keep a view of the same state. Finalizing
 * the result, which may be NULL, ends the transaction. */
struct sqlite3_stmt *kept_views_begin_read(struct kept_read *read, struct db_reader *r);

/* query.c: db_reader_query() inside such a transaction. read may be NULL. */
MUST_USE enum err db_reader_query_kept(struct db_reader *r, const struct db_request *req,
                                       const struct db_stop *stop, struct row_sink *sink,
                                       struct kept_read *read, struct why *why);

static inline bool kept_views_shows(const struct view *view, uint64_t index)
{
    return view->label.changed <= index &&
           (index <= view->label.index || index == view->label.changed);
}

#endif
