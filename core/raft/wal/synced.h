/* SPDX-License-Identifier: MIT */
/*
 * synced: how far the log is synced, in a file of its own beside it.
 *
 * A block that a disk has lost reads as zeroes, as one that was never written does, and a
 * segment that is gone has left no trace.  So the log itself cannot tell that its end is
 * missing.  This tells it, after each sync and at the price of a few stores, because the
 * file is shared memory (io_ops.note).  After a loss of power it may be some seconds old,
 * but for the vote: whoever promises one keeps it here, too.
 *
 * So damage to the log's end does not make its node forget how it voted.  It had to go on in
 * a later term, and a leader that works would step down for that.
 *
 * What it says is true for good: nothing that was synced is written again, and no segment
 * gets a number that is mentioned here.  Only a copy may be older than what it says, if
 * it was made while the log was written; so a copy of this file says nothing.
 *
 * Owner: the wal thread.
 */
#ifndef CORE_WAL_SYNCED_H
#define CORE_WAL_SYNCED_H

#include <stdbool.h>
#include <stdint.h>

#include "core/base/err.h"
#include "core/raft/consensus/raft.h" /* RAFT_ID_MAX */

struct io;
struct io_file;

#define WAL_SYNCED "synced" /* the file's name */

struct synced_to {
    uint64_t seq, end;    /* the records before end of segment seq; seq 0: not known */
    uint64_t index, term; /* the log's last entry there */
    uint64_t vote_term;   /* and the newest term */
    char vote[RAFT_ID_MAX + 1]; /* in it; "" = none */
    bool vote_known;            /* older versions do not note it */
};

struct synced {
    struct io_file *file; /* owned; NULL: nothing is noted */
    uint64_t identity;    /* of file */
    bool whole;           /* it has its block on the disk */
    unsigned slot;        /* the one that has to */
    struct synced_to to;
};

/* Read what was noted last.  Changes nothing; whatever is wrong, nothing is known. */
void synced_open(struct synced *s, struct io *io, const char *dir);

/* Have a file to note things in. */
MUST_USE enum err synced_make(struct synced *s, struct io *io, const char *dir,
                              struct why *why);

/* Survives the process.  Does nothing if that was known.  If it cannot be noted, the log
 * is as safe as without. */
void synced_note(struct synced *s, struct io *io, const struct synced_to *to);

/* What is known survives a loss of power, too.  After a failure nobody knows what the disk
 * holds: it may be an older vote.  The next call writes all of it again. */
MUST_USE enum err synced_keep(struct synced *s, struct io *io, struct why *why);

void synced_close(struct synced *s, struct io *io);

#endif
