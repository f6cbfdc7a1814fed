/* SPDX-License-Identifier: MIT */
/*
 * once: entries with an idempotency key, applied at most once
 * [retries].
 *
 * The first entry with a key is run, and its results are kept in a table that is part of
 * the replicated state (remember.h).  A later one with the same key is answered from
 * there and changes nothing; one that asks for something else under that key is refused.
 *
 * Who sends many requests, one after another, numbers them and needs one key for all (a
 * client's session, Raft dissertation 6.3): only the latest is kept.  One that comes when
 * a later one was carried out is refused: it is a repeat that was long on its way.
 *
 * Owner: the apply thread.
 */
#ifndef CORE_APPLY_ONCE_H
#define CORE_APPLY_ONCE_H

#include <stdbool.h>
#include <stdint.h>

#include "core/base/blob.h"
#include "core/base/err.h"
#include "core/db/engine/db.h"
#include "proto/command.pb-c.h"

/* May this user (NULL: none) name the key (core/fsm/request/key.h)? */
bool once_key_is_of(const char *user, const ProtobufCBinaryData *key);

struct once; /* opaque */

struct once_outcome {
    uint64_t index; /* of the entry that ran the request: the first one with this key */
    struct why refusal;      /* ERR_CONFLICT: the key stands for another request */
    enum db_verdict verdict; /* instead, of once_commit() */
};

MUST_USE enum err once_new(struct once **out);
void once_free(struct once *o); /* NULL is allowed */

/* Apply an entry that has a key.  age_ns is log_time's (clocks.h): answers are forgotten
 * by it.  sink may be NULL.  Times are left out of what is kept, since they differ from
 * node to node.  Errors as of db_apply(). */
MUST_USE enum err once_apply(struct once *o, struct db *d, const struct db_context *ctx,
                             uint64_t age_ns, const struct db_request *req,
                             const Rqlite__ExecuteRequest *m, struct row_sink *sink,
                             struct once_outcome *out, struct why *why);

/* The same for the COMMIT of a transaction, or the question what has become of one.  If nothing
 * has, that is kept: so a COMMIT that comes late changes nothing. */
MUST_USE enum err once_commit(struct once *o, struct db *d, const struct db_context *ctx,
                              uint64_t age_ns, const struct db_request *req,
                              const Rqlite__TransactionEntry *m, struct row_sink *sink,
                              struct once_outcome *out, struct why *why);

/* clocks_log_time_next() has taken the age back to age_ns. */
void once_went_back(struct once *o, uint64_t age_ns);

/* The table as bytes, for a snapshot (*out NULL: it is empty); and from one. */
MUST_USE enum err once_save(const struct once *o, uint64_t age_ns, struct blob **out);
MUST_USE enum err once_load(struct once *o, const struct blob *b, uint64_t age_ns,
                            struct why *why);

#endif
