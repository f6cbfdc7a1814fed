/* SPDX-License-Identifier: MIT */
/*
 * The record of each owner's term: why it began, a move that is under way, and why it
 * ended [pages#succession]. A launcher of version 1.2 keeps none.
 *
 * Any thread. Errors are those of batch.h.
 */
#ifndef CLIENTS_RUN_PAGES_SUCCESSION_H
#define CLIENTS_RUN_PAGES_SUCCESSION_H

#include "clients/run/pages/cluster/store.h"

enum {
    SUCCESSION_KEPT = 10, /* records for each application */
    SUCCESSION_REASON_MAX = 200,
    /* After this, a request for a move is void, in case its sender has died. */
    SUCCESSION_REQUEST_S = 15
};

/* The values are stored. */
enum term_state {
    TERM_UNRECORDED,
    TERM_ACTIVE,
    TERM_STARTING,       /* it began with a move, and the program does not run yet */
    TERM_UNHEALTHY,      /* the same, and the health check has never passed */
    TERM_MOVE_REQUESTED, /* by --move-to */
    TERM_MOVE_ACCEPTED,  /* by the successor */
    TERM_MOVING,         /* the owner is stopping its program */
    TERM_HANDED_OVER,    /* the successor may claim at once, and others after a lease */
    TERM_RELEASED
};

/* Why the owner changes. */
struct term_cause {
    char reason[SUCCESSION_REASON_MAX];
    bool is_planned;
};

struct term {
    enum term_state state;
    int64_t priority;               /* of its owner */
    char successor[STORE_NAME_MAX]; /* of the latest move */
    struct term_cause ending;       /* once it has ended; or why a move was refused */
};

struct succession_owner {
    char host[STORE_NAME_MAX];
    int64_t at;      /* when it took over, in Unix seconds */
    int64_t age_s;   /* from then until the application's latest renewal */
    int64_t down_ms; /* without an owner, before that */
    struct term_cause cause;
};

struct succession_history {
    struct succession_owner list[SUCCESSION_KEPT]; /* oldest first */
    size_t n;
    int64_t n_owners; /* since the import, with those that have no record */
};

MUST_USE enum err succession_read_history(const struct batch_source *source,
                                          const char *application,
                                          struct succession_history *out,
                                          struct why *why);
MUST_USE enum err succession_read(const struct batch_source *source, int64_t token,
                                  struct term *out, struct why *why);

struct succession_claim {
    int64_t token, lease_ms;
    int64_t down_ms; /* as far as this launcher has seen */
    struct term_cause cause;
    bool is_move;
    int64_t priority;
};

/* As store_claim(), and records the new term. */
MUST_USE enum err succession_claim(const struct store *store,
                                   const struct succession_claim *claim, struct why *why);
/* Ends the term. Its program must have stopped. */
MUST_USE enum err succession_release(const struct store *store, int64_t token,
                                     const struct term_cause *cause, bool hands_over,
                                     struct why *why);

/* Each of these changes nothing unless its conditions hold, which only a later read shows. */

/* The term must not have ended, or have another move under way. */
MUST_USE enum err succession_request_move(const struct batch_source *source,
                                          int64_t token, const char *successor,
                                          struct why *why);
/* The term must still be as it was read. `refusal` is optional. */
MUST_USE enum err succession_advance(const struct batch_source *source, int64_t token,
                                     const struct term *seen, enum term_state next,
                                     const char *refusal, struct why *why);

#endif
