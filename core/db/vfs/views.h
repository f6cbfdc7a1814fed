/* SPDX-License-Identifier: MIT */
/*
 * views: states of a database that stay readable, for minutes, and hold up nothing
 * [architecture#transactions].
 *
 * A read transaction of SQLite's would keep the WAL from starting over.  A view has no lock:
 * before each checkpoint the writer puts aside those versions of pages that an open view may still
 * ask for.  If they become too many, the oldest views are lost.
 *
 * Threads: the writer's, where it is said; else any.
 */
#ifndef CORE_VFS_VIEWS_H
#define CORE_VFS_VIEWS_H

#include <stdatomic.h>

#include "core/base/list.h"
#include "core/db/vfs/wal_index.h"

struct views; /* opaque */

struct view_label { /* what the writer says of a state */
    uint64_t index; /* it has all entries up to this one, and may have later commits */
    uint64_t
        changed; /* no entry after it, up to index, has changed the content; never 0 */
    unsigned schemas, replaced;
    bool keys;
};

enum view_loss { VIEW_WHOLE, VIEW_TOO_OLD, VIEW_REPLACED, VIEW_UNREADABLE };

struct view {
    struct view_label label;
    uint32_t pages;
    atomic_int lost; /* enum view_loss */

    /* views.c's */
    struct list link;
    uint64_t clock;  /* frames that were ever written before it */
    uint32_t frames; /* of them in the WAL, as long as it has to look there */
    uint32_t serial; /* tells it from other states */
};

struct views *views_new(void);     /* NULL when out of memory */
void views_free(struct views *vs); /* none is open; NULL is allowed */
/* Before one is opened: what is put aside may take so many bytes, and is added to *used. */
void views_limit(struct views *vs, uint64_t most, _Atomic uint64_t *used);

/* The writer, before SQLite shows a commit to other connections: views_open() waits until
 * views_end_commit(), so that no view lacks what a reader has seen. */
void views_begin_commit(struct views *vs);
/* Publishes w, unless views_lose() is in effect. */
void views_end_commit(struct views *vs, const struct db_wal *w, struct view_label label);
/* The writer, between transactions: views that are opened from now on see this. */
void views_publish(struct views *vs, const struct db_wal *w, struct view_label label);
/* The writer, around whatever may copy the WAL back.  Nobody reads meanwhile.  w->main NULL: the
 * WAL could not be looked at. */
void views_before_checkpoint(struct views *vs, const struct db_wal *w);
void views_after_checkpoint(struct views *vs, const struct db_wal *w,
                            struct view_label label);
/* The writer: all that are open are lost, and none can be opened until the next is published. */
void views_lose(struct views *vs, enum view_loss why);

/* Waits for a commit that is in progress. False: there is no state to be seen now. */
bool views_open(struct views *vs, struct view *v);
void views_close(struct views *vs, struct view *v);
/* Open another view of the same state. False: from is lost. */
bool views_copy(struct views *vs, struct view *to, struct view *from);
/* Give an open view another address. */
void views_move(struct views *vs, struct view *to, struct view *from);
/* A page, by files of a connection that is the caller's (wal_index_files()).  The first one
 * tells SQLite that the file has changed if it has read another state before. */
MUST_USE enum err views_read(struct views *vs, const struct view *v,
                             const struct db_wal *files, uint32_t page, uint8_t *out,
                             struct why *why);
/* If more than so many bytes are put aside, the oldest views are lost.  False: there are not. */
bool views_shed(struct views *vs, uint64_t bytes);
/* Free what no open view needs any more.  Checkpoints do that, too. */
void views_sweep(struct views *vs);

#endif
