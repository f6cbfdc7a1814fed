/* SPDX-License-Identifier: MIT */
/*
 * Keeps idle transactions, their write leases and snapshots alive while the process runs. One
 * thread serves all connections, and exits when it has had no work for a while. Any thread.
 */
#ifndef CLIENTS_RUN_FORWARD_SESSION_HEARTBEAT_H
#define CLIENTS_RUN_FORWARD_SESSION_HEARTBEAT_H

#include <sys/queue.h>

#include "core/base/buf.h"

struct heartbeat { /* starts zeroed */
    TAILQ_ENTRY(heartbeat) link;
    const struct buf *state;
    const char *connection_id;
    uint64_t snapshot_index, due_ms;
};

/* The state and the ID must not change until heartbeat_stop(), which may be called at any time. */
void heartbeat_start(struct heartbeat *beat, const struct buf *state,
                     const char *connection_id, uint64_t snapshot_index);
void heartbeat_stop(struct heartbeat *beat);

#endif
