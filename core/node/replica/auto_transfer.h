/* SPDX-License-Identifier: MIT */
/*
 * An automatic transfer of leadership, and the writes that wait for its outcome.
 *
 * Held writes keep their order. They are submitted again if the node still leads, and otherwise
 * fail with ERR_NOT_LEADER, so that the router sends them to the new leader. The transfer's
 * timeout bounds their wait. Writes that wait for space (room.h) share the queue, for their order.
 *
 * Thread: node thread only.
 */
#ifndef CORE_NODE_REPLICA_AUTO_TRANSFER_H
#define CORE_NODE_REPLICA_AUTO_TRANSFER_H

#include <stdbool.h>
#include <stdint.h>

struct mail;

struct auto_transfer { /* the owner sets the first four members, which are borrowed */
    const struct raft *raft;
    struct member *member;
    /* Calls deliver(m, host) on the node thread, later. */
    bool (*post)(void *host, struct mail *m, void (*deliver)(struct mail *m, void *host));
    void *host;

    bool is_active;
    struct request *oldest, *newest;
};

/* Does nothing while another transfer is active. */
void auto_transfer_begin(struct auto_transfer *t, const char *id, uint64_t now_ms);
/* Takes the write if a transfer is active, and returns whether it did. */
bool auto_transfer_hold(struct auto_transfer *t, struct request *write);
/* Takes the write for another reason, until auto_transfer_release(). */
void auto_transfer_enqueue(struct auto_transfer *t, struct request *write);
/* Submits the writes again, unless a transfer is active. */
void auto_transfer_release(struct auto_transfer *t);
/* Releases the writes after any transfer, or fails them if the node is closing. */
void auto_transfer_end(struct auto_transfer *t, bool is_closing);

#endif
