/* SPDX-License-Identifier: MIT */
/*
 * feed: what the latest entries have changed, by index, for who wants to follow [change-streams].
 *
 *     apply thread -- feed_add, feed_publish -->  files, and a tail in memory  -- feed_read --> any
 *
 * Every node comes to the same records.  The log makes them durable: a start goes back to the
 * mark of its snapshot, and the entries since are told again.  So the files are synced only before
 * a snapshot is.
 *
 * Nobody waits for a reader, and nothing here fails a write.  What does not fit the limit, or the
 * disk, or cannot be read any more, is given up, the oldest first; readers are told so.
 *
 * Threads: as said for each part.  The layout of the files is drawn in feed.c.
 */
#ifndef CORE_FEED_FEED_H
#define CORE_FEED_FEED_H

#include <stdbool.h>
#include <stdint.h>

#include "core/base/buf.h"
#include "core/base/list.h"
#include "core/db/feed/record.h"

struct feed; /* opaque */
struct io;
struct logger;

enum {
    FEED_TABLES_MAX = 256
}; /* that a follower may name: each is compared with each change */

struct feed_options {
    struct io *io;
    struct logger *logger; /* may be NULL */
    const char *dir;       /* made when it is needed */
    uint64_t
        bytes; /* so many are kept; 0: none, but it is still told which tables change */
    uint64_t
        owed_bytes; /* or so many, as long as they are not delivered (feed_delivered()) */
};

/* Nothing can be read before feed_begin_at().  ERR_NOMEM. */
MUST_USE enum err feed_open(struct feed **out, const struct feed_options *o,
                            struct why *why);
void feed_close(struct feed *f); /* nobody waits; NULL is allowed */

/* Does it keep records?  For clients, too, and not only for an endpoint?  So many bytes at most.
 * Any thread. */
bool feed_keeps(const struct feed *f);
bool feed_is_offered(const struct feed *f);
uint64_t feed_most(const struct feed *f);

/* --- the apply thread ---------------------------------------------------------------- */

/* The database is as it was behind that entry, with that effect hash.  What came later is dropped;
 * and all, unless just that was marked here.  changed: no entry behind this one has changed it. */
void feed_begin_at(struct feed *f, uint64_t index, uint64_t changed, uint64_t hash);

/* One more, which nobody sees yet. */
void feed_add(struct feed *f, const struct feed_record *r);
/* One that there should be is missing: so all is given up, unless it is taken back. */
void feed_lack(struct feed *f);
/* Could a change of so many bytes be added? */
bool feed_takes(const struct feed *f, uint64_t bytes);
/* A place behind what is published, and taking back all that was added since. */
uint64_t feed_place(const struct feed *f);
void feed_take_back(struct feed *f, uint64_t place);

/* Between entries: should it be published now?  Else the next ones might not fit, or be given up
 * with these. */
bool feed_is_due(const struct feed *f);
/* The entries up to index are applied, and readers of the database see them.  tables: which of
 * them they may have changed, as in core/db/sql/told.h.  changed: the last that may have. */
void feed_publish(struct feed *f, uint64_t index, uint64_t changed, uint64_t tables);
/* The disk is full, and others need it more: give up all files but the last.  False: there are
 * none. */
bool feed_give_way(struct feed *f);
/* A snapshot is taken of what was published last. */
void feed_mark(struct feed *f, uint64_t hash);

/* --- any thread ---------------------------------------------------------------------- */

/* Before that snapshot is durable.  It waits for the disk; a failure is logged.
 * pace_until_ms: as for trickle_file(). */
void feed_sync(struct feed *f, uint64_t pace_until_ms);

/* As db_disk_call(), for these files. */
unsigned feed_disk_call(const struct feed *f);

/* The entries up to there are owed to nobody any more. */
void feed_delivered(struct feed *f, uint64_t index);

struct feed_state {
    bool begun;
    uint64_t floor, index; /* all behind the first is there, up to the second */
    uint64_t first_floor;  /* as it was when the node started */
    uint64_t moved_at;     /* no entry behind this one has a record; alike on all nodes */
    uint64_t bytes;
    uint64_t news; /* for feed_wait() */
};
void feed_state(struct feed *f, struct feed_state *out);

/* The tables that may have changed since feed_state() told that news. */
uint64_t feed_tables_since(struct feed *f, uint64_t news);

struct feed_waiter {
    struct list link;
    /* Once, on the apply thread and under the feed's lock: it only passes the word on. */
    void (*wake)(struct feed_waiter *w);
};
/* Have w woken when records or tables change.  False: they have since that news. */
bool feed_wait(struct feed *f, struct feed_waiter *w, uint64_t news);
/* False: it was not waiting (any more). */
bool feed_unwait(struct feed *f, struct feed_waiter *w);

struct feed_cursor { /* begins as {.since = INDEX} */
    uint64_t since;  /* all of the entries up to here has been given, or was not wanted */
    uint64_t within; /* and a part of this one; 0: of none */
    bool at_end;     /* of what was published then; within is 0 */
    uint64_t news;   /* as it was then */
    bool hurries;    /* the caller's: ERR_BUSY, instead of reading a file */

    uint64_t generation, offset; /* feed.c's */
};

/*
 * Append the next records to out, for feed_record_next(): some tens of kilobytes, or one that is larger.
 * It may be none without at_end.  It may wait for the disk.
 *
 * ERR_NOT_FOUND: they are given up; feed_state() has the floor.  ERR_ABORTED: the feed has begun
 * anew in the middle of an entry; so must the cursor, at since.  ERR_NOT_READY, ERR_IO, and the error
 * of out: it may be tried again.
 */
MUST_USE enum err feed_read(struct feed *f, struct feed_cursor *c, struct buf *out,
                            struct why *why);

#endif
