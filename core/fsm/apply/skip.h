/* SPDX-License-Identifier: MIT */
/*
 * skip: entries of the log that this node passes over [A1].
 *
 * Should an entry that is committed stop a majority of the nodes, no vote and no new
 * entry can undo it.  The leader has all nodes skip one that nobody has ever got past
 * (standstill.h), and tells those that come later; else an operator tells each by itself,
 * while it is stopped.  <data dir>/skipped lists the entries, a line each: index and term,
 * 0 where an older version lacked the entry.  They are never taken off the list: a replay must come to the
 * same state.
 *
 * The effect of a skipped entry is another than that of an applied one, so a node that
 * was forgotten is found and heals itself (heal.h).
 */
#ifndef CORE_APPLY_SKIP_H
#define CORE_APPLY_SKIP_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/blob.h"
#include "core/base/buf.h"
#include "core/base/err.h"

struct io;
struct raft_entry;

enum { SKIPS_MAX = 1000, SKIPS_DEADLY = 16 };

struct skips {
    struct {
        uint64_t index, term;
    } at[SKIPS_MAX];
    _Atomic size_t n; /* those before it never change */

    /* The latest that ended whoever tried them, since the start.  Whose write comes to
     * nothing sends it again, and it would end all nodes again. */
    struct {
        uint64_t index;
        _Atomic uint64_t print; /* statements_print(); 0 = not known yet */
    } deadly[SKIPS_DEADLY];
    size_t n_deadly; /* so far */
};

/* ERR_CORRUPT if the file is not ours. */
MUST_USE enum err skips_load(struct skips *out, struct io *io, const char *data_dir,
                             struct why *why);
/* Any thread.  term: 0 = whatever it is. */
bool skips_has(const struct skips *s, uint64_t index, uint64_t term);
/* For good once it returns.  One thread at a time. */
MUST_USE enum err skips_add(struct skips *s, struct io *io, const char *data_dir,
                            uint64_t index, uint64_t term, struct why *why);

/* The entry ends whoever tries it.  While none is applied. */
void skips_deadly(struct skips *s, uint64_t index);
/* It has come to this one, and passes over it. */
void skips_passed(struct skips *s, const struct raft_entry *e);
/* Is this the same write again?  ERR_INVALID. */
MUST_USE enum err skips_refuse(const struct skips *s, const struct blob *request,
                               struct why *why);

#endif
