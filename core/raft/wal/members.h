/* SPDX-License-Identifier: MIT */
/*
 * members: a copy of the newest configuration, in a file of its own beside the log.
 *
 * A log that is damaged cannot always tell who else there is, and a node that does not
 * know of the others must not go on without what it has lost.  The copy is no more than
 * that: what counts is in the log and in the snapshots.
 *
 *      le32 crc32c of the rest   "members1"   the configuration, as its log entry has it
 *
 * Owner: the wal thread.
 */
#ifndef CORE_WAL_MEMBERS_H
#define CORE_WAL_MEMBERS_H

#include "core/base/err.h"

struct blob;
struct io;

/* One reference in *out; NULL if there is no such file.  ERR_CORRUPT if it is there and
 * damaged, or cannot be read. */
MUST_USE enum err members_load(struct blob **out, struct io *io, const char *dir,
                               struct why *why);
/* Durable when it returns. */
MUST_USE enum err members_save(struct io *io, const char *dir, const struct blob *config,
                               struct why *why);

/* What is there is out of date: from now on it counts as damaged.  That takes no room. */
void members_spoil(struct io *io, const char *dir);

#endif
