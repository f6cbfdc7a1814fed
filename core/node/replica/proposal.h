/* SPDX-License-Identifier: MIT */
/*
 * Describes a request to the write scheduler, and the scheduler's backlog to the operator.
 *
 * Thread: node thread only.
 */
#ifndef CORE_NODE_REPLICA_PROPOSAL_H
#define CORE_NODE_REPLICA_PROPOSAL_H

#include "core/fsm/request/request.h"
#include "core/node/write_scheduler/scheduler.h"

/* A former leader's refusal of a forwarded write. The forwarding node matches this text. */
#define PROPOSAL_RETURNED "not leader: returned from a write backlog"

struct doc;
struct logger;

/* Remembers the shapes of recent SQL texts. Zero-initialize it. */
struct proposal_shapes {
    struct proposal_shape {
        uint64_t text_hash, shape;
        bool of_launcher;
    } recent[64];
};

/* Fill in c->ticket for scheduler_add(). c->entry_type must be set. */
void proposal_describe(struct request *c, struct proposal_shapes *shapes);
/* For scheduler_options.status. */
struct ticket_status proposal_status(const struct ticket *t, uint64_t now_ms);

/* Whether the write lease may defer it. */
bool proposal_is_write(const struct ticket *t);
/* Whether it may fail with ERR_BUSY, because no later entry relies on it. */
bool proposal_is_refusable(const struct request *c);
/* Whether a waiting write must precede the transaction that `begin` opens. */
bool proposal_blocks_transaction(const struct scheduler *s, const struct request *begin);

struct proposal_log {
    struct logger *logger; /* may be NULL */
    uint64_t quiet_until_ms, abandoned;
    bool warned;
};

/* Log that a backlog has begun, lasts or has cleared. */
void proposal_log_backlog(struct proposal_log *log, struct scheduler_stats stats,
                          uint64_t now_ms);
void proposal_add_backlog(struct doc *store, struct scheduler_stats stats);

#endif
