/* SPDX-License-Identifier: MIT */
/*
 * Write window: admits work to the log about as fast as it is applied [write-scheduling#admission].
 *
 * Pure. It decides when a write may enter the log, never which one.
 */
#ifndef CORE_NODE_WRITE_SCHEDULER_WRITE_WINDOW_H
#define CORE_NODE_WRITE_SCHEDULER_WRITE_WINDOW_H

#include "core/fsm/request/ticket.h"

enum { WINDOW_MS = 100, WINDOW_US = WINDOW_MS * 1000, WINDOW_ENTRIES = 2048 };

struct window_entry {
    uint64_t index;
    uint64_t cost_us;
    uint16_t flow;
    bool waited; /* in a backlog, before its admission */
    uint64_t user, received_ms;
};

struct write_window {
    uint64_t unapplied_us;          /* of admitted tickets */
    uint64_t burst_us, burst_ms;    /* the part that was admitted ahead of real time */
    uint64_t latency_us;            /* from the log to the commit */
    uint64_t probe_index, probe_ms; /* the entry that measures it; index 0: none */
    uint64_t slack_used_us;
    size_t first_logged, n_logged;
    struct window_entry logged[WINDOW_ENTRIES];
};

void window_init(struct write_window *w);

/* Whether a write may be admitted now. A small one that overtakes may use up some slack. */
bool window_try_enter(struct write_window *w, uint32_t cost_us, bool overtakes,
                      uint64_t now_ms);
/* measured_us is 0 if cost_us is only a guess. */
void window_admitted(struct write_window *w, uint32_t cost_us, uint32_t measured_us);
/* index 0: the admitted write has failed instead. */
void window_logged(struct write_window *w, const struct ticket *t, uint64_t index,
                   uint64_t now_ms);
void window_committed(struct write_window *w, uint64_t index, uint64_t now_ms);
/* Remove the oldest entry up to index, or return NULL. It is valid until window_logged(). */
const struct window_entry *window_pop(struct write_window *w, uint64_t index);
void window_forget_log(struct write_window *w);

#endif
