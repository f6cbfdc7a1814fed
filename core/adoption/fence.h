/* SPDX-License-Identifier: MIT */
/*
 * fence: passes a data directory from rqlite to us, and back.
 *
 * Only renames follow the fence, and each is durable, so either direction resumes after a crash.
 *
 * | raft.db         | Also present          | State                                       |
 * | A file          |                       | rqlite's. adoption.tmp/ is disposable       |
 * | A dangling link | adoption.tmp/node/    | rqlite's files move into before-adoption/   |
 * | A dangling link | adoption.tmp/install/ | Ours move into place                        |
 * | A dangling link | adoption-vote         | Ours, but the cluster's vote is still open  |
 * | A dangling link | adoption              | Ours                                        |
 * | A dangling link | after-adoption.tmp/   | Reverting; the file "adoption" moves last   |
 *
 * The link is the fence: rqlite exits when it cannot open raft.db. Thread: the main thread.
 */
#ifndef CORE_ADOPTION_FENCE_H
#define CORE_ADOPTION_FENCE_H

#include "core/adoption/path.h"

#define FENCE_KEPT  "before-adoption"
#define FENCE_WORK  "adoption.tmp"
#define FENCE_STAGE FENCE_WORK "/node" /* a data directory of ours */

enum fence_state { FENCE_NONE, FENCE_THEIRS, FENCE_COMMITTED };
enum fence_state fence_state(const char *dir);

/* Opens and locks rqlite's raft.db, wherever it is now. *fd is -1 if it has been deleted. ERR_BUSY
 * while rqlite or another process holds it. */
MUST_USE enum err fence_lock(int *fd, const char *dir, struct why *why);

/* Makes an empty FENCE_WORK; and removes it, with what an interrupted fence left. */
MUST_USE enum err fence_begin(const char *dir, struct why *why);
void fence_abandon(const char *dir);

/* The commit point, once FENCE_STAGE is durable. database is the file of -on-disk-path, or "". */
MUST_USE enum err fence_commit(const char *dir, bool on_disk, const char *database,
                               struct why *why);

/* Completes a fenced directory; does nothing to a complete one. */
MUST_USE enum err fence_finish(const char *dir, struct why *why);

/* The storage mode that fence_commit() recorded. ERR_NOT_FOUND without a record. */
MUST_USE enum err fence_read_mode(const char *dir, bool *on_disk, struct why *why);

/* Records -on-disk in a directory that was never rqlite's. */
MUST_USE enum err fence_record_disk(const char *dir, struct why *why);

/* Restores rqlite's files, and moves ours to the directory that it names in aside. */
MUST_USE enum err fence_revert(const char *dir, char aside[PATH_MAX], struct why *why);

#endif
