/* SPDX-License-Identifier: MIT */
/*
 * When a standby may claim the application: after the owner's lease, after standbys with
 * a higher priority, or at once as the target of a move [pages#succession].
 *
 * Thread: the main one. Each function takes the store as it was last read.
 */
#ifndef CLIENTS_RUN_PAGES_CANDIDACY_H
#define CLIENTS_RUN_PAGES_CANDIDACY_H

#include "clients/run/pages/application.h"
#include "clients/run/pages/cluster/succession.h"

struct candidacy { /* the first two are set, and the others zero */
    struct application *app;
    int64_t token; /* with which it claims */

    /* The owner's last sign of life, which came between alive_at_ms and seen_at_ms. */
    int64_t seen_token, seen_beat, seen_lease_ms;
    uint64_t alive_at_ms, seen_at_ms, read_at_ms;
    bool has_seen_renewal; /* so another host is the owner, and alive */
    bool
        has_seen_outage; /* since that sign, and long enough to cost the owner its lease */
    bool follows_job;    /* the program of the term before its claim had finished */
    uint64_t not_before_ms;
    uint64_t turn_at_ms;    /* after higher priorities; 0 until they are counted */
    int64_t accepted_token; /* of the owner whose move it has accepted */
    int64_t announced_token;
    uint64_t next_report_ms; /* 0 until it is on the roster */
    /* For the log; may be empty. Two names, a reason, and the words and time between them. */
    char takeover[2 * STORE_NAME_MAX + SUCCESSION_REASON_MAX + 400];
};

/* `defers`: the application is new, and another host may be about to import it. */
MUST_USE enum err candidacy_is_due(struct candidacy *candidacy, bool defers, bool *out,
                                   struct why *why);
/* For a standby that is ready: accepts a move to this launcher. */
MUST_USE enum err candidacy_accept_move(struct candidacy *candidacy, struct why *why);
/* Is the owner about to hand over to this launcher? */
bool candidacy_is_successor(const struct candidacy *candidacy);
/* As store_claim(). */
MUST_USE enum err candidacy_claim(struct candidacy *candidacy, struct why *why);

/* Tells the cluster that this launcher stands by, or no longer does. */
void candidacy_report(struct candidacy *candidacy, bool stands_by);

#endif
