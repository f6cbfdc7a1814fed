/* SPDX-License-Identifier: MIT */
/*
 * The owner's part in a move [pages#succession]. A thread of its own waits for a move that
 * the successor has accepted, and then has the program stopped. If this term began with a
 * move, it also records when the program runs.
 */
#ifndef CLIENTS_RUN_PAGES_HANDOVER_H
#define CLIENTS_RUN_PAGES_HANDOVER_H

#include "clients/run/pages/program/program.h"

struct handover {
    struct lease *lease;
    struct program *program;
    bool is_arriving;
    struct term term; /* others may read it after handover_stop() */
    struct batch_source source;
    pthread_t thread;
    bool has_thread, stops;
    _Atomic bool is_cancelled;
};

/* Call once the program has started. Without a thread, it gives up the lease. */
void handover_start(struct handover *handover, struct lease *lease,
                    struct program *program, bool is_arriving);
void handover_stop(struct handover *handover);

#endif
