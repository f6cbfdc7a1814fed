/* SPDX-License-Identifier: MIT */
/*
 * Rebuilds the open transaction on the server from its journal, when tx_state.h says so.
 *
 * Each function also reports a conflict or a lock timeout through the query that is to
 * follow. *index is the log index of the state on which the server's transaction runs, or 0.
 */
#ifndef CLIENTS_RUN_FORWARD_SESSION_REPLAY_H
#define CLIENTS_RUN_FORWARD_SESSION_REPLAY_H

#include "clients/run/forward/session/session.h"

/* The common replay, of a few reads to take the lease, in one round trip. It cannot repeat
 * their time and seed, so a difference proves nothing. Returns the outcome. */
enum tx_event_kind replay_upgrade(struct session *s, struct query *next, uint64_t *index);
/* Replace the server's transaction with an empty one. */
int replay_reopen(struct session *s, struct query *next, bool lease, uint64_t *index);
/* Send the journal after that. Fails with SQLITE_BUSY_SNAPSHOT if a result differs. */
int replay_journal(struct session *s, struct query *next, uint64_t *index);
/* False: the replay cannot go on after this request. */
bool replay_continues(struct session *s, const struct query *done, struct query *next);

#endif
