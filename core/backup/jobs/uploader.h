/* SPDX-License-Identifier: MIT */
/*
 * uploader: -auto-backup.  Once in each interval the leader has a round, after which the store
 * holds all that was written before it [backup#automatic-backups].  What a round does depends on the
 * mode; when it is due, and what is counted, logged and shown of it, does not.
 *
 * Owner: the main thread; rounds run on a chore, one at a time.
 */
#ifndef CORE_CHORES_UPLOADER_H
#define CORE_CHORES_UPLOADER_H

#include "core/backup/store/config.h"
#include "core/node/runtime/chore.h"

struct doc;
struct restorer;
struct uploader; /* opaque */

/* Reads the file and opens the store.  Also after an error the caller owns *out. */
MUST_USE enum err uploader_open(struct uploader **out, const char *path,
                                struct logger *logger, struct metrics *metrics,
                                struct why *why);
/* Once the node is started.  restorer (may be NULL) is borrowed until uploader_stop(). */
MUST_USE enum err uploader_start(struct uploader *u, struct node *n,
                                 struct restorer *restorer, struct why *why);
/* Before a stop that leaves no other node to do it: uploads the remaining writes. Returns when
 * they are stored, a round has failed, or clock_real_ms() has reached end_ms. */
void uploader_finish(struct uploader *u, uint64_t end_ms);
/* Before node_stop(), and after it again if that was false: as chore_join().  NULL is
 * allowed, here and in the next two. */
bool uploader_stop(struct uploader *u, uint64_t ms);
void uploader_free(struct uploader *u);

/* Any thread: "auto_backups" into root; numbers for /metrics into figures, which may be NULL.
 */
void uploader_status(struct uploader *u, struct doc *root, struct doc *figures);

/* --- for the modes ---------------------------------------------------------------- */

struct uploader_round {
    struct chore *chore;
    struct store *store;
    struct restorer *restorer;
    const struct archive_config *config;
    const char *where; /* for the log */
    void *own;         /* the mode's, from one round to the next; NULL at first */
    bool is_final;     /* the node is stopping */
    bool
        check_is_due; /* otherwise a round with nothing to upload leaves the store alone */

    uint64_t index;   /* the store has all up to this entry; stays from round to round */
    struct why fault; /* needs an operator although the round succeeded; also stays */
    uint64_t bytes;   /* uploaded in this one; 0: there was nothing to do */
    uint64_t
        began_ns; /* of this round, or earlier if it completes an upload begun then */
};

/* Is this node still the one to back up? */
bool uploader_leads(const struct uploader_round *r);
/* The last entry that needs an upload. */
uint64_t uploader_needed_index(const struct uploader_round *r);

struct uploader_mode {
    /* On every node, before the first round; may be NULL. */
    enum err (*start)(struct uploader_round *r, struct why *why);
    /* This node leads, and has applied what was committed before it did.  ERR_OK: the store
     * is up to date.  ERR_NOTHING: nobody can tell, but nothing has failed. */
    enum err (*round)(struct uploader_round *r, struct why *why);
    /* Between rounds: is the next not to wait for the interval?  May be NULL. */
    bool (*is_urgent)(struct uploader_round *r);
    /* Instead of a round on a node that does not lead, and with stopping after the last one:
     * end background work. May be NULL. */
    void (*rest)(struct uploader_round *r, bool stopping);
    void (*end)(void *own);
};

extern const struct uploader_mode full_backups, incremental_backups;

#endif
