/* SPDX-License-Identifier: MIT */
/*
 * forward: one request on its way to the leader and back.  What follows an exchange is
 * decided in next.c; when the leader changes, the old one has a second to show that it is
 * there.
 *
 * Owner: the node thread.
 */
#ifndef CORE_REQUEST_FORWARD_H
#define CORE_REQUEST_FORWARD_H

#include "core/cluster/router/internal.h"
#include "core/cluster/router/kinds.h"
#include "core/fsm/apply/results.h"
#include "core/cluster/router/spool.h"
#include "core/cluster/router/targets.h"

struct forward_room;

struct forward {
    struct list link;    /* router->forwards */
    struct list waiting; /* router->waiting, or nowhere */
    struct list in_serials;
    struct router *router;
    struct request *request;
    const struct request_row *k;

    struct forward_to { /* who is, or was, asked */
        char id[RAFT_ID_MAX + 1], addr[RAFT_ADDR_MAX + 1];
    } leader;
    struct target *target;       /* one use */
    struct net_channel *channel; /* the target's */
    struct net_request *exchange;
    bool
        large; /* it takes the connection for files, so that no small call waits for it */
    int retries_left;
    uint64_t serial;      /* 0: no id */
    bool repeat;          /* the last exchange may have had an effect */
    bool was_refused;     /* by a node that no longer led */
    bool from_backlog;    /* in which it had waited there */
    uint8_t client_state; /* enum caller_state, as reported to the leader */
    uint64_t since_ms;    /* when forwarding began */
    uint64_t sent_ms;     /* when the latest exchange began */
    uint64_t again_ms;    /* waiting: until then */
    uint64_t cancel_ms;   /* when the request was first seen to be cancelled, or 0 */
    uint64_t until_ms;    /* of this exchange; bulk: unless something moves */
    uint64_t patience_ms; /* until then look for who leads now */
    struct presence_beat *beat; /* for its transaction, while a large request is sent */
    uint64_t beat_ms;           /* when the next is due */
    struct why last;            /* how the last exchange failed */

    struct results_reader results; /* the spool's, while it has a job */
    struct share memory;           /* of router->results, for a large message */
    struct forward_room *room;     /* the sink is full; NULL: it is not */
    uint64_t full_ms;              /* since then */

    struct forward_bulk { /* loads and backups; large messages */
        struct spool_job job;
        bool busy;       /* the job is under way */
        int fd;          /* backup: owned until the end; -1 */
        uint64_t offset; /* read or written so far */
        bool sent_first, full;
        uint8_t *piece; /* owned */
        bool was_final; /* so was results, before it was told of the message */
        /* What came while the job was under way, and waits until it is back. */
        enum { BULK_GOES_ON, BULK_FINISHED, BULK_FAILED } then;
        struct why then_why;
        bool then_not_run, then_up;
        bool relays; /* a backup goes to the client without a file */
    } bulk;
};

/* The end: tell the caller, and free f, now or when its job is back. */
void forward_finish(struct forward *f, enum err code, const char *text);
/* The leader has answered; results are in the sink. */
void forward_succeeded(struct forward *f);
/* The exchange is over; decide what follows. */
void forward_failed(struct forward *f, const struct why *why, bool not_run);
/* The job is back: do what waited for it.  False: the exchange is over. */
bool forward_job_back(struct forward *f);
/* Something moves: the time-out of an exchange in pieces starts again. */
void forward_moves(struct forward *f);
/* Pause the exchange while has_room(), as a row_sink's room(), is false. False: out of
 * memory. */
bool forward_await_room(struct forward *f,
                        bool (*has_room)(void *owner, void (*on_room)(void *arg),
                                         void *arg),
                        void *owner);
/* A message with results.  False: f is over. */
bool forward_results(struct forward *f, struct net_request *r);
/* The end of a request with results. */
void forward_on_done(struct net_request *r, const struct net_result *result);

/* Start the exchange for a request of the kind: request_kinds[].there. */
MUST_USE enum err forward_execute(struct forward *f, struct net_request_options *o,
                                  struct why *why);
MUST_USE enum err forward_query(struct forward *f, struct net_request_options *o,
                                struct why *why);
MUST_USE enum err forward_assign_role(struct forward *f, struct net_request_options *o,
                                      struct why *why);
MUST_USE enum err forward_remove(struct forward *f, struct net_request_options *o,
                                 struct why *why);
MUST_USE enum err forward_step_down(struct forward *f, struct net_request_options *o,
                                    struct why *why);

/* bulk.c */
MUST_USE enum err forward_load(struct forward *f, struct net_request_options *o,
                               struct why *why);
MUST_USE enum err forward_backup(struct forward *f, struct net_request_options *o,
                                 struct why *why);
void forward_bulk_fini(struct forward *f);

#endif
