/* SPDX-License-Identifier: MIT */
/*
 * The state of a connection, which travels with its client, so that any node can serve it
 * and an idle connection costs nothing.
 *
 * A checksum binds the encoded state to its user and detects corruption. It is not a
 * signature: the state holds only what its client could set with SQL, and references to a
 * transaction and a TEMP database, whose owner the leader checks.
 *
 * Pure; any thread. Lists and strings in a state are replaced, never modified, so a shallow
 * copy preserves it. A user may be NULL.
 */
#ifndef CORE_CLUSTER_CONNECTION_STATE_H
#define CORE_CLUSTER_CONNECTION_STATE_H

#include "core/base/arena.h"
#include "proto/connection.pb-c.h"

#define PHASE_AUTOCOMMIT RQLITE__CONNECTION_STATE__PHASE__AUTOCOMMIT
#define PHASE_PENDING    RQLITE__CONNECTION_STATE__PHASE__PENDING
#define PHASE_OPEN       RQLITE__CONNECTION_STATE__PHASE__OPEN
#define PHASE_ABORTED    RQLITE__CONNECTION_STATE__PHASE__ABORTED

/* Empty bytes give a new connection with these settings. ERR_INVALID, ERR_NOMEM. */
MUST_USE enum err state_decode(Rqlite__ConnectionState *out, ProtobufCBinaryData bytes,
                               uint64_t settings, const char *user, struct arena *arena,
                               struct why *why);
/* data is NULL when out of memory. */
ProtobufCBinaryData state_encode(const Rqlite__ConnectionState *s, const char *user,
                                 struct arena *arena);

static inline bool state_is_autocommit(const Rqlite__ConnectionState *s)
{
    return s->phase == PHASE_AUTOCOMMIT;
}

static inline bool state_is_read_only(const Rqlite__ConnectionState *s)
{
    return (s->phase == PHASE_PENDING || s->phase == PHASE_OPEN) && !s->wrote;
}

#endif
