/* SPDX-License-Identifier: MIT */
/*
 * blame: which entry of the log ends this process, or never ends [A1].
 *
 * What a statement does is counted and limited, but there will always be one more that
 * crashes SQLite, or keeps it busy for hours without a counted step.  It is in the log, so
 * it would do the same on every node and at each start.  So <data dir>/applied has the
 * entry that was being applied when it happened.  The next start applies what leads there
 * one by one, to be sure which it is.  Whatever does it twice is not tried any more by
 * this build: the node stays up without it (heal.h).
 *
 * Only what the entry itself did counts.  A process that is killed, by the kernel for
 * want of memory, too, and a machine that loses its power leave no note.
 *
 * The file also has the highest entry that was ever applied here: who waited for that may
 * have heard of its success, so it must not be left out.  Where this cannot be known, after
 * a start of the machine, after the disk was away, or in a copy, it is the last one of the
 * log.
 *
 * Beside that lies the newest entry that certainly was applied here, and so is committed:
 * up to there a node may apply its log when it starts, whether there is a leader or not.
 * And a log that ends before it has lost acknowledged writes.
 *
 * Owner: the apply thread, unless said otherwise.  NULL blames nobody.
 */
#ifndef CORE_APPLY_BLAME_H
#define CORE_APPLY_BLAME_H

#include <stdbool.h>
#include <stdint.h>

#include "core/base/err.h"

struct blame; /* opaque */
struct io;

/* Before the threads start.  last: of the log. */
MUST_USE enum err blame_open(struct blame **out, struct io *io, const char *data_dir,
                             const char *version, uint64_t last, struct why *why);
void blame_close(struct blame *b);

/* This thread applies the entries: note what it is at should it crash.  b has to outlive
 * it. NULL: the thread has stopped applying entries. */
void blame_watch(struct blame *b);
/* It is at this entry now; 0, 0: at none. */
void blame_at(struct blame *b, uint64_t index, uint64_t term);
/* Everything up to index has been applied, and may be told of.  term: 0 if it is not
 * known. */
void blame_applied(struct blame *b, uint64_t index, uint64_t term);
/* The newest entry of which an earlier run said so; 0, 0: not known. */
void blame_last(const struct blame *b, uint64_t *index, uint64_t *term);

/* That entry is none of the cluster in which the node goes on.  Any thread. */
MUST_USE enum err blame_forget_last(struct blame *b, struct why *why);

/* blame_last() of a data directory that no node has open. */
void blame_look(struct io *io, const char *data_dir, uint64_t *index, uint64_t *term);
/* Is the file there, but does not tell that? */
bool blame_is_damaged(struct io *io, const char *data_dir);

/* Before the threads start: blame_applied() is also to be noted in a file at path, which does
 * not go back in time with the data directory. */
MUST_USE enum err blame_add_witness(struct blame *b, const char *path, struct why *why);
/* What was noted there last; 0, 0: nothing. */
void blame_ask_witness(struct io *io, const char *path, uint64_t *index, uint64_t *term);

/* The entry it is at never ends, so this process will.  Any thread. */
void blame_endless(const struct blame *b);

/* The entry that ended the process before, as far as is known; 0: none. */
uint64_t blame_suspect(const struct blame *b);
/* Is that sure, so that the entry must not be tried again?  why says what it did. */
bool blame_is_sure(const struct blame *b, uint64_t index, uint64_t term, struct why *why);
/* The entry of which that is so; 0: none.  Any thread, as the next. */
uint64_t blame_culprit(const struct blame *b);
bool blame_never_applied(const struct blame *b, uint64_t index);

#endif
