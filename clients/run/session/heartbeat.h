/* SPDX-License-Identifier: MIT */
/*
 * Keeps idle transactions and their write leases alive while the process runs. One thread
 * serves all connections, and exits when it has had no work for a while. Any thread.
 */
#ifndef CLIENTS_RUN_SESSION_HEARTBEAT_H
#define CLIENTS_RUN_SESSION_HEARTBEAT_H

#include <sys/queue.h>

#include "core/base/buf.h"

struct heartbeat { /* starts zeroed */
    TAILQ_ENTRY(heartbeat) link;
    const struct buf *state;
    uint64_t due_ms;
};

/* The state must not change until heartbeat_stop(), which may be called at any time. */
void heartbeat_start(struct heartbeat *beat, const struct buf *state);
void heartbeat_stop(struct heartbeat *beat);

#endif
