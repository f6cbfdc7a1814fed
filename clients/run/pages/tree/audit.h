/* SPDX-License-Identifier: MIT */
/*
 * Compares the owner's directory with the cluster's entries at a low rate, to find the changes
 * that raised no event [directories#audit]. One thread at a time.
 */
#ifndef CLIENTS_RUN_PAGES_TREE_AUDIT_H
#define CLIENTS_RUN_PAGES_TREE_AUDIT_H

#include "clients/run/pages/tree/barrier.h"

struct audit_position {
    uint32_t number; /* of an entry */
    uint64_t at; /* 0 for its attributes; then a block, or a position in its listing */
};

struct audit { /* zero at first */
    struct audit_position next;
    uint64_t step_at_ms, passes;
    bool is_suspicious; /* it has found a difference at `next` once */
};

/* Call after each barrier_tick(). Returns true if it has found a difference, which is then
 * logged and due. */
bool audit_tick(struct audit *audit, struct barrier *b);

#endif
